// Every call that returns an iterator, with every way in which its consumer can stop early.
import type { Client } from '@distrokv/client';
import { type Live, type Queue, type Store, text } from '@distrokv/kv';
import { range } from '../random-choice.ts';
import { APP } from '../sweep/row.ts';
import type { Stage, Subject } from './subject.ts';

type Open = (stage: Stage) => Promise<() => AsyncIterable<unknown>>;

/** Requires an entry for each method of `T` that returns an iterator. */
type IteratorsOf<T> = { readonly [K in keyof T as T[K] extends (...args: never) => AsyncIterable<unknown> ? K : never]: Open };

const NAME = `${APP}name`;
/** Lets a request reach the member, and its response come back. */
const ROUND_TRIP_MS = 20;

/** A listing of more than one page. */
function listing(open: (stage: Stage) => AsyncIterable<unknown>): Open {
  return async (stage) => {
    await stage.other.setMany(range(101).map((i) => [`${APP}${i}/item`, 'value']));
    return () => open(stage);
  };
}

/** A stream that has one item, and then waits. */
function stream(open: (stage: Stage, revision: number) => AsyncIterable<unknown>): Open {
  return async (stage) => {
    const { fence } = stage.own(await stage.other.elect(NAME, 'value'));
    return () => open(stage, fence);
  };
}

const STORE: IteratorsOf<Store> = {
  list: listing(({ kv, call }) => kv.list(call)),
  keys: listing(({ kv, call }) => kv.keys(call)),
  folders: listing(({ kv, call }) => kv.space(APP, text).folders(call)),
  search: listing(({ kv, call }) => kv.search('item', call)),
  watch: stream(({ kv, call }, from) => kv.watch({ prefix: NAME, from, ...call })),
  observe: stream(({ kv, call }) => kv.observe(NAME, call)),
};

const QUEUE: IteratorsOf<Queue<string>> = {
  async list({ kv, other, call }) {
    await other.queue(NAME, text).send('value');
    return () => kv.queue(NAME, text).list('waiting', call);
  },
};

const LIVE: IteratorsOf<Live<string, string>> = {
  async changes({ kv, other, call, own }) {
    const live = own(await kv.space(APP, text).live());
    return () => {
      other.set(NAME, 'value').catch(() => undefined);
      return live.changes(call);
    };
  },
};

const CLIENT: IteratorsOf<Client> = {
  watch: stream(({ client, call }, startRevision) => client.watch(NAME, { prefix: true, startRevision, ...call })),
  observe: stream(({ client, call }) => client.observe(NAME, call)),
  async snapshot({ client, call }) {
    // The stream does not renew a login, so `saveSnapshot` makes such a call first too.
    await client.memberList();
    return () => client.snapshot(call);
  },
};

const first = (iterator: AsyncIterator<unknown>, { sleep }: Stage): Promise<unknown> => Promise.race([iterator.next(), sleep(1000)]);

const CONSUMERS: Readonly<Record<string, (iterator: AsyncIterator<unknown>, stage: Stage) => Promise<unknown>>> = {
  'never read': (_iterator, { sleep }) => sleep(ROUND_TRIP_MS),
  'ended before it is read': async (iterator) => iterator.return?.(),
  abandoned: first,
  'left by break': (iterator, stage) => first(iterator, stage).then(() => iterator.return?.()),
  async 'ended while it waits'(iterator, stage) {
    await first(iterator, stage);
    const next = Promise.allSettled([iterator.next()]);
    await stage.sleep(ROUND_TRIP_MS);
    await Promise.all([iterator.return?.(), next]);
  },
};

export const ITERATOR_SUBJECTS: readonly (readonly [string, Subject])[] = Object.entries({
  kv: STORE,
  queue: QUEUE,
  live: LIVE,
  client: CLIENT,
}).flatMap(([object, table]) =>
  Object.entries<Open>(table).flatMap(([method, prepareOpen]) =>
    Object.entries(CONSUMERS).map(([way, consume]) => {
      const prepare: Subject['prepare'] = async (stage) => {
        const open = await prepareOpen(stage);
        return async () => consume(stage.dropLater(open()[Symbol.asyncIterator]()), stage);
      };
      return [`${object}.${method} ${way}`, { prepare }] as const;
    }),
  ),
);
