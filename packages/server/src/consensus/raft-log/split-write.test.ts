// Tests writes that are larger than a batch, on a real log.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterId, logIndex, memberId, seededRandom, term } from '@distrokv/base';
import { type MemoryEnv, createMemoryEnv, silentLogger } from '@distrokv/env';
import type { Entry, HardState } from '@distrokv/raft';
import { RaftLog } from './raft-log.ts';
import { MAX_BATCH_DATA_BYTES } from './split-write.ts';
import { slowTest } from '../../test-support/tier.ts';

const COUNT = 24;
const ENTRY_BYTES = MAX_BATCH_DATA_BYTES / 4;
const hardState: HardState = { term: term(2), vote: memberId(3n), commit: logIndex(COUNT - 1) };
const entries = Array.from({ length: COUNT }, (_, i): Entry => {
  return { index: logIndex(i + 1), term: term(2), kind: 'command', data: new Uint8Array(ENTRY_BYTES).fill(i) };
});

function openLog(env: MemoryEnv, segmentBytes: number): Promise<RaftLog> {
  const identity = { clusterId: clusterId(7n), memberId: memberId(1n) };
  return RaftLog.open({ env, logger: silentLogger, directory: '/raft', identity, segmentBytes, recentBytes: 400, onFatal: () => {} });
}

const write = (log: RaftLog): Promise<void> => new Promise((onDurable) => log.write({ hardState, entries, onDurable }));

test('reading the entries of a large write one by one reads each only a few times', async (t) => {
  const env = createMemoryEnv({ seed: 1 });
  const log = await openLog(env, 64 << 20);
  await write(log);
  const other = await env.fs.open('/other', 'create');
  const reads = t.mock.method(Object.getPrototypeOf(other) as typeof other, 'readSync');
  for (const { index, data } of entries) assert.equal(log.entries(index, logIndex(index + 1), 1)[0]?.data.at(-1), data.at(-1));
  const readBytes = reads.mock.calls.reduce((sum, { result = 0 }) => sum + result, 0);
  assert.ok(readBytes > 0 && readBytes < 5 * COUNT * ENTRY_BYTES, `${readBytes} bytes were read`);
  assert.deepEqual(log.hardState, hardState);
});

slowTest('a crash within a large write keeps a prefix, with its term and vote, and commits nothing beyond it', async () => {
  const lengths = new Set<number>();
  for (let operation = 1, isDone = false; !isDone; operation++) {
    const env = createMemoryEnv({ seed: 1 });
    const written = await openLog(env, 2 * MAX_BATCH_DATA_BYTES);
    const crashed = Promise.withResolvers<boolean>();
    let operations = 0;
    env.fs.onOperation = ({ mutation }) => {
      if (mutation === undefined || ++operations !== operation) return undefined;
      crashed.resolve(false);
      return 'crash';
    };
    isDone = await Promise.race([crashed.promise, write(written).then(() => true)]);
    const fs = env.fs.crash('torn', seededRandom(operation));
    const log = await openLog(createMemoryEnv({ seed: 1, fs }), 2 * MAX_BATCH_DATA_BYTES);
    const last = log.lastIndex();
    lengths.add(last);
    if (last > 0) assert.deepEqual(log.hardState, { ...hardState, commit: Math.min(last, hardState.commit) });
  }
  assert.ok(lengths.size >= 3, [...lengths].join());
});
