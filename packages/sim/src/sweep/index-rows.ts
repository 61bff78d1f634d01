// The rows for pages, and for the calls that an indexed space implements itself.
//
// A row tells the sweep how to make one call, and how to judge it. space-rows.ts explains one in full. `kv` is the store that
// meets the failure, `other` one that does not, and `mark(i)` a text that only call `i` writes.
import {
  type Index,
  type IndexSums,
  type IndexedSpace,
  KvError,
  type PagedListing,
  type Space,
  type Store,
  type Transaction,
  type TransactionIndex,
  indexed,
  text,
} from '@distrokv/kv';
import { range } from '../random-choice.ts';
import { APP, type Row, type RowsOf, type Scene, expect, mark, marksUnder } from './row.ts';

const INDEXES = {
  value: { key: (value: string): string => value, unique: true },
  length: { key: (value: string): number => value.length, sum: 'number' },
} as const;
const PAIRS = range(3).map((i): [string, string] => [`id${i}`, `value${i}`]);

type Records = IndexedSpace<string, string, typeof INDEXES>;

const spaceOf = (kv: Store): Space<string> => kv.space(`${APP}records/`, text);
const recordsOf = (kv: Store): Records => indexed(spaceOf(kv), { version: 1, indexes: INDEXES });

/** Writes past the indexes, as any client can on etcd. The read makes the transaction compare the definition. */
function bypass(kv: Store, write: (tx: Transaction<string, string>) => void): Promise<void> {
  return kv.transaction(async (tx) => {
    await tx.get(`${APP}records.index/state`);
    write(tx.in(spaceOf(kv)));
  });
}

/** A call on a space that has `PAIRS` with a TTL, and complete indexes. */
function row(kind: Row['kind'], run: (records: Records, call: Scene['call'], i: number) => Promise<unknown>, more: Partial<Row> = {}): Row {
  return {
    kind,
    // The writes to one record take their turns one by one.
    timeouts: 2,
    async prepare({ kv, other, call }) {
      await recordsOf(other).migrate();
      await recordsOf(other).setMany(PAIRS, { ttl: '1d' });
      const records = recordsOf(kv);
      return (i) => run(records, call, i);
    },
    ...more,
  };
}

const IN_ORDER = { effects: marksUnder('records/'), isOrdered: true } as const;
/** After a timeout, a listing tries once more with a small page. */
const LISTING = { isBulk: true, timeouts: 2 } as const;

function toVersion2(variant: string, rewrite: ((value: string) => string) | undefined): Row {
  return {
    variant,
    kind: 'write',
    ...LISTING,
    async prepare({ kv, other, call }) {
      await spaceOf(other).setMany(PAIRS);
      await recordsOf(other).migrate();
      return () => indexed(spaceOf(kv), { version: 2, indexes: INDEXES, rewrite }).migrate(call);
    },
  };
}

export const PAGE_ROWS: RowsOf<PagedListing<unknown>, 'toArray'> = {
  page: [
    row('read', async (records, call) => expect((await records.list({ limit: 2, ...call }).page()).items, PAIRS.slice(0, 2)), LISTING),
    row(
      'read',
      async (records, call) => {
        const listing = records.list({ where: (value) => value !== 'value0', ...call });
        expect((await listing.page(undefined, { scanLimit: 2 })).items, [PAIRS[1]]);
      },
      { ...LISTING, variant: 'with a filter' },
    ),
    {
      variant: 'backward',
      kind: 'read',
      ...LISTING,
      async prepare({ kv, other, call }) {
        await spaceOf(other).setMany(PAIRS);
        const listing = spaceOf(other).list({ limit: 2 });
        const { previous } = await listing.page((await listing.page()).cursor);
        return async () =>
          expect(
            (
              await spaceOf(kv)
                .list({ limit: 2, ...call })
                .page(previous)
            ).items,
            PAIRS.slice(0, 2),
          );
      },
    },
  ],
};

export const INDEX_ROWS: RowsOf<Index<string, string, string> & IndexSums<number>> = {
  find: [row('read', async ({ by }, call) => expect(await by.value.find('value1', call), PAIRS[1]), LISTING)],
  list: [
    row('read', async ({ by }, call) => expect((await by.length.list(call).page()).items, PAIRS), LISTING),
    row('read', async ({ by }, call) => expect(await by.length.list({ where: (_, id) => id === 'id2', ...call }).toArray(), [PAIRS[2]]), {
      ...LISTING,
      variant: 'with a filter',
    }),
  ],
  count: [row('read', async ({ by }, call) => expect(await by.length.count(call), PAIRS.length), LISTING)],
  sum: [row('read', async ({ by }, call) => expect(await by.length.sum(call), 18), LISTING)],
  totals: [
    row('read', async ({ by }, call) => expect(await by.length.totals({ groupBy: 0, ...call }), [{ key: [], count: 3, sum: 18 }]), LISTING),
  ],
  clear: [row('write', ({ by }, call) => by.value.clear({ lt: 'value2' }, call), { ...LISTING, errors: ['conflict'] })],
};

export const TRANSACTION_INDEX_ROWS: RowsOf<TransactionIndex<string, string, string>> = {
  find: [
    row('read', async (records, call) => expect(await records.transaction((tx) => tx.by.value.find('value1'), call), PAIRS[1]), LISTING),
  ],
  list: [
    row(
      'write',
      (records, call, i) =>
        records.transaction(async (tx) => {
          tx.set(`new${i}`, mark(i));
          expect(await tx.by.value.list({ key: mark(i) }), [[`new${i}`, mark(i)]]);
        }, call),
      { ...LISTING, effects: marksUnder('records/') },
    ),
  ],
};

/** The others are those of a plain space, or are rejected. */
type Inherited = Exclude<keyof Space<string>, 'set' | 'setMany' | 'update' | 'delete' | 'clear' | 'touch' | 'transaction'>;

export const INDEXED_SPACE_ROWS: RowsOf<Records, Inherited> = {
  set: [
    row('write', (records, call, i) => records.set('id0', mark(i), { ttl: '1h', ...call }), IN_ORDER),
    {
      variant: 'past the index',
      kind: 'write',
      needsDistroKv: true,
      isInvisible: true,
      async prepare({ kv, other, call }) {
        await recordsOf(other).migrate();
        return (i) =>
          spaceOf(kv)
            .set(`id${i}`, mark(i), call)
            .then(
              () => expect('success', 'a refusal'),
              (error: unknown) => {
                if (!(error instanceof KvError && error.reason === 'indexed')) throw error;
              },
            );
      },
    },
  ],
  setMany: [row('write', (records, call, i) => records.setMany([['id0', mark(i)]], call), IN_ORDER)],
  update: [row('write', (records, call, i) => records.update('id0', (old = '') => old + mark(i), call), IN_ORDER)],
  delete: [row('write', (records, call) => records.delete('id0', call))],
  clear: [row('write', (records, call) => records.clear({ lt: 'id2' }, call), { ...LISTING, errors: ['conflict'] })],
  touch: [row('write', async (records, call) => expect(await records.touch('id0', '1h', call), true))],
  transaction: [
    row('write', (records, call, i) => records.transaction(async (tx) => tx.set(`new${i}`, mark(i)), call), {
      effects: marksUnder('records/'),
    }),
  ],
  migrate: [
    {
      kind: 'write',
      ...LISTING,
      async prepare({ kv, other, call }) {
        await spaceOf(other).setMany(PAIRS);
        return () => recordsOf(kv).migrate(call);
      },
    },
    row('read', (records, call) => records.migrate(call), { ...LISTING, variant: 'with nothing to do' }),
    toVersion2('to a higher version', undefined),
    toVersion2('with a rewrite', (value) => value.toUpperCase()),
    {
      variant: 'after writes past the index',
      kind: 'read',
      ...LISTING,
      async prepare({ kv, other, call }) {
        await spaceOf(other).setMany(PAIRS);
        await recordsOf(other).migrate();
        await bypass(other, (tx) => tx.set('added', 'value'));
        await bypass(other, (tx) => tx.delete('id1'));
        await recordsOf(other).migrate();
        return () => recordsOf(kv).migrate(call);
      },
    },
  ],
  verify: [
    row('read', async (records, call) => expect(await records.verify(call), { records: 3, missing: 0, stale: 0, errors: [] }), LISTING),
    {
      variant: 'and repair',
      kind: 'write',
      ...LISTING,
      async prepare({ kv, other, call }) {
        await recordsOf(other).migrate();
        await recordsOf(other).set('id0', 'stale');
        await bypass(other, (tx) => PAIRS.forEach(([id, value]) => tx.set(id, value)));
        return () => recordsOf(kv).verify({ repair: true, ...call });
      },
    },
  ],
};
