// Moves a running kube-apiserver, and a lock of etcd's Go client, from etcd to DistroKV by switching a TCP proxy.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import fs from 'node:fs';
import net from 'node:net';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { fromUtf8, utf8 } from '@distrokv/base';
import { createClient } from '@distrokv/client';
import { createAuthority } from '../support/certificates.ts';
import { Distrokv, freePorts, temporaryDirectory } from '../support/cluster.ts';
import { RealEtcd } from '../support/etcd.ts';
import { Containers } from '../support/kubernetes/containers.ts';
import { ControlPlane } from '../support/kubernetes/control-plane.ts';
import type { KubernetesObject } from '../support/kubernetes/objects.ts';
import { readPage } from '../support/manual.ts';
import { GuidedMigration } from '../support/migration.ts';
import { unless, unlessEtcd } from '../support/programs.ts';
import { HANG_MS, waitUntil } from '../support/wait.ts';

const CONFIG_MAPS = '/api/v1/namespaces/default/configmaps';
const skip = unlessEtcd('3.5') || unless('etcdctl', 'kube-apiserver');

type Versioned = KubernetesObject & { readonly metadata: { readonly resourceVersion: string } };
const versionOf = ({ metadata }: Versioned): number => Number(metadata.resourceVersion);

async function startProxy(initial: readonly string[]): Promise<Disposable & { url: string; switchTo(endpoints: readonly string[]): void }> {
  let [backends, connections] = [initial, 0];
  const sockets: net.Socket[] = [];
  const server = net.createServer({ noDelay: true }, (client) => {
    const backend = net.connect(Number(backends[connections++ % backends.length]?.split(':')[1]), '127.0.0.1').setNoDelay();
    sockets.push(
      client.on('error', () => backend.destroy()),
      backend.on('error', () => client.destroy()),
    );
    client.pipe(backend).pipe(client);
  });
  const [port] = await freePorts(1);
  await once(server.listen(port, '127.0.0.1'), 'listening');
  const disconnect = (): void => sockets.splice(0).forEach((socket) => socket.destroy());
  return {
    url: `http://127.0.0.1:${port}`,
    switchTo(endpoints) {
      backends = endpoints;
      disconnect();
    },
    [Symbol.dispose]() {
      server.close();
      disconnect();
    },
  };
}

test(
  'kube-apiserver and a lock holder are moved without a restart, a lost write or a missed event',
  { skip, timeout: 400_000 },
  async (t) => {
    await using etcd = (await RealEtcd.start()) ?? assert.fail();
    await using migration = await GuidedMigration.create(etcd.endpoints, 3);
    using proxy = await startProxy(etcd.endpoints);
    await using containers = new Containers();
    await using client = createClient({ endpoints: [proxy.url], requestTimeoutMs: 60_000 });
    const plane = await ControlPlane.startApiServer(containers, proxy.url);

    const lock = ['etcdctl', `--endpoints=${proxy.url}`, '--dial-timeout=60s', 'lock', '--ttl=400', 'mutex'];
    const holder = containers.start(lock, { PATH: process.env['PATH'] });
    await waitUntil('the first etcdctl holds the lock', () => /^mutex\//m.test(holder.output));
    const waiter = containers.start(lock, { PATH: process.env['PATH'] });
    const queue = async (): Promise<string[]> =>
      (await client.get('mutex/', { prefix: true })).kvs.map(
        ({ key, createRevision, lease }) => `${fromUtf8(key)} ${createRevision} ${lease}`,
      );
    await waitUntil('the second etcdctl waits', async () => (await queue()).length === 2);
    const queued = await queue();

    // Unlike an informer, this watch never lists again, so it cannot hide a missed event.
    const [watched, acknowledged]: [number[], number[]] = [[], []];
    await plane.watch<Versioned>(CONFIG_MAPS, (_, object) => watched.push(versionOf(object)));
    const stop = new AbortController();
    t.after(() => stop.abort());
    const writing = (async () => {
      for (let i = 0; !stop.signal.aborted; i++, await sleep(100)) {
        // Writes fail while etcd is fenced.
        const created = await plane.call<Versioned>('POST', CONFIG_MAPS, { metadata: { name: `map-${i}` } }).catch(() => undefined);
        if (created) acknowledged.push(versionOf(created));
      }
    })();
    const moreWrites = (count = acknowledged.length + 10): Promise<unknown> =>
      waitUntil(`${count} writes are acknowledged`, () => acknowledged.length >= count);

    await moreWrites();
    const copies = [0, 1, 2].map((member) => migration.start('copy', member));
    await Promise.all(copies.map((copy) => copy.waitForOutput('ready:')));
    await moreWrites();
    await migration.cutOver(copies);
    proxy.switchTo(migration.endpoints);
    await etcd.kill(0);
    await moreWrites();
    stop.abort();
    await writing;

    const { kvs } = await client.get('/registry/configmaps/default/', { prefix: true, sort: { by: 'mod' } });
    const stored = kvs.map(({ modRevision }) => modRevision);
    assert.deepEqual(
      stored.filter((version) => acknowledged.includes(version)),
      acknowledged,
      'every write is stored, with rising versions',
    );
    await waitUntil('the watch has delivered the last write', () => watched.at(-1) === stored.at(-1));
    assert.deepEqual(watched, stored);
    assert.deepEqual([await queue(), holder.exitCode], [queued, undefined]);
    assert.doesNotMatch(waiter.output, /^mutex\//m);
    assert.equal(await holder.kill('SIGINT'), 0, holder.output);
    await waitUntil('the second etcdctl holds the lock', () => /^mutex\//m.test(waiter.output));
  },
);

test('the documented config file for kubeadm starts a member that sends progress to idle watches', { timeout: HANG_MS }, async (t) => {
  const [authority, pki, [clientPort, peerPort, metricsPort]] = [await createAuthority('etcd'), temporaryDirectory(), await freePorts(3)];
  const { cert, key } = await authority.issue('node');
  const files = { 'ca.crt': authority.cert, 'server.crt': cert, 'server.key': key, 'peer.crt': cert, 'peer.key': key };
  for (const [name, pem] of Object.entries(files)) fs.writeFileSync(`${pki}/${name}`, pem);
  const replacements = {
    // The node's address is the loopback address here, which the member must not bind twice.
    'https://127.0.0.1:2379,': '',
    $NAME: 'node',
    $CLUSTER: 'node=https://$IP:2380',
    $IP: '127.0.0.1',
    ':2379': `:${clientPort}`,
    ':2380': `:${peerPort}`,
    ':2381': `:${metricsPort}`,
    $pki: pki,
    '/var/lib/distrokv': `${pki}/data`,
  };
  const [, template = ''] = /distrokv\.yml <<END\n([^]*?) *END\n/.exec(readPage('../deploy/systemd/kubeadm')) ?? [];
  const config = Object.entries(replacements).reduce((text, [from, to]) => text.replaceAll(from, to), template);
  fs.writeFileSync(`${pki}/config.yml`, config.replaceAll(/^ {3}/gm, ''));
  const server = new Distrokv(['server', `--config-file=${pki}/config.yml`]);
  t.after(() => server.kill().then(() => fs.rmSync(pki, { recursive: true })));
  await server.waitForOutput('ready to serve');
  const tls = { ca: utf8(authority.cert), cert: utf8(cert), key: utf8(key) };
  await using client = createClient({ endpoints: [`127.0.0.1:${clientPort}`], tls, requestTimeoutMs: 60_000 });
  const { header } = await client.put('other', '');
  // The default interval exceeds the timeout of this test.
  for await (const response of client.watch('idle', { progressNotify: true }))
    if (!response.created) return assert.equal(response.header?.revision, header?.revision);
  assert.fail('the watch has ended');
});
