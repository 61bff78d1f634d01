// `Space.update`: a compare-and-swap loop. Concurrent updates of one key in one process run their functions one after
// another, each on the result of the previous one, and share a commit.
import { mvccpb } from '@distrokv/proto';
import type { Guard } from '../api/call.ts';
import { isNormalizing } from '../codecs/codec.ts';
import { keepUnknownFields, receive } from '../codecs/unknown-fields/index.ts';
import { ConflictRetries, gaveUp } from '../requests/conflict-retries.ts';
import { type OptionNames, checkOptions } from '../arguments/options.ts';
import type { BatchedCall } from '../order/pipeline.ts';
import { throwHandling } from '../common/promises.ts';
import type { Session } from '../session/session.ts';
import type { UpdateOptions } from '../api/space.ts';
import type { Expiry } from '../arguments/ttl.ts';
import { type Put, claimConditions, commit, unchanged } from './commit.ts';
import type { Namespace } from './namespace.ts';
import { type Stored, readKey } from './reads.ts';

const UPDATE_OPTIONS: OptionNames<UpdateOptions> = { ttl: true, holding: true, signal: true };

export interface Update {
  readonly key: Uint8Array;
  /** Undefined keeps the key's expiry. */
  readonly expiry: Expiry | undefined;
  /** Runs the caller's function. It works on bytes, because the calls of a batch may use different codecs. */
  readonly change: (old: Stored | undefined) => { readonly value: unknown; readonly encoded: Uint8Array };
}

type UpdateCall = BatchedCall<Update, unknown>;

export async function update<V, K>(ns: Namespace<V, K>, key: K, change: (old: V | undefined) => V, options: UpdateOptions): Promise<V> {
  const [{ session }, input] = [ns, updateOf(ns, key, change, options)];
  return session.order.add(input.key, input, options, {
    kind: 'update',
    run: (calls, shared) => commitUpdates(session, calls, shared),
  }) as Promise<V>;
}

/** Validates the arguments of `update`. */
export function updateOf<V, K>(ns: Namespace<V, K>, key: K, change: (old: V | undefined) => V, options: UpdateOptions): Update {
  const { ttl } = checkOptions('update', options, UPDATE_OPTIONS);
  const run: Update['change'] = (old) => {
    const decoded = old && ns.decodeValue(old);
    const received = old && receive(ns.values, old.value, decoded);
    const value = change(decoded);
    checkUpdateResult(value, 'update');
    const encoded = ns.encodeValue(value);
    return {
      value: isNormalizing(ns.values) ? ns.values.decode(encoded) : value,
      encoded: received === undefined ? encoded : keepUnknownFields(ns.values, old, { given: value, encoded, received }),
    };
  };
  return {
    key: ns.encodeKey(key),
    expiry: ttl === 'keep' ? undefined : ns.session.expiryOf(ttl),
    // A batch runs in the asynchronous context of the call that started it, which may be another request.
    change: ns.session.env.bindContext?.(run) ?? run,
  };
}

/**
 * Returns the expiry of a put that keeps that of `old`. A plain put is cheaper than `keep`, and does the same if the commit compares
 * the revision of `old`, because a key gets a new revision with its first TTL.
 */
export function keptExpiry(old: Stored | undefined): Put['expiry'] {
  return old === undefined || old.lease === 0n ? undefined : 'keep';
}

export function checkUpdateResult(value: unknown, method: string): void {
  if (value === undefined) throw new TypeError(`${method}: the function returned undefined; to delete the key, call delete`);
  if (typeof value === 'object' && value !== null && 'then' in value && typeof value.then === 'function')
    throwHandling(value, `${method}: the function returned a promise; use a transaction for asynchronous work`);
}

async function commitUpdates(session: Session, calls: readonly UpdateCall[], options: Guard): Promise<void> {
  const { key } = (calls[0] as UpdateCall).input;
  using retries = new ConflictRetries(session);
  // The updates of a key already run in turn. They need its lock only to take turns with a transaction that has met a conflict.
  if (session.keyLocks.size > 0) await retries.lockKey(key, options.signal);
  let stored = await readKey(session, key, options);
  for (;;) {
    const { put, settle } = runChanges(key, stored, calls);
    if (put === undefined) return settle();
    const conditions = [...claimConditions(options.holding), unchanged(key, stored?.modRevision ?? 0, false)];
    const outcome = await commit(session, conditions, [put], options, false, retries);
    if (!outcome.error) return settle();
    if (outcome.error.code !== 'conflict') throw outcome.error;
    if (!(await retries.next(options.signal, key))) throw gaveUp(outcome.error);
    [stored] = outcome.found;
  }
}

/**
 * Returns the write, unless every function threw, and a function that settles the calls. Even an error must wait for
 * the commit, because it may have been caused by a value that is never written.
 */
function runChanges(
  key: Uint8Array,
  stored: mvccpb.KeyValue | undefined,
  calls: readonly UpdateCall[],
): { readonly put: Put | undefined; readonly settle: () => void } {
  const outcomes: (() => void)[] = [];
  let current = stored;
  let put: Put | undefined;
  for (const call of calls) {
    if (call.isSettled) continue;
    try {
      const { value, encoded } = call.input.change(current);
      // The copy keeps a function that modifies its argument, such as a byte array, from changing an earlier result.
      current = mvccpb.KeyValue.create({ ...stored, key, value: calls.length > 1 ? Uint8Array.from(encoded) : encoded });
      put = { key, value: encoded, expiry: call.input.expiry ?? put?.expiry ?? keptExpiry(stored) };
      outcomes.push(() => call.resolve(value));
    } catch (error) {
      outcomes.push(() => call.reject(error));
    }
  }
  return { put, settle: () => outcomes.forEach((settle) => settle()) };
}
