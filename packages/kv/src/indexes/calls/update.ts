// `update` in an indexed space.
//
// As in a plain space, concurrent updates of one record form a batch: their functions run one after another, each on the
// result of the one before, and only the last value is committed. That value alone would hide an earlier one that the indexes
// reject, such as a duplicate of a unique key. So the result of each function is checked, and a rejected one fails only its call.
//
// Those checks may need reads, which makes a batch slower than a single update, and another writer of the record could overtake
// it forever. A batch that keeps conflicting is therefore split in halves, down to single updates.
import type { Call, Guard } from '../../api/call.ts';
import { ConflictRetries } from '../../requests/conflict-retries.ts';
import { KvError, isPassing } from '../../errors/errors.ts';
import type { BatchedCall } from '../../order/pipeline.ts';
import type { UpdateOptions } from '../../api/space.ts';
import { type Put, claimConditions, unchanged } from '../../spaces/commit.ts';
import { type Stored, readLatest } from '../../spaces/reads.ts';
import { type Update, keptExpiry, updateOf } from '../../spaces/update.ts';
import { trustedViewForWrite } from '../entries/edited-functions.ts';
import { IndexError } from '../definition/index-error.ts';
import { planChanges } from '../entries/plan.ts';
import type { Table } from '../definition/table.ts';
import { type Draft, attempt, persist } from './writes.ts';

/** Splitting at the first conflict would leave only single updates if several processes send batches. */
const ATTEMPTS_PER_BATCH = 4;

type UpdateCall = BatchedCall<Update, unknown>;

/** The write that is left after all functions of a batch have run. */
interface BatchDraft extends Draft {
  /** Each settles one call. Even an error must wait for the commit, because its cause may be a value that is never written. */
  readonly outcomes: readonly (() => void)[];
}

export async function update<V, K>(table: Table<V, K>, key: K, change: (old: V | undefined) => V, options: UpdateOptions): Promise<V> {
  const input = updateOf(table, key, change, options);
  // Another handle of the space may have another definition, so it cannot join the batch.
  const batch = { kind: table, run: (calls: readonly UpdateCall[], shared: Guard) => commitUpdates(table, calls, shared) };
  return table.session.order.add(input.key, input, options, batch) as Promise<V>;
}

/** Settles the calls. Resolves to the failure, if any, because of which it has left some unsettled, as `Batch.run` requires. */
async function commitUpdates<V, K>(table: Table<V, K>, calls: readonly UpdateCall[], options: Guard): Promise<unknown> {
  if (calls.length === 1) return commitAlone(table, calls[0] as UpdateCall, options);
  if (await commitTogether(table, calls, options)) return undefined;

  // The halves run one after the other, which keeps the order of the calls.
  const middle = Math.ceil(calls.length / 2);
  for (const half of [calls.slice(0, middle), calls.slice(middle)]) {
    const outage = await commitUpdates(table, half, options).catch((error: unknown) => {
      // The error is about this half only, so it must not reach the calls of the other.
      for (const call of half) if (!call.isSettled) call.reject(error);
      return isPassing(error) ? error : undefined;
    });

    // In an outage, each further half would wait for a timeout of its own. Its calls return to the line instead.
    if (outage !== undefined) return outage;
  }
  return undefined;
}

async function commitAlone<V, K>(table: Table<V, K>, call: UpdateCall, options: Guard): Promise<void> {
  // The call may have been cancelled while an earlier half ran.
  if (call.isSettled) return;
  const { key, expiry, change } = call.input;

  // After a conflict, `persist` reads and runs the function again. The last result is the one that was committed.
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
  const { key } = (calls[0] as UpdateCall).input;
  using retries = new ConflictRetries(table.session);
  for (let attempts = 1; ; attempts++) {
    const [old] = await readLatest(table.session, [key], options);
    const draft = await runFunctions(table, calls, old, options);
    try {
      const { conflict } = await attempt(table, draft, options, { required: claimConditions(options.holding) });
      if (conflict === undefined) {
        for (const settle of draft.outcomes) settle();
        return true;
      }
    } catch (error) {
      if (mayBeOneCallsFault(error)) return false;
      throw error;
    }

    // Another writer has changed what the functions saw, so they must run again.
    if (attempts === ATTEMPTS_PER_BATCH || !(await retries.next(options.signal))) return false;
  }
}

/** Whether a batch had no effect because it is too large, or because another record has taken a unique key since the check. */
function mayBeOneCallsFault(error: unknown): boolean {
  if (error instanceof IndexError && error.kind === 'duplicate') return true;
  return error instanceof KvError && error.code === 'too-large' && !error.maybeApplied;
}

/** Runs each call's function on the result of the last one that succeeded, starting from `old`. It writes nothing. */
async function runFunctions<V, K>(
  table: Table<V, K>,
  calls: readonly UpdateCall[],
  old: Stored | undefined,
  options: Call,
): Promise<BatchDraft> {
  const { key } = (calls[0] as UpdateCall).input;
  const view = await trustedViewForWrite(table, options);
  const modRevision = old?.modRevision ?? 0;
  const outcomes: (() => void)[] = [];
  let write: Put | undefined;
  for (const call of calls) {
    if (call.isSettled) continue;

    // This is the record as the function must see it. It has no lease, so that the check below does not read a TTL.
    const value = write?.value ?? old?.value;
    const current = value && { key, value, modRevision, lease: 0n };
    try {
      // The copy keeps a function that modifies its argument, such as a byte array, from changing an earlier result.
      const result = call.input.change(current && { ...current, value: Uint8Array.from(current.value) });

      // Planning the write shows whether the indexes accept the value. It reads only if the value claims a unique key.
      const { duplicate } = await planChanges(table, view, [{ key, old: current, write: { key, value: result.encoded } }], options);
      if (duplicate !== undefined) throw duplicate;

      // A call without a TTL keeps the one that the record would have by now.
      write = { key, value: result.encoded, expiry: call.input.expiry ?? write?.expiry ?? keptExpiry(old) };
      outcomes.push(() => call.resolve(result.value));
    } catch (error) {
      // In an outage, each further check would wait for a timeout of its own.
      if (error instanceof KvError && error.retryable) throw error;
      outcomes.push(() => call.reject(error));
    }
  }

  // If every call has failed, there is nothing to write. Their errors still hold only for this definition and this value.
  if (write === undefined) return { changes: [], conditions: [view.condition, unchanged(key, modRevision)], outcomes };
  return { changes: [{ key, old, write }], conditions: [view.condition], outcomes };
}
