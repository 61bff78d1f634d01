// `Space.increment`. Concurrent increments of one key in one process are sent as their sum, and each caller gets the
// value that it would have got alone.
import { quote } from '@distrokv/base';
import type { Guard } from '../call.ts';
import type { Codec } from '../codecs/codec.ts';
import { addAmounts, addChecked, checkAmount, misreading } from '../counter.ts';
import { KvError } from '../errors.ts';
import { type OptionNames, checkOptions } from '../options.ts';
import type { BatchedCall } from '../order/pipeline.ts';
import type { Session } from '../session.ts';
import type { IncrementOptions } from '../space.ts';
import { type Counter, type Increment, claimConditions, commit } from './commit.ts';
import type { Namespace } from './namespace.ts';
import { readLatest } from './reads.ts';

const INCREMENT_OPTIONS: OptionNames<IncrementOptions> = { ttl: true, holding: true, signal: true };

export type CheckedIncrement = Increment & { readonly codec: Codec<unknown> };
type IncrementCall = BatchedCall<CheckedIncrement, number>;

export async function increment<V, K>(ns: Namespace<V, K>, key: K, by: number, options: IncrementOptions): Promise<number> {
  const { ttl } = checkOptions('increment', options, INCREMENT_OPTIONS);
  const write = { key: ns.encodeKey(key), by: checkAmount(by), expiry: ns.session.expiryOf(ttl), codec: ns.values };
  const { session } = ns;
  return session.order.add(write.key, write, options, { kind: 'increment', run: (calls, shared) => commitSum(session, calls, shared) });
}

/** Rejects the calls whose counts the codec would not read, judging by the counter as it is now, and returns the others. */
async function withoutMisread(session: Session, calls: readonly IncrementCall[], options: Guard): Promise<IncrementCall[]> {
  let stored = (await readLatest(session, [(calls[0] as IncrementCall).input.key], options))[0]?.value;
  return calls.filter((call) => {
    try {
      if (!call.isSettled) stored = addChecked(call.input, stored);
    } catch (error) {
      call.reject(error);
    }
    return !call.isSettled;
  });
}

async function commitSum(session: Session, all: readonly IncrementCall[], options: Guard): Promise<void> {
  const calls = all.some(({ input }) => misreading(input.codec, input.by)) ? await withoutMisread(session, all, options) : all;
  if (calls[0] === undefined) return;
  // Only the first increment can create the key, so only its TTL matters.
  const { key, expiry } = calls[0].input;
  const by = calls.reduce((sum, { input }) => addAmounts(key, sum, input.by), 0);
  const outcome = await commit(session, claimConditions(options.holding), [{ key, by, expiry }], options);
  if (outcome.error) throw outcome.error;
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
}
