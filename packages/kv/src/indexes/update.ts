// `update` in an indexed space. As in a plain one, concurrent updates of one record run their functions one after another and
// share a commit. A value that the indexes reject fails only its own call, even if a later function would have replaced it.
import type { Call, Guard } from '../call.ts';
import { KvError } from '../errors.ts';
import type { BatchedCall } from '../order/pipeline.ts';
import type { UpdateOptions } from '../space.ts';
import { type Put, claimConditions, unchanged } from '../spaces/commit.ts';
import { type Stored, readLatest } from '../spaces/reads.ts';
import { type Update, updateOf } from '../spaces/update.ts';
import { IndexError } from './index-error.ts';
import { planChanges } from './plan.ts';
import type { Table } from './table.ts';
import { type Draft, keptExpiry, persist } from './writes.ts';

type UpdateCall = BatchedCall<Update, unknown>;

/** What the functions of a batch have made of the record. */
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

async function commitUpdates<V, K>(table: Table<V, K>, calls: readonly UpdateCall[], options: Guard): Promise<void> {
  const first = calls[0] as UpdateCall;
  let chain: Chain | undefined;
  const read = async (): Promise<Draft> => {
    const [old] = await readLatest(table.session, [first.input.key], options);
    return (chain = calls.length === 1 ? runAlone(first, old) : await runAll(table, calls, old, options));
  };
  try {
    await persist(table, read, options, { required: claimConditions(options.holding) });
  } catch (error) {
    if (calls.length === 1 || !(error instanceof IndexError && error.kind === 'duplicate')) throw error;
    // Another record has taken the key since the check, and only some of the calls may have asked for it.
    for (const call of calls) if (!call.isSettled) await commitUpdates(table, [call], options).catch((own: unknown) => call.reject(own));
    return;
  }
  for (const settle of (chain as Chain).outcomes) settle();
}

function runAlone(call: UpdateCall, old: Stored | undefined): Chain {
  const { key, expiry = keptExpiry(old), change } = call.input;
  const { value, encoded } = change(old);
  return { changes: [{ key, old, write: { key, value: encoded, expiry } }], outcomes: [() => call.resolve(value)] };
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
