// Adds the entries of existing records, and rewrites their values, beside other writers. `migrate` and `verify` use it.
//
// Records are committed in groups, on the condition that none has changed since it was read. A group that fails is split, down
// to single records, which take their turn and retry like any other write. So a busy record delays only itself.
import { equalBytes, messageOf, quote } from '@distrokv/base';
import type { Call } from '../call.ts';
import { KvError, throwAfterEffect } from '../errors.ts';
import { MAX_TXN_OPS, type Stored } from '../spaces/reads.ts';
import type { DeclaredIndex } from './declared-index.ts';
import { IndexError } from './index-error.ts';
import type { RecordChange } from './plan.ts';
import type { Table } from './table.ts';
import { attempt, keptExpiry, writeRecord } from './writes.ts';

/** Concurrent groups share a disk sync. */
const CONCURRENT_GROUPS = 8;

export interface BackfillOptions<V> {
  readonly fill: readonly DeclaredIndex<V>[];
  readonly rewrites: boolean;
  readonly call: Call;
  /** Gets the error of a record that cannot be indexed, and throws unless the record is to be skipped. */
  readonly onRejected: (error: KvError) => void;
  /** Called after each commit. */
  readonly onCommit: () => void;
}

export class Backfill<V, K> {
  readonly #table: Table<V, K>;
  readonly #options: BackfillOptions<V>;
  /** It shrinks to what the server accepts. */
  #groupSize: number;

  constructor(table: Table<V, K>, options: BackfillOptions<V>) {
    this.#table = table;
    this.#options = options;
    // A group has a condition for the definition, for each record, and for each entry of a unique index.
    this.#groupSize = Math.max(1, Math.floor((MAX_TXN_OPS - 2) / (1 + options.fill.filter(({ isUnique }) => isUnique).length)));
  }

  /** If it rejects, none of its writes is still in flight. */
  async run(records: readonly Stored[]): Promise<void> {
    let next = 0;
    const work = async (): Promise<void> => {
      try {
        while (next < records.length) await this.#commit(records.slice(next, (next += this.#groupSize)));
      } catch (error) {
        next = Infinity;
        throw error;
      }
    };
    const results = await Promise.allSettled(Array.from({ length: CONCURRENT_GROUPS }, work));
    const errors = results.flatMap((result) => (result.status === 'rejected' ? [result.reason as Error] : []));
    if (errors.length > 0) throw errors.find((error) => error instanceof KvError && error.maybeApplied) ?? (errors[0] as Error);
  }

  async #commit(group: readonly Stored[]): Promise<void> {
    const { fill, call, onCommit } = this.#options;
    if (group.length === 1) return this.#commitAlone((group[0] as Stored).key);
    const half = Math.ceil(group.length / 2);
    try {
      const changes = group.map((old) => ({ key: old.key, old, write: this.#rewritten(old) }));
      if (fill.length === 0 && changes.every(({ write }) => write === undefined)) return;
      if ((await attempt(this.#table, { changes }, call, { fill: { indexes: fill } })).conflict === undefined) return onCommit();
    } catch (error) {
      if (error instanceof KvError && !concernsRecord(error)) throw error;
      if (error instanceof KvError && error.code === 'too-large' && error.key === undefined)
        this.#groupSize = Math.min(this.#groupSize, half);
    }
    await this.#commit(group.slice(0, half));
    await this.#commit(group.slice(half));
  }

  async #commitAlone(key: Uint8Array, isPartial = false): Promise<void> {
    const { fill, call, onCommit, onRejected } = this.#options;
    try {
      const decide = (old: Stored | undefined): RecordChange['write'] => (isPartial ? undefined : old && this.#rewritten(old));
      await writeRecord(this.#table, key, decide, call, { fill: { indexes: fill, isPartial } });
      onCommit();
    } catch (thrown) {
      const error = thrown instanceof KvError ? thrown : unindexable(key, thrown);
      if (!concernsRecord(error)) throw error;
      onRejected(error);
      if (!isPartial && error.code === 'unreadable') await this.#commitAlone(key, true);
    }
  }

  #rewritten(old: Stored): RecordChange['write'] {
    if (!this.#options.rewrites) return undefined;
    const value = this.#table.rewritten(old);
    return equalBytes(value, old.value) ? undefined : { key: old.key, value, expiry: keptExpiry(old) };
  }
}

function concernsRecord(error: KvError): boolean {
  return error instanceof IndexError ? error.kind === 'duplicate' : error.code === 'unreadable' || error.code === 'too-large';
}

/** Names the record on which a function of the definition has failed. */
export function unindexable(key: Uint8Array, cause: unknown): KvError {
  return new KvError('unreadable', `cannot index ${quote(key)}: ${messageOf(cause)}; correct or delete the record`, { key, cause });
}

/** Runs a call of many commits. Its error does not deny their effects, but an IndexError keeps its class. */
export async function inSteps<A>(run: (onCommit: () => void) => Promise<A>): Promise<A> {
  let hasCommitted = false;
  try {
    return await run(() => (hasCommitted = true));
  } catch (error) {
    if (hasCommitted && !(error instanceof IndexError)) throwAfterEffect(error);
    throw error;
  }
}
