// A storage adapter for Keyv. It implements only the required methods, and leaves the rest to Keyv's fallbacks, which
// are more precise: for example, Keyv checks the expiry time stored in each value.
import { checkArgument, is } from '@distrokv/base';
import { type Prefix, type Space, type Store, checkOptions, text } from '@distrokv/kv';

/** A TTL of more than a century counts as none. A store accepts at most 285 years. */
const MAX_TTL_MS = 100 * 365 * 86_400_000;

/** Options for {@link DistroKeyv}. */
export interface DistroKeyvOptions {
  /**
   * The prefix of the adapter's keys in the store.
   *
   * @defaultValue `'keyv/'`
   */
  readonly prefix?: Prefix | undefined;
}

/**
 * A storage adapter for Keyv 5 and 6. Use one adapter per Keyv instance, because Keyv sets its namespace. Adapters can
 * share a store, and never close it. Methods reject with the store's `KvError` on failure.
 *
 * @example
 * ```ts
 * import { open } from 'distrokv';
 * import { DistroKeyv } from 'distrokv/keyv';
 * import Keyv from 'keyv';
 *
 * const store = await open('./data');
 * const cache = new Keyv({ store: new DistroKeyv(store), namespace: 'pages' });
 * await cache.set('home', { title: 'Home' }, 60_000);
 * ```
 */
export class DistroKeyv {
  /** Keyv 5 supports iteration only for adapters that declare a known dialect. */
  readonly opts: Readonly<Record<string, unknown>> = { dialect: 'etcd' };
  /** Set by Keyv 5, which also prepends it to the keys that it passes in, unless its `useKeyPrefix` is false. */
  namespace?: string;
  readonly #values: Space<string>;

  constructor(store: Pick<Store, 'space'>, options: DistroKeyvOptions = {}) {
    const { prefix = 'keyv/' } = checkOptions('DistroKeyv', options, { prefix: true });
    this.#values = store.space(prefix, text);
  }

  /** Returns the serialized value of a key, or undefined if the key does not exist. */
  async get(key: string): Promise<string | undefined> {
    return (await Promise.all(this.#keysFor(key).map((each) => this.#values.get(each)))).find((value) => value !== undefined);
  }

  /**
   * Stores a serialized value.
   *
   * @param ttl - The TTL in milliseconds. The store may keep the value slightly longer, but Keyv does not return it
   * after it has expired. With 0 or `Infinity`, the value does not expire.
   * @throws `TypeError` if `value` is not a string.
   */
  async set(key: string, value: string, ttl?: number): Promise<boolean> {
    if (typeof value !== 'string') throw new TypeError('DistroKeyv stores only strings: do not disable serialization in Keyv');
    checkArgument('set: ttl, in milliseconds', ttl, is.optional(is.number));
    const [stored, bare] = this.#keysFor(key);
    const expires = ttl !== undefined && ttl !== 0 && ttl <= MAX_TTL_MS;
    const options = expires ? { ttl: `${Math.max(1, Math.ceil(ttl))}ms` as const } : {};
    if (bare === undefined) await this.#values.set(stored, value, options);
    else
      await this.#values.transaction(async (tx) => {
        tx.set(stored, value, options);
        tx.delete(bare);
      });
    return true;
  }

  /** Deletes a key and returns whether it existed. */
  async delete(key: string): Promise<boolean> {
    return (await Promise.all(this.#keysFor(key).map((each) => this.#values.delete(each)))).includes(true);
  }

  /** Deletes the keys of the namespace, or all keys under the prefix if there is no namespace. */
  async clear(): Promise<void> {
    await this.#values.clear(keysOf(this.namespace));
  }

  /** Iterates over the keys and serialized values of a namespace, or over all keys under the prefix. */
  async *iterator(namespace?: string): AsyncGenerator<[string, string], void> {
    // Keyv 6 sets no namespace here, and expects its keys as it has passed them in.
    const marker = this.namespace === undefined ? '' : `${this.namespace};`;
    for await (const [key, value] of this.#values.list(keysOf(namespace)))
      yield [key.startsWith(marker) ? key.slice(marker.length) : key, value];
  }

  /**
   * A key that lacks the namespace is stored as `namespace;key`, so that `clear` and `iterator` find it. Earlier
   * releases stored it bare, so it is also looked up there, unless it has a separator and may be another namespace's.
   */
  #keysFor(key: string): readonly [stored: string, ...bare: string[]] {
    const { namespace } = this;
    if (namespace === undefined || key.startsWith(`${namespace}:`)) return [key];
    return /[:;]/.test(key) ? [`${namespace};${key}`] : [`${namespace};${key}`, key];
  }
}

/** Returns the bounds of the keys that start with `namespace:` or `namespace;`. In ASCII, `:`, `;` and `<` are adjacent. */
function keysOf(namespace: string | undefined): { readonly gte?: string; readonly lt?: string } {
  checkArgument('namespace', namespace, is.optional(is.string));
  return namespace === undefined ? {} : { gte: `${namespace}:`, lt: `${namespace}<` };
}
