// `Space.increment`. Concurrent increments of one key in one process are sent as their sum, and each caller gets the
// value that it would have got alone. If one of them moves toward a bound of its schema, the counter is read and compared.
import { quote } from '@distrokv/base';
import type { Guard } from '../api/call.ts';
import { ConflictRetries, gaveUp } from '../requests/conflict-retries.ts';
import {
  type CodecIncrement,
  addAmounts,
  addChecked,
  addToCounter,
  checkAmount,
  encodeCounter,
  isBounded,
  reads,
} from '../codecs/counter.ts';
import { KvError } from '../errors/errors.ts';
import { type OptionNames, checkOptions } from '../arguments/options.ts';
import type { BatchedCall } from '../order/pipeline.ts';
import type { Session } from '../session/session.ts';
import type { IncrementOptions } from '../api/space.ts';
import { type Counter, type CounterGuard, type Increment, claimConditions, commit } from './commit.ts';
import { guardOf } from './counter-guard.ts';
import type { Namespace } from './namespace.ts';
import { readLatest } from './reads.ts';

const INCREMENT_OPTIONS: OptionNames<IncrementOptions> = { ttl: true, holding: true, signal: true };

export type CheckedIncrement = Increment & CodecIncrement;
type IncrementCall = BatchedCall<CheckedIncrement, number>;

export async function increment<V, K>(ns: Namespace<V, K>, key: K, by: number, options: IncrementOptions): Promise<number> {
  const { ttl } = checkOptions('increment', options, INCREMENT_OPTIONS);
  const write = { key: ns.encodeKey(key), by: checkAmount(by), expiry: ns.session.expiryOf(ttl), codec: ns.values };
  const { session } = ns;
  // Both directions are one kind, or a count that goes up and down would take a commit for each call.
  return session.order.add(write.key, write, options, { kind: 'increment', run: (calls, shared) => commitAll(session, calls, shared) });
}

/**
 * Commits a batch of increments of one key. If none moves toward a bound, the server simply adds their sum. Otherwise each attempt
 * reads and checks the count first, and is repeated after a conflict.
 */
async function commitAll(session: Session, calls: readonly IncrementCall[], options: Guard): Promise<void> {
  const isChecked = calls.some(({ input }) => isBounded(input));
  using retries = new ConflictRetries(session);
  if (isChecked) await retries.lockKey((calls[0] as IncrementCall).input.key, options.signal);
  for (;;) {
    const error = await (isChecked ? commitChecked : commitSum)(session, calls, options, retries);
    if (error === undefined) return;
    if (error.code !== 'conflict') throw error;
    // On etcd, the commit itself has retried.
    if (!isChecked) throw gaveUp(error);
    if (await retries.next(options.signal)) continue;
    // The time for retries is over. Only the calls that move toward a bound fail, and the next round commits the others.
    const bounded = calls.filter(({ input, isSettled }) => !isSettled && isBounded(input));
    if (bounded.length === 0) throw gaveUp(error);
    for (const call of bounded) call.reject(gaveUp(error));
  }
}

/** Commits the calls whose counts are valid. The others are rejected only afterward, because their counts depend on that commit. */
async function commitChecked(
  session: Session,
  calls: readonly IncrementCall[],
  options: Guard,
  retries: ConflictRetries,
): Promise<KvError | undefined> {
  const { key } = (calls[0] as IncrementCall).input;
  const [stored] = await readLatest(session, [key], options);
  const valid: IncrementCall[] = [];
  const invalid = new Map<IncrementCall, unknown>();
  // For each call that moves toward a bound, the distance of its result from the stored count.
  const steps: CodecIncrement[] = [];
  let value = stored?.value;
  let sum = 0;
  let needsExact = false;
  for (const call of calls.filter(({ isSettled }) => !isSettled)) {
    const { codec, by } = call.input;
    try {
      value = encodeCounter(addChecked(call.input, value));
      valid.push(call);
      sum += by;
      if (isBounded(call.input)) steps.push({ key, codec, by: sum });
    } catch (error) {
      invalid.set(call, error);
      // If only the earlier calls have made this one invalid, its rejection holds only for this exact count, which the guard must
      // require.
      needsExact ||= valid.length > 0 && reads(codec, addToCounter(key, stored?.value, 0) + by);
    }
  }
  const guard = needsExact || steps.length > 0 ? guardOf(key, stored, needsExact ? undefined : farthestOf(steps)) : undefined;
  const error = valid[0] && (await commitSum(session, valid, options, retries, guard));
  if (error === undefined) for (const [call, reason] of invalid) call.reject(reason);
  return error;
}

/** Drops each step that lies between two others of its codec. If the lowest and the highest count are within the bounds, all are. */
function farthestOf(steps: readonly CodecIncrement[]): CodecIncrement[] {
  const sorted = steps.toSorted((a, b) => a.by - b.by);
  return sorted.filter(({ codec }, i) => sorted[i - 1]?.codec !== codec || sorted[i + 1]?.codec !== codec);
}

/** Returns the reason why nothing was written, or else settles the calls. */
async function commitSum(
  session: Session,
  calls: readonly IncrementCall[],
  options: Guard,
  retries: ConflictRetries,
  guard?: CounterGuard,
): Promise<KvError | undefined> {
  // Only the first increment can create the key, so only its TTL matters.
  const { key, expiry } = (calls[0] as IncrementCall).input;
  const by = calls.reduce((sum, { input }) => addAmounts(key, sum, input.by), 0);
  const outcome = await commit(session, claimConditions(options.holding), [{ key, by, expiry, guard }], options, false, retries);
  if (outcome.error) return outcome.error;
  const { value: total } = outcome.counters[0] as Counter;
  // Amounts of both signs can leave the range of safe integers on the way to a total within it.
  let value = BigInt(total) - BigInt(by);
  for (const call of calls) {
    value += BigInt(call.input.by);
    if (Number.isSafeInteger(Number(value))) call.resolve(Number(value));
    else
      call.reject(
        new KvError(
          'too-large',
          `the increment of ${quote(key)} was applied together with others, but its own result is not a safe integer; read the key`,
          { key, maybeApplied: true },
        ),
      );
  }
  return undefined;
}
