// Assembles a `Space` from the operations of the folders below.
import { concatBytes, utf8 } from '@distrokv/base';
import { type Codec, USE_STRICT, isSchema } from './codecs/codec.ts';
import { text } from './codecs/text.ts';
import { TransactionJobs } from './queue/transaction-jobs.ts';
import type { Session } from './session/session.ts';
import type { Prefix, Space } from './api/space.ts';
import { folders } from './spaces/folders.ts';
import { increment } from './spaces/increment.ts';
import { count, keys, list } from './spaces/listing.ts';
import { Namespace, registerSpace } from './spaces/namespace.ts';
import { live } from './spaces/live-map.ts';
import { watch } from './spaces/watch.ts';
import { entry, get, getMany } from './spaces/reads.ts';
import { search } from './spaces/search.ts';
import { transaction } from './transactions/transaction.ts';
import { update } from './spaces/update.ts';
import { clear, remove, set, setMany, touch } from './spaces/writes.ts';

export function createSpace<V, K>(ns: Namespace<V, K>): Space<V, K> {
  const { session } = ns;
  const space: Space<V, K> = {
    get: (key, options) => get(ns, key, options),
    getMany: (someKeys, options = {}) => session.accept(() => getMany(ns, someKeys, options)),
    entry: (key, options = {}) => session.accept(() => entry(ns, key, options)),
    set: (key, value, options = {}) => session.accept(() => set(ns, key, value, options)),
    setMany: (pairs, options = {}) => session.accept(() => setMany(ns, pairs, options)),
    increment: (key, by = 1, options = {}) => session.accept(() => increment(ns, key, by, options)),
    update: (key, change, options = {}) => session.accept(() => update(ns, key, change, options)),
    delete: (key, options = {}) => session.accept(() => remove(ns, key, options)),
    clear: (bounds, options = {}) => session.accept(() => clear(ns, bounds, options)),
    touch: (key, ttl, options = {}) => session.accept(() => touch(ns, key, ttl, options)),
    list: ((options = {}) => list(ns, options)) as Space<V, K>['list'],
    keys: ((options = {}) => keys(ns, options)) as Space<V, K>['keys'],
    count: (options = {}) => session.accept(() => count(ns, options)),
    folders: (options = {}) => folders(ns, options),
    search: (text, options = {}) => search(ns, text, options),
    watch: (options = {}) => watch(ns, options),
    live: (options = {}) => live(ns, options),
    transaction: (run, options = {}) => session.acceptWork(() => transaction(ns, run, options, (attempt) => new TransactionJobs(attempt))),
    space: (prefix, values, keyCodec) => createSpace(childNamespace(ns, prefix, values, keyCodec)),
  };
  return registerSpace(space, ns);
}

type Parent = Pick<Namespace<unknown, unknown>, 'session' | 'prefix'>;

function childNamespace<W, L>({ session, prefix }: Parent, subPrefix: Prefix, values: Codec<W>, keys?: Codec<L>): Namespace<W, L> {
  if (!(typeof subPrefix === 'string' ? subPrefix.endsWith('/') : subPrefix instanceof Uint8Array))
    throw new TypeError(`space: the prefix must be a Uint8Array or a string that ends in a slash, got ${JSON.stringify(subPrefix)}`);
  for (const [codec, role, example] of [
    [values, 'values', 'json()'],
    [keys ?? text, 'keys', 'tuple()'],
  ] as const)
    // prettier-ignore
    if (typeof (codec as Codec<unknown> | undefined)?.encode !== 'function')
      throw new TypeError(`space: ${JSON.stringify(subPrefix)} needs a codec for its ${role}, ${isSchema(codec) ? `but ${USE_STRICT}` : `such as ${example} or text`}`);
  const added = typeof subPrefix === 'string' ? utf8(subPrefix) : Uint8Array.from(subPrefix);
  // Without a key codec, L is string.
  return new Namespace(session, concatBytes([prefix, added]), values, keys ?? (text as unknown as Codec<L>));
}

/**
 * Returns the namespace of the whole store. Its keys and values are strings, which `etcdctl` reads and writes as they
 * are.
 */
export function rootNamespace(session: Session): Namespace<string, string> {
  return new Namespace(session, new Uint8Array(0), text, text);
}
