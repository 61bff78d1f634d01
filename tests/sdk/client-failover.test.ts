// Tests client failover on a three-member cluster. The member that the client uses is partitioned from its peers, and
// then the next member is paused. Puts continue, a watch misses no event, and a lock passes to its waiter.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import net, { type AddressInfo } from 'node:net';
import path from 'node:path';
import { test, type TestContext } from 'node:test';
import { fromUtf8 } from '@distrokv/base';
import { type Client, ClientError, createClient } from '@distrokv/client';
import { Distrokv, READY, freePorts, temporaryDirectory } from '../support/cluster.ts';
import { waitUntil } from '../support/wait.ts';

const NAMES = ['n1', 'n2', 'n3'] as const;
const PUTS = 30;

/** Starts a TCP proxy in front of a member's peer port. While the proxy is cut, peers cannot connect to the member. */
async function peerProxy(t: TestContext, port: number): Promise<{ readonly port: number; cut(isCut: boolean): void }> {
  const sockets = new Set<net.Socket>();
  let isCut = false;
  const server = net.createServer((inbound) => {
    const outbound = net.connect(port, '127.0.0.1');
    for (const [from, to] of [
      [inbound, outbound],
      [outbound, inbound],
    ] as const) {
      sockets.add(from);
      from
        .on('error', () => undefined)
        .on('close', () => {
          sockets.delete(from);
          return to.destroy();
        });
      from.pipe(to);
    }
    if (isCut) inbound.destroy();
  });
  const cut = (shouldCut: boolean): void => {
    isCut = shouldCut;
    if (isCut) for (const socket of sockets) socket.destroy();
  };
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.after(() => {
    cut(true);
    return server.close();
  });
  return { port: (server.address() as AddressInfo).port, cut };
}

/**
 * Puts values until `PUTS` of them are acknowledged, and returns the number of puts with an unknown outcome. `outcomes`
 * records true for an acknowledged value and false for an unknown outcome. Other client errors mean that the put had no
 * effect; they are expected, because an election can outlast the request timeout.
 */
async function putAll(client: Client, prefix: string, outcomes: Map<string, boolean>): Promise<number> {
  let unknown = 0;
  for (let i = 0, done = 0; done < PUTS; i++) {
    const value = `${prefix}${i}`;
    try {
      await client.put('events', value);
      outcomes.set(value, true);
      done++;
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      if (error.code !== 'unknown-outcome') continue;
      outcomes.set(value, false);
      unknown++;
    }
  }
  return unknown;
}

test('the client fails over from a partitioned member and from a paused member', async (t) => {
  const directory = temporaryDirectory();
  const ports = await freePorts(6);
  const peerPorts = ports.slice(3);
  const proxies = await Promise.all(peerPorts.map((port) => peerProxy(t, port)));
  const url = (port: number | undefined): string => `http://127.0.0.1:${port}`;
  const members = NAMES.map((name, i) => {
    const flags = {
      name,
      'data-dir': path.join(directory, name),
      'listen-client-urls': url(ports[i]),
      'advertise-client-urls': url(ports[i]),
      'listen-peer-urls': url(peerPorts[i]),
      'initial-advertise-peer-urls': url(proxies[i]?.port),
      'initial-cluster': NAMES.map((other, at) => `${other}=${url(proxies[at]?.port)}`).join(','),
    };
    return new Distrokv(['server', ...Object.entries(flags).flatMap(([flag, value]) => [`--${flag}`, value])]);
  });
  t.after(async () => {
    await Promise.all(members.map((member) => member.kill()));
    fs.rmSync(directory, { recursive: true, force: true });
  });
  await Promise.all(members.map((member) => member.waitForOutput(READY)));

  const endpoints = ports.slice(0, 3).map((port) => `127.0.0.1:${port}`);
  await using client = createClient({ endpoints, requestTimeoutMs: 2000 });
  await using holder = createClient({ endpoints: [endpoints[2] as string] });
  const outcomes = new Map<string, boolean>();
  const seen: string[] = [];
  const watching = (async () => {
    for await (const { events } of client.watch('events', { startRevision: 1 }))
      for (const { kv } of events) {
        const value = fromUtf8(kv?.value ?? new Uint8Array(0));
        if (value === 'end') return;
        seen.push(value);
      }
  })();
  const held = await holder.lock('door');
  const next = client.lock('door');

  proxies[0]?.cut(true);
  t.diagnostic(`n1 is partitioned: ${await putAll(client, 'cut ', outcomes)} puts with an unknown outcome`);
  proxies[0]?.cut(false);
  await using first = createClient({ endpoints: endpoints.slice(0, 1) });
  await waitUntil('n1 serves reads again', () => first.get('events'), { retryOn: /./ });
  // The client has failed over to n2.
  members[1]?.child.kill('SIGSTOP');
  t.diagnostic(`n2 is paused: ${await putAll(client, 'stopped ', outcomes)} puts with an unknown outcome`);
  await held.release();
  const nextLock = await next;
  assert.ok(nextLock.revision > held.revision);
  await nextLock.release();
  await waitUntil('the last put is acknowledged', () => client.put('events', 'end'), { retryOn: /./ });
  await watching;

  // A put with an unknown outcome may commit at any later time, also after the puts that followed it, but at most once.
  const acknowledged = [...outcomes].filter(([, isAcknowledged]) => isAcknowledged).map(([value]) => value);
  assert.deepEqual(
    seen.filter((value) => outcomes.get(value) !== false),
    acknowledged,
    'every acknowledged put is seen, in order',
  );
  assert.equal(new Set(seen).size, seen.length, 'no put is applied twice');
});
