// Tests which syncs of the Raft log run on the event loop, with a clock that only the disk advances.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterId, logIndex, memberId, term } from '@distrokv/base';
import { type FileSystem, createMemoryEnv, silentLogger } from '@distrokv/env';
import { RaftLog } from './raft-log.ts';

const ORDINARY = { tookMs: 0.25, events: 1, mayBlock: true, bytes: 10, chained: 0 };

/** Returns a function that writes entries one at a time, and resolves with how many of their syncs have blocked. */
async function openLog(): Promise<(count: number, changes?: Partial<typeof ORDINARY>) => Promise<number>> {
  const env = createMemoryEnv({ seed: 1 });
  let [nowMs, events, blocked, conditions] = [0, 0, 0, ORDINARY];
  const openFile = env.fs.open.bind(env.fs);
  const open: FileSystem['open'] = async (path, mode) => {
    const file = await openFile(path, mode);
    const sync = file.sync.bind(file);
    file.sync = (blocks) => {
      nowMs += conditions.tookMs;
      if (blocks === true) blocked++;
      else events += conditions.events;
      return sync();
    };
    return file;
  };
  const log = await RaftLog.open({
    env: {
      ...env,
      fs: Object.assign(env.fs, { open }),
      clock: { monotonicMs: () => nowMs, wallMs: () => nowMs, loopEvents: () => events },
    },
    logger: silentLogger,
    directory: '/raft',
    identity: { clusterId: clusterId(1n), memberId: memberId(1n) },
    segmentBytes: 4 << 20,
    onFatal: assert.ifError,
  });
  const write = (chained: number, done: () => void): void => {
    const entry = { index: logIndex(log.lastIndex() + 1), term: term(1), kind: 'command' as const, data: new Uint8Array(conditions.bytes) };
    const onDurable = chained === 0 ? done : () => write(chained - 1, done);
    log.write({ hardState: undefined, entries: [entry], mayBlock: conditions.mayBlock, onDurable });
  };
  return async (count, changes) => {
    [blocked, conditions] = [0, { ...ORDINARY, ...changes }];
    for (let i = 0; i < count; i++) {
      await new Promise<void>((done) => write(conditions.chained, done));
      await env.timers.yield();
    }
    return blocked;
  };
}

test('syncs block after a series of quick ones, apart from an occasional probe', async () => {
  const blockedOf = await openLog();
  assert.equal(await blockedOf(16), 0);
  await blockedOf(16);
  assert.equal(await blockedOf(64), 62);
});

for (const [what, changes, atMost] of [
  ['the member has peers', { mayBlock: false }, 0],
  ['writes are large', { bytes: 40_000 }, 0],
  ['the disk becomes slow', { tookMs: 3 }, 1],
  ['each write follows from the last, without a turn of the event loop', { chained: 1 }, 1],
  ['the event loop has other work', { events: 2 }, 31],
] as const)
  test(`syncs stop blocking when ${what}`, async () => {
    const blockedOf = await openLog();
    assert.ok((await blockedOf(40)) > 0);
    assert.ok((await blockedOf(100, changes)) <= atMost);
  });
