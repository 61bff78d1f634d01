// The client side of the Browse service, which lists, counts and searches keys in a store of any size. It is a DistroKV
// extension: etcd rejects these calls with the status `unimplemented`.
import { browse } from '@distrokv/proto';
import type { CallOptions, Pool } from './pool.ts';
import { type BytesLike, toBytes } from './key-range.ts';

/**
 * Options shared by the {@link Browsing} calls.
 *
 * The server works on a request for at most half a second. If the response has a non-empty `next`, the result is
 * partial: pass `next` as `start` to continue.
 */
export interface BrowseOptions extends CallOptions {
  /** The key to resume from: the `next` field of the previous response. */
  readonly start?: Uint8Array;
  /**
   * The revision to read at. To get a consistent view across pages, pass the revision in the first response's header.
   *
   * @defaultValue `0`, the current revision
   */
  readonly revision?: number;
  /**
   * Read the member's local state without a quorum check. This is faster, but the result may be stale.
   *
   * @defaultValue `false`
   */
  readonly serializable?: boolean;
}

/** Options for {@link Browsing.list}, which lists one level of the key hierarchy. */
export interface LevelOptions extends BrowseOptions {
  /**
   * The maximum number of folders and keys in the response, up to 1000.
   *
   * @defaultValue `1000`
   */
  readonly limit?: number;
  /**
   * The separator that ends a folder name.
   *
   * @defaultValue `'/'`
   */
  readonly delimiter?: BytesLike;
  /**
   * Return only folders, and omit the keys at this level.
   *
   * @defaultValue `false`
   */
  readonly foldersOnly?: boolean;
}

/** Options for {@link Browsing.search}. */
export interface TextOptions extends BrowseOptions {
  /**
   * Search only the keys that start with this prefix.
   *
   * @defaultValue `''`, all keys
   */
  readonly prefix?: BytesLike;
  /**
   * The maximum number of key-value pairs in the response, up to 1000.
   *
   * @defaultValue `1000`
   */
  readonly limit?: number;
  /**
   * Ignore the case of letters.
   *
   * @defaultValue `false`
   */
  readonly ignoreCase?: boolean;
}

/**
 * Paginated calls for exploring a store of any size. They are DistroKV extensions: against etcd they reject with a
 * {@link ClientError} whose code is `refused` and whose status is `unimplemented`.
 */
export interface Browsing {
  /**
   * Lists the folders and keys directly under a prefix, like a directory listing. The server skips the contents of each
   * folder, so a large folder costs no more than a small one.
   */
  list(prefix: BytesLike, options?: LevelOptions): Promise<browse.ListResponse>;
  /**
   * Counts the keys that start with `prefix`. A response with a non-empty `next` has counted only up to that key.
   *
   * @example
   * ```ts
   * let page = await client.count('users/');
   * let total = page.count;
   * while (page.next.length > 0) {
   *   page = await client.count('users/', { start: page.next });
   *   total += page.count;
   * }
   * ```
   */
  count(prefix: BytesLike, options?: BrowseOptions): Promise<browse.CountResponse>;
  /** Finds the key-value pairs that contain `text` in the value, or in the part of the key after the prefix. */
  search(text: BytesLike, options?: TextOptions): Promise<browse.SearchResponse>;
}

export function createBrowsing(pool: Pool): Browsing {
  const { list, count, search } = browse.Browse.methods;
  return {
    list(prefix, options = {}) {
      const { limit = 0, delimiter = '', foldersOnly = false } = options;
      const fields = { ...commonFields(prefix, options), limit, delimiter: toBytes(delimiter), foldersOnly };
      return pool.call(list, browse.ListRequest.create(fields), 'read', options);
    },
    count: (prefix, options = {}) => pool.call(count, browse.CountRequest.create(commonFields(prefix, options)), 'read', options),
    search(text, options = {}) {
      const { prefix = '', limit = 0, ignoreCase = false } = options;
      const fields = { ...commonFields(prefix, options), limit, text: toBytes(text), ignoreCase };
      return pool.call(search, browse.SearchRequest.create(fields), 'read', options);
    },
  };
}

function commonFields(prefix: BytesLike, { start, revision = 0, serializable = false }: BrowseOptions): Partial<browse.CountRequest> {
  return { prefix: toBytes(prefix), ...(start && { start }), revision, serializable };
}
