// Reads by key: `Space.get`, `getMany` and `entry`, and the helpers with which writes read the keys that they will compare.
//
// An embedded store first tries to peek, which is a synchronous lookup in its memory, and makes a request only if that cannot tell. A
// key is overdue if its TTL has passed, but the server has not deleted it yet.
import { copyOut, typeNameOf } from '@distrokv/base';
import { KEY_EXPIRY_LEASE, type keyspb, type mvccpb, etcdserverpb as pb } from '@distrokv/proto';
import { dateAt } from '../arguments/date.ts';
import { KvError, orRolledBack } from '../errors/errors.ts';
import { type OptionNames, checkOptions } from '../arguments/options.ts';
import type { Call } from '../api/call.ts';
import type { Session } from '../session/session.ts';
import type { Entry } from '../api/space.ts';
import { type Namespace, checkRevision } from './namespace.ts';
import { readPacked } from './packed-values.ts';

type Found = (mvccpb.KeyValue | undefined)[];
type ReadOptions = { readonly at?: number | undefined } & Call;

const READ_OPTIONS: OptionNames<ReadOptions> = { at: true, signal: true };
const NO_OPTIONS: ReadOptions = {};
/** The default limit of etcd and DistroKV on the operations of a transaction. */
export const MAX_TXN_OPS = 128;
/** Bounds the lookups that `getMany` makes without letting the event loop turn. */
const MAX_PEEKED_KEYS = 1000;

/**
 * This is deliberately not an async function. An already resolved promise costs half as much, which is a large share of
 * an in-memory read.
 */
export function get<V, K>(ns: Namespace<V, K>, key: K, options: ReadOptions = NO_OPTIONS): Promise<V | undefined> {
  try {
    if (options !== NO_OPTIONS) checkOptions('get', options, READ_OPTIONS);
    const peeked = options.at === undefined ? ns.peek(key, options.signal) : undefined;
    if (peeked === 'absent') return Promise.resolve(undefined);
    if (peeked !== undefined) return Promise.resolve(ns.decodePeeked(key, peeked));
    return ns.session.accept(() => getFromServer(ns, key, options));
  } catch (error) {
    return Promise.reject(error as Error);
  }
}

function getFromServer<V, K>(ns: Namespace<V, K>, key: K, options: ReadOptions): Promise<V | undefined> {
  return read(ns, ns.encodeKey(key), options).then(({ kvs }) => kvs[0] && ns.decodeValue(kvs[0]));
}

export async function getMany<V, K>(ns: Namespace<V, K>, keys: Iterable<K>, options: ReadOptions): Promise<(V | undefined)[]> {
  const { at } = checkOptions('getMany', options, READ_OPTIONS);
  // `Array.from` makes a key of each character of a string, and no keys of anything else.
  if (typeof keys !== 'object' || !(Symbol.iterator in Object(keys)))
    throw new TypeError(`getMany: expected an array of keys, got ${typeof keys === 'string' ? 'a string' : typeNameOf(keys)}`);
  const wanted = Array.from(keys);
  const mayPeek = at === undefined && wanted.length <= MAX_PEEKED_KEYS && ns.session.mayPeek();
  const peeked = mayPeek ? peekAll(ns, wanted, options) : undefined;
  if (peeked !== undefined) return peeked;
  const fullKeys = wanted.map((key) => ns.encodeKey(key));
  const revision = at === undefined ? 0 : checkRevision(at);
  const pairs =
    (await readPacked(ns.session, fullKeys, revision, options)) ??
    (await (revision === 0 ? readUnexpired(ns.session, fullKeys, options) : readKeys(ns.session, fullKeys, revision, options)));
  return pairs.map((pair) => pair && ns.decodeValue(pair));
}

/**
 * Reads keys at the current revision, without returning an overdue one. The server deletes the overdue keys of the first request before
 * it picks the revision, but later requests read at that revision, and can return some (overdue-reads.ts). So their keys with a TTL are
 * checked, and everything is read again if one has been deleted.
 */
async function readUnexpired(session: Session, keys: readonly Uint8Array[], call: Call): Promise<Found> {
  const { pairs, firstKeys } = await readChunks(session, keys, 0, call);
  const expiring = pairs.slice(firstKeys).filter((pair): pair is mvccpb.KeyValue => pair?.lease === KEY_EXPIRY_LEASE);
  return expiring.length > 0 && (await isAnyDeleted(session, expiring, call)) ? readKeys(session, keys, 0, call) : pairs;
}

/** Returns whether one of `pairs` has been deleted since it was read. When it resolves, none of the keys is overdue. */
export async function isAnyDeleted(session: Session, pairs: readonly mvccpb.KeyValue[], call: Call): Promise<boolean> {
  const keys = pairs.map(({ key }) => key);
  const { pairs: latest } = await readChunks(session, keys, 'latest-keys', call);
  return pairs.some(({ createRevision }, i) => latest[i]?.createRevision !== createRevision);
}

/** Returns undefined unless every key can be read from memory. The lookups are synchronous, and so they see one revision. */
function peekAll<V, K>(ns: Namespace<V, K>, keys: readonly K[], { signal }: Call): (V | undefined)[] | undefined {
  ns.session.throwIfStopped(signal);
  const values: (V | undefined)[] = [];
  for (const key of keys) {
    const peeked = ns.peek(key, signal);
    if (peeked === undefined) return undefined;
    values.push(peeked === 'absent' ? undefined : ns.decodePeeked(key, peeked));
  }
  return values;
}

/** Reads any number of keys at one revision, where 0 means the current one. */
export async function readKeys(session: Session, keys: readonly Uint8Array[], at: number, call: Call): Promise<Found> {
  return (await readChunks(session, keys, at, call)).pairs;
}

/**
 * Reads keys in as many read-only transactions as that takes, all at the revision `at`, or at that of the first for 0. With
 * `latest-keys`, each request reads the current revision, and no values. `firstKeys` is the number of keys in the first request.
 */
export async function readChunks(
  session: Session,
  keys: readonly Uint8Array[],
  at: number | 'latest-keys',
  call: Call,
): Promise<{ readonly pairs: Found; readonly firstKeys: number; readonly revision: number }> {
  session.throwIfStopped(call.signal);
  const pairs: Found = [];
  const keysOnly = at === 'latest-keys';
  let revision = keysOnly ? 0 : at;
  let firstKeys = 0;
  for (let chunkKeys = MAX_TXN_OPS; pairs.length < keys.length;) {
    const requests = keys.slice(pairs.length, pairs.length + chunkKeys).map((key) => pb.RangeRequest.create({ key, revision, keysOnly }));
    const success = requests.map((value) => ({ request: { case: 'requestRange' as const, value } }));
    try {
      const { header, responses } = await session.read(call, (signal) => session.client.txn({ success }, { ...signal, isReadOnly: true }));
      for (const [i] of requests.entries()) {
        const response = responses[i]?.response;
        pairs.push(response?.case === 'responseRange' ? response.value.kvs[0] : undefined);
      }
      firstKeys ||= pairs.length;
      if (revision === 0 && !keysOnly) revision = header?.revision ?? 0;
    } catch (error) {
      // The server may have a lower limit, or the values may be large.
      if (!(error instanceof KvError && error.code === 'too-large' && requests.length > 1)) throw at === 0 ? orRolledBack(error) : error;
      chunkKeys = Math.ceil(requests.length / 2);
    }
  }
  return { pairs, firstKeys, revision };
}

export type Stored = Pick<mvccpb.KeyValue, 'key' | 'value' | 'modRevision' | 'lease'>;

/** Reads the current state of keys, from memory if possible. They need not come from one revision, so a write must compare them. */
export function readLatest(session: Session, keys: readonly Uint8Array[], call: Call): Promise<(Stored | undefined)[]> {
  return readAt(session, keys, 0, call);
}

/** Reads keys at the revision `at`, or like `readLatest` for 0. A key that is in memory and has not changed since needs no request. */
export async function readAt(session: Session, keys: readonly Uint8Array[], at: number, call: Call): Promise<(Stored | undefined)[]> {
  const pairs: (Stored | undefined)[] = [];
  const unread: number[] = [];
  for (const key of keys) {
    const peeked = peekPair(session, key, call);
    const pair = peeked?.kvs[0];
    // A key that is absent now may have been deleted after `at`.
    const isKnown = at === 0 ? peeked !== undefined : pair !== undefined && pair.modRevision <= at;
    if (!isKnown) unread.push(pairs.length);
    pairs.push(pair);
  }
  if (unread.length === 0) return pairs;
  const fetched = await readKeys(
    session,
    unread.map((position) => keys[position] as Uint8Array),
    at,
    call,
  );
  for (const [i, position] of unread.entries()) pairs[position] = fetched[i];
  return pairs;
}

/** Reads the current state of one key, from memory if possible. */
export async function readKey(session: Session, key: Uint8Array, call: Call): Promise<mvccpb.KeyValue | undefined> {
  const peeked = session.mayPeek() ? peekPair(session, key, call) : undefined;
  return (peeked ?? (await session.read(call, (signal) => session.client.get(key, signal)))).kvs[0];
}

/** Returns the pairs that a request for the key would, or undefined if it takes that request. */
function peekPair(session: Session, key: Uint8Array, { signal }: Call): Pick<pb.RangeResponse, 'kvs'> | undefined {
  const peeked = session.peekAccepted(key, signal);
  if (peeked === undefined) return undefined;
  if (peeked === 'absent') return { kvs: [] };
  const { bytes, start, end, createRevision, modRevision, version, lease } = peeked;
  if (createRevision === undefined || version === undefined || lease === undefined) return undefined;
  return { kvs: [{ key, createRevision, modRevision, version, value: copyOut(bytes, start, end), lease }] };
}

/** Returns the deadlines of up to 4096 keys that have an expiry of their own. */
export async function readExpiries(session: Session, keys: readonly Uint8Array[], call: Call): Promise<readonly keyspb.KeyExpiry[]> {
  return (await session.read(call, (signal) => session.client.expiries(keys, signal))).expiries;
}

export async function entry<V, K>(ns: Namespace<V, K>, key: K, options: ReadOptions): Promise<Entry<V>> {
  checkOptions('entry', options, READ_OPTIONS);
  const { session } = ns;
  const fullKey = ns.encodeKey(key);
  const peeked = options.at === undefined && session.mayPeek() ? peekPair(session, fullKey, options) : undefined;
  const [pair] = (peeked ?? (await read(ns, fullKey, options))).kvs;
  if (pair === undefined) return { value: undefined, revision: 0, created: 0, version: 0, expires: undefined };
  const { modRevision: revision, createRevision: created, version, lease } = pair;
  const value = ns.decodeValue(pair);
  return { value, revision, created, version, expires: lease === 0n ? undefined : dateAt((await readExpiry(session, pair, options)).atMs) };
}

/** Returns when a key that has a lease or an expiry expires. If it has expired since it was read, that is now. */
export async function readExpiry(
  session: Session,
  { key, lease }: mvccpb.KeyValue,
  call: Call,
): Promise<{ readonly atMs: number; readonly remainingMs: number }> {
  const { client, env } = session;
  const { remainingMs = 0, expiresAtMs = 0 } =
    lease === KEY_EXPIRY_LEASE
      ? (session.peekExpiry(key, call.signal) ?? (await readExpiries(session, [key], call))[0] ?? {})
      : { remainingMs: 1000 * Math.max(0, (await session.read(call, (signal) => client.leaseTimeToLive(lease, signal))).ttl) };
  return { atMs: expiresAtMs > 0 ? expiresAtMs : env.clock.wallMs() + remainingMs, remainingMs };
}

function read<V, K>({ session }: Namespace<V, K>, key: Uint8Array, options: ReadOptions): Promise<pb.RangeResponse> {
  const { gets } = session;
  if (gets !== undefined && options.at === undefined) return session.read(options, ({ signal }) => gets.get(key, signal));
  const revision = options.at === undefined ? undefined : checkRevision(options.at);
  return session.read(options, (call) => session.client.get(key, revision === undefined ? call : { revision, ...call }));
}
