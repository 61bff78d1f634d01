// Deletes of many keys, which finish in the background while later commands are applied.
//
// Deleting a key takes a few microseconds: a tombstone, a history record, and updates of quotas and leases. A prefix of a
// million keys would hold up the log for seconds. But once a command has deleted one key, its revision is certain, and
// the rest only concerns the keys that are left. So the command ends there, and leaves a `Deletion`:
//
// - A later command that names none of those keys is applied at once. Any other finishes the deletion first.
// - A read or a watcher of those keys waits for it.
// - The engine's unit of atomicity stays open, so after a crash the log is replayed from before the delete.
//
// Nothing of this is stored or replicated, and members defer at different points.
//
// Invariant: every result, event and stored record is the same as if each command had run to its end in log order.
// Only the boundaries of history records may differ.
import { EMPTY, type Revision, assert, prefixEnd } from '@distrokv/base';
import type { Span } from '../auth/allowed-keys.ts';
import { type KeyRange, isInRange, keyRange, overlaps, union } from '../key-range.ts';
import type { Leases } from '../leases/leases.ts';
import type { Quotas } from '../quotas/quotas.ts';
import type { Steps } from '../steps.ts';
import type { History } from '../storage/history.ts';

/** The keys that a command may read or change, or `everything` if it depends on more than keys and leases. */
export type Scope = readonly KeyRange[] | 'everything';

/** A put is counted with at least this many bytes, so `addedBytes` also bounds the number of new keys. */
const MIN_PUT_BYTES = 256;

/** What is left of one revision's changes. */
export class Deletion {
  readonly revision: Revision;
  /** Covers every key whose change is not complete. */
  range: KeyRange;
  /** Receives the revision's remaining changes. Later revisions write their records meanwhile. */
  readonly #history: History;
  /** The number of changes of this revision that are in the history, which is also the position of the next one. */
  #count: number;
  /** The remaining work, in the order of the revision's events. */
  readonly #parts: (Steps<void> | (() => void))[] = [];
  #next = 0;
  /** The I/O that the current part waits for. */
  #wait: Promise<unknown> | undefined;
  readonly #ended: PromiseWithResolvers<void> = Promise.withResolvers();

  /** `count` changes of the revision are in the history already. */
  constructor(revision: Revision, range: KeyRange, history: History, count: number) {
    this.revision = revision;
    this.range = range;
    this.#history = history;
    this.#count = count;
    this.#ended.promise.catch(() => {}); // The runner reports the failure.
  }

  get ended(): Promise<void> {
    return this.#ended.promise;
  }

  add(range: KeyRange, part: Steps<void>): void {
    this.range = union(this.range, range);
    this.#parts.push(part);
  }

  /** Adds an action that needs the outcome of the parts so far. */
  whenDone(action: () => void): void {
    this.#parts.push(action);
  }

  /** Adds a put that has been made, but whose event must follow those of the parts so far. */
  addPut(key: Uint8Array): void {
    this.range = union(this.range, keyRange(key, EMPTY));
    this.whenDone(() => this.record(key));
  }

  record(key: Uint8Array): void {
    this.#history.write(this.revision, this.#count++, key, 0, key.length);
  }

  /** Runs the parts that have been added. Several callers may do so at once, and share the work. */
  *run(): Steps<void> {
    for (let part = this.#parts[this.#next]; part !== undefined; part = this.#parts[this.#next]) {
      if (this.#wait === undefined && this.#step(part)) this.#next++;
      else yield this.#wait;
    }
  }

  /** Returns whether the part is done. */
  #step(part: Steps<void> | (() => void)): boolean {
    try {
      if (typeof part === 'function') {
        part();
        return true;
      }
      const step = part.next();
      if (step.done === true) return true;
      this.#wait = step.value?.then(() => (this.#wait = undefined));
    } catch (error) {
      // A generator that has thrown would look as if it were done.
      this.#wait = Promise.reject(error as Error);
    }
    this.#wait?.catch((error: unknown) => this.#ended.reject(error));
    return false;
  }

  end(): void {
    this.#history.endEntry();
    this.#parts.length = 0;
    this.#ended.resolve();
  }
}

/**
 * The deletions that are under way. Commands and reads ask it which of them they must wait for. The *runner*, which the store's owner
 * supplies with `runWith`, drives each deletion in the background.
 */
export class Deletions {
  #pending: readonly Deletion[] = [];
  readonly #state: { readonly leases: Leases; readonly quotas: Quotas };
  readonly #onEnd: () => void;
  #runner: ((steps: Steps<void>) => void) | undefined;

  /** `onEnd` is called after each deletion that has ended. */
  constructor(state: { readonly leases: Leases; readonly quotas: Quotas }, onEnd: () => void) {
    this.#state = state;
    this.#onEnd = onEnd;
  }

  /** The deletions whose commands have ended, oldest first. */
  get pending(): readonly Deletion[] {
    return this.#pending;
  }

  /** Without a runner, every command runs to its end. */
  get hasRunner(): boolean {
    return this.#runner !== undefined;
  }

  /** `runner` must run the steps to their end, but not within the call. It must stop the member if they throw. */
  runWith(runner: ((steps: Steps<void>) => void) | undefined): void {
    this.#runner = runner;
  }

  start(deletion: Deletion): void {
    assert(this.#runner !== undefined, 'a deletion must have a runner');
    this.#pending = [...this.#pending, deletion];
    this.#runner(this.finish([deletion]));
  }

  /** Does the remaining work of these deletions. */
  *finish(deletions: readonly Deletion[]): Steps<void> {
    for (const deletion of deletions) {
      yield* deletion.run();
      if (!this.#pending.includes(deletion)) continue;
      this.#pending = this.#pending.filter((other) => other !== deletion);
      deletion.end();
      this.#onEnd();
    }
  }

  covers(key: Uint8Array): boolean {
    return this.#pending.some(({ range }) => isInRange(range, key));
  }

  /** Returns a promise to await before reading the ranges at revision `at`, if they are not complete yet. */
  waitFor(ranges: readonly Span[] | readonly KeyRange[], at: number): Promise<unknown> | undefined {
    if (this.#pending.length === 0) return undefined;
    const awaited = this.#pending.filter(({ range, revision }) => revision <= at && ranges.some((each) => overlaps(each, range)));
    return awaited.length === 0 ? undefined : Promise.all(awaited.map(({ ended }) => ended));
  }

  /** Returns the deletions that could change the outcome of a command. */
  affecting(scope: Scope, addedBytes: number): readonly Deletion[] {
    if (scope === 'everything') return this.#pending;
    const isAffected = (range: KeyRange, deleted: KeyRange): boolean =>
      overlaps(range, deleted) || this.#needsSpace(range, addedBytes, deleted);
    return this.#pending.filter((deletion) => scope.some((range) => isAffected(range, deletion.range)));
  }

  /** Finishes the deletions that have yet to detach a key from the lease. */
  *finishForLease(id: bigint): Steps<void> {
    for (const deletion of this.#pending)
      if (yield* this.#state.leases.hasKeyIn(id, [deletion.range], true)) yield* this.finish([deletion]);
  }

  /**
   * Returns whether a put of `bytes` would exceed a prefix quota in which the deletion may free space. A deletion only frees space, so
   * a put that fits its quotas now would also fit afterward, and need not wait.
   */
  #needsSpace({ from: key }: KeyRange, bytes: number, deleted: KeyRange): boolean {
    if (bytes === 0) return false;
    for (let quota = this.#state.quotas.find(key, 0, key.length); quota !== undefined; quota = quota.parent)
      if (!quota.allows(bytes, Math.ceil(bytes / MIN_PUT_BYTES)) && overlaps({ from: quota.prefix, to: prefixEnd(quota.prefix) }, deleted))
        return true;
    return false;
  }
}
