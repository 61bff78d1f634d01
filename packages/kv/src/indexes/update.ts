// `update` in an indexed space. As in a plain one, concurrent updates of one record run their functions one after another and
// share a commit. A value that the indexes reject fails only its own call, even if a later function would have replaced it.
//
// A batch takes longer than a single update, because it checks each step, and reads for each that claims a unique key. Another
// writer of the record could therefore overtake it forever. So a batch that keeps conflicting is split, down to single updates.
import type { Call, Guard } from '../call.ts';
import { ConflictRetries } from '../conflict-retries.ts';
import { KvError, isPassing } from '../errors.ts';
import type { BatchedCall } from '../order/pipeline.ts';
import type { UpdateOptions } from '../space.ts';
import { type Put, claimConditions, unchanged } from '../spaces/commit.ts';
import { type Stored, readLatest } from '../spaces/reads.ts';
import { type Update, updateOf } from '../spaces/update.ts';
import { IndexError } from './index-error.ts';
import { planChanges } from './plan.ts';
import type { Table } from './table.ts';
import { type Draft, attempt, keptExpiry, persist } from './writes.ts';

/** Splitting at the first conflict would leave only single updates if several processes send batches. */
const ATTEMPTS_PER_BATCH = 4;

type UpdateCall = BatchedCall<Update, unknown>;

/** The record's value after all functions of a batch have run, and the result of each call. */
interface Chain extends Draft {
  /** Settle the calls. Even an error must wait for the commit, because its cause may be a value that is never written. */
  readonly outcomes: readonly (() => void)[];
}

export async function update<V, K>(table: Table<V, K>, key: K, change: (old: V | undefined) => V, options: UpdateOptions): Promise<V> {
  const input = updateOf(table, key, change, options);
  // Another handle of the space may have another definition, so it cannot join the batch.
  const batch = { kind: table, run: (calls: readonly UpdateCall[], shared: Guard) => commitUpdates(table, calls, shared) };
  return table.session.order.add(input.key, input, options, batch) as Promise<V>;
}

/** Follows the contract of `Batch.run`. */
async function commitUpdates<V, K>(table: Table<V, K>, calls: readonly UpdateCall[], options: Guard): Promise<unknown> {
  if (calls.length === 1) return commitAlone(table, calls[0] as UpdateCall, options);
  if (await commitTogether(table, calls, options)) return undefined;
  const middle = Math.ceil(calls.length / 2);
  for (const half of [calls.slice(0, middle), calls.slice(middle)]) {
    const failure = await commitUpdates(table, half, options).catch((error: unknown) => {
      for (const call of half) if (!call.isSettled) call.reject(error);
      return isPassing(error) ? error : undefined;
    });
    // In an outage, each further part would wait for a timeout of its own.
    if (failure !== undefined) return failure;
  }
  return undefined;
}

async function commitAlone<V, K>(table: Table<V, K>, call: UpdateCall, options: Guard): Promise<void> {
  if (call.isSettled) return;
  const { key, expiry, change } = call.input;
  let result: unknown;
  const read = async (): Promise<Draft> => {
    const [old] = await readLatest(table.session, [key], options);
    const { value, encoded } = change(old);
    result = value;
    return { changes: [{ key, old, write: { key, value: encoded, expiry: expiry ?? keptExpiry(old) } }] };
  };
  await persist(table, read, options, { required: claimConditions(options.holding) });
  call.resolve(result);
}

/** Returns false if the batch has had no effect and must be split. */
async function commitTogether<V, K>(table: Table<V, K>, calls: readonly UpdateCall[], options: Guard): Promise<boolean> {
  using retries = new ConflictRetries(table.session);
  for (let attempts = 1; ; attempts++) {
    const [old] = await readLatest(table.session, [(calls[0] as UpdateCall).input.key], options);
    const chain = await runAll(table, calls, old, options);
    try {
      if ((await attempt(table, chain, options, { required: claimConditions(options.holding) })).conflict === undefined) {
        for (const settle of chain.outcomes) settle();
        return true;
      }
    } catch (error) {
      // Only some of the calls may be to blame for a key that another record has taken since the check, or for the size.
      if (error instanceof IndexError && error.kind === 'duplicate') return false;
      if (error instanceof KvError && error.code === 'too-large' && !error.maybeApplied) return false;
      throw error;
    }
    if (attempts === ATTEMPTS_PER_BATCH || !(await retries.next(options.signal))) return false;
  }
}

async function runAll<V, K>(table: Table<V, K>, calls: readonly UpdateCall[], old: Stored | undefined, options: Call): Promise<Chain> {
  const { key } = (calls[0] as UpdateCall).input;
  const view = await table.viewForWrite(options);
  const modRevision = old?.modRevision ?? 0;
  const outcomes: (() => void)[] = [];
  let write: Put | undefined;
  for (const call of calls) {
    if (call.isSettled) continue;
    const value = write?.value ?? old?.value;
    // Without a lease, the plan below has no TTL to read. It reads only if the step claims a key of a unique index.
    const current = value && { key, value, modRevision, lease: 0n };
    try {
      // The copy keeps a function that modifies its argument, such as a byte array, from changing an earlier result.
      const result = call.input.change(current && { ...current, value: Uint8Array.from(current.value) });
      const { duplicate } = await planChanges(table, view, [{ key, old: current, write: { key, value: result.encoded } }], options);
      if (duplicate !== undefined) throw duplicate;
      write = { key, value: result.encoded, expiry: call.input.expiry ?? write?.expiry ?? keptExpiry(old) };
      outcomes.push(() => call.resolve(result.value));
    } catch (error) {
      // In an outage, each further step would wait for a timeout of its own.
      if (error instanceof KvError && error.retryable) throw error;
      outcomes.push(() => call.reject(error));
    }
  }
  // A call may have been rejected because of this definition or this value.
  if (write === undefined) return { changes: [], conditions: [view.condition, unchanged(key, modRevision)], outcomes };
  return { changes: [{ key, old, write }], conditions: [view.condition], outcomes };
}
