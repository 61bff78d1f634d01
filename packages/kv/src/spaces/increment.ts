// `Space.increment`. Concurrent increments of one key in one process are sent as their sum, and each caller gets the
// value that it would have got alone. The server knows no codec, so if that may reject or misread a count, the increment
// is an update instead.
import { quote } from '@distrokv/base';
import type { Guard } from '../call.ts';
import { addAmounts, addToCounter, checkAmount, counterCheckOf, encodeCounter } from '../counter.ts';
import { KvError } from '../errors.ts';
import { type OptionNames, checkOptions } from '../options.ts';
import type { BatchedCall } from '../order/pipeline.ts';
import type { Session } from '../session.ts';
import type { IncrementOptions } from '../space.ts';
import { type Counter, type Increment, claimConditions, commit } from './commit.ts';
import type { Namespace } from './namespace.ts';
import { type Update, applyUpdate } from './update.ts';

const INCREMENT_OPTIONS: OptionNames<IncrementOptions> = { ttl: true, holding: true, signal: true };

export async function increment<V, K>(ns: Namespace<V, K>, key: K, by: number, options: IncrementOptions): Promise<number> {
  const { ttl } = checkOptions('increment', options, INCREMENT_OPTIONS);
  const write = { key: ns.encodeKey(key), by: checkAmount(by), expiry: ns.session.expiryOf(ttl) };
  const { session } = ns;
  const check = counterCheckOf(ns.values);
  if (check === undefined)
    return session.order.add(write.key, write, options, { kind: 'increment', run: (calls, shared) => commitSum(session, calls, shared) });
  const change: Update['change'] = (old) => {
    const value = addToCounter(write.key, old?.value, by);
    check(value);
    return { value, encoded: encodeCounter(value) };
  };
  return (await applyUpdate(session, { key: write.key, expiry: write.expiry, expiresIfNew: true, change }, options)) as number;
}

async function commitSum(session: Session, calls: readonly BatchedCall<Increment, number>[], options: Guard): Promise<void> {
  // Only the first increment can create the key, so only its TTL matters.
  const { key, expiry } = (calls[0] as BatchedCall<Increment, number>).input;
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
