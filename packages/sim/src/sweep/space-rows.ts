// The rows for the calls on keys: those of a space, a transaction, a live map and the store for sessions.
//
// A row tells the sweep how to make one call, and how to judge it. The compiler demands a row for each method. Take this one:
//
//   update: [write(({ kv, call }, i) => kv.update(KEY, (old = '') => old + mark(i), call), IN_ORDER)],
//
// - `update` is the method. Its list may have several rows, each with a `variant` that becomes part of the cells' names.
// - `write` makes a row of the kind "write", so the call must end within its timeout, whatever the failure.
// - The sweep runs the function once alone, and then 100 times at once with `i` from 0 to 99. It repeats that for each failure, at
//   each request that the call makes. `kv` is the store that meets the failure, and `call` has the signal that may cancel the call.
// - `mark(i)` is a text that only call `i` writes. With the `effects` of `IN_ORDER`, the sweep finds these marks in the key's history.
//   A call that has succeeded must be there exactly once, and one that was rejected without `maybeApplied` must not be there.
// - `isOrdered`, also in `IN_ORDER`, demands that the marks are in the order of the calls.
//
// A read needs only the call and its result, as the row of `get` shows. row.ts describes every field. To try the row above, run
// `npm run sim -- --sweep "kv.update on DistroKV, alone"`.
import { type Live, type Space, type StandardSchemaV1, type StepQueue, type Transaction, json, sessionStore, text } from '@distrokv/kv';
import { range } from '../random-choice.ts';
import { stepQueueOf } from './queue-rows.ts';
import { APP, type Row, type RowsOf, type Scene, counterAt, expect, mark, marksUnder } from './row.ts';

const KEY = `${APP}key`;
/** These are more items than fit in the first page of a listing. */
const ITEMS = range(101).map((i): [string, string] => [`item/${String(i).padStart(3, '0')}`, 'value']);
const NAMES = ITEMS.map(([key]) => key);

/** Returns a row whose call must return `wanted` from a space that has `ITEMS`. The first item has a TTL. */
function read(run: (space: Space<string>, call: Scene['call']) => Promise<unknown>, wanted: unknown, more: Partial<Row> = {}): Row {
  return {
    kind: 'read',
    async prepare({ kv, other, call }) {
      await other.space(APP, text).setMany(ITEMS.map(([key, value], i) => [key, value, i === 0 ? { ttl: '1d' } : {}]));
      return async () => expect(await run(kv.space(APP, text), call), wanted);
    },
    ...more,
  };
}

/** Returns a row whose call writes to `KEY`. That key exists beforehand only if the row has an `initial` value. */
function write(run: (scene: Scene, i: number) => Promise<unknown>, more: Partial<Row> & { readonly initial?: string } = {}): Row {
  return {
    kind: 'write',
    async prepare(scene) {
      if (more.initial !== undefined) await scene.other.set(KEY, more.initial);
      return (i) => run(scene, i);
    },
    ...more,
  };
}

/** Returns a row that runs a transaction. It gets two timeouts, because after a conflict it may first wait for the other transaction. */
function transaction(
  run: (tx: Transaction<string>, i: number, scene: Scene) => Promise<unknown>,
  effects: NonNullable<Row['effects']>,
): Row {
  return write((scene, i) => scene.kv.transaction((tx) => run(tx, i, scene), scene.call), { effects, errors: ['conflict'], timeouts: 2 });
}

/** With a custom codec, the client checks that the codec can read the amount of an increment. */
const CHECKED = { encode: (value: string) => text.encode(value), decode: (stored: Uint8Array) => text.decode(stored) };
const schemaOf = <T>(validate: StandardSchemaV1<T>['~standard']['validate']): StandardSchemaV1<T> => ({
  '~standard': { version: 1, vendor: 'sweep', validate },
});
const STOCK = json(schemaOf<number>((value) => (Number(value) >= 0 ? { value: Number(value) } : { issues: [{ message: 'sold out' }] })));

/** Each call takes one of three items, and returns whether there was one. */
function takeFromStock(take: (stock: Space<number>, call: Scene['call']) => Promise<unknown>): Row {
  const isSoldOut = (error: unknown): Promise<false> =>
    error instanceof TypeError ? Promise.resolve(false) : Promise.reject(error as Error);
  return write(({ kv, call }) => take(kv.space(APP, STOCK), call).then(() => true, isSoldOut), {
    variant: 'toward a bound',
    initial: '3',
    errors: ['conflict'],
    timeouts: 2,
    isOverwritten: true,
    effects(changes) {
      expect(changes.filter(({ value }) => Number(value) < 0).length, 0);
      return changes.length;
    },
  });
}

class Price {
  readonly cents: number;
  constructor(price: unknown) {
    this.cents = Math.round(100 * Number(price));
  }
  toJSON(): string {
    return (this.cents / 100).toFixed(2);
  }
}

/** The schema of a product turns its price into an instance, and strips every field but the name and the price. */
const PRODUCT = json<unknown, unknown>(
  schemaOf<unknown>((value) => {
    const { name, price } = value as Record<string, unknown>;
    return { value: { name, price: new Price(price) } };
  }),
);

const IN_ORDER = { effects: marksUnder('key'), isOrdered: true } as const;
/** After a timeout, a listing tries once more with a small page. */
const LISTING = { isBulk: true, timeouts: 2 } as const;

export const SPACE_ROWS: RowsOf<Space<string>, 'space'> = {
  get: [read((space, call) => space.get('item/001', call), 'value')],
  getMany: [read(async (space, call) => new Set(await space.getMany([...NAMES, ...NAMES], call)).size, 1)],
  entry: [read(async (space, call) => (await space.entry('item/000', call)).expires !== undefined, true)],
  count: [read((space, call) => space.count(call), ITEMS.length)],
  list: [read((space, call) => space.list(call).toArray(), ITEMS, LISTING)],
  keys: [read((space, call) => space.keys({ prefix: 'item/', ...call }).toArray(), NAMES, LISTING)],
  folders: [read((space, call) => space.folders(call).toArray(), ['item/'], { isBulk: true })],
  search: [read((space, call) => space.search('100', call).toArray(), ITEMS.slice(100), LISTING)],
  set: [
    write(({ kv, call }, i) => kv.set(KEY, mark(i), call), { ...IN_ORDER, isCold: true }),
    write(({ kv, call }, i) => kv.set(KEY, mark(i), { ttl: '1h', ...call }), { ...IN_ORDER, variant: 'with a TTL' }),
    write(({ kv, call }, i) => kv.set(KEY, mark(i), { ttl: 'keep', ...call }), { ...IN_ORDER, variant: 'keeping its TTL' }),
    write(({ kv, call }, i) => kv.space(APP, PRODUCT).set('key', { name: mark(i), price: '1.5', password: 'secret' }, call), {
      ...IN_ORDER,
      variant: 'with a schema that makes an instance',
    }),
    write(({ kv, call }, i) => kv.set(KEY, mark(i), { ifAbsent: true, ...call }), {
      ...IN_ORDER,
      variant: 'if absent',
      errors: ['conflict'],
    }),
    write(({ kv, call }, i) => (i % 3 === 0 ? kv.update(KEY, () => mark(i), call) : kv.set(KEY, mark(i), call)), {
      ...IN_ORDER,
      variant: 'between updates',
    }),
    {
      ...IN_ORDER,
      variant: 'holding a lock',
      kind: 'write',
      errors: ['lost'],
      async prepare({ kv, call, own }) {
        const holding = own(await kv.lock(`${APP}lock`));
        return (i) => kv.set(KEY, mark(i), { holding, ...call });
      },
    },
  ],
  setMany: [write(({ kv, call }, i) => kv.setMany([[KEY, mark(i)], [`${APP}other/${i}`, '']], call), IN_ORDER)], // prettier-ignore
  increment: [
    write(({ kv, call }) => kv.increment(KEY, 1, { ttl: '1h', ...call }), { effects: counterAt('key') }),
    write(({ kv, call }) => kv.space(APP, CHECKED).increment('key', 1, { ttl: '1h', ...call }), {
      variant: 'with a custom codec',
      effects: counterAt('key'),
    }),
    takeFromStock((stock, call) => stock.increment('key', -1, call)),
  ],
  update: [write(({ kv, call }, i) => kv.update(KEY, (old = '') => old + mark(i), call), IN_ORDER)],
  delete: [write(({ kv, call }) => kv.delete(KEY, call), { initial: '' })],
  clear: [write(({ kv, call }) => kv.clear({ prefix: KEY }, call), { initial: '' })],
  touch: [write(async ({ kv, call }) => expect(await kv.touch(KEY, '1h', call), true), { initial: '' })],
  transaction: [transaction(async (tx, i) => tx.set(KEY, ((await tx.get(KEY)) ?? '') + mark(i)), marksUnder('key'))],
  watch: [
    {
      kind: 'wait',
      async prepare({ kv, other, call }) {
        const from = await other.set(KEY, 'value');
        return async () => {
          await using watch = kv.watch({ key: KEY, from, ...call });
          for await (const change of watch) return expect(change.type === 'set' && change.value, 'value');
        };
      },
    },
  ],
  live: [
    read(
      async (space, call) => {
        await using live = await space.live(call);
        return [...live];
      },
      ITEMS,
      LISTING,
    ),
  ],
};

/** `set` is in the row of `Space.transaction`, and the other writes are buffered in the same way. */
export const TRANSACTION_ROWS: RowsOf<Transaction<string>, 'set' | 'delete' | 'in'> = {
  get: [
    read((space, call) => space.transaction(async (tx) => [await tx.get('item/001'), await tx.get('none')], call), ['value', null]),
    read((space, call) => space.transaction((tx) => Promise.all([tx.get('item/001'), tx.get('none')]), call), ['value', null], {
      variant: 'with another',
    }),
  ],
  list: [
    {
      ...transaction(async (tx, i) => tx.set(KEY, ((await tx.list({ prefix: KEY }))[0]?.[1] ?? '') + mark(i)), marksUnder('key')),
      isBulk: true,
      timeouts: 4,
    },
  ],
  increment: [
    transaction(async (tx) => tx.increment(KEY), counterAt('key')),
    takeFromStock((stock, call) => stock.transaction(async (tx) => tx.increment('key', -1), call)),
  ],
  send: [
    transaction(async (tx, i, { kv }) => tx.send(kv.queue(`${APP}queue`, text), mark(i)), marksUnder('queue/todo/')),
    {
      ...transaction(
        async (tx, i, { kv }) => tx.send(kv.queue(`${APP}queue`, text), mark(i), { id: `${i}`, onDuplicate: 'replace', followUp: true }),
        marksUnder('queue/todo/'),
      ),
      variant: 'in place of a job',
    },
    {
      ...transaction(async (tx, i, { kv }) => tx.send(kv.queue(`${APP}queue`, text), mark(i), { group: 'a' }), marksUnder('queue/todo/')),
      variant: 'in a group',
    },
  ],
  cancel: [onJobs((tx, queue, i) => tx.cancel(queue, `${i}`))],
  notify: [onJobs((tx, queue, i) => tx.notify(queue, `${i}`, 'message', true))],
};

/** Each call has a job of its own, whose ID is its number. */
function onJobs(run: (tx: Transaction<string>, queue: StepQueue<string>, i: number) => Promise<unknown>): Row {
  const row = transaction(async (tx, i, { kv }) => {
    await run(tx, stepQueueOf(kv), i);
    tx.set(`${KEY}/${i}`, mark(i));
  }, marksUnder('key/'));
  return {
    ...row,
    async prepare(scene) {
      await Promise.all(range(scene.count).map((i) => stepQueueOf(scene.other).send('value', { id: `${i}` })));
      return row.prepare(scene);
    },
  };
}

function onLiveMap(kind: Row['kind'], run: (live: Live<string, string>, scene: Scene) => Promise<unknown>): Row {
  return {
    kind,
    async prepare(scene) {
      const live = scene.own(await scene.kv.space(APP, text).live());
      await live.sync();
      await scene.other.set(KEY, 'value');
      return () => run(live, scene);
    },
  };
}

export const LIVE_ROWS: RowsOf<Live<string, string>, keyof ReadonlyMap<string, string>> = {
  sync: [onLiveMap('wait', async (live, { call }) => expect(await live.sync(call).then(() => live.get('key')), 'value'))],
  changes: [
    onLiveMap('wait', async (live, { call }) => {
      const stop = new AbortController();
      // The loop makes no request of its own, so it meets the failures of `sync`.
      const first = live
        .changes({ signal: stop.signal })
        [Symbol.asyncIterator]()
        .next()
        .catch(() => undefined);
      await live.sync(call).finally(() => stop.abort());
      await first;
    }),
  ],
};

type Done = (error: unknown, result?: unknown) => void;

interface Sessions {
  get(id: string, done: Done): void;
  set(id: string, data: object, done: Done): void;
  touch(id: string, data: object, done: Done): void;
  all(done: Done): void;
}

function onSessions(run: (store: Sessions, i: number, done: Done) => void, more: Partial<Row>): Row {
  return {
    kind: 'write',
    async prepare({ kv, other }) {
      await other.set(KEY, JSON.stringify({ cookie: { expires: '2030-01-01T00:00:00.000Z' } }), { ttl: '1h' });
      const store = sessionStore({ Store: Object as unknown as new () => Sessions }, kv, { prefix: APP });
      return (i) => new Promise((resolve, reject) => run(store, i, (error, result) => (error ? reject(error as Error) : resolve(result))));
    },
    isUncancellable: true,
    ...more,
  };
}

/** The session store's other methods only call a space, so the rows of the space cover them. */
export const SESSION_STORE_ROWS: RowsOf<Sessions> = {
  get: [onSessions((store, _i, done) => store.get('key', done), { kind: 'read' })],
  set: [onSessions((store, i, done) => store.set('key', { mark: mark(i) }, done), IN_ORDER)],
  touch: [onSessions((store, _i, done) => store.touch('key', {}, done), { isInvisible: true })],
  all: [onSessions((store, _i, done) => store.all(done), { kind: 'read', ...LISTING })],
};
