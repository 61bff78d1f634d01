// Tests a Raft log that reports writes before it syncs them.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterId, logIndex, memberId, seededRandom, term } from '@distrokv/base';
import { type MemoryEnv, type MemoryFileSystem, createMemoryEnv, silentLogger } from '@distrokv/env';
import { RaftLog } from './raft-log.ts';
import { segmentPath } from './recovery.ts';

const identity = { clusterId: clusterId(7n), memberId: memberId(1n) };
const SEGMENT_BYTES = 64 << 10;

function openLog(env: MemoryEnv, sync?: 'periodic'): Promise<RaftLog> {
  const onFatal = (error: unknown): void => assert.fail(String(error));
  return RaftLog.open({ env, logger: silentLogger, directory: '/raft', identity, segmentBytes: SEGMENT_BYTES, sync, onFatal });
}

const reopen = (fs: MemoryFileSystem): Promise<RaftLog> => openLog(createMemoryEnv({ seed: 2, fs }));

/** Each entry is larger than a sector, and filled with its index. */
function append(log: RaftLog, bytes = 700): Promise<void> {
  const index = logIndex(log.lastIndex() + 1);
  const entries = [{ index, term: term(1), kind: 'command', data: new Uint8Array(bytes).fill(index) } as const];
  return new Promise((onDurable) => log.write({ hardState: undefined, entries, onDurable }));
}

/** Returns a log whose first 10 of 20 entries are synced. */
async function halfSynced(): Promise<{ env: MemoryEnv; log: RaftLog }> {
  const env = createMemoryEnv({ seed: 1 });
  const log = await openLog(env, 'periodic');
  while (log.lastIndex() < 10) await append(log);
  await log.whenDurable(logIndex(10));
  while (log.lastIndex() < 20) await append(log);
  return { env, log };
}

test('after a power failure, records that follow a hole are dropped, also if the process was killed before', async () => {
  const ends = new Set<number>();
  for (let seed = 0; seed < 40; seed++) {
    const { fs } = (await halfSynced()).env;
    ends.add((await reopen((seed % 2 === 0 ? fs : fs.kill()).crash('reordered', seededRandom(seed)))).lastIndex());
  }
  assert.equal(Math.min(...ends), 10);
  assert.ok(ends.size > 2);
});

test('a start after a kill makes the unsynced entries durable', async () => {
  const fs = (await halfSynced()).env.fs.kill();
  await reopen(fs);
  assert.equal((await reopen(fs.crash('lost', seededRandom(1)))).lastIndex(), 20);
});

test('damage to a synced record is reported, even if only unsynced ones vouch for it', async () => {
  const fs = (await halfSynced()).env.fs.kill();
  fs.damage(segmentPath('/raft', 1), (bytes) => void (bytes[Buffer.from(bytes).indexOf(new Uint8Array(100).fill(10))] = 0));
  await assert.rejects(reopen(fs), { code: 'corrupt' });
});

test('callers that wait together share one sync, and an entry that is durable needs none', async () => {
  const { env, log } = await halfSynced();
  let syncs = 0;
  env.fs.onOperation = ({ kind }) => void (kind === 'sync' && syncs++);
  await log.whenDurable(logIndex(10));
  assert.equal(syncs, 0);
  await Promise.all([11, 15, 20].map((index) => log.whenDurable(logIndex(index))));
  await append(log);
  assert.equal(syncs, 1);
});

test('a vote is synced before it is reported', async () => {
  const { env, log } = await halfSynced();
  const hardState = { term: term(2), vote: identity.memberId, commit: logIndex(20) };
  await new Promise<void>((onDurable) => log.write({ hardState, entries: [], onDurable }));
  assert.deepEqual((await reopen(env.fs.crash('lost', seededRandom(1)))).hardState, hardState);
});

test('a write that waits for space does not keep the earlier ones from being synced', async () => {
  const { env, log } = await halfSynced();
  env.fs.capacityBytes = 0;
  void append(log, SEGMENT_BYTES);
  await log.whenDurable(logIndex(20));
  assert.equal((await reopen(env.fs.crash('lost', seededRandom(1)))).lastIndex(), 20);
});
