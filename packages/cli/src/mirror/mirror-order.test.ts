// Tests between two real members that mirrors preserve the order of lock wait queues and of job groups, and that a cutover
// distinguishes expiring leases from writes.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, type Socket, connect, createServer } from 'node:net';
import { after, before, beforeEach, describe, test } from 'node:test';
import { fromUtf8 } from '@distrokv/base';
import { type Client, createClient } from '@distrokv/client';
import { connect as connectStore } from '@distrokv/kv';
import { runCommandLine } from '../program.ts';
import { FakeHost } from '../test-support/fake-host.ts';
import { groupedKey, runGroup, sendInOrder } from '../test-support/skewed-group.ts';
import { type RealServer, startRealServer } from 'distrokv/internal/test-support/real-server';
import { waitUntil } from 'distrokv/internal/test-support/wait-until';

let servers: RealServer[];
let [sourceUrl, targetUrl] = ['', ''];
let source: Client;
let target: Client;

async function enqueue(name: string): Promise<bigint> {
  const { id } = await source.leaseGrant(600);
  await source.put(`lock/${name}`, '', { lease: id });
  return id;
}

/**
 * Returns the target's queue, oldest first, separated by spaces. Keys with the same create revision are joined without
 * a space.
 */
async function queue(): Promise<string> {
  const { kvs } = await target.get('lock/', { prefix: true, sort: { by: 'create' } });
  const words = new Map<number, string>();
  for (const { key, createRevision } of kvs)
    words.set(createRevision, (words.get(createRevision) ?? '') + fromUtf8(key).slice('lock/'.length));
  return [...words.values()].join(' ');
}

/** Runs a mirror until the target has `lastKey`. */
async function mirrorUntil(lastKey: string | Uint8Array, argv: readonly string[]): Promise<void> {
  const host = new FakeHost();
  const code = runCommandLine([...argv], host);
  await waitUntil(async () => (await target.get(lastKey)).kvs.length > 0);
  host.requestStop('enough');
  assert.equal(await code, 0, host.err);
}

const mirrorFrom = (): string[] => ['--endpoints', targetUrl, 'mirror', '--from', sourceUrl];

async function switchOver(): Promise<string> {
  const host = new FakeHost();
  return (await runCommandLine([...mirrorFrom(), '--switch'], host)) === 0 ? 'switched' : host.err;
}

/** Runs `change` on the source after `--switch` has copied the keys and before it copies the leases. */
async function switchAround(change: () => Promise<unknown>): Promise<string> {
  // The command reports the end of the first step and then lists the leases through this relay, which delays that
  // request.
  const host = new FakeHost();
  let changed: Promise<unknown> | undefined;
  const sockets: Socket[] = [];
  const relay = createServer((accepted) => {
    const dialed = connect(Number(sourceUrl.split(':').at(-1)), '127.0.0.1');
    sockets.push(
      accepted.on('error', () => {}),
      dialed.on('error', () => {}),
    );
    dialed.pipe(accepted);
    accepted.on('data', (bytes) => {
      if (host.err.includes('In sync as of')) changed ??= change();
      void Promise.resolve(changed).then(() => dialed.write(bytes));
    });
  });
  await once(relay.listen(0, '127.0.0.1'), 'listening');
  const from = `127.0.0.1:${(relay.address() as AddressInfo).port}`;
  const code = await runCommandLine(['--endpoints', targetUrl, 'mirror', '--from', from, '--switch'], host);
  for (const socket of sockets) socket.destroy();
  relay.close();
  return code === 0 ? 'switched' : host.err;
}

describe('the order of mirrored keys', () => {
  before(async () => {
    servers = await Promise.all([startRealServer(), startRealServer()]);
    [sourceUrl = '', targetUrl = ''] = servers.map(({ endpoint }) => endpoint);
    [source, target] = [createClient({ endpoints: [sourceUrl] }), createClient({ endpoints: [targetUrl] })];
  });
  beforeEach(async () => {
    for (const client of [source, target]) {
      await client.delete('', { prefix: true });
      for (const { id } of (await client.leases()).leases) await client.leaseRevoke(id);
    }
  });
  after(async () => {
    for (const client of [source, target]) await client[Symbol.asyncDispose]();
    await Promise.all(servers.map((server) => server.close()));
  });

  test('make-mirror keeps the order of a queue when it copies keys and when it replays changes', async () => {
    const { header } = await source.put('start', '');
    for (const name of 'cadb') await enqueue(name);
    for (const flags of [[], [`--rev=${header?.revision}`]]) {
      await target.delete('', { prefix: true });
      await mirrorUntil('lock/b', ['--endpoints', sourceUrl, 'make-mirror', targetUrl, ...flags]);
      assert.equal(await queue(), 'c a d b');
    }
  });

  test('--switch corrects a queue that changed while the mirror was stopped, and rewrites only the affected keys', async () => {
    for (const name of 'cadb') await enqueue(name);
    const host = new FakeHost();
    const following = runCommandLine(mirrorFrom(), host);
    await waitUntil(() => host.err.includes('In sync as of'));
    host.requestStop('enough');
    assert.equal(await following, 0, host.err);
    assert.equal(await queue(), 'c a d b');
    const holderRevision = async (): Promise<number | undefined> => (await target.get('lock/c')).kvs[0]?.createRevision;
    const revision = await holderRevision();
    // Recreate a key with the same value, which moves it to the back of the queue.
    await source.delete('lock/a');
    await enqueue('a');
    await enqueue('0');
    assert.equal(await switchOver(), 'switched');
    assert.equal(await queue(), 'c d b a 0');
    assert.equal(await holderRevision(), revision);
  });

  test('make-mirror keeps the order of a group when it copies keys and when it replays changes', async () => {
    const { header } = await source.put('start', '');
    await sendInOrder(source, 'cdaeb');
    for (const flags of [[], [`--rev=${header?.revision}`]]) {
      await target.delete('', { prefix: true });
      await mirrorUntil(groupedKey('b'), ['--endpoints', sourceUrl, 'make-mirror', targetUrl, ...flags]);
      assert.equal(await runGroup(target), 'cdaeb');
    }
  });

  test('--switch corrects a group that changed while the mirror was stopped', async () => {
    await sendInOrder(source, 'cdaeb');
    await mirrorUntil(groupedKey('b'), mirrorFrom());
    const firstRevision = async (): Promise<number | undefined> => (await target.get(groupedKey('d'))).kvs[0]?.createRevision;
    const revision = await firstRevision();
    await source.delete(groupedKey('a'));
    await sendInOrder(source, 'a0');
    assert.equal(await switchOver(), 'switched');
    assert.deepEqual([await firstRevision(), await runGroup(target)], [revision, 'cdeba0']);
  });

  test('--switch succeeds while leases expire, and deletes their keys', async () => {
    const holder = await enqueue('b');
    const waiter = await enqueue('a');
    assert.equal(await switchAround(() => source.leaseRevoke(holder)), 'switched');
    assert.equal(await queue(), 'a');
    assert.equal((await target.get('lock/a')).kvs[0]?.lease, waiter);
  });

  test('--switch fails on any other change, names the key, and can be retried', async () => {
    const lease = await enqueue('c');
    for (const name of 'ba') await enqueue(name);
    await source.put('plain', '');
    assert.match(await switchAround(() => source.delete('lock/b')), /modified during the cutover \(key "lock\/b"/);
    assert.match(await switchAround(() => source.delete('plain')), /modified during the cutover \(key "plain"/);
    assert.match(await switchAround(() => source.put('new', '', { lease })), /modified during the cutover \(key "new"/);
    assert.equal(await switchOver(), 'switched');
    assert.equal(await queue(), 'c a');
    assert.equal((await target.get('new')).kvs[0]?.lease, lease);
  });

  test('a cutover copies the expiry of each key as of its last touch', async () => {
    await using from = await connectStore(source);
    await using to = await connectStore(target);
    const date = new Date(Date.now() + 86_400_000);
    await from.setMany([
      ['absolute', 'a', { ttl: date }],
      ['permanent', 'p'],
      ['touched', 't', { ttl: '1m' }],
    ]);
    await from.touch('touched', '1h');
    assert.equal(await switchOver(), 'switched');
    assert.deepEqual([(await to.entry('absolute')).expires, (await to.entry('permanent')).expires], [date, undefined]);
    const leftMs = Number((await to.entry('touched')).expires) - Date.now();
    assert.ok(leftMs > 3_500_000 && leftMs <= 3_601_000, `${leftMs} ms`);
  });
});
