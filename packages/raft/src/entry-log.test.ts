// Checks the log and the quorum arithmetic against simple models, and tests validation at startup.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AssertionError, seededRandom } from '@distrokv/base';
import type { LogIndex, MemberId, Random, Term } from '@distrokv/base';
import { configurationOf } from './configuration.ts';
import { RaftError } from './errors.ts';
import { EntryLog } from './entry-log.ts';
import { MemoryLog } from './memory-log.ts';
import type { Entry } from './messages.ts';
import { quorumValue } from './quorum.ts';
import { overwrite } from './test-support/disk.ts';
import { entry, Solo } from './test-support/solo.ts';
import type { SoloOptions } from './test-support/solo.ts';

const at = (n: number): LogIndex => n as LogIndex;

function sized(index: number, term: number, bytes: number): Entry {
  return { ...entry(index, term), data: new Uint8Array(bytes) };
}

/** The log under test, with a model in plain arrays: all entries, the durable entries and the in-flight writes. */
class Model {
  readonly storage: MemoryLog = new MemoryLog();
  readonly log: EntryLog = new EntryLog(this.storage, at(0), at(0), 1000);
  readonly entries: Entry[] = [];
  readonly durable: Entry[] = [];
  readonly writes: { readonly id: number; readonly entries: readonly Entry[] }[] = [];
  term = 1;

  step(random: Random): void {
    switch (random.below(6)) {
      case 0:
        return this.#append(this.entries.length + 1, random);
      case 1:
        this.term++;
        return this.#append(random.between(this.log.commit + 1, this.entries.length + 1), random);
      case 2:
        if (this.log.hasUnwritten) this.writes.push(this.log.beginWrite());
        return;
      case 3:
        return this.#persist(random);
      case 4:
        this.log.commitTo(at(random.between(this.log.commit, this.entries.length)));
        return;
      default: {
        const last = this.log.takeCommitted().at(-1);
        if (last === undefined) return;
        this.log.appliedTo(last.index);
        this.storage.compact(at(random.between(0, last.index)));
      }
    }
  }

  #append(from: number, random: Random): void {
    const entries = Array.from({ length: random.between(1, 4) }, (_, i) => sized(from + i, this.term, random.below(20)));
    overwrite(this.entries, entries);
    this.log.append(entries);
  }

  #persist(random: Random): void {
    const done = this.writes.splice(0, random.below(this.writes.length + 1));
    for (const { entries } of done) {
      this.storage.append(entries);
      overwrite(this.durable, entries);
    }
    const last = done.at(-1);
    if (last !== undefined) this.log.persisted(last.id);
  }

  check(random: Random): void {
    const { log, entries, durable } = this;
    assert.equal(log.lastIndex, entries.length);
    for (let i = log.firstIndex; i <= entries.length; i++) assert.equal(log.termAt(at(i)), entries[i - 1]?.term);
    assert.equal(log.termAt(at(entries.length + 1)), undefined);
    for (let i = 1; i <= log.stableIndex; i++) assert.equal(durable[i - 1], entries[i - 1], `entry ${i} is reported as durable`);
    if (this.writes.length === 0 && !log.hasUnwritten) assert.equal(log.stableIndex, entries.length);
    const [from, maxBytes] = [random.between(log.firstIndex, entries.length + 1), random.below(60)];
    const page = log.entriesFrom(at(from), maxBytes);
    assert.deepEqual(page, entries.slice(from - 1, from - 1 + page.length));
    const bytes = (list: readonly Entry[]): number => list.reduce((sum, { data }) => sum + data.length, 0);
    assert.ok(page.length <= 1 || bytes(page) <= maxBytes);
    const next = entries[from - 1 + page.length];
    if (next !== undefined)
      assert.ok(page.length > 0 && bytes(page) + next.data.length > maxBytes, 'the batch is as large as the limit allows');
  }
}

test('the log matches an array model under random appends, truncations, writes, applies and compactions', () => {
  for (let seed = 1; seed <= 150; seed++) {
    const random = seededRandom(seed);
    const model = new Model();
    try {
      for (let i = 0; i < 120; i++) {
        model.step(random);
        model.check(random);
      }
    } catch (error) {
      throw new Error(`seed ${seed}`, { cause: error });
    }
  }
});

test('lastIndexWithTermUpTo agrees with a linear scan', () => {
  const terms = [1, 1, 3, 3, 3, 6];
  const log = new EntryLog(new MemoryLog(terms.map((term, i) => entry(i + 1, term))), at(0), at(0), 1000);
  for (let term = 0; term <= 7; term++) {
    for (let low = 0; low <= 6; low++) {
      for (let high = low; high <= 6; high++) {
        let expected = low;
        for (let i = low; i <= high; i++) if (i === 0 || (terms[i - 1] as number) <= term) expected = i;
        assert.equal(log.lastIndexWithTermUpTo(term as Term, at(low), at(high)), expected, `term ${term} in [${low}, ${high}]`);
      }
    }
  }
});

test('starting from inconsistent persisted state fails with an error that names the inconsistency', () => {
  const cases: readonly (readonly [SoloOptions, RegExp])[] = [
    [{ term: 1, log: [1], commit: 2 }, /commit index 2 is beyond the last log index 1/],
    [{ term: 1, log: [1], applied: 2 }, /applied index 2 is beyond the last log index 1/],
    [{ term: 1, log: [1, 2] }, /persisted term 1 is lower than the last log term 2/],
  ];
  for (const [options, message] of cases) {
    assert.throws(
      () => new Solo(options),
      (error) => error instanceof RaftError && error.code === 'corrupt-state' && message.test(error.message),
    );
  }
  const compacted = new MemoryLog([entry(1, 1), entry(2, 1)]);
  compacted.compact(at(2));
  assert.throws(() => new EntryLog(compacted, at(0), at(1), 1000), /entries are missing between applied index 1 and first log index 3/);
});

test('invalid options are rejected', () => {
  for (const options of [{ id: 0 }, { learners: [2] }, { limits: { maxAppendBytes: 0 } }, { limits: { maxInflightAppends: 1.5 } }]) {
    assert.throws(
      () => new Solo(options),
      (error) => error instanceof RaftError && error.code === 'bad-options',
    );
  }
});

test('a driver that violates its contract fails an assertion', () => {
  const solo = new Solo({ size: 1 });
  solo.raft.campaign();
  const { writeId } = solo.raft.ready();
  assert.throws(() => solo.raft.persisted(writeId), AssertionError, 'a write that is not visible in the storage');
  assert.throws(() => solo.raft.persisted(writeId + 1), AssertionError, 'a write that was never issued');
  assert.throws(() => solo.raft.applied(at(1)), AssertionError, 'an entry that was never returned as committed');
  assert.throws(() => solo.raft.propose([]), AssertionError, 'an empty proposal');
});

test('after a restart, only the unapplied committed entries are returned', () => {
  const solo = new Solo({ term: 1, log: [1, 1, 1], commit: 3, applied: 1 });
  assert.deepEqual(
    solo.raft.ready().committed.map(({ index }) => index),
    [2, 3],
  );
  assert.equal(new Solo({ term: 1, log: [1, 1, 1], commit: 0, applied: 2 }).status.commit, 2, 'applied entries count as committed');
});

test('quorumValue is the greatest value that a majority of each voter set has reached', () => {
  for (let seed = 1; seed <= 500; seed++) {
    const random = seededRandom(seed);
    const numbers = Array.from({ length: random.between(1, 7) }, () => random.below(5));
    const valueOf = (voter: MemberId): number => numbers[Number(voter) - 1] as number;
    const subset = (): MemberId[] => numbers.map((_, i) => BigInt(i + 1) as MemberId).filter((id) => id === 1n || random.chance(0.6));
    const [voters, outgoing] = [subset(), random.chance(0.5) ? subset() : []];
    const hasMajority = (list: readonly MemberId[], n: number): boolean => list.filter((id) => valueOf(id) >= n).length > list.length / 2;
    const hasQuorum = (n: number): boolean => hasMajority(voters, n) && (outgoing.length === 0 || hasMajority(outgoing, n));
    const expected = Math.max(...[0, 1, 2, 3, 4].filter(hasQuorum));
    const configuration = { ...configurationOf(voters), outgoing };
    assert.equal(quorumValue(configuration, valueOf), expected, `seed ${seed}: ${numbers.join(' ')}`);
  }
});
