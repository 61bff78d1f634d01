// A write workload for the deployment tests. Unlike `Writers`, it uses the client library as an application would, with
// TLS, a login and failover.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { fromUtf8 } from '@distrokv/base';
import type { Client } from '@distrokv/client';
import { waitUntil } from '../wait.ts';

export interface LoadResult {
  readonly acknowledged: number;
  /** Puts that failed or timed out. Each may or may not have been applied. */
  readonly failed: number;
  /** The increase of the Raft term. */
  readonly elections: number;
  /** The longest time in which no put was acknowledged. */
  readonly longestPauseMs: number;
  /** The longest time that one put took, whether it succeeded or failed. */
  readonly slowestPutMs: number;
}

export interface LoadOptions {
  readonly writers: number;
  /** How long a writer rests between two puts. */
  readonly restMs: number;
  /** The operation starts as soon as this many writes are acknowledged, however slow the machine is. */
  readonly writesBefore?: number;
}

const CONCURRENT_PUTS = 50;

let nextPrefix = 0;

/** Writes unique keys while `operation` runs, and then checks that every acknowledged key exists. */
export async function underLoad(
  client: Client,
  { writers, restMs, writesBefore = 0 }: LoadOptions,
  operation: () => Promise<void>,
): Promise<LoadResult> {
  const prefix = `load/${nextPrefix++}/`;
  const before = await client.put(prefix, '');
  const keys = [prefix];
  let [failed, longestPauseMs, slowestPutMs, lastAckMs, isDone] = [0, 0, 0, performance.now(), false];
  let nextKey = 0;
  const put = async (): Promise<void> => {
    const [key, startMs] = [`${prefix}${nextKey++}`, performance.now()];
    try {
      await client.put(key, 'x'.repeat(100));
      keys.push(key);
      longestPauseMs = Math.max(longestPauseMs, performance.now() - lastAckMs);
      lastAckMs = performance.now();
    } catch {
      failed++;
    }
    slowestPutMs = Math.max(slowestPutMs, performance.now() - startMs);
  };
  const write = async (): Promise<void> => {
    while (!isDone) {
      await put();
      await sleep(restMs);
    }
  };
  await waitUntil(`${writesBefore} writes are acknowledged`, async () => {
    await Promise.all(Array.from({ length: Math.min(CONCURRENT_PUTS, writesBefore) }, put));
    return keys.length >= writesBefore;
  });
  // The figures describe the operation, and not the burst before it.
  [failed, longestPauseMs, slowestPutMs] = [0, 0, 0];
  const writing = Promise.all(Array.from({ length: writers }, write));
  try {
    await operation();
  } finally {
    isDone = true;
    await writing;
  }
  longestPauseMs = Math.max(longestPauseMs, performance.now() - lastAckMs);
  const after = await client.get(prefix, { prefix: true, keysOnly: true });
  const elections = Number(after.header?.raftTerm) - Number(before.header?.raftTerm);
  const stored = new Set(after.kvs.map(({ key }) => fromUtf8(key)));
  assert.deepEqual(
    keys.filter((key) => !stored.has(key)),
    [],
    'acknowledged writes are missing',
  );
  return { acknowledged: keys.length, failed, elections, longestPauseMs, slowestPutMs };
}
