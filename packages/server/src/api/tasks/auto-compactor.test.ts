// Tests automatic history compaction in simulated time: the three modes, restarts, leader changes and clock changes.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom, fromUtf8, utf8 } from '@distrokv/base';
import { silentLogger } from '@distrokv/env';
import { etcdserverpb as pb } from '@distrokv/proto';
import type { AutoCompaction } from '../../common/config/config.ts';
import { writeFileAtomically } from '../../common/files/files.ts';
import { Members } from '../../test-support/members.ts';
import { Replicas } from '../../test-support/replicas.ts';
import { serviceContext } from '../../test-support/service-context.ts';
import type { ServiceContext } from '../handlers/context.ts';
import { AutoCompactor } from './auto-compactor.ts';

const PERIODIC: AutoCompaction = { mode: 'periodic', retentionMs: 60_000 };
const LOW_SPACE: AutoCompaction = { mode: 'low-space', retentionMs: 10_000 };

/** A cluster whose members each run a compactor. The test sets the size of each store, out of a quota of 100. */
class Fixture {
  readonly replicas: Replicas;
  readonly sizes = new Map<number, number>();
  /** The revision at each simulated second. */
  readonly revisions: number[] = [];
  readonly warnings: string[] = [];
  wallOffsetMs = 0;
  readonly #auto: AutoCompaction;
  readonly #compactors = new Map<number, AutoCompactor>();

  constructor(auto: AutoCompaction, size: number) {
    this.#auto = auto;
    this.replicas = new Replicas(size, 1);
  }

  static async start(auto: AutoCompaction, size = 1): Promise<Fixture> {
    const fixture = new Fixture(auto, size);
    for (const id of fixture.replicas.ids) await fixture.replicas.start(id);
    await fixture.replicas.time.advance(3000);
    for (const id of fixture.replicas.ids) await fixture.restartCompactor(id);
    return fixture;
  }

  /** Only the data directory carries over to the new compactor. `whileDown` runs while there is none. */
  async restartCompactor(id: number, whileDown?: () => unknown): Promise<void> {
    await this.#compactors.get(id)?.stop();
    await whileDown?.();
    const { env, store, ...rest } = this.replicas.member(id);
    Object.defineProperty(store, 'sizeBytes', { configurable: true, get: () => this.sizes.get(id) ?? 1 });
    const clock = { monotonicMs: () => env.clock.monotonicMs(), wallMs: () => env.clock.wallMs() + this.wallOffsetMs };
    const logger = { ...silentLogger, warn: (message: string) => this.warnings.push(message) };
    const config = { dataDirectory: '/', quotaBytes: 100, autoCompaction: this.#auto };
    const { admission } = serviceContext({ ...rest, env, store, config });
    const compactor = new AutoCompactor({ ...rest, store, env: { ...env, clock }, config, logger, admission } as unknown as ServiceContext);
    this.#compactors.set(id, compactor);
    await compactor.load();
    compactor.start();
    await this.replicas.time.settle();
  }

  get leader(): number {
    const { replicas } = this;
    const isLeader = (id: number): boolean => !replicas.isolated.has(id) && replicas.member(id).replica.status.role === 'leader';
    return replicas.ids.find(isLeader) ?? assert.fail('there is no leader');
  }

  get compactRevision(): number {
    return this.replicas.member(this.leader).store.state.compactRevision;
  }

  /** Puts a key once a second, and checks throughout that the retention period is kept. */
  async write(seconds: number): Promise<void> {
    for (let i = 0; i < seconds; i++) {
      const { replica, store } = this.replicas.member(this.leader);
      const done = replica.propose({ kind: 'put', request: pb.PutRequest.create({ key: utf8('k') }) });
      await this.replicas.time.advance(1000);
      await done;
      this.revisions.push(store.state.revision);
      if (this.#auto.mode !== 'revision') assert.ok(this.compactRevision <= this.revisionAgo(this.#auto.retentionMs / 1000 - 1));
    }
  }

  revisionAgo(seconds: number): number {
    return this.revisions.at(-1 - seconds) ?? 1;
  }
}

test('periodic mode keeps the retention period and compacts older revisions', async () => {
  const fixture = await Fixture.start(PERIODIC);
  await fixture.write(200);
  assert.ok(fixture.compactRevision >= fixture.revisionAgo(60 + 60 + 10));
});

test('revision mode runs every five minutes and keeps the configured number of revisions', async () => {
  const fixture = await Fixture.start({ mode: 'revision', retention: 10 });
  await fixture.write(30);
  await fixture.replicas.time.advance(4 * 60_000);
  assert.equal(fixture.compactRevision, -1);
  await fixture.replicas.time.advance(60_000);
  assert.equal(fixture.compactRevision, fixture.revisionAgo(0) - 10);
});

test('history is compacted although every run is shorter than one sampling interval', async () => {
  const fixture = await Fixture.start(PERIODIC);
  for (let run = 0; run < 50; run++) {
    await fixture.write(2);
    await fixture.restartCompactor(1);
  }
  assert.ok(fixture.compactRevision >= fixture.revisionAgo(60 + 10));
});

test('the time during which a member is down counts toward the retention period', async () => {
  const fixture = await Fixture.start(PERIODIC);
  await fixture.write(20);
  await fixture.restartCompactor(1, () => fixture.replicas.time.advance(60_000));
  assert.equal(fixture.compactRevision, fixture.revisionAgo(0));
});

test('many short runs keep few samples', async () => {
  const fixture = await Fixture.start(PERIODIC);
  for (let run = 0; run < 50; run++) {
    await fixture.write(1);
    await fixture.restartCompactor(1);
  }
  const file = await fixture.replicas.member(1).env.fs.readFile('/REVISION_TIMES', 1 << 20);
  assert.ok(fromUtf8(file).split('\n').length < 20);
});

test('setting the wall clock forward during a run, or back between runs, does not change the age of the history', async () => {
  const fixture = await Fixture.start(PERIODIC);
  await fixture.write(20);
  fixture.wallOffsetMs = 86_400_000;
  await fixture.write(20);
  await fixture.restartCompactor(1);
  await fixture.write(15);
  await fixture.restartCompactor(1, () => (fixture.wallOffsetMs = 0));
  await fixture.write(25);
  assert.ok(fixture.compactRevision > 1);
});

for (const [kind, contents, warnings] of [
  ['a malformed file', '0\n999999 3\nnonsense', 1],
  ['the samples of a store that has since been rolled back', '0\n999999 30\n', 0],
] as const)
  test(`${kind} cannot cause an early compaction`, async () => {
    const fixture = await Fixture.start(PERIODIC);
    await fixture.write(5);
    await fixture.restartCompactor(1, () => writeFileAtomically(fixture.replicas.member(1).env.fs, '/', 'REVISION_TIMES', contents));
    await fixture.write(80);
    assert.ok(fixture.compactRevision > 1);
    assert.equal(fixture.warnings.length, warnings);
  });

test('a new leader compacts from the samples that it took as a follower', async () => {
  const fixture = await Fixture.start(PERIODIC, 3);
  await fixture.write(50);
  fixture.replicas.isolated.add(fixture.leader);
  await fixture.replicas.time.advance(25_000);
  assert.ok(fixture.compactRevision > 1);
});

test('low-space mode discards the oldest history in steps as the store grows, and keeps the retention period', async () => {
  const fixture = await Fixture.start(LOW_SPACE);
  const compactedAt = async (size: number): Promise<number> => {
    fixture.sizes.set(1, size);
    await fixture.write(10);
    return fixture.compactRevision;
  };
  await fixture.write(100);
  assert.equal(await compactedAt(79), -1);
  const first = await compactedAt(80);
  assert.ok(Math.abs(first - 50) <= 3, `the first step compacted to ${first}`);
  assert.equal(await compactedAt(84), first, 'a step that has freed nothing yet does not cause another');
  const second = await compactedAt(86);
  assert.ok(Math.abs(second - 86) <= 3, `the second step compacted to ${second}`);
  assert.equal(await compactedAt(60), second);
  assert.ok((await compactedAt(80)) > second);
  assert.ok((await compactedAt(150)) >= fixture.revisionAgo(12));
});

test('in low-space mode, a follower that is short of space has the cluster compact', async () => {
  const fixture = await Fixture.start(LOW_SPACE, 3);
  await fixture.write(30);
  fixture.sizes.set((fixture.leader % 3) + 1, 95);
  await fixture.write(3);
  assert.ok(fixture.compactRevision >= fixture.revisionAgo(13));
});

for (const [limit, quotaBytes, autoQuota] of [
  ['its quota', 9.5 * 2 ** 20, false],
  ['the disk space available to it', 1, true],
] as const)
  test(`a member that is restarted often accepts more than its volume in overwrites, and warns about ${limit} first`, async () => {
    const volumeBytes = 24 << 20;
    const members = new Members(1);
    const settings = { quotaBytes, autoQuota, autoCompaction: LOW_SPACE, snapshotCatchUpEntries: 1 };
    const start = () => members.waitFor(members.start('a', 'http://a:2380', 'a=http://a:2380', settings));
    await members.stop(await start());
    members.diskOf('a').capacityBytes = volumeBytes;
    const random = seededRandom(1);
    const value = new Uint8Array(Uint32Array.from({ length: 32 << 10 }, () => random.uint32()).buffer);
    for (let writtenBytes = 0; writtenBytes < 1.25 * volumeBytes;) {
      const server = await start();
      const channel = members.channel('a');
      for (let i = 0; i < 16; i++, writtenBytes += value.length) {
        await members.waitFor(channel.unary(pb.KV.methods.put, pb.PutRequest.create({ key: utf8(`k${i % 4}`), value })));
        await members.time.advance(400);
      }
      const { dbSizeQuota } = await members.waitFor(channel.unary(pb.Maintenance.methods.status, {}));
      assert.equal(dbSizeQuota, autoQuota ? volumeBytes / 2 : quotaBytes);
      channel.close();
      await members.stop(server);
    }
    const [first = '', ...later] = members.warnings.filter((warning) => warning.includes('the store '));
    assert.match(first, new RegExp(`the store uses [78]\\d% of ${limit}`));
    assert.ok(later.some((warning) => warning.includes('compacting its oldest history')));
  });
