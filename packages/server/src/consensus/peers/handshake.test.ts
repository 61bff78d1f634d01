import assert from 'node:assert/strict';
import { test } from 'node:test';
import { memberId, utf8 } from '@distrokv/base';
import { type MemoryEnv, createMemoryEnv, silentLogger } from '@distrokv/env';
import { type Greeting, IncarnationRegistry, ANONYMOUS_GREETING, parseRejection, formatRejection } from './handshake.ts';

const [A, B] = [memberId(0xan), memberId(0xbn)];
const CLUSTER = utf8('sixteen bytes 01');

async function start(env: MemoryEnv): Promise<IncarnationRegistry> {
  await env.fs.makeDirectory('/data');
  return IncarnationRegistry.open({ fs: env.fs, logger: silentLogger, random: env.random, dataDirectory: '/data' });
}

const greetingOf = (registry: IncarnationRegistry): Greeting => registry.greeting(CLUSTER, true);

/** Returns the kind of rejection, if any, that `observer` gives a member with this greeting. */
async function rejectionKind(observer: IncarnationRegistry, greeting: Greeting, member = A): Promise<string | undefined> {
  return (await observer.meet(member, greeting, greetingOf(observer)))?.kind;
}

test('a restarted member is accepted, and a member on an empty disk or a stale data directory is rejected', async () => {
  const [a, b] = [createMemoryEnv({ seed: 1 }), createMemoryEnv({ seed: 2 })];
  const observer = await start(b);
  const first = greetingOf(await start(a));
  assert.equal(await rejectionKind(observer, first), undefined);
  assert.equal(await rejectionKind(observer, first), undefined, 'after a reconnect');
  const staleFile = await a.fs.readFile('/data/STARTS', 1000);
  const second = greetingOf(await start(a));
  assert.equal(await rejectionKind(observer, second), undefined, 'after a restart');

  const restored = createMemoryEnv({ seed: 3 });
  await restored.fs.makeDirectory('/data');
  const file = await restored.fs.open('/data/STARTS', 'create');
  await file.write(staleFile, 0);
  await file.close();
  assert.equal(await rejectionKind(observer, greetingOf(await start(restored))), 'lost-memory', 'a stale data directory');
  assert.equal(await rejectionKind(observer, greetingOf(await start(createMemoryEnv({ seed: 4 })))), 'lost-memory', 'an empty disk');
  assert.equal(await rejectionKind(observer, second), undefined, 'the original member is still accepted');

  const restarted = await start(b);
  assert.equal(restarted.knows(A), true, 'known peers survive a restart');
  assert.equal(await rejectionKind(restarted, first), 'lost-memory');
});

test('a start on a full disk has no number, and the next start continues the count', async () => {
  const env = createMemoryEnv({ seed: 1 });
  await start(env);
  const capacity = env.fs.capacityBytes;
  env.fs.capacityBytes = 0;
  const full = await start(env);
  assert.equal(greetingOf(full).number, 0);
  env.fs.capacityBytes = capacity;
  await full.meet(B, { ...ANONYMOUS_GREETING, number: 1, run: 7 }, greetingOf(full));
  assert.equal(greetingOf(await start(env)).number, 2);
});

test('a member of another cluster with the same settings is rejected', async () => {
  const observer = await start(createMemoryEnv({ seed: 1 }));
  const other = { ...ANONYMOUS_GREETING, number: 5, run: 1, clusterUuid: utf8('sixteen bytes 02') };
  assert.equal(await rejectionKind(observer, other), 'other-cluster');
  assert.equal(observer.knows(A), false, 'a rejected peer is not recorded');
  assert.equal(await rejectionKind(observer, { ...other, clusterUuid: new Uint8Array(16) }), 'other-cluster', 'a cluster without a UUID');
  assert.equal(await rejectionKind(observer, { ...other, clusterUuid: CLUSTER }), undefined);
  assert.equal(await rejectionKind(observer, ANONYMOUS_GREETING, B), undefined, 'a member that is not participating yet is anonymous');
  assert.equal(await rejectionKind(observer, ANONYMOUS_GREETING), undefined, 'a known member may have started on a full disk');
});

test('the kind and reason of a rejection can be parsed from an error message', () => {
  const rejection = { kind: 'lost-memory', why: 'member a reports start number 1' } as const;
  assert.deepEqual(parseRejection(`rpc error: ${formatRejection(rejection)}`), rejection);
  assert.equal(parseRejection('the connection broke'), undefined);
});
