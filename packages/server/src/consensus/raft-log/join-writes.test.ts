// Tests that the writes which queue up behind a sync share a write to the disk, on a real log.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterId, logIndex, memberId, seededRandom, term } from '@distrokv/base';
import { createMemoryEnv, silentLogger } from '@distrokv/env';
import type { Entry, HardState } from '@distrokv/raft';
import { RaftLog } from './raft-log.ts';

for (const overwriteChance of [0, 0.1])
  test(`queued writes share a batch up to each overwrite, of which the chance is ${overwriteChance}`, async () => {
    const [env, random] = [createMemoryEnv({ seed: 1 }), seededRandom(1)];
    const identity = { clusterId: clusterId(7n), memberId: memberId(1n) };
    const open = (): Promise<RaftLog> => RaftLog.open({ env, logger: silentLogger, directory: '/raft', identity, onFatal: assert.ifError });
    const log = await open();
    const expected: Entry[] = [];
    const durable: number[] = [];
    let hardState: HardState = { term: term(1), vote: undefined, commit: logIndex(0) };
    const writes = Array.from({ length: 200 }, (_, i) => {
      const overwrites = expected.length > 2 && random.chance(overwriteChance);
      if (overwrites) {
        expected.length -= 2;
        hardState = { ...hardState, term: term(hardState.term + 1) };
      }
      const start = expected.length;
      for (let count = random.between(overwrites ? 1 : 0, 3); count > 0; count--)
        expected.push({ index: logIndex(expected.length + 1), term: hardState.term, kind: 'command', data: Uint8Array.of(i) });
      const write = { hardState: overwrites || i === 0 ? hardState : undefined, entries: expected.slice(start) };
      return new Promise((resolve) => log.write({ ...write, onDurable: () => resolve(durable.push(i)) }));
    });
    await Promise.all(writes);
    assert.deepEqual(durable, [...writes.keys()]);
    // The first write finds the log idle, and each term after the first starts with an overwrite.
    const batches = log.writes.counts.reduce((sum, count) => sum + count, 0);
    assert.ok(batches <= 1 + hardState.term, `${batches} batches`);

    await log.close();
    const reopened = await open();
    const show = ({ index, term: entryTerm, data }: Entry): string => `${index} ${entryTerm} ${data[0]}`;
    const read = expected.flatMap(({ index }) => reopened.entries(index, logIndex(index + 1), Infinity));
    assert.deepEqual([read.map(show), reopened.lastIndex(), reopened.hardState], [expected.map(show), expected.length, hardState]);
    await reopened.close();
  });
