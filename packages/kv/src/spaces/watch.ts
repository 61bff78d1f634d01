// `Space.watch`: a typed stream of changes. The watch starts at the call rather than at the first iteration, so no
// change in between is missed.
import { is } from '@distrokv/base';
import { interruptible } from '@distrokv/client';
import type { etcdserverpb } from '@distrokv/proto';
import { KvError, asKvError } from '../errors/errors.ts';
import { CancelScope } from '../common/cancel-scope.ts';
import { type Range, singleKeyRange } from '../common/key-range.ts';
import { type OptionNames, checkOptions } from '../arguments/options.ts';
import type { Call } from '../api/call.ts';
import type { Bounds, Change, Watch } from '../api/space.ts';
import { BOUND_OPTIONS, type Namespace } from './namespace.ts';

export type WatchOptions<K> = { readonly key?: K; readonly from?: number | undefined } & Bounds<K> & Call;

type Source = AsyncGenerator<etcdserverpb.WatchResponse, void, undefined>;

const WATCH_OPTIONS: OptionNames<WatchOptions<unknown>> = { key: is.selector(), from: true, ...BOUND_OPTIONS, signal: true };
/** The value of `mvccpb.EventType.DELETE`. */
const DELETE = 1;
/** The event loop runs between the changes of one revision only if it has more than this many, as a large `clear` can. */
const CHANGES_PER_TURN = 5000;

export function watch<V, K>(ns: Namespace<V, K>, options: WatchOptions<K>): Watch<Change<K, V>> {
  const { session } = ns;
  const { key, rangeEnd } = watchedRange(ns, checkOptions('watch', options, WATCH_OPTIONS));
  const start = options.from === undefined ? undefined : { afterRevision: firstRevision(options.from) - 1 };
  const { signal } = options;
  session.throwIfNotAccepting(signal);
  const scope = new CancelScope(session.env.timers, session.closed, signal);
  const created = Promise.withResolvers<number>();
  const checkBounds = (found?: Uint8Array): Promise<void> | undefined =>
    ns.boundTypes?.checkRead(session, options, { signal: scope.signal }, found);
  // With tuple keys, `ready` also waits for the check that the bounds have the types of the stored keys (bound-types.ts).
  const ready =
    ns.boundTypes === undefined ? created.promise : created.promise.then((revision) => checkBounds()?.then(() => revision) ?? revision);
  const source = session.client.watch(key, {
    rangeEnd,
    ...start,
    onCreated: (revision) => created.resolve(revision),
    signal: scope.signal,
  });
  // A generator does nothing until it is asked for a value, so this call is what starts the watch.
  const first = source.next();
  first.then(
    ({ done }) => done === true && created.reject(new KvError('cancelled', 'the watch was cancelled before it was established')),
    (error: unknown) => created.reject(asKvError(error, session.limitRemedies)),
  );
  // The caller need not await `ready`. The process stays alive until it settles.
  session.keepProcessAlive(() => ready).catch(() => undefined);
  const end = (): void => {
    scope.abortAfter(0);
    scope[Symbol.dispose]();
    source.return().catch(() => undefined);
  };
  const changes = interruptible(session, (ended) => {
    ended.addEventListener('abort', end);
    return read(ns, { source, first, signal, end, checkBounds, checked: ns.boundTypes && ready });
  });
  return handleOf(ready, changes);
}

/** Only the handle may refer to `changes`, so that a watch that nobody can read is garbage collected, and ends. */
function handleOf<C>(ready: Promise<number>, changes: AsyncGenerator<C, void, undefined>): Watch<C> {
  const iterator = (): typeof changes => changes;
  // A caller may keep nothing but `ready`, so these handlers keep `changes` from being collected until it has settled.
  void ready.then(iterator, iterator);
  return { ready, [Symbol.asyncIterator]: iterator, [Symbol.asyncDispose]: async () => void changes.return().catch(() => undefined) };
}

function watchedRange<V, K>(ns: Namespace<V, K>, { key, from: _from, signal: _signal, ...bounds }: WatchOptions<K>): Range {
  if (key !== undefined && Object.values(bounds).some((bound) => bound !== undefined))
    throw new TypeError('watch: specify either a key or bounds, not both');
  const range = key === undefined ? ns.range(bounds) : singleKeyRange(ns.encodeKey(key));
  if (range === undefined) throw new TypeError('watch: the bounds describe an empty range');
  return range;
}

/** Maps `from: 0` to revision 1, the start of the history. The server would take 0 to mean "from now on". */
function firstRevision(from: number): number {
  if (!Number.isSafeInteger(from) || from < 0) throw new TypeError(`from: expected a revision of 0 or more, got ${String(from)}`);
  return Math.max(1, from);
}

interface ActiveWatch {
  readonly source: Source;
  readonly first: ReturnType<Source['next']>;
  readonly signal: AbortSignal | undefined;
  readonly end: () => void;
  /** A space that was empty at first shows the type of its keys only with an event. */
  readonly checkBounds: (found: Uint8Array | undefined) => Promise<void> | undefined;
  /** Settles when the bounds have been compared with the stored keys, if that is needed. */
  readonly checked: Promise<unknown> | undefined;
}

async function* read<V, K>(
  ns: Namespace<V, K>,
  { source, first, signal, end, checkBounds, checked }: ActiveWatch,
): AsyncGenerator<Change<K, V>, void, undefined> {
  const { session } = ns;
  // Only a TypeError of the check is thrown here. Any other failure also ends the stream, or makes the first event repeat the check.
  const throwIfWrongBound = (error: unknown): void => {
    if (error instanceof TypeError) throw error;
  };
  try {
    if (checked !== undefined) await checked.catch(throwIfWrongBound);
    // A loop that is waiting for an event keeps the process alive.
    for (let next = first; ; next = source.next()) {
      const { value } = await session.keepProcessAlive(() => next);
      if (value === undefined) break;
      const checking = value.events.length > 0 ? checkBounds(value.events[0]?.kv?.key) : undefined;
      if (checking !== undefined) await checking;
      for (const [i, event] of value.events.entries()) {
        const isLargeRevision =
          i > 0 && i % CHANGES_PER_TURN === 0 && value.events[i - CHANGES_PER_TURN]?.kv?.modRevision === event.kv?.modRevision;
        if (isLargeRevision) await session.keepProcessAlive(() => session.env.timers.yield());
        yield changeOf(ns, event);
      }
    }
  } catch (error) {
    throw asKvError(error, session.limitRemedies);
  } finally {
    end();
  }
  session.throwIfCancelled(signal);
}

function changeOf<V, K>(ns: Namespace<V, K>, { type, kv }: etcdserverpb.WatchResponse['events'][number]): Change<K, V> {
  if (kv === undefined) throw new KvError('refused', 'the server sent an event without a key');
  const revision = kv.modRevision;
  try {
    const key = ns.decodeKey(kv);
    return type === DELETE ? { type: 'delete', key, revision } : { type: 'set', key, value: ns.decodeValue(kv), revision };
  } catch (error) {
    if (error instanceof KvError) return { type: 'unreadable', key: new Uint8Array(kv.key), revision, error };
    throw error;
  }
}
