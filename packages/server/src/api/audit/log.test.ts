// Tests of the audit log's writer on slow, full, failing and crashing disks, in simulated time.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fromUtf8, seededRandom } from '@distrokv/base';
import { type MemoryFileSystem, SimulatedTime, createMemoryEnv, silentLogger } from '@distrokv/env';
import type { AuditLogConfig } from '../../common/config/config.ts';
import { auditLines } from '../../test-support/audit-lines.ts';
import { AuditLog } from './log.ts';
import { slowTest } from '../../test-support/tier.ts';
import { writeFileAtomically } from '../../common/files/files.ts';

const PATH = '/audit/audit-n1.jsonl';
/** With this, about 900 lines fill a batch. The buffer has two batches. */
const PADDING = { name: 'x'.repeat(1000) };

class Fixture {
  readonly time = new SimulatedTime();
  readonly messages: string[] = [];
  fs: MemoryFileSystem = createMemoryEnv({ seed: 1, time: this.time }).fs;
  log!: AuditLog;
  /** Events are numbered from 1, in their `revision`. */
  recorded = 0;

  async open(settings: Partial<AuditLogConfig> = {}, name = 'n1'): Promise<this> {
    const note = (message: string, fields?: { count?: unknown }): void =>
      void this.messages.push(`${message} ${Number(fields?.count ?? 0)}`);
    const options = {
      env: createMemoryEnv({ seed: 1, time: this.time, fs: this.fs }),
      logger: { ...silentLogger, warn: note, error: note },
      config: { name, memoryLimitBytes: 64 << 20 },
    };
    this.log = await AuditLog.open(options, { directory: '/audit', ...settings });
    return this;
  }

  record(count: number, fields?: typeof PADDING): void {
    const event = { kind: 'write', user: 'u', address: 'a:1', method: '/m', outcome: 'ok', fields } as const;
    for (let i = 0; i < count; i++)
      this.log.record({ ...event, certificate: undefined, error: undefined, keys: undefined, revision: ++this.recorded });
  }

  async close(): Promise<void> {
    await Promise.all([this.log.close(), this.time.advance(2100)]);
  }

  metric(name: string): unknown {
    return this.log.metrics().find((metric) => metric.name === `distrokv_audit_${name}`)?.samples[0]?.[0];
  }

  /** Returns the number of each event, and the kind of each other line. */
  get summary(): unknown[] {
    return auditLines(this.fs).map(({ kind, revision, count }) => revision ?? (kind === 'lost' ? `lost ${String(count)}` : kind));
  }

  /** Checks that each event has exactly one line, in order, or is counted by a `lost` line in its place. */
  assertAccounted(): void {
    let last = 0;
    for (const { kind, revision, count } of auditLines(this.fs)) {
      if (kind === 'lost') last += count as number;
      if (kind === 'write') assert.equal(revision, ++last);
    }
    assert.equal(last, this.recorded);
    assert.equal((this.metric('lines_total') as number) + (this.metric('lost_lines_total') as number), this.recorded);
  }
}

test('a power loss takes only the last 100 ms, and the next run reports it everywhere', async () => {
  const fixture = await new Fixture().open();
  fixture.record(1);
  await fixture.time.advance(1);
  assert.deepEqual(fixture.summary, ['start', 1], 'an idle log writes at once');
  fixture.record(1);
  await fixture.time.advance(100);
  fixture.record(1);
  await fixture.time.advance(50);
  fixture.fs = fixture.fs.crash('lost', seededRandom(1));
  await fixture.open();
  assert.deepEqual(fixture.summary, ['start', 1, 2, 'lost null', 'start']);
  assert.deepEqual(fixture.log.problems, [`the audit log ${PATH} may lack the last lines of the previous run`]);
  assert.equal(fixture.metric('gaps_total'), 1);
  assert.match(fixture.messages.join(), /was not closed cleanly/);
});

test('a clean stop loses nothing and reports nothing', async () => {
  const fixture = await new Fixture().open();
  fixture.record(1);
  await fixture.close();
  fixture.fs = fixture.fs.crash('lost', seededRandom(1));
  await fixture.open();
  assert.deepEqual(fixture.summary, ['start', 1, 'stop', 'start']);
  assert.deepEqual([fixture.log.problems, fixture.messages], [[], []]);
});

test('a clean stop is recognized after Git has converted the line endings', async () => {
  const fixture = await new Fixture().open();
  await fixture.close();
  const text = fromUtf8(await fixture.fs.readFile(PATH, Infinity));
  await writeFileAtomically(fixture.fs, '/audit', 'audit-n1.jsonl', text.replaceAll('\n', '\r\n'));
  await fixture.open();
  assert.deepEqual(fixture.messages, []);
});

test('a hung disk is reported before lines are lost, the buffer is bounded, and the loss is counted in place', async () => {
  const fixture = await new Fixture().open();
  const disk = Promise.withResolvers<void>();
  fixture.fs.delayBy(() => disk.promise);
  fixture.record(1);
  await fixture.time.advance(10_100);
  assert.deepEqual(fixture.log.problems, [`a write to the audit log ${PATH} has been waiting for 10 s`]);
  assert.deepEqual(fixture.messages, Array(2).fill('a write to the audit log is slow 0'), 'one warning every five seconds');

  fixture.record(3000, PADDING);
  assert.ok((fixture.metric('buffered_bytes') as number) <= 2 << 20);
  const lost = fixture.metric('lost_lines_total') as number;
  assert.ok(lost > 2000);
  fixture.fs.delayBy(undefined);
  disk.resolve();
  await fixture.time.advance(5000);
  assert.deepEqual(fixture.log.problems, [`the audit log ${PATH} has lost ${lost} lines since the member started`]);
  assert.match(fixture.messages.at(-1) ?? '', new RegExp(`has lost lines.* ${lost}$`));
  fixture.record(1);
  await fixture.time.advance(300_000);
  assert.deepEqual([fixture.log.problems, fixture.metric('gaps_total')], [[], 1]);
  fixture.assertAccounted();
});

test('a member starts on a full disk, and loses nothing if space returns in time', async () => {
  const fixture = new Fixture();
  fixture.fs.capacityBytes = 10;
  await fixture.open();
  for (let i = 0; i < 20; i++) {
    fixture.record(1);
    await fixture.time.advance(500);
  }
  assert.deepEqual(fixture.log.problems, [`the audit log cannot be written: cannot write ${PATH}: no space left on device`]);
  assert.equal(fixture.messages.length, 1);
  fixture.fs.capacityBytes = Infinity;
  await fixture.time.advance(1200);
  assert.deepEqual([fixture.log.problems, fixture.metric('lines_total')], [[], 20]);
  fixture.assertAccounted();
});

test('any other failure prevents the start, and names the flag', async () => {
  const fixture = new Fixture();
  fixture.fs.onOperation = ({ kind }) => (kind === 'open' ? 'permission' : undefined);
  await assert.rejects(fixture.open(), { code: 'disk', message: /audit-n1.jsonl: permission denied; set --audit-log-dir/ });
});

test('a hung disk delays a stop by two seconds, and the loss is reported', async () => {
  const fixture = await new Fixture().open();
  fixture.fs.delayBy(() => Promise.withResolvers<void>().promise);
  fixture.record(3);
  await fixture.close();
  assert.match(fixture.messages.join(), /has lost lines.* 3/);
  fixture.fs = fixture.fs.kill();
  await fixture.open();
  assert.deepEqual(fixture.summary, ['start', 'lost null', 'start']);
});

slowTest('whichever operations fail, no line is repeated, torn or lost uncounted, even after a power loss', async () => {
  let lost = 0;
  for (let seed = 1; seed <= 8; seed++) {
    const random = seededRandom(seed);
    const fixture = await new Fixture().open({ maxFileBytes: 2000, maxFiles: 0 });
    fixture.fs.onOperation = ({ kind }) => (kind !== 'close' && random.chance(0.15) ? 'io' : undefined);
    for (let i = 0; i < 60; i++) {
      if (i === 30 && seed % 4 === 0) fixture.record(2500, PADDING);
      fixture.record(random.below(8));
      await fixture.time.advance(random.below(1500));
    }
    fixture.fs.onOperation = undefined;
    await fixture.close();
    fixture.fs = fixture.fs.crash('lost', random);
    fixture.assertAccounted();
    assert.equal(fixture.summary.at(-1), 'stop', `seed ${seed}`);
    assert.ok((fixture.metric('write_errors_total') as number) > 0);
    lost += fixture.metric('lost_lines_total') as number;
  }
  assert.ok(lost > 0);
});

test('a line that a crash has torn is removed', async () => {
  const fixture = await new Fixture().open();
  fixture.fs.capacityBytes = fixture.fs.usedBytes + 30;
  fixture.record(1);
  await fixture.time.advance(200);
  fixture.fs = fixture.fs.kill();
  fixture.fs.capacityBytes = Infinity;
  await fixture.open();
  assert.deepEqual(fixture.summary, ['start', 'lost null', 'start']);
});

test("rotation keeps the newest files, continues after a restart, and leaves other members' files alone", async () => {
  const fixture = await new Fixture().open({}, 'n1.000001');
  await fixture.close();
  for (let run = 0; run < 2; run++) {
    await fixture.open({ maxFileBytes: 1500, maxFiles: 2 });
    for (let i = 0; i < 3; i++) {
      fixture.record(1, PADDING);
      await fixture.time.advance(200);
    }
    await fixture.close();
  }
  const names = ['audit-n1%2e000001.jsonl', 'audit-n1.000004.jsonl', 'audit-n1.000005.jsonl', 'audit-n1.jsonl'];
  assert.deepEqual(await fixture.fs.readDirectory('/audit'), names);
  assert.deepEqual(fixture.summary, ['start', 'stop', 4, 5, 6, 'stop']);
});

test('a file that an operator truncates is written from its beginning again', async () => {
  const fixture = await new Fixture().open();
  const file = await fixture.fs.open(PATH, 'write');
  await file.truncate(0);
  await file.close();
  fixture.record(1);
  await fixture.close();
  assert.deepEqual(fixture.summary, [1, 'stop']);
});

test('lines whose sync failed before a restart do not garble the log at the next power loss', async () => {
  const f = await new Fixture().open();
  f.fs.onOperation = ({ kind }) => (kind === 'sync' ? 'io' : undefined);
  f.record(200, PADDING);
  await f.time.advance(150);
  f.fs = f.fs.kill();
  await f.open();
  f.fs = f.fs.crash('lost', seededRandom(1));
  assert.deepEqual(f.summary, ['start', ...Array.from({ length: 200 }, (_, i) => i + 1), 'lost null', 'start']);
});
