// Tests that unmodified clients leave a member that has lost its peers: etcd's Go client, grpc-js and the SDK.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { type Socket, connect as dial, createServer } from 'node:net';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { promisify } from 'node:util';
import * as grpc from '@grpc/grpc-js';
import * as protoLoader from '@grpc/proto-loader';
import { connect } from 'distrokv';
import { Api } from '../support/api.ts';
import { READY, TestCluster, freePorts, repository } from '../support/cluster.ts';
import { unless } from '../support/programs.ts';
import { waitUntil } from '../support/wait.ts';

const PUTS = 30;
const TIMEOUT_MS = 5000;

/**
 * Puts new keys until `PUTS` have succeeded, and returns those. A failed put may have been applied, so none is repeated. A
 * client that stayed would fail at least every third put.
 */
async function putElsewhere(put: (key: string) => Promise<unknown>): Promise<string[]> {
  const written: string[] = [];
  for (let attempts = 0; written.length < PUTS; attempts++) {
    assert.ok(attempts - written.length < PUTS / 3, 'too many puts have failed');
    const key = `k/after/${attempts}`;
    await put(key).then(() => written.push(key), String);
  }
  return written;
}

async function untilStatus(endpoint: string, status: number): Promise<void> {
  await waitUntil(`/readyz of ${endpoint} returns ${status}`, async () => (await fetch(`http://${endpoint}/readyz`)).status === status);
}

/** Moves the peer port of the first member behind a relay. Returns the function that cuts the member off. */
async function behindRelay(t: TestContext, cluster: TestCluster): Promise<() => Promise<void>> {
  const [port] = await freePorts(1);
  await cluster.kill(0, 'SIGTERM');
  const sockets: Socket[] = [];
  let isCut = false;
  const relay = createServer((from) => {
    const to = dial(port as number, '127.0.0.1');
    for (const [a, b] of [[from, to] as const, [to, from] as const]) {
      sockets.push(a.setNoDelay());
      a.on('error', () => b.destroy()).on('data', (bytes) => isCut || b.write(bytes));
    }
  }).listen(Number(new URL(cluster.peerUrl(0)).port), '127.0.0.1');
  t.after(() => {
    relay.close();
    for (const socket of sockets) socket.destroy();
  });
  await cluster.launch(0, ['--listen-peer-urls', `http://127.0.0.1:${port}`]).waitForOutput(READY);
  return async () => {
    isCut = true;
    await untilStatus(cluster.endpoint(0), 503);
    for (const member of [1, 2]) await untilStatus(cluster.endpoint(member), 200);
  };
}

async function redirectedBy(endpoint: string): Promise<number> {
  const metrics = await (await fetch(`http://${endpoint}/metrics`)).text();
  return Number(/^distrokv_redirected_calls_total (\d+)/m.exec(metrics)?.[1]);
}

/** Returns a function that puts through a grpc-js client with this load balancing policy. */
function grpcJs(t: TestContext, endpoints: readonly string[], policy: string): (key: string) => Promise<unknown> {
  const definition = protoLoader.loadSync('rpc.proto', { includeDirs: [path.join(repository, 'packages/proto/proto')] });
  const KV = (grpc.loadPackageDefinition(definition)['etcdserverpb'] as grpc.GrpcObject)['KV'] as grpc.ServiceClientConstructor;
  const options = {
    'grpc.service_config': JSON.stringify({ loadBalancingConfig: [{ [policy]: {} }] }),
    'grpc.use_local_subchannel_pool': 1,
  };
  const client = new KV(`ipv4:${endpoints.join()}`, grpc.credentials.createInsecure(), options);
  t.after(() => client.close());
  return (key) =>
    promisify(client['put'] as (request: object, options: object, done: () => void) => void).call(
      client,
      { key: Buffer.from(key) },
      { deadline: Date.now() + TIMEOUT_MS },
    );
}

test('grpc-js and the SDK leave a member that is cut off, and Patroni gets a broken connection', async (t) => {
  await using cluster = await TestCluster.start(3);
  const cutOff = await behindRelay(t, cluster);
  await using store = await connect(cluster.endpoints);
  const clients = ['round_robin', 'pick_first'].map((policy) => grpcJs(t, cluster.endpoints, policy));
  const set = (key: string): Promise<unknown> => store.set(key, '');
  for (const put of [set, ...clients]) for (let i = 0; i < PUTS; i++) await put('before');
  await cutOff();
  const post = async (route: string, agent: string): Promise<string> => {
    const request = { method: 'POST', body: '{"key":"YQ==","ID":"1"}', headers: { 'user-agent': agent } };
    const response = await fetch(`http://${cluster.endpoint(0)}/v3/${route}`, request);
    return `${response.status} ${await response.text()}`;
  };
  const keys = Array.from({ length: PUTS }, (_, i) => `k/${i}`);
  await Promise.all([
    ...clients.map(putElsewhere),
    ...keys.map(set),
    ...['kv/put', 'kv/range', 'lease/keepalive'].flatMap((route) => [
      post(route, 'curl/8.0').then((text) => assert.match(text, /^503 .*request timed out/)),
      assert.rejects(post(route, 'Patroni/3.0.2 Python/3.11.2 Linux'), TypeError),
    ]),
  ]);
  assert.ok((await redirectedBy(cluster.endpoint(0))) > 0);
});

// `etcd grpc-proxy` is a long-lived user of the Go client, which passes each put on without repeating it.
test(
  "etcd's Go client leaves a member that is cut off, with its writes and its watches",
  { skip: unless('etcd', 'etcdctl') },
  async (t) => {
    await using cluster = await TestCluster.start(3);
    const cutOff = await behindRelay(t, cluster);
    const run = (program: string, ...args: string[]): ReturnType<typeof spawn> => {
      const child = spawn(program, [...args, `--endpoints=${cluster.endpoints.join()}`], { stdio: ['ignore', 'pipe', 'ignore'] });
      const exited = once(child, 'exit');
      t.after(() => {
        child.kill('SIGKILL');
        return exited;
      });
      return child;
    };
    const address = `127.0.0.1:${(await freePorts(1))[0]}`;
    run(
      'etcd',
      'grpc-proxy',
      'start',
      `--listen-addr=${address}`,
      `--advertise-client-url=${address}`,
      `--data-dir=${cluster.directory}/proxy`,
    );
    const watched = Array.from({ length: 6 }, () => ({ text: '' }));
    for (const each of watched)
      run('etcdctl', 'watch', '--prefix', 'k/', '--rev=1').stdout?.on('data', (bytes) => (each.text += String(bytes)));
    const keysOf = ({ text }: { text: string }): string[] => text.split('\n').filter((line) => line.startsWith('k/'));
    const untilWatched = (key = ''): Promise<unknown> =>
      waitUntil(`every watch has delivered ${key}`, () => watched.every((each) => keysOf(each).includes(key)));
    using api = new Api(address);
    const keys = Array.from({ length: PUTS }, (_, i) => `k/${i}`);
    await waitUntil('the proxy accepts a put', () => api.put('up', ''), { retryOn: /./ });
    for (const key of keys) await api.put(key, '');
    await untilWatched(keys.at(-1));
    await cutOff();
    keys.push(...(await putElsewhere((key) => api.put(key, ''))));
    await untilWatched(keys.at(-1));
    for (const each of watched)
      assert.deepEqual(
        keysOf(each).filter((key) => keys.includes(key)),
        keys,
      );
    assert.ok((await redirectedBy(cluster.endpoint(0))) > 0);
  },
);
