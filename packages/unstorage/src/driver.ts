// A driver for unstorage. It maps the colons in item keys to slashes, so that items appear in folders, and stores
// values as raw bytes.
import { checkArgument, fromUtf8, is, utf8 } from '@distrokv/base';
import { type Prefix, type Space, type Store, bytes, checkOptions } from '@distrokv/kv';
import { type OnChange, watchItems } from './changes.ts';

/** A TTL of more than a century counts as none. A store accepts at most 285 years. */
const MAX_TTL_SECONDS = 100 * 365 * 86_400;

/** Options for {@link distroDriver}. */
export interface DistroDriverOptions {
  /** The store that holds the items. Disposing of the storage does not close it. */
  readonly store: Pick<Store, 'space'>;
  /**
   * The prefix of the items' keys in the store.
   *
   * @defaultValue `'unstorage/'`
   */
  readonly prefix?: Prefix | undefined;
}

interface ItemOptions {
  /** The TTL in seconds. Without a positive TTL, or with `Infinity`, the item does not expire. */
  readonly ttl?: number;
}

/** An implementation of unstorage's `Driver` interface. Methods reject with the store's `KvError` on failure. */
export interface DistroDriver {
  /** The driver's name, `'distrokv'`. */
  readonly name: string;
  /** Declares that the driver supports TTLs natively. */
  readonly flags: { readonly ttl: true };
  /** Returns whether an item exists. */
  hasItem(key: string): Promise<boolean>;
  /** Returns an item as a string, or null if it does not exist. */
  getItem(key: string): Promise<string | null>;
  /** Returns an item as bytes, or null if it does not exist. */
  getItemRaw(key: string): Promise<Uint8Array | null>;
  /** Stores a string as UTF-8. */
  setItem(key: string, value: string, options?: ItemOptions): Promise<void>;
  /**
   * Stores a string, an `ArrayBuffer` or a view of one.
   *
   * @throws `TypeError` for any other value.
   */
  setItemRaw(key: string, value: unknown, options?: ItemOptions): Promise<void>;
  /** Deletes an item. A missing item is not an error. */
  removeItem(key: string): Promise<void>;
  /** Returns an item's mod revision and expiry time, or null if it does not exist. */
  getMeta(key: string): Promise<{ readonly revision: number; readonly expires?: Date } | null>;
  /** Lists the keys under `base`, or all keys. */
  getKeys(base?: string): Promise<string[]>;
  /** Deletes the items under `base`, or all items. Keys outside the driver's prefix are never touched. */
  clear(base?: string): Promise<void>;
  /**
   * Reports changes made from now on by any process, and resolves to a function that stops the watch. After an outage during
   * which the history was compacted, it reports each item that differs. Any other lasting failure becomes an unhandled rejection.
   */
  watch(callback: OnChange): Promise<() => Promise<void>>;
  /** Stops all watches. The store stays open. */
  dispose(): Promise<void>;
}

/**
 * Creates an unstorage driver on a store. The item `users:ada` is stored under the key `unstorage/users/ada`.
 *
 * @example
 * ```ts
 * import { open } from 'distrokv';
 * import { distroDriver } from 'distrokv/unstorage';
 * import { createStorage } from 'unstorage';
 *
 * const store = await open('./data');
 * const storage = createStorage({ driver: distroDriver({ store }) });
 * await storage.setItem('users:ada', { name: 'Ada' }, { ttl: 3600 });
 * ```
 */
export function distroDriver(options: DistroDriverOptions): DistroDriver {
  const { store, prefix = 'unstorage/' } = checkOptions('distroDriver', options, { store: true, prefix: true });
  const items = store.space(prefix, bytes);
  const watches = new Set<() => Promise<void>>();
  const set = async (key: string, value: Uint8Array, itemOptions: ItemOptions = {}): Promise<void> => {
    // unstorage passes on the options for any driver that is mounted, so other names are no mistake.
    checkArgument('setItem: options', itemOptions, is.record);
    const ttl = itemOptions.ttl ?? undefined;
    checkArgument('setItem: ttl, in seconds', ttl, is.optional(is.number));
    await items.set(
      toStoreKey(key),
      value,
      ttl === undefined || ttl <= 0 || ttl > MAX_TTL_SECONDS ? {} : { ttl: `${Math.ceil(ttl * 1000)}ms` },
    );
  };
  return {
    name: 'distrokv',
    flags: { ttl: true },
    hasItem: async (key) => (await items.get(toStoreKey(key))) !== undefined,
    getItem: async (key) => {
      const value = await items.get(toStoreKey(key));
      return value === undefined ? null : fromUtf8(value);
    },
    getItemRaw: async (key) => (await items.get(toStoreKey(key))) ?? null,
    setItem: async (key, value, itemOptions) => set(key, bytesOf(value), itemOptions),
    setItemRaw: async (key, value, itemOptions) => set(key, bytesOf(value), itemOptions),
    removeItem: async (key) => void (await items.delete(toStoreKey(key))),
    getMeta: async (key) => {
      const { revision, expires } = await items.entry(toStoreKey(key));
      if (revision === 0) return null;
      return expires === undefined ? { revision } : { revision, expires };
    },
    getKeys: async (base) => {
      const folder = folderOf(base);
      return (await subspace(items, folder).keys().toArray()).map((key) => toItemKey(folder + key));
    },
    clear: async (base) => void (await subspace(items, folderOf(base)).clear({})),
    watch: async (callback) => {
      checkArgument('watch', callback, is.function);
      const end = await watchItems(items, (event, key) => callback(event, toItemKey(key)));
      watches.add(end);
      return async () => {
        watches.delete(end);
        await end();
      };
    },
    dispose: async () => {
      const all = [...watches];
      watches.clear();
      await Promise.all(all.map((end) => end()));
    },
  };
}

const toStoreKey = (key: string): string => key.replaceAll(':', '/');
const toItemKey = (key: string): string => key.replaceAll('/', ':');

/** Converts a base such as `users:ada:` to `users/ada/`. The root is the empty string. */
function folderOf(base = ''): `${string}/` | '' {
  const path = toStoreKey(base).replace(/\/+$/, '');
  return path === '' ? '' : `${path}/`;
}

function subspace(items: Space<Uint8Array>, folder: `${string}/` | ''): Space<Uint8Array> {
  return folder === '' ? items : items.space(folder, bytes);
}

function bytesOf(value: unknown): Uint8Array {
  if (typeof value === 'string') return utf8(value);
  if (value instanceof ArrayBuffer) return new Uint8Array(value);
  if (ArrayBuffer.isView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
  throw new TypeError('an item must be a string, an ArrayBuffer or an ArrayBuffer view');
}
