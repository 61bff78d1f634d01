// Tests the check of the Raft log that `lsm verify` runs.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterId, crc32Pure, logIndex, memberId, term, utf8 } from '@distrokv/base';
import { type MemoryFileSystem, createMemoryEnv, silentLogger } from '@distrokv/env';
import { writeMarker } from '../common/files/data-files.ts';
import { RaftLog } from '../consensus/raft-log/raft-log.ts';
import { segmentPath } from '../consensus/raft-log/recovery.ts';
import { verifyRaftLog } from './verify-log.ts';

/** Returns the disk of a member whose two applied entries are in one segment each. */
async function diskOfMember(): Promise<MemoryFileSystem> {
  const env = createMemoryEnv({ seed: 1 });
  const identity = { clusterId: clusterId(7n), memberId: memberId(1n) };
  const onFatal = (error: unknown): void => assert.fail(String(error));
  const log = await RaftLog.open({ env, logger: silentLogger, directory: '/d/raft', identity, segmentBytes: 600, onFatal });
  for (const index of [1, 2]) {
    const entry = { index: logIndex(index), term: term(1), kind: 'command' as const, data: new Uint8Array(600) };
    await new Promise<void>((onDurable) => log.write({ hardState: undefined, entries: [entry], onDurable }));
  }
  await log.close();
  const witness = JSON.stringify({ cluster: '7', member: '1', index: 2 });
  await writeMarker(env.fs, '/d', 'WITNESS', `${witness}\n${crc32Pure(utf8(witness)).toString(16).padStart(8, '0')}\n`);
  await writeMarker(env.fs, '/d', 'VERSION', 'distrokv 1\n');
  assert.deepEqual(await verifyRaftLog(env.fs, '/d'), []);
  return env.fs;
}

test('a log that is intact in itself, but ends before an applied entry, is a fault', async () => {
  const fs = await diskOfMember();
  await fs.removeFile(segmentPath('/d/raft', 2));
  assert.match((await verifyRaftLog(fs, '/d'))[0]?.what ?? '', /segment is missing/);
  // Earlier releases sealed no segment.
  const first = await fs.open(segmentPath('/d/raft', 1), 'write');
  await first.truncate(first.size() - 1);
  assert.match((await verifyRaftLog(fs, '/d'))[0]?.what ?? '', /has applied entry 2, but the log ends at entry 1$/);
});

test('a failed read points to the disk first', async () => {
  const fs = await diskOfMember();
  fs.makeUnreadable(segmentPath('/d/raft', 2), 0, 1);
  const [fault] = await verifyRaftLog(fs, '/d');
  assert.equal(fault?.kind, 'unreadable');
  assert.match(fault.advice, /^check the disk/);
});
