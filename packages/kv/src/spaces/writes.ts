// Writes outside transactions: `Space.set`, `setMany`, `delete`, `clear` and `touch`.
//
// Each call validates its arguments, turns options such as `ifRevision` and `holding` into the conditions of its commit, and
// sends the write through `session.order`. That keeps a FIFO lock for each key, called its line, so that the writes to one key
// take effect in the order of their calls (order/key-order.ts).
import { keyspb, etcdserverpb as pb } from '@distrokv/proto';
import { isStripping, keepUnknownFields } from '../codecs/unknown-fields/index.ts';
import { KvError } from '../errors/errors.ts';
import { type Range, mapKeyOf, singleKeyRange } from '../common/key-range.ts';
import { type OptionNames, checkOptions } from '../arguments/options.ts';
import type { Session } from '../session/session.ts';
import type { Call, Guard } from '../api/call.ts';
import type { Bounds, Pair, SetManyOptions, SetOptions } from '../api/space.ts';
import type { Expiry, Ttl } from '../arguments/ttl.ts';
import { type Condition, type Put, type Write, checkClaim, commit, claimConditions, keyChange, unchanged } from './commit.ts';
import { BOUND_OPTIONS, type Namespace } from './namespace.ts';
import { type Stored, readLatest } from './reads.ts';

/** The server's limit on the changes of one request. */
const MAX_SET_MANY = 4096;

const GUARD_OPTIONS: OptionNames<Guard> = { holding: true, signal: true };
const SET_OPTIONS: OptionNames<SetOptions> = { ttl: true, ifAbsent: true, ifRevision: true, ...GUARD_OPTIONS };
const SET_MANY_OPTIONS: OptionNames<SetManyOptions> = { ttl: true, ...GUARD_OPTIONS };

export async function set<V, K>(ns: Namespace<V, K>, key: K, value: V, options: SetOptions): Promise<number> {
  const { session } = ns;
  const { write, conditions } = putOfSet(ns, key, value, options);
  const { ifRevision = 0 } = options;
  // The schema drops the fields that it does not know, so the stored record is read first in order to keep them.
  if (ifRevision > 0 && isStripping(ns.values))
    return session.order.write(write.key, options, async (call) => {
      const [old] = await readLatest(session, [write.key], call);
      return (await sendPut(session, conditions, changing(ns, old, write, value, ifRevision), call)).header?.revision ?? 0;
    });
  // If the key is idle, this call takes its line and sends at once. Otherwise it waits behind the earlier writes.
  const line = session.order.tryEnter(write.key);
  if (line === undefined)
    return (await session.order.pipeline(write.key, options, (call) => sendPut(session, conditions, write, call))).header?.revision ?? 0;
  let failure: unknown;
  try {
    return (await sendPut(session, conditions, write, options)).header?.revision ?? 0;
  } catch (error) {
    failure = error;
    throw error;
  } finally {
    session.order.leave(line, failure);
  }
}

/** Validates the arguments of `set`. */
export function putOfSet<V, K>(
  ns: Namespace<V, K>,
  key: K,
  value: V,
  options: SetOptions,
): { readonly write: Put; readonly conditions: Condition[] } {
  const { ttl, ifAbsent, holding } = checkOptions('set', options, SET_OPTIONS);
  const write: Put = { key: ns.encodeKey(key), value: ns.encodeValue(value), expiry: ttl === 'keep' ? ttl : ns.session.expiryOf(ttl) };
  const conditions = [...claimConditions(holding), ...revisionCondition(write.key, options)];
  if (ifAbsent === true) conditions.push(unchanged(write.key, 0));
  return { write, conditions };
}

/** A `set` with `ifRevision` changes a record that the caller has read, so it keeps the fields that the schema does not know. */
export function changing<V, K>(ns: Namespace<V, K>, old: Stored | undefined, write: Put, given: V, ifRevision: number | undefined): Put {
  if (old === undefined || old.modRevision !== ifRevision) return write;
  return { ...write, value: keepUnknownFields(ns.values, old, { given, encoded: write.value }) };
}

function sendPut(session: Session, conditions: readonly Condition[], write: Put, call: Call): Promise<Pick<pb.PutResponse, 'header'>> {
  if (conditions.length > 0 || write.expiry !== undefined) return commitAll(session, conditions, [write], call);
  return session.write(call, (signal) => session.client.put(write.key, write.value, signal));
}

export async function setMany<V, K>(ns: Namespace<V, K>, pairs: Iterable<Pair<K, V>>, options: SetManyOptions): Promise<number> {
  const { session } = ns;
  const writes = putsOfSetMany(ns, pairs, options);
  const conditions = claimConditions(options.holding);
  const keys = writes.map(({ key }) => key);
  return (await session.order.writeAll(keys, options, () => commitAll(session, conditions, writes, options))).header?.revision ?? 0;
}

/** Validates the arguments of `setMany`. */
export function putsOfSetMany<V, K>(ns: Namespace<V, K>, pairs: Iterable<Pair<K, V>>, options: SetManyOptions): Put[] {
  const { session } = ns;
  const defaultExpiry = session.expiryOf(checkOptions('setMany', options, SET_MANY_OPTIONS).ttl);
  // As in a Map, the last pair with a key wins.
  const puts = new Map<string, Put>();
  for (const pair of pairs) {
    if (!Array.isArray(pair)) throw new TypeError(`setMany: expected [key, value] pairs, got ${typeof pair}`);
    const [key, value, own = {}] = pair as Pair<K, V>;
    const expiry = session.expiryOf(checkOptions('setMany', own, { ttl: true }).ttl) ?? defaultExpiry;
    const put = { key: ns.encodeKey(key), value: ns.encodeValue(value), expiry };
    puts.set(mapKeyOf(put.key), put);
    // Building the request for the server to refuse could exhaust the heap.
    if (puts.size > MAX_SET_MANY)
      throw new KvError('too-large', `setMany takes at most ${MAX_SET_MANY} keys: split it`, { reason: 'operation-count' });
  }
  return [...puts.values()];
}

/** Throws if a condition does not hold. The caller is responsible for the order of its writes. */
export async function commitAll(
  session: Session,
  conditions: readonly Condition[],
  writes: readonly Write[],
  call: Call,
): Promise<pb.TxnResponse> {
  const outcome = await commit(session, conditions, writes, call, true);
  if (outcome.error) throw outcome.error;
  return outcome.response;
}

/**
 * Rejects an explicit `ifRevision: undefined`, which would make the write unconditional and silently lose an update.
 */
function revisionCondition(key: Uint8Array, options: { readonly ifRevision?: number }): Condition[] {
  if (!Object.hasOwn(options, 'ifRevision')) return [];
  const { ifRevision } = options;
  if (!Number.isSafeInteger(ifRevision) || Number(ifRevision) < 0)
    throw new TypeError(`ifRevision: expected a revision of 0 or more, got ${String(ifRevision)}`);
  return [unchanged(key, Number(ifRevision))];
}

/**
 * The keys that belong with each key of a space: they have the same name in two other namespaces. A queue's dead jobs use this,
 * because deleting one also deletes its failure reason.
 */
export interface Companions<K> {
  /** The companion key in this namespace is deleted together with the key. */
  readonly deleted: Namespace<unknown, K>;
  /** The deletion is also ordered among the writes to the companion key in this namespace. */
  readonly ordered: Namespace<unknown, K>;
  /** Rejects if `clear` must not delete these keys and their companions, and otherwise returns its further conditions. */
  readonly checkClear: (range: Range, deleted: Range, call: Call) => Promise<readonly Condition[]>;
}

export async function remove<V, K>(
  ns: Namespace<V, K>,
  key: K,
  options: { readonly ifRevision?: number } & Guard,
  companions?: Companions<K>,
): Promise<boolean> {
  const { session } = ns;
  const fullKey = ns.encodeKey(key);
  const conditions = conditionsOfDelete(fullKey, options);
  const send = (call: Call): Promise<number> =>
    deleteRange(session, conditions, singleKeyRange(fullKey), companions && singleKeyRange(companions.deleted.encodeKey(key)), call);
  const deleting = companions
    ? session.order.writeAll([fullKey, companions.ordered.encodeKey(key)], options, () => send(options))
    : session.order.pipeline(fullKey, options, send);
  return (await deleting) > 0;
}

/** Validates the options of `delete`. */
export function conditionsOfDelete(key: Uint8Array, options: { readonly ifRevision?: number } & Guard): Condition[] {
  checkOptions('delete', options, { ifRevision: true, ...GUARD_OPTIONS });
  return [...claimConditions(options.holding), ...revisionCondition(key, options)];
}

/** Validates the bounds strictly, because a missing, misspelled or undefined bound would delete the whole space. */
export function checkClear<K>(bounds: Bounds<K>, options: Guard, names: OptionNames<Bounds<K>> = BOUND_OPTIONS): void {
  if (typeof bounds !== 'object' || bounds === null || Array.isArray(bounds))
    throw new TypeError('clear: expected bounds, or {} for all keys');
  for (const [name, bound] of Object.entries(bounds)) {
    if (bound === undefined) throw new TypeError(`clear: ${name} is undefined; omit it to clear without that bound`);
  }
  checkOptions('clear', bounds, names);
  checkOptions('clear', options, GUARD_OPTIONS);
}

export async function clear<V, K>(ns: Namespace<V, K>, bounds: Bounds<K>, options: Guard, companions?: Companions<K>): Promise<number> {
  checkClear(bounds, options);
  const { session } = ns;
  const range = ns.range(bounds);
  if (range === undefined) return clearNothing(ns, bounds, options);
  const conditions = claimConditions(options.holding);
  const deleted = companions?.deleted.range(bounds);
  const ordered = companions?.ordered.range(bounds);
  return session.order.deleteRanges(ordered ? [range, ordered] : [range], options, async () => {
    if (ns.boundTypes !== undefined) await ns.boundTypes.checkDeletion(session, bounds, options);
    const further = companions && deleted ? await companions.checkClear(range, deleted, options) : [];
    return deleteRange(session, [...conditions, ...further], range, deleted, options);
  });
}

/**
 * Handles a `clear` of an empty range. The bounds are still checked, because a range may be empty only because they have the
 * wrong type, as with the strings '9' to '10' for numeric keys.
 */
export async function clearNothing<V, K>(ns: Namespace<V, K>, bounds: Bounds<K>, options: Guard): Promise<number> {
  await ns.boundTypes?.checkDeletion(ns.session, bounds, options);
  await checkClaim(ns.session, options);
  return 0;
}

/** Deletes `range`, and `also` in the same commit. Returns the number of keys that were deleted in `range`. */
export async function deleteRange(
  session: Session,
  conditions: readonly Condition[],
  range: Range,
  also: Range | undefined,
  call: Call,
): Promise<number> {
  if (conditions.length === 0 && also === undefined)
    return (await session.write(call, (signal) => session.client.delete(range.key, { ...signal, rangeEnd: range.rangeEnd }))).deleted;
  const { responses } = await commitAll(session, conditions, [{ deleteRange: range }, ...(also ? [{ deleteRange: also }] : [])], call);
  const response = responses[0]?.response;
  return response?.case === 'responseDeleteRange' ? response.value.deleted : 0;
}

export async function touch<V, K>(ns: Namespace<V, K>, key: K, ttl: Ttl, options: Call): Promise<boolean> {
  const expiry = expiryOfTouch(ns.session, ttl, options);
  const { session } = ns;
  const fullKey = ns.encodeKey(key);
  return session.order.pipeline(fullKey, options, (call) => touchKey(session, fullKey, expiry, call));
}

/** Validates the arguments of `touch`. */
export function expiryOfTouch(session: Session, ttl: Ttl, options: Call): Expiry {
  checkOptions('touch', options, { signal: true });
  const expiry = session.expiryOf(ttl);
  if (expiry === undefined) throw new TypeError("touch: expected a TTL such as '30m', or a Date");
  return expiry;
}

/** Returns whether the key exists. Without the Keys service, the key is rewritten with the same value and a new lease. */
export async function touchKey(session: Session, key: Uint8Array, expiry: Expiry, call: Call): Promise<boolean> {
  const response = await session.keys.write({ txn: undefined, changes: [keyChange(keyspb.KeyChangeKind.TOUCH, { key }, expiry)] }, call);
  if (response !== undefined) return response.results[0]?.found === true;
  // The comparison holds if the key is absent, so the put is in the failure branch.
  const { compare } = unchanged(key, 0);
  const { succeeded } = await session.leases.withLeases([expiry], call, ([lease = 0n]) => {
    const value = pb.PutRequest.create({ key, lease, ignoreValue: true });
    const request = { compare: [compare], success: [], failure: [{ request: { case: 'requestPut' as const, value } }] };
    return session.write(call, (signal) => session.client.txn(request, signal));
  });
  return !succeeded;
}
