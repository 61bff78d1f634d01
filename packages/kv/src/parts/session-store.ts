// A store for `express-session`. The application passes in that module, so this package does not depend on it.
import { KEY_EXPIRY_LEASE, type mvccpb } from '@distrokv/proto';
import type { Call } from '../api/call.ts';
import { json } from '../codecs/json.ts';
import type { Codec } from '../codecs/codec.ts';
import { text } from '../codecs/text.ts';
import { dateAt, unixMsOf } from '../arguments/date.ts';
import { type Duration, toMs } from '../arguments/duration.ts';
import { type OptionNames, checkOptions } from '../arguments/options.ts';
import { synchronous, warnIfRejected } from '../common/promises.ts';
import type { Prefix, Space } from '../api/space.ts';
import { SKIPPED, decodeOrSkip, pages } from '../spaces/listing.ts';
import { type Namespace, namespaceOf } from '../spaces/namespace.ts';
import { readExpiry, readKey } from '../spaces/reads.ts';
import { commitAll, touchKey } from '../spaces/writes.ts';
import { type Expiry, MAX_TTL_MS, toExpiry } from '../arguments/ttl.ts';

/** Options for {@link sessionStore}. */
export interface SessionStoreOptions {
  /**
   * The prefix of the keys that hold the sessions. Keep nothing else under it.
   *
   * @defaultValue `'sessions/'`
   */
  readonly prefix?: Prefix | undefined;
  /**
   * How long a session lives after its last request if its cookie has no `maxAge`.
   *
   * @defaultValue `'1d'`
   */
  readonly ttl?: Duration | undefined;
}

interface SessionData {
  readonly cookie?: { readonly maxAge?: unknown; readonly expires?: unknown } | undefined;
}

type Callback<T> = (error: unknown, result?: T) => void;

/** A server reports the TTL of a lease in whole seconds, rounded down. */
const LEASE_ROUNDING_MS = 1000;
const SESSION_STORE_OPTIONS: OptionNames<SessionStoreOptions> = { prefix: true, ttl: true };

/** Unlike `json`, this calls `toJSON`, as express-session expects of a store. */
const sessionCodec: Codec<SessionData> = {
  encode: (data) => text.encode(JSON.stringify(synchronous(data, 'a session must be an object, but is a promise'))),
  decode: (bytes) => json().decode(bytes) as SessionData,
};

/**
 * Creates a store for `express-session`. A session expires with its cookie, even while an embedded store is closed. A
 * request that leaves its session unchanged extends it without storing it again.
 *
 * @param expressSession - The default export of `express-session`.
 * @param kv - The store, or a space in it.
 * @example
 * ```js
 * import session from 'express-session';
 * import { sessionStore } from 'distrokv';
 *
 * app.use(session({ store: sessionStore(session, kv), secret, resave: false, saveUninitialized: false }));
 * ```
 */
export function sessionStore<S extends object>(
  expressSession: { readonly Store: abstract new () => S },
  kv: Pick<Space<unknown>, 'space'>,
  options: SessionStoreOptions = {},
): S {
  const { prefix = 'sessions/', ttl = '1d' } = checkOptions('sessionStore', options, SESSION_STORE_OPTIONS);
  if (typeof (expressSession as { Store?: unknown } | undefined)?.Store !== 'function')
    throw new TypeError('sessionStore: pass the express-session module first, as in sessionStore(session, kv)');
  const sessions = kv.space(prefix, sessionCodec);
  const ns = namespaceOf(sessions);
  // A date would end all sessions at once.
  toMs(ttl, 'ttl');
  const defaultExpiry = toExpiry(ttl, 'wall');

  /** Returns undefined if the cookie has expired. The TTL is relative, so that the application's clock does not matter. */
  const expiryOf = ({ cookie }: SessionData): Expiry | undefined => {
    const ms = typeof cookie?.maxAge === 'number' ? cookie.maxAge : unixMsOf(cookie?.expires) - ns.session.env.clock.wallMs();
    if (Number.isNaN(ms)) return defaultExpiry;
    return ms > 0 ? { ...defaultExpiry, ttlMs: Math.min(Math.ceil(ms), MAX_TTL_MS) } : undefined;
  };
  const save = async (method: 'set' | 'touch', id: string, data: SessionData): Promise<void> => {
    const [{ session }, key, expiry] = [ns, ns.encodeKey(id), expiryOf(data)];
    if (expiry === undefined) return void (await sessions.delete(id));
    const value = method === 'set' ? sessionCodec.encode(data) : undefined;
    const send = (call: Call): Promise<unknown> =>
      value === undefined ? touchKey(session, key, expiry, call) : commitAll(session, [], [{ key, value, expiry }], call);
    await session.accept(() => session.order.pipeline(key, {}, send));
  };
  const callBack = <T>(work: Promise<T>, done: Callback<T> | undefined): void => {
    const finish: Callback<T> = (...outcome) => warnIfRejected(ns.session.env, 'a callback of the session store', done?.(...outcome));
    work.then((result) => finish(null, result), finish);
  };

  return Object.assign(new (expressSession.Store as new () => S)(), {
    get: (id: string, done: Callback<SessionData | undefined>) =>
      callBack(
        ns.session.accept(() => load(ns, id)),
        done,
      ),
    set: (id: string, data: SessionData, done?: Callback<void>) => callBack(save('set', id, data), done),
    touch: (id: string, data: SessionData, done?: Callback<void>) => callBack(save('touch', id, data), done),
    destroy: (id: string, done?: Callback<boolean>) => callBack(sessions.delete(id), done),
    all: (done: Callback<SessionData[]>) =>
      callBack(
        ns.session.accept(() => loadAll(ns)),
        done,
      ),
    length: (done: Callback<number>) => callBack(sessions.count(), done),
    clear: (done?: Callback<number>) => callBack(sessions.clear({}), done),
  });
}

type Sessions = Namespace<SessionData, string>;

async function load(ns: Sessions, id: string): Promise<SessionData | undefined> {
  const pair = await readKey(ns.session, ns.encodeKey(id), {});
  return pair && withCurrentExpiry(ns, pair, ns.decodeValue(pair));
}

/** Returns an array, as express-session documents. It can also be indexed by session ID, like `MemoryStore`'s result. */
async function loadAll(ns: Sessions): Promise<SessionData[]> {
  const all: SessionData[] = [];
  const decode = (pair: mvccpb.KeyValue): SessionData & { readonly id: string } => ({ ...ns.decodeValue(pair), id: ns.decodeKey(pair) });
  for await (const { pairs } of pages(ns, {}, false)) {
    for (const pair of pairs) {
      const data = decodeOrSkip(ns.session, decode, pair, { onUnreadable: () => undefined });
      if (data === SKIPPED) continue;
      const value = await withCurrentExpiry(ns, pair, data);
      all.push(value);
      if (!(data.id in all) && !/^\d+$/.test(data.id)) Object.defineProperty(all, data.id, { value });
    }
  }
  return all;
}

/**
 * `touch` extends the key without rewriting the cookie in its value. If the application got that stale expiry, its next
 * `save` would shorten the session or end it.
 */
async function withCurrentExpiry({ session }: Sessions, pair: mvccpb.KeyValue, data: SessionData): Promise<SessionData> {
  if (typeof data.cookie?.expires !== 'string' || pair.lease === 0n) return data;
  const remainingMs = (await readExpiry(session, pair, {})).remainingMs + (pair.lease === KEY_EXPIRY_LEASE ? 0 : LEASE_ROUNDING_MS);
  return { ...data, cookie: { ...data.cookie, expires: dateAt(session.env.clock.wallMs() + remainingMs).toISOString() } };
}
