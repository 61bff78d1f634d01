// Tests that a member without followers starts without reading its flushed log, and yet keeps that log for a repair.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { defined, seededRandom, utf8 } from '@distrokv/base';
import { type MemoryFileSystem, createMemoryEnv } from '@distrokv/env';
import { etcdserverpb as pb } from '@distrokv/proto';
import type { ServerConfig } from '../../common/config/config.ts';
import { prepareRepair } from '../../operations/recovery/offline-repair.ts';
import { Members } from '../../test-support/members.ts';
import { slowTest } from '../../test-support/tier.ts';

/** Two of these make a segment of the test's size large. */
const value = seededRandom(1).bytes(100_000);
const FIRST_SEGMENT = '/data/raft/0000000000000001.raftlog';

class SoleMember {
  readonly members = new Members(1);
  #keys = 0;

  constructor(t: TestContext) {
    t.after(() => this.members.world.close());
  }

  get disk(): MemoryFileSystem {
    return this.members.diskOf('n1');
  }

  paths(pattern: RegExp): string[] {
    return this.disk.files().flatMap(({ path }) => (pattern.test(path) ? path : []));
  }

  /** Starts the member, checks its keys, writes, stops it and cuts the power. Returns the first index that it had read. */
  async run(puts: number, settings: Partial<ServerConfig> = {}, hooks: { before?(): Promise<void>; after?(): void } = {}): Promise<number> {
    const { members } = this;
    const server = await members.waitFor(members.start('n1', 'http://n1:2380', 'n1=http://n1:2380', settings));
    const firstIndex = defined(members.machine('n1').process?.running, 'the member').storage.log.firstIndex();
    await members.waitFor(server.ready);
    const channel = members.channel('n1');
    const all = pb.RangeRequest.create({ key: utf8('k'), rangeEnd: utf8('l'), countOnly: true });
    assert.equal((await members.waitFor(channel.unary(pb.KV.methods.range, all))).count, this.#keys);
    await hooks.before?.();
    for (let i = 0; i < puts; i++)
      await members.waitFor(channel.unary(pb.KV.methods.put, pb.PutRequest.create({ key: utf8(`k${this.#keys++}`), value })));
    channel.close();
    hooks.after?.();
    await members.stop(server);
    members.setDisk('n1', members.diskAfterCrash('n1'));
    return firstIndex;
  }

  async expectLosslessRepair(what: string): Promise<void> {
    const { members } = this;
    const repair = await members.waitFor(prepareRepair(createMemoryEnv({ seed: 1, fs: this.disk, time: members.time }), '/data'));
    assert.deepEqual(repair.plan.losses, [], what);
    await members.waitFor(repair.carryOut().then(() => repair.close()));
    await this.run(0);
  }
}

const flipMiddle = (bytes: Uint8Array): void => void (bytes[bytes.length >> 1] = (bytes[bytes.length >> 1] ?? 0) ^ 1);

test('a start after a stop reads a small log, but not a large one', async (t) => {
  const member = new SoleMember(t);
  await member.run(1);
  assert.equal(await member.run(2), 1);
  member.disk.damage(FIRST_SEGMENT, flipMiddle);
  assert.ok((await member.run(1)) > 3);
  await member.run(0);
});

slowTest('after a stop with a large log, the repair of any file of the store loses nothing', async (t) => {
  const member = new SoleMember(t);
  for (const puts of [12, 2, 0]) await member.run(puts);
  const stopped = member.disk.kill();
  const random = seededRandom(1);
  for (const { path } of stopped.files().filter((file) => /\/db\/(manifest|.*\.(sst|val))$/.test(file.path)))
    for (const how of ['flipped', 'missing']) {
      const disk = stopped.copy(random);
      if (how === 'flipped') disk.damage(path, flipMiddle);
      else await disk.removeFile(path);
      member.members.setDisk('n1', disk);
      member.members.forgetCommittedLog();
      await member.expectLosslessRepair(`${path} ${how}`);
    }
});

test('a store that has lost its last flush continues from the segments that a start would skip', async (t) => {
  const member = new SoleMember(t);
  await member.run(1);
  const older = await Promise.all(member.paths(/\/db\//).map(async (path) => [path, await member.disk.readFile(path, Infinity)] as const));
  await member.run(2);
  for (const [path, bytes] of older) {
    if (member.paths(/\/db\//).includes(path)) await member.disk.removeFile(path);
    const file = await member.disk.open(path, 'create');
    await file.write(bytes, 0);
    await file.close();
  }
  assert.equal(await member.run(0), 1);
});

slowTest('segments that a start has skipped are truncated as usual', async (t) => {
  const member = new SoleMember(t);
  for (let i = 0; i < 8; i++) await member.run(2, { snapshotCatchUpEntries: 6 });
  const { length } = member.paths(/raftlog$/);
  assert.ok(length > 2 && length < 6, `${length} segments`);
});

slowTest('the log is not truncated while the store is known to be corrupt', async (t) => {
  const member = new SoleMember(t);
  await member.run(1);
  const before = async (): Promise<void> => {
    member.disk.damage(defined(member.paths(/\.sst$/).at(-1), 'the SSTable of the first key'), flipMiddle);
    await member.members.time.advance(15_000);
    assert.match(member.members.errors.join(), /corrupt SSTable/);
  };
  await member.run(30, { snapshotCatchUpEntries: 0 }, { before });
  await member.expectLosslessRepair('the SSTable');
});

for (const fault of ['io', 'no-space'] as const)
  test(`a stop ends although the next segment cannot be created: ${fault}`, async (t) => {
    const member = new SoleMember(t);
    const after = (): void => void (member.disk.onOperation = ({ path }) => (path.includes('2.raftlog') ? fault : undefined));
    await member.run(2, {}, { after });
    await member.run(1);
  });
