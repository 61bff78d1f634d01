// A client for the key-value and browse calls that the dashboard makes. The JSON gateway encodes 64-bit integers as
// strings and bytes as base64, and omits fields that are zero or empty.
import { CallError, errorOfServer, hasKind } from '../call-error.ts';
import type { Connection } from '../connection.ts';
import { isDirectlyIn, parentOf, toBase64 } from './bytes.ts';

const MAX_CHAIN_DEPTH = 16;
const LIST_ROWS = 200;
/** The search for a deletion looks this many times further back with each attempt. */
const LOOKBACK_FACTOR = 16;

export interface KeyValue {
  readonly key: string;
  readonly value?: string;
  readonly mod_revision: string;
  readonly version: string;
  readonly lease?: string;
}

export interface EarlierVersion extends KeyValue {
  readonly deletedAt?: number;
}

/** The `lease` of a key that has an expiry of its own (proto/keys.proto). */
const KEY_EXPIRY_LEASE = `${-0x7e57_0000_0000_0000n}`;

/** A key with its remaining TTL or its absolute expiry, in the fields of `distrokv export`. */
export interface ExpiringPair extends KeyValue {
  readonly create_revision?: string;
  readonly ttl_ms?: number;
  readonly expires?: string;
}

interface KeyExpiry {
  readonly remaining_ms?: string;
  readonly expires_at_ms?: string;
}

export interface FolderListing {
  readonly folders?: readonly string[];
  readonly keys?: readonly KeyValue[];
  /** The start of the next page, or undefined on the last page. */
  readonly next?: string | undefined;
}

export interface SearchResult {
  readonly kvs?: readonly KeyValue[];
  readonly seen?: string;
  readonly next?: string;
}

interface WatchResponse {
  readonly canceled?: boolean;
  readonly cancel_reason?: string;
  readonly compact_revision?: string;
  readonly events?: readonly { readonly type?: string; readonly kv: KeyValue; readonly prev_kv?: KeyValue }[];
}

interface WithHeader {
  readonly header: { readonly revision: string };
}

/** Keys, prefixes and values are in base64, both in the arguments and in the results. */
export class StoreClient {
  readonly #connection: Connection;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** Whether a user is signed in, in which case listings contain only the keys that the user may read. */
  get isSignedIn(): boolean {
    return this.#connection.isSignedIn;
  }

  /**
   * Returns one page of the subfolders and keys that are directly in `prefix`. The server ends a folder at every slash, but for the
   * dashboard a slash inside binary data ends none (see `parentOf`). From the first such false folder on, the page is therefore
   * filled with plain keys instead, up to the next real subfolder.
   */
  async list(prefix: string, start?: string): Promise<FolderListing> {
    const listing = await this.#connection.call<FolderListing>('browse/list', { prefix, start, limit: LIST_ROWS });
    const falseFolder = listing.folders?.find((folder) => isDirectlyIn(prefix, folder));
    if (falseFolder === undefined) return listing;
    const isBefore = (key: string): boolean => atob(key) < atob(falseFolder);
    const [folders = [], keys = []] = [listing.folders?.filter(isBefore), listing.keys?.filter(({ key }) => isBefore(key))];
    const limit = LIST_ROWS - folders.length - keys.length;
    const { kvs = [], next } = await this.#connection.call<SearchResult>('browse/search', { prefix, start: falseFolder, limit });
    const inSubfolder = kvs.find(({ key }) => !isDirectlyIn(prefix, key));
    const rest = kvs.slice(0, inSubfolder && kvs.indexOf(inSubfolder)).map((pair) => ({ ...pair, value: '' }));
    return { folders, keys: [...keys, ...rest], next: inSubfolder?.key ?? next };
  }

  /** Returns the store's current revision, with the permission that listing `prefix` needs. */
  async revision(prefix: string): Promise<string> {
    return (await this.#connection.call<WithHeader>('browse/list', { prefix, limit: 1 })).header.revision;
  }

  /** Follows a chain of folders that each contain nothing but one subfolder, and returns the last of them. */
  async endOfChain(folder: string): Promise<string> {
    let end = folder;
    for (let depth = 0; depth < MAX_CHAIN_DEPTH; depth++) {
      const { folders = [], keys = [], next } = await this.#connection.call<FolderListing>('browse/list', { prefix: end, limit: 2 });
      const [only] = folders;
      if (only === undefined || isDirectlyIn(end, only) || folders.length + keys.length > 1 || next !== undefined) break;
      end = only;
    }
    return end;
  }

  /**
   * Returns a key of the nearest folder above `key` that has any, preferably one that is directly in it. The top level does not
   * count, because it has keys of all kinds.
   */
  async neighbor(key: string): Promise<KeyValue | undefined> {
    try {
      for (let prefix = parentOf(key); prefix !== ''; prefix = parentOf(btoa(atob(prefix).slice(0, -1)))) {
        const { keys: [direct] = [], folders: [subfolder] = [] } = await this.list(prefix);
        if (direct !== undefined) return await this.get(direct.key);
        if (subfolder !== undefined) for await (const [first] of this.pages(subfolder, 1)) if (first !== undefined) return first;
      }
    } catch (error) {
      if (!hasKind(error, 'denied')) throw error;
    }
    return undefined;
  }

  search(prefix: string, text: string, start?: string): Promise<SearchResult> {
    return this.#connection.call('browse/search', { prefix, start, text: toBase64(text), ignore_case: true, limit: 100 });
  }

  /**
   * Counts the keys with a prefix and reports the running total after each page. Stops early if `onProgress` returns
   * false. Returns the revision at which the keys were counted.
   */
  async count(prefix: string, onProgress: (count: number, isComplete: boolean) => boolean): Promise<string> {
    let count = 0;
    let start: string | undefined;
    let revision = '0';
    do {
      const response: WithHeader & { count?: string; next?: string } = await this.#connection.call('browse/count', {
        prefix,
        start,
        revision,
      });
      count += Number(response.count ?? 0);
      ({ next: start } = response);
      ({ revision } = response.header);
    } while (onProgress(count, start === undefined) && start !== undefined);
    return revision;
  }

  /**
   * Yields all keys with a prefix and their values, page by page, at a single revision. The default is the revision at
   * which the first page is read.
   */
  async *pages(prefix: string, limit: number, revision = '0'): AsyncGenerator<readonly KeyValue[], void> {
    let start: string | undefined;
    let readRevision = revision;
    do {
      const response: WithHeader & SearchResult = await this.#connection.call('browse/search', {
        prefix,
        start,
        revision: readRevision,
        limit,
      });
      yield response.kvs ?? [];
      ({ next: start } = response);
      ({ revision: readRevision } = response.header);
    } while (start !== undefined);
  }

  /** Reads a key at `revision`, or at the current revision by default. */
  async get(key: string, revision = 0): Promise<KeyValue | undefined> {
    return (await this.#connection.call<{ kvs?: readonly KeyValue[] }>('kv/range', { key, revision })).kvs?.[0];
  }

  /**
   * Returns the version before `pair`, and the revision at which it was deleted, if it was. Returns undefined if the key has
   * never existed before, and throws the kind `compacted` if the history does not reach far enough to tell.
   */
  async previous(pair: KeyValue): Promise<EarlierVersion | undefined> {
    const revision = Number(pair.mod_revision);
    if (pair.version !== '1') return this.get(pair.key, revision - 1);
    // This version created the key, so any earlier one ended in a deletion. Only a watch reports deletions, and it replays every
    // version from its start on. So the search starts close to `revision`, and looks further back each time that it finds nothing.
    for (let distance = LOOKBACK_FACTOR; ; distance *= LOOKBACK_FACTOR) {
      const { deletedAt, isCompacted } = await this.#lastDeletion(pair.key, Math.max(1, revision - distance), revision);
      if (deletedAt !== undefined) return this.get(pair.key, deletedAt - 1).then((last) => last && { ...last, deletedAt });
      if (isCompacted) throw new CallError('compacted', 'History compaction has removed that revision.');
      if (revision - distance <= 1) return undefined;
    }
  }

  /**
   * Returns the revision of the key's last deletion between `from` and `createdAt`, and whether compaction has removed a part of
   * that history. The key must have been created at `createdAt`, because that event ends the watch.
   */
  async #lastDeletion(key: string, from: number, createdAt: number): Promise<{ deletedAt: number | undefined; isCompacted: boolean }> {
    const stop = new AbortController();
    let deletedAt: number | undefined;
    try {
      const request = { create_request: { key, start_revision: from } };
      for await (const response of this.#connection.stream<WatchResponse>('watch', request, stop.signal)) {
        const oldest = Number(response.compact_revision ?? 0);
        if (oldest >= createdAt) return { deletedAt: undefined, isCompacted: true };
        if (oldest > 0) return { ...(await this.#lastDeletion(key, oldest, createdAt)), isCompacted: true };
        if (response.canceled === true) throw errorOfServer(response.cancel_reason ?? 'The member has ended the watch');
        for (const { type, kv } of response.events ?? []) {
          if (Number(kv.mod_revision) >= createdAt) return { deletedAt, isCompacted: false };
          if (type === 'DELETE') deletedAt = Number(kv.mod_revision);
        }
      }
      throw errorOfServer('The member has ended the watch');
    } finally {
      stop.abort();
    }
  }

  /** Returns the user who wrote a version, or undefined if that is not known. */
  async author({ key, mod_revision: revision }: KeyValue): Promise<string | undefined> {
    return (await this.#connection.call<{ user?: string }>('browse/author', { key, revision })).user;
  }

  /** Returns undefined if the key does not exist. */
  async modRevision(key: string): Promise<string | undefined> {
    return (await this.#connection.call<{ kvs?: readonly KeyValue[] }>('kv/range', { key, keysOnly: true })).kvs?.[0]?.mod_revision;
  }

  /** Returns the remaining TTL of a lease in seconds. */
  async remainingTtl(lease: string): Promise<number> {
    return Number((await this.#connection.call<{ TTL?: string }>('lease/timetolive', { ID: lease })).TTL ?? 0);
  }

  /** Returns the time until a key expires, by its lease or by an expiry of its own. */
  async remainingMs({ key, lease = '0' }: KeyValue): Promise<number> {
    if (lease !== KEY_EXPIRY_LEASE) return 1000 * Math.max(0, await this.remainingTtl(lease));
    return Number((await this.#expiries([key]))[0]?.remaining_ms ?? 0);
  }

  /** Like `pages`, with each key's current expiry. Keys that have expired since the first page are omitted. */
  async *pagesWithExpiries(prefix: string, limit: number): AsyncGenerator<readonly ExpiringPair[], void> {
    for await (const pairs of this.pages(prefix, limit)) {
      const keys = pairs.filter(({ lease }) => lease === KEY_EXPIRY_LEASE).map(({ key }) => key);
      const own = new Map((await this.#expiries(keys)).map((expiry, i) => [keys[i], expiry]));
      const leaseMs = new Map<string, number>();
      for (const { lease = KEY_EXPIRY_LEASE } of pairs) {
        if (lease === KEY_EXPIRY_LEASE || leaseMs.has(lease)) continue;
        // A lease reports whole seconds, rounded down, and -1 once it has ended.
        const seconds = await this.remainingTtl(lease);
        leaseMs.set(lease, seconds < 0 ? 0 : 1000 * Math.max(1, seconds));
      }
      yield pairs.flatMap((pair): ExpiringPair[] => {
        if (pair.lease === undefined) return [pair];
        const { expires_at_ms: atMs, remaining_ms: ms = leaseMs.get(pair.lease) } = own.get(pair.key) ?? {};
        if (atMs !== undefined) return [{ ...pair, expires: new Date(Number(atMs)).toISOString() }];
        return Number(ms) > 0 ? [{ ...pair, ttl_ms: Number(ms) }] : [];
      });
    }
  }

  async #expiries(keys: readonly string[]): Promise<readonly KeyExpiry[]> {
    return keys.length === 0 ? [] : ((await this.#connection.call<{ expiries?: KeyExpiry[] }>('keys/expiries', { keys })).expiries ?? []);
  }

  /**
   * Writes `value`, or deletes the key if `value` is undefined, provided that the key is still `expected`, or still does not
   * exist if that is undefined. A write keeps the key's lease. `current` is the key as the transaction has left it.
   * A key that is already as wanted counts as a success, because an earlier attempt may have been applied without an answer.
   */
  async replace(
    key: string,
    expected: KeyValue | undefined,
    value: string | undefined,
  ): Promise<{ readonly succeeded: boolean; readonly current: KeyValue | undefined }> {
    const put = { key, value, ignore_lease: expected !== undefined };
    const read = { request_range: { key } };
    type Response = { readonly succeeded?: boolean; readonly responses: readonly { readonly response_range?: SearchResult }[] };
    const { succeeded = false, responses } = await this.#connection.change<Response>('kv/txn', {
      compare: [compareUnchanged(expected ?? { key, mod_revision: '0' })],
      success: [value === undefined ? { request_delete_range: { key } } : { request_put: put }, read],
      failure: [read],
    });
    const current = responses.at(-1)?.response_range?.kvs?.[0];
    const isAsWanted = current === undefined ? value === undefined : (current.value ?? '') === value && current.lease === expected?.lease;
    return { succeeded: succeeded || isAsWanted, current };
  }

  /** Reports the last version before each deletion of a key, from the start of the history until `signal` aborts. */
  async watchDeletions(key: string, onDeleted: (last: KeyValue) => void, signal: AbortSignal): Promise<void> {
    for (let start: string | undefined = '1'; start !== undefined;) {
      const request: object = { create_request: { key, start_revision: start, filters: ['NOPUT'], prev_kv: true } };
      // If the start has been compacted, the server cancels the watch and names the oldest revision, at which the next one starts.
      start = undefined;
      for await (const response of this.#connection.stream<WatchResponse>('watch', request, signal)) {
        const last = response.events?.at(-1)?.prev_kv;
        if (last !== undefined) onDeleted(last);
        if (response.canceled !== true) continue;
        start = response.compact_revision;
        break;
      }
    }
  }

  /**
   * Deletes the keys that have not changed since they were read, and returns how many it deleted. A batch with a
   * conflict is split in half and retried.
   */
  async deleteAll(expected: readonly KeyValue[]): Promise<number> {
    const success = expected.map(({ key }) => ({ request_delete_range: { key } }));
    const response = await this.#connection.change<{ succeeded?: boolean }>('kv/txn', { compare: expected.map(compareUnchanged), success });
    if (response.succeeded === true) return expected.length;
    if (expected.length === 1) return 0;
    const half = expected.length >> 1;
    return (await this.deleteAll(expected.slice(0, half))) + (await this.deleteAll(expected.slice(half)));
  }
}

function compareUnchanged({ key, mod_revision: revision }: Pick<KeyValue, 'key' | 'mod_revision'>): object {
  return { key, target: 'MOD', result: 'EQUAL', mod_revision: revision };
}
