// Tests feature levels in a mixed-version cluster: a command is not proposed while a member may not support it, and a
// level that has been used is permanent.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fromUtf8 } from '@distrokv/base';
import { createMemoryEnv } from '@distrokv/env';
import { type Unguarded, OWN_LEVEL, commands } from '@distrokv/mvcc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { OLDEST_PEER } from '../../common/config/oldest-peer.ts';
import { openDataDirectory } from '../../data-dir/data-directory.ts';
import { Replicas } from '../../test-support/replicas.ts';

/** Stands in for a command that was introduced at feature level 2. */
const NEW_COMMAND: Unguarded = { kind: 'alarm', request: pb.AlarmRequest.create({ action: pb.AlarmAction.GET }) };

async function withNewCommand(work: (replicas: Replicas) => Promise<void>, isLegacy = true): Promise<void> {
  Object.assign(commands.alarm, { level: 2 });
  try {
    const replicas = new Replicas(3, 1);
    replicas.isLegacy = isLegacy;
    for (const id of replicas.ids) await replicas.start(id);
    await replicas.time.advance(10_000);
    await work(replicas);
    assert.deepEqual(replicas.failures, []);
  } finally {
    Object.assign(commands.alarm, { level: 1 });
  }
}

async function propose(replicas: Replicas, id: number): Promise<unknown> {
  const proposed = replicas.member(id).replica.propose(NEW_COMMAND);
  const outcome = proposed.then(
    () => 'done',
    (error: Error) => error.message,
  );
  await replicas.time.advance(1000);
  return outcome;
}

test('a new command is rejected until every member supports it', () =>
  withNewCommand(async (replicas) => {
    replicas.featureLevels.set(3, 1);
    assert.equal(replicas.member(1).replica.level, 1);
    assert.deepEqual(replicas.member(1).replica.olderMembers, ['3']);
    assert.match(String(await propose(replicas, 1)), /the cluster has a member that runs an older version \(0*3\): upgrade it first/);
    replicas.featureLevels.delete(3);
    assert.equal(replicas.member(1).replica.level, OWN_LEVEL);
    assert.deepEqual(replicas.member(1).replica.olderMembers, []);
    assert.equal(await propose(replicas, 1), 'done');
    const marked = replicas.ids.map((id) => replicas.requiredLevels.get(id));
    assert.deepEqual(marked, [2, 2, 2], 'every data directory records the new level');
  }));

test('a member of an earlier release counts as older although it has the same level', () =>
  withNewCommand(async (replicas) => {
    replicas.releases.set(2, '0.0.1').set(3, '1000.0.0');
    assert.deepEqual(replicas.member(1).replica.olderMembers, ['2']);
    assert.equal(await propose(replicas, 1), 'done');
  }));

for (const isLegacy of [false, true])
  test(`a member that is down blocks no level of the oldest supported release, in a cluster ${isLegacy ? 'without' : 'with'} a UUID`, () =>
    withNewCommand(async (replicas) => {
      await replicas.crash(3);
      await replicas.time.advance(5000);
      const { replica } = replicas.member(1);
      for (const kind of Object.keys(commands) as Unguarded['kind'][])
        assert.equal(replica.canPropose(kind), commands[kind].level <= OLDEST_PEER.level, kind);
      assert.equal(await propose(replicas, 1), 'done');
    }, isLegacy));

test('a data directory records its feature level, and an older version refuses to open it', async () => {
  const { fs } = createMemoryEnv({ seed: 1 });
  const version = async (): Promise<string> => fromUtf8(await fs.readFile('/data/VERSION', 100));
  const directory = await openDataDirectory(fs, '/data');
  for (const [level, text] of [
    [1, 'distrokv 1\n'],
    [OWN_LEVEL + 1, `distrokv ${OWN_LEVEL + 1}\n`],
    [1, `distrokv ${OWN_LEVEL + 1}\n`],
  ] as const) {
    await directory.markLevel(level);
    assert.equal(await version(), text);
  }
  await directory.release();
  await assert.rejects(openDataDirectory(fs, '/data'), {
    code: 'newer-format',
    message: /start the version that wrote it; nothing was changed/,
  });
});

test('a member that holds its feature level proposes no command of a higher one, not even its own', async () => {
  const replicas = new Replicas(1, 1);
  replicas.isLegacy = replicas.holdsFeatureLevel = true;
  await replicas.start(1);
  await replicas.time.advance(1000);
  const { replica } = replicas.member(1);
  for (const kind of Object.keys(commands) as Unguarded['kind'][]) {
    assert.equal(replica.canPropose(kind), commands[kind].level === 1, kind);
    if (commands[kind].level > 1) await assert.rejects(replica.propose({ kind, request: {} } as Unguarded), /--hold-feature-level/);
  }
});

test('a data directory records a higher feature level on a full disk', async () => {
  const { fs } = createMemoryEnv({ seed: 1 });
  const directory = await openDataDirectory(fs, '/data');
  await directory.markLevel(4);
  fs.capacityBytes = 'distrokv 4\n'.length;
  await directory.markLevel(5);
  assert.equal(fromUtf8(await fs.readFile('/data/VERSION', 100)), 'distrokv 5\n');
});
