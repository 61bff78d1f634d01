// Generated from proto/browse.proto by generator/main.mjs. Do not edit; run `npm run generate`.
// Lists, counts and searches keys in a store of any size. This service is a DistroKV extension.
//
// Each call runs for at most half a second and returns `next` if there is more. To continue, repeat the request
// with `start` set to `next`. For a consistent view, also set `revision` to the revision in the first
// response's header. Keys that the caller may not read are skipped.
import { messageType } from '../codec.ts';
import type { GeneratedType, Method } from '../message.ts';
import type { ResponseHeader } from './rpc.ts';
import type { KeyValue } from './kv.ts';
import * as codec from './browse.codec.ts';

/** The request of `Browse.List`. */
export interface ListRequest {
  /** Only keys with this prefix are considered. Empty means all keys. */
  readonly prefix: Uint8Array;
  /** The `next` value of the previous response, or empty to start at the beginning. */
  readonly start: Uint8Array;
  /** The revision to read at, or 0 for the latest. */
  readonly revision: number;
  /** Read this member's local state, which may be stale, without contacting the leader. */
  readonly serializable: boolean;
  /** The maximum number of folders and keys to return. The default (0) and the upper limit are 1000. */
  readonly limit: number;
  /** The delimiter that ends a folder name. The default is a slash. */
  readonly delimiter: Uint8Array;
  /** Return only folders, and omit the keys at this level. */
  readonly foldersOnly: boolean;
}
export const ListRequest: GeneratedType<ListRequest> = messageType(
  'distrokv.ListRequest',
  codec.createListRequest,
  codec.readListRequest,
  codec.writeListRequest,
  { prefix: 1, start: 2, revision: 3, serializable: 4, limit: 5, delimiter: 6, foldersOnly: 7 },
);

/** The response of `Browse.List`. */
export interface ListResponse {
  readonly header: ResponseHeader | undefined;
  /** The folders, in order. Each includes the prefix and the trailing delimiter. */
  readonly folders: readonly Uint8Array[];
  /** The keys that are not in any of the folders, without their values. */
  readonly keys: readonly KeyValue[];
  /** The `start` of the next request, or empty if the listing is complete. */
  readonly next: Uint8Array;
}
export const ListResponse: GeneratedType<ListResponse> = messageType(
  'distrokv.ListResponse',
  codec.createListResponse,
  codec.readListResponse,
  codec.writeListResponse,
  { header: 1, folders: 2, keys: 3, next: 4 },
);

/** The first four fields have the same meaning as in ListRequest. */
export interface CountRequest {
  readonly prefix: Uint8Array;
  readonly start: Uint8Array;
  readonly revision: number;
  readonly serializable: boolean;
}
export const CountRequest: GeneratedType<CountRequest> = messageType(
  'distrokv.CountRequest',
  codec.createCountRequest,
  codec.readCountRequest,
  codec.writeCountRequest,
  { prefix: 1, start: 2, revision: 3, serializable: 4 },
);

/** The response of `Browse.Count`. */
export interface CountResponse {
  readonly header: ResponseHeader | undefined;
  /** The number of keys from `start` to `next`. */
  readonly count: number;
  readonly next: Uint8Array;
}
export const CountResponse: GeneratedType<CountResponse> = messageType(
  'distrokv.CountResponse',
  codec.createCountResponse,
  codec.readCountResponse,
  codec.writeCountResponse,
  { header: 1, count: 2, next: 3 },
);

/** The first four fields have the same meaning as in ListRequest. */
export interface SearchRequest {
  readonly prefix: Uint8Array;
  readonly start: Uint8Array;
  readonly revision: number;
  readonly serializable: boolean;
  /** The maximum number of key-value pairs to return. The default (0) and the upper limit are 1000. */
  readonly limit: number;
  /** The substring to search for in each value, and in each key after the prefix. */
  readonly text: Uint8Array;
  /** Ignore the case of letters. */
  readonly ignoreCase: boolean;
}
export const SearchRequest: GeneratedType<SearchRequest> = messageType(
  'distrokv.SearchRequest',
  codec.createSearchRequest,
  codec.readSearchRequest,
  codec.writeSearchRequest,
  { prefix: 1, start: 2, revision: 3, serializable: 4, limit: 5, text: 6, ignoreCase: 7 },
);

/** The response of `Browse.Search`. */
export interface SearchResponse {
  readonly header: ResponseHeader | undefined;
  readonly kvs: readonly KeyValue[];
  /** The number of keys scanned. */
  readonly seen: number;
  readonly next: Uint8Array;
}
export const SearchResponse: GeneratedType<SearchResponse> = messageType(
  'distrokv.SearchResponse',
  codec.createSearchResponse,
  codec.readSearchResponse,
  codec.writeSearchResponse,
  { header: 1, kvs: 2, seen: 3, next: 4 },
);

/** The request of `Browse.Author`. */
export interface AuthorRequest {
  readonly key: Uint8Array;
  /** Selects the version that was current at this revision, or the latest version if it is 0. */
  readonly revision: number;
}
export const AuthorRequest: GeneratedType<AuthorRequest> = messageType(
  'distrokv.AuthorRequest',
  codec.createAuthorRequest,
  codec.readAuthorRequest,
  codec.writeAuthorRequest,
  { key: 1, revision: 2 },
);

/** The response of `Browse.Author`. */
export interface AuthorResponse {
  readonly header: ResponseHeader | undefined;
  /** The revision that wrote the version, or 0 if the key did not exist. */
  readonly modRevision: number;
  /**
   * Empty if authentication was disabled at that revision, if the revision has been compacted, or if an older version
   * applied it.
   */
  readonly user: string;
}
export const AuthorResponse: GeneratedType<AuthorResponse> = messageType(
  'distrokv.AuthorResponse',
  codec.createAuthorResponse,
  codec.readAuthorResponse,
  codec.writeAuthorResponse,
  { header: 1, modRevision: 2, user: 3 },
);

/** Browses the keyspace in bounded steps. */
export const Browse: {
  readonly typeName: 'distrokv.Browse';
  readonly methods: {
    /** Lists the folders and keys directly under a prefix. */
    readonly list: Method<ListRequest, ListResponse, 'unary'>;
    /** Counts the keys with a prefix. */
    readonly count: Method<CountRequest, CountResponse, 'unary'>;
    /** Finds the keys whose name or value contains a substring. */
    readonly search: Method<SearchRequest, SearchResponse, 'unary'>;
    /** Returns which user wrote a version of a key. It requires permission to read the key. */
    readonly author: Method<AuthorRequest, AuthorResponse, 'unary'>;
  };
} = {
  typeName: 'distrokv.Browse',
  methods: {
    list: { path: '/distrokv.Browse/List', kind: 'unary', request: ListRequest, response: ListResponse },
    count: { path: '/distrokv.Browse/Count', kind: 'unary', request: CountRequest, response: CountResponse },
    search: { path: '/distrokv.Browse/Search', kind: 'unary', request: SearchRequest, response: SearchResponse },
    author: { path: '/distrokv.Browse/Author', kind: 'unary', request: AuthorRequest, response: AuthorResponse },
  },
};
