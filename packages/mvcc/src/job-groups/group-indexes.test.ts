// Compares searches for a group with the keys of the engine while anybody writes anything, and counts the keys that they pass over.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { forceYields, fromUtf8, seededRandom, utf8 } from '@distrokv/base';
import { etcdserverpb as pb, type mvccpb } from '@distrokv/proto';
import { encodeCommand } from '../apply/command.ts';
import type { Command } from '../commands/table.ts';
import { KeyScan } from '../read/key-scan.ts';
import type { RangeResult } from '../read/range.ts';
import { type Steps, isSteps, runSteps } from '../steps.ts';
import { StoreFixture } from '../test-support/fixture.ts';
import { type RangeFields, del, put, range, txn } from '../test-support/requests.ts';
import { isSoak, slowTest } from '../test-support/tier.ts';

const LANE = 'q/todo/g/';
const REASONS = 'q/reason/';
/** The lane of a queue whose name lies in a folder of the first. */
const NESTED_LANE = 'q/reason/x/todo/kg/';
const GROUPS = ['a', 'a/b', 'a%2Fb', 'é'];

const endOf = (folder: string): string => `${folder.slice(0, -1)}0`;
const digits = (n: number): string => String(n).padStart(6, '0');
const escaped = (group: string): string => group.replaceAll('%', '%25').replaceAll('/', '%2F');
const jobKey = (n: number, group: string, folder = LANE): string => `${folder}${digits(n)}/0/${escaped(group)}/id`;
const whole = (folder: string, fields: RangeFields = {}): pb.RangeRequest => range(folder, { end: endOf(folder), limit: 100, ...fields });
const sends = (count: number, group: (n: number) => string): Command[] =>
  Array.from({ length: count }, (_, n) => ({ kind: 'put', request: put(jobKey(n, group(n))) }));

function search(f: StoreFixture, folder: string, group: string, request = whole(folder)): Steps<RangeResult> {
  const jobGroup = { folderBytes: folder.length, name: utf8(group) };
  return f.store.reads.rangeSteps(request, undefined, undefined, { skipsCount: true, jobGroup }).steps;
}

async function finish<T>(steps: Steps<T>): Promise<T> {
  for (let step = steps.next(); ; step = steps.next()) {
    if (step.done === true) return step.value;
    await step.value;
  }
}

/** Returns a function that searches a lane, and tells how many keys it has returned and how many it has scanned. */
function meter(t: TestContext, f: StoreFixture): (group: string, fields?: RangeFields) => Promise<[number, number]> {
  const { mock } = t.mock.method(KeyScan.prototype, 'advance');
  return async (group, fields) => {
    mock.resetCalls();
    const { kvs } = await finish(search(f, LANE, group, whole(LANE, fields)));
    return [kvs.length, mock.calls.filter(({ result }) => result === true).length];
  };
}

for (const groupIndexBytes of [undefined, 4000])
  test(`a search finds what a scan does, with ${groupIndexBytes ?? 'enough'} bytes for the indexes`, async (t) => {
    t.after(() => forceYields(undefined));
    for (let seed = 1; seed <= (isSoak ? 50 : 2); seed++) {
      const random = seededRandom(seed);
      const pick = <T>(items: readonly T[]): T => items[random.below(items.length)] as T;
      const f = await StoreFixture.open(seed, groupIndexBytes === undefined ? {} : { groupIndexBytes });
      const anyFolder = (): string => pick([LANE, REASONS, NESTED_LANE]);
      const anyKey = (folder: string): string =>
        folder === REASONS ? folder + digits(random.below(30)) : jobKey(random.below(12), pick(GROUPS), folder);
      const anyValue = (): string => (random.chance(0.1) ? pick(['', 'null', '{"group":1}']) : JSON.stringify({ group: pick(GROUPS) }));
      const anyWrite = (folder = anyFolder()): Command =>
        random.chance(0.65)
          ? { kind: 'put', request: put(anyKey(folder), anyValue()) }
          : { kind: 'delete-range', request: del(anyKey(folder), random.chance(0.05) ? { end: endOf(folder) } : {}) };
      const startSearch = (): { steps: Steps<RangeResult>; check: (result: RangeResult) => void } => {
        const folder = anyFolder();
        const group = pick(GROUPS);
        const isDescending = random.chance(0.3);
        const request = range(random.chance(0.6) ? folder : anyKey(folder), {
          end: random.chance(0.6) ? endOf(folder) : anyKey(folder),
          limit: pick([1, 3, 100]),
          revision: Math.max(1, f.store.state.compactRevision, f.store.state.revision - pick([0, 0, 1, 20])),
          sortOrder: isDescending ? pb.SortOrder.DESCEND : pb.SortOrder.NONE,
        });
        const isOfGroup = ({ key, value }: mvccpb.KeyValue): boolean =>
          folder === REASONS ? fromUtf8(value) === JSON.stringify({ group }) : fromUtf8(key).endsWith(`/${escaped(group)}/id`);
        const show = ({ key, modRevision }: mvccpb.KeyValue): string => `${fromUtf8(key)}@${modRevision}`;
        const live = Buffer.compare(request.key, request.rangeEnd) < 0 ? f.liveKeys(request) : [];
        if (isDescending) live.reverse();
        const check = ({ kvs, more }: RangeResult): void => {
          const covered = more ? live.slice(0, live.map(show).indexOf(show(kvs.at(-1) as mvccpb.KeyValue)) + 1) : live;
          assert.ok(kvs.length <= request.limit && kvs.every((pair) => covered.map(show).includes(show(pair))), `seed ${seed}`);
          assert.deepEqual(kvs.filter(isOfGroup).map(show), covered.filter(isOfGroup).map(show), `seed ${seed}`);
        };
        return { steps: search(f, folder, group, request), check };
      };

      await f.apply(...Array.from({ length: 100 }, () => anyWrite()));
      forceYields((point) => point === 'step' && random.chance(0.3));
      const searches = new Set<ReturnType<typeof startSearch>>();
      for (let round = 0; round < 300 || searches.size > 0; round++) {
        await f.apply(anyWrite(), anyWrite());
        if (random.chance(0.02)) await f.compact(f.store.state.revision).catch(() => undefined);
        if (round < 300) searches.add(startSearch());
        for (const each of searches) {
          const isAbandoned = random.chance(0.02);
          const step = isAbandoned ? each.steps.return(undefined as never) : each.steps.next();
          if (step.done !== true) await step.value;
          else if (searches.delete(each) && !isAbandoned) each.check(step.value);
        }
      }
      forceYields(undefined);
    }
  });

test('only the first search scans, also for a revision whose jobs have been deleted since', async (t) => {
  const f = await StoreFixture.open();
  await f.apply(...sends(1000, (n) => (n % 100 === 0 ? 'mine' : 'other')));
  const cost = meter(t, f);
  assert.deepEqual(await cost('mine'), [10, 1000]);
  const { revision } = f.store.state;
  await f.del(del(jobKey(0, 'mine')));
  for (const n of [1, 2]) await f.put(put(jobKey(n, 'mine')));
  assert.deepEqual(await cost('mine'), [11, 0]);
  assert.deepEqual(await cost('mine', { revision }), [10, 0]);
  assert.deepEqual(await cost('other', { limit: 2000 }), [990, 0]);
  assert.deepEqual(await cost('none'), [0, 0]);
});

slowTest('an index gives way to the scan for a revision that it has forgotten, and is dropped if nobody searches it', async (t) => {
  const f = await StoreFixture.open();
  await f.put(put(jobKey(0, 'mine')));
  const { revision } = f.store.state;
  await finish(search(f, LANE, 'mine'));
  const churn = (count: number): Promise<unknown> =>
    f.apply(...sends(count, () => 'other'), { kind: 'delete-range', request: del(jobKey(0, 'other'), { end: endOf(LANE) }) });
  await f.del(del(jobKey(0, 'mine')));
  await f.put(put(jobKey(0, 'kept')));
  await churn(9000);
  const cost = meter(t, f);
  assert.deepEqual(await cost('mine', { revision }), [1, 1]);
  assert.deepEqual(await cost('kept'), [1, 0]);
  await churn(10_100);
  assert.deepEqual(await cost('kept'), [1, 1]);
});

test('a folder that is too large is scanned, and not indexed again by each search', async (t) => {
  const f = await StoreFixture.open(1, { groupIndexBytes: 1000 });
  await f.apply(...sends(50, () => 'mine'));
  const cost = meter(t, f);
  await cost('mine');
  assert.deepEqual(await cost('mine'), [50, 50]);
});

test('a search that starts in the middle of a transaction does not make the index miss its first puts', async (t) => {
  t.after(() => forceYields(undefined));
  const f = await StoreFixture.open();
  const data = encodeCommand({
    kind: 'txn',
    request: txn(
      [],
      [1, 2, 3].map((n) => put(jobKey(n, 'mine'))),
    ),
  });
  let turns = 0;
  forceYields((point) => point === 'step' && turns++ < 100);
  const applying = f.store.applyLogged({ data, start: 0, end: data.length }, undefined, true);
  assert.ok(isSteps(applying));
  const puts = f.store.counts.puts;
  while (f.store.counts.puts === puts) assert.equal(applying.next().done, false);
  forceYields(undefined);
  assert.deepEqual(runSteps(search(f, LANE, 'mine')).kvs, []);
  await finish(applying);
  assert.equal(runSteps(search(f, LANE, 'mine')).kvs.length, 3);
});

test('a hint that does not fit its request is ignored', async () => {
  const f = await StoreFixture.open();
  await f.apply(...sends(4, (n) => (n === 0 ? 'mine' : 'other')), { kind: 'put', request: put('r') });
  const found = (folder: string, request: pb.RangeRequest): number => runSteps(search(f, folder, 'mine', request)).kvs.length;
  assert.equal(found(LANE, whole(LANE)), 1);
  assert.equal(found('q/', whole(LANE)), 4);
  assert.equal(found(`${LANE}longer`, whole(LANE)), 4);
  assert.equal(found(LANE, whole(LANE, { end: 's' })), 5);
  assert.equal(found(LANE, whole(LANE, { minModRevision: 1 })), 4);
  assert.equal(found(LANE, whole(LANE, { sortTarget: pb.SortTarget.MOD })), 4);
});
