// Compares usage reports with a model of the store: exactly for small ranges, and within a bound for estimates.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EMPTY, type Random, fromUtf8, prefixEnd, seededRandom, utf8 } from '@distrokv/base';
import type { Command } from '../commands/table.ts';
import { runSteps } from '../steps.ts';
import { StoreFixture } from '../test-support/fixture.ts';
import { del, put } from '../test-support/requests.ts';
import type { UsageByFolder, UsageQuery } from './prefix-usage.ts';
import { isSoak, slowTest } from '../test-support/tier.ts';

type Sizes = readonly [keys: number, liveBytes: number, historyBytes: number];

/** A store, and every version that was written to it. Keys are ASCII. */
class Written {
  readonly f: StoreFixture;
  /** Newest last. A deletion has no size. */
  readonly #versions = new Map<string, { readonly revision: number; readonly bytes: number | undefined }[]>();

  constructor(f: StoreFixture) {
    this.f = f;
  }

  /** Puts values of the given sizes, and deletes the keys that have none. */
  async write(changes: readonly (readonly [key: string, bytes?: number])[]): Promise<void> {
    let revision: number = this.f.store.state.revision;
    const commands = changes.flatMap(([key, bytes]): Command[] => {
      const versions = this.#versions.get(key) ?? [];
      if (bytes === undefined && versions.at(-1)?.bytes === undefined) return [];
      this.#versions.set(key, versions);
      versions.push({ revision: ++revision, bytes });
      return [bytes === undefined ? { kind: 'delete-range', request: del(key) } : { kind: 'put', request: put(key, 'v'.repeat(bytes)) }];
    });
    for (let i = 0; i < commands.length; i += 500) await this.f.apply(...commands.slice(i, i + 500));
  }

  sizesOf(isIncluded: (key: string) => boolean): Sizes {
    const { compactRevision } = this.f.store.state;
    let [keys, liveBytes, historyBytes] = [0, 0, 0];
    for (const [key, versions] of this.#versions) {
      for (const [i, { revision, bytes }] of isIncluded(key) ? versions.entries() : []) {
        const next = versions[i + 1];
        if (next === undefined && bytes !== undefined) [keys, liveBytes] = [keys + 1, liveBytes + key.length + bytes];
        else if (revision > compactRevision || (bytes !== undefined && (next?.revision ?? 0) > compactRevision))
          historyBytes += key.length + (bytes ?? 0);
      }
    }
    return [keys, liveBytes, historyBytes];
  }

  steps(text: string, query: Partial<UsageQuery> = {}): ReturnType<StoreFixture['store']['reads']['usage']> {
    const prefix = utf8(text);
    return this.f.store.reads.usage({ prefix, delimiter: EMPTY, spans: [{ from: prefix, to: prefixEnd(prefix) }], limit: 1000, ...query });
  }

  measure(prefix: string, query: Partial<UsageQuery> = {}): UsageByFolder {
    return runSteps(this.steps(prefix, query));
  }
}

const sizesOf = ({ keys, liveBytes, historyBytes }: UsageByFolder['total']): Sizes => [keys, liveBytes, historyBytes];
const namesOf = ({ folders }: UsageByFolder): string[] => folders.map(({ prefix }) => fromUtf8(prefix));
const each = <T>(count: number, make: (i: number) => T): T[] => Array.from({ length: count }, (_, i) => make(i));

function randomKey(random: Random): string {
  return each(random.between(1, 6), () => 'ab/'[random.below(3)]).join('');
}

for (const seed of isSoak ? [1, 2, 3] : [1])
  test(`a small store is measured exactly, through flushes, deletes and history compactions (seed ${seed})`, async () => {
    const random = seededRandom(seed);
    const written = new Written(await StoreFixture.open(seed));
    for (let round = 0; round < 12; round++) {
      await written.write(
        each(80, () => (random.chance(0.3) ? [randomKey(random)] : [randomKey(random), random.below(random.chance(0.1) ? 3000 : 30)])),
      );
      const { revision, compactRevision } = written.f.store.state;
      if (random.chance(0.3)) await written.f.compact(random.between(Math.max(1, compactRevision + 1), revision));
      for (const prefix of ['', 'a', 'b/', '/']) {
        const usage = written.measure(prefix);
        const under = (folder: string): Sizes => written.sizesOf((key) => key.startsWith(folder));
        const isDirect = (key: string): boolean => key.startsWith(prefix) && !key.includes('/', Math.max(1, prefix.length));
        assert.deepEqual(usage.folders.map(sizesOf), namesOf(usage).map(under));
        assert.deepEqual([usage.direct, usage.other, usage.total].map(sizesOf), [written.sizesOf(isDirect), [0, 0, 0], under(prefix)]);
        assert.equal(usage.total.liveEstimated || usage.total.historyEstimated, false);
      }
    }
  });

test('folders are ordered by size, follow the delimiter, and are limited to the given spans', async () => {
  const written = new Written(await StoreFixture.open());
  await written.write([
    ['/r/a', 1],
    ['a::x/1', 10],
    ['a::x/2', 10],
    ['b::x/1', 500],
    ['c/1', 90],
    [`${'d'.repeat(1024)}/x`, 0],
  ]);
  assert.deepEqual(namesOf(written.measure('')), ['b::x/', 'c/', 'a::x/', '/r/']);
  assert.deepEqual(namesOf(written.measure('', { delimiter: utf8('::') })), ['b::', 'a::']);
  const limited = written.measure('', { limit: 2 });
  assert.deepEqual([namesOf(limited), limited.other.keys, limited.direct.keys, limited.total.keys], [['b::x/', 'c/'], 3, 1, 6]);
  const spans = [
    { from: utf8('a::x/2'), to: utf8('b') },
    { from: utf8('c/'), to: utf8('c0') },
  ];
  const partial = written.measure('', { spans });
  assert.deepEqual(
    [namesOf(partial), sizesOf(partial.total)],
    [
      ['c/', 'a::x/'],
      [2, 109, 0],
    ],
  );
});

/** An eighth of the real budget, so that small stores are estimated. The errors are about three times the real ones. */
const SMALL_BUDGET = { surveyBlocks: 128 };

slowTest('on an aged store, large folders are estimated closely from few blocks, and small ones are exact', async () => {
  const random = seededRandom(1);
  const written = new Written(await StoreFixture.open(1, {}, 1 << 20));
  const { f } = written;
  const key = (folder: string, i: number): string => `${folder}/${String(i).padStart(6, '0')}`;
  const age = async (): Promise<void> => {
    await written.write(each(6000, () => [key('churn', random.below(4000)), 400]));
    await written.write(each(2500, () => [key('hot', random.below(2)), 500]));
    await written.write(each(300, () => [key('mixed/separated', random.below(400)), random.between(2000, 9000)]));
  };
  await written.write([['a-small/1', 10], ['deleted/1', 10], ['deleted/1'], ['flat', 7], ['z-small/1', 10], ['z-small/2', 5000]]);
  await written.write(each(12_000, (i) => [key('mixed/inline', i), 300]));
  await written.write(each(8000, (i) => [key('queue', i), 300]));
  await age();
  await f.compact(f.store.state.revision - 4000);
  await written.write([['gone/1', 10], ['gone/1'], ['i-small/1', 3], ['i-small/1', 4]]);
  await written.write(each(6000, (i) => [key('queue', i)]));
  await age();
  await f.flush();
  await f.crashAndRecover(); // Empties the caches.
  await written.write(each(2000, (i) => [key('churn', 2 * i), 200]));
  await f.flush();
  await written.write(each(1000, (i) => [key('queue', 6000 + i)]));

  const reads = { sst: 0, val: 0 };
  // The store has about 4,000 blocks.
  f.env.fs.onOperation = ({ kind, path }) => void (reads[path.endsWith('.val') ? 'val' : 'sst'] += Number(kind === 'read'));
  const usage = written.measure('', SMALL_BUDGET);
  assert.ok(reads.val === 0 && reads.sst > 0 && reads.sst < 700, JSON.stringify(reads));
  assert.deepEqual(namesOf(usage).sort(), ['a-small/', 'churn/', 'gone/', 'hot/', 'i-small/', 'mixed/', 'queue/', 'z-small/']);
  for (const folder of usage.folders) {
    const name = fromUtf8(folder.prefix);
    const expected = written.sizesOf((each) => each.startsWith(name));
    const message = `${name}: ${sizesOf(folder).join()} instead of ${expected.join()}`;
    assert.equal(folder.liveEstimated, !/small|gone/.test(name), name);
    if (!folder.liveEstimated) assert.deepEqual(sizesOf(folder), expected, name);
    const [keys, liveBytes, historyBytes] = expected;
    const errorBytes = Math.max(Math.abs(folder.liveBytes - liveBytes), Math.abs(folder.historyBytes - historyBytes));
    assert.ok(errorBytes <= 0.15 * (liveBytes + historyBytes) && Math.abs(folder.keys - keys) <= 0.4 * keys + 2, message);
  }
  assert.deepEqual([sizesOf(usage.direct), usage.direct.liveEstimated, usage.other.liveEstimated], [[1, 11, 0], false, false]);
  assert.ok(usage.total.liveEstimated);
});

slowTest('very many folders and keys in no folder are estimated as a whole, and a large folder among them is found', async () => {
  const written = new Written(await StoreFixture.open(1, {}, 1 << 20));
  await written.write(each(20_000, (i) => [i % 2 === 0 ? `u${i}/x` : `u${i}`, 200]));
  await written.write(each(1000, (i) => [`u5-large/${i}`, 400]));
  const usage = written.measure('', { ...SMALL_BUDGET, limit: 5 });
  assert.equal(namesOf(usage)[0], 'u5-large/');
  for (const [row, keys] of [
    [usage.direct, 10_000],
    [usage.other, 9996],
    [usage.total, 21_000],
  ] as const)
    assert.ok(row.liveEstimated && Math.abs(row.keys - keys) < keys / 10, `${row.keys} instead of ${keys}`);
});

test('a measurement sees one revision, whatever is written and compacted between its steps', async () => {
  const written = new Written(await StoreFixture.open());
  for (const bytes of [10, 20]) await written.write(each(300, (i) => [`a/${i}`, bytes]));
  const expected = written.sizesOf(() => true);
  const steps = written.steps('');
  let [step, count] = [steps.next(), 0];
  for (; step.done !== true; step = steps.next()) {
    await written.write(each(50, (i) => (i % 2 === 0 ? [`a/${i + count}`] : [`a/${i}`, 99])));
    await written.f.compact(written.f.store.state.revision);
    await written.f.flush();
    count++;
  }
  assert.ok(count > 3);
  assert.deepEqual(sizesOf(step.value.total), expected);
});
