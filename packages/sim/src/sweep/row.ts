// The rows of the sweep: how to make each call of the typed API, and how to tell what it has done.
import type { KvErrorCode, KvErrorReason, Store } from '@distrokv/kv';
import { Violation } from '../violation.ts';

/** The prefix of every key that a row may use. */
export const APP = 'app/';
const RETRY_MS = 200;

/** What a row works with. */
export interface Scene {
  /** The store that meets the failure. */
  readonly kv: Store;
  /** A store with root's permissions and a connection that works, for what other processes do. */
  readonly other: Store;
  /** How many calls are made at once. */
  readonly count: number;
  /** Whether a restore may undo what the calls have written. */
  readonly mayRollBack: boolean;
  /** The options that every call passes on, if it takes any. */
  readonly call: { readonly signal?: AbortSignal };
  /** Declares what a row opens and leaves open. The leak sweep disposes of it after the calls. */
  readonly own: <T extends AsyncDisposable>(resource: T) => T;
  readonly sleep: (ms: number) => Promise<void>;
  /** Where a row may write files, if the disk is real. */
  readonly directory?: string;
}

/** A change to a key under `APP`, made after the calls began. */
export interface Change {
  readonly key: string;
  /** Undefined for a deletion. */
  readonly value: string | undefined;
  readonly lease: bigint;
}

export interface Row {
  /** Tells it from the other rows of its method. */
  readonly variant?: string;
  /**
   * - `read` and `write` end within their timeout.
   * - A `wait` may outlast a failure.
   * - `background` work must outlast every failure that is not final.
   */
  readonly kind: 'read' | 'write' | 'wait' | 'background';
  /** Runs before the failure, and returns the function that makes call number `i`. That checks its own result. */
  readonly prepare: (scene: Scene) => Promise<(i: number) => Promise<unknown>>;
  /**
   * Returns the calls that have taken effect, in order, or only their number. Without it, the calls that succeed are
   * together expected to change something.
   */
  readonly effects?: (changes: readonly Change[]) => readonly number[] | number;
  /** Whether the order of the effects must be that of the calls. */
  readonly isOrdered?: true;
  /** Whether the effect of a call may be hidden by that of a later one. */
  readonly isOverwritten?: true;
  /** Whether a call may succeed without a change that a watch can see. */
  readonly isInvisible?: true;
  /** Whether the call discards the history, from which the sweep would read its effects. It must check them itself. */
  readonly discardsHistory?: true;
  /** Whether the write has no number in a write session, so that its outcome is unknown after a lost response, even on DistroKV. */
  readonly isUnnumbered?: true;
  /** Whether a call that fails may have queued for a lock. That is no effect, because the key ends with its lease. */
  readonly takesLeases?: true;
  /** Whether the store's user must be root. */
  readonly needsRoot?: true;
  /** Whether the manual says that etcd cannot do it. */
  readonly needsDistroKv?: true;
  /** Whether the call takes no signal. */
  readonly isUncancellable?: true;
  /** Whether the store has not written yet, so that the opening of its session meets the failure too. */
  readonly isCold?: true;
  /** Whether it waits out a rate limit, however long that takes. */
  readonly isBulk?: true;
  /** The interval at which it asks whether the server has finished, however long a failure delays that. */
  readonly pollMs?: number;
  /** How many request timeouts a call may take. The default is 1. */
  readonly timeouts?: number;
  /** The errors that the call has of its own, whatever the failure. */
  readonly errors?: readonly (KvErrorCode | KvErrorReason)[];
}

/** Requires at least one row for each method of `T`, apart from `Local`, which make no request. */
export type RowsOf<T, Local extends keyof T = never> = {
  readonly [K in Exclude<keyof T, Local | symbol> as T[K] extends (...args: never) => unknown ? K : never]: readonly [Row, ...Row[]];
};

/** The value that call number `i` writes. */
export const mark = (i: number): string => `#${i};`;

/**
 * Returns the calls whose marks were written to keys that start with `prefix`, in the order of the writes. If a value extends the
 * previous one, as after an update that appends, only the marks in the added part count.
 */
export function marksUnder(prefix: string): (changes: readonly Change[]) => number[] {
  return (changes) => {
    const values = changes.flatMap(({ key, value }) => (key.startsWith(APP + prefix) && value !== undefined ? [value] : []));
    const added = values.map((value, i) =>
      value !== values[i - 1] && value.startsWith(values[i - 1] ?? '') ? value.slice(values[i - 1]?.length) : value,
    );
    return added.flatMap((text) => Array.from(text.matchAll(/#(\d+);/g), ([, i]) => Number(i)));
  };
}

/** Returns the last value of a counter. */
export function counterAt(key: string): (changes: readonly Change[]) => number {
  return (changes) => Number(changes.findLast((change) => change.key === APP + key && change.value !== undefined)?.value ?? 0);
}

/** Resolves when `work`, which uses the scene's `other`, has succeeded. */
export async function persist<A>(sleep: Scene['sleep'], work: () => Promise<A>): Promise<A> {
  for (; ; await sleep(RETRY_MS)) {
    const [result] = await Promise.allSettled([work()]);
    if (result.status === 'fulfilled') return result.value;
  }
}

/** Throws a Violation unless a call has returned what it should. */
export function expect(actual: unknown, wanted: unknown): void {
  const [got, expected] = [JSON.stringify(actual), JSON.stringify(wanted)];
  if (got !== expected) throw new Violation('sweep', `the call returned ${got?.slice(0, 200)} instead of ${expected?.slice(0, 200)}`);
}
