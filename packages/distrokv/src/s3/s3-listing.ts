// Pages through the keys of a bucket. Restore and retention trust a listing to be complete and sorted, so a store that
// cannot deliver that causes an error, never a short result or an endless loop.
import { ListObjectsCommand, ListObjectsV2Command, type ListObjectsV2Output, type S3Client } from '@aws-sdk/client-s3';
import { S3Error } from './s3-errors.ts';

export interface ListQuery {
  readonly prefix: string;
  /** Skips the keys that do not sort after this one. */
  readonly after?: string | undefined;
  /** Lists each directory as one entry, whose key ends in a slash. */
  readonly delimiter?: '/';
}

export interface Entry {
  readonly key: string;
  readonly bytes: number;
}

export interface Page {
  readonly entries: readonly Entry[];
  readonly isLast: boolean;
}

/** One pass over the keys that match a query. A failed call to `next` can be retried. */
export class Listing {
  readonly #bucket: string;
  readonly #query: ListQuery;
  /** The greatest key received so far. */
  #last: string | undefined;
  #token: string | undefined;
  /** Tokens received since the last key. A versioned bucket can return several empty pages in a row. */
  readonly #idleTokens = new Set<string>();

  constructor(bucket: string, query: ListQuery) {
    this.#bucket = bucket;
    this.#query = query;
  }

  async next(client: S3Client, abortSignal: AbortSignal): Promise<Page> {
    const { Contents = [], CommonPrefixes = [], IsTruncated, NextContinuationToken } = await this.#request(client, abortSignal);
    if (IsTruncated === undefined)
      throw new S3Error('the response is not a listing; check that AWS_ENDPOINT_URL names the S3 API of the store');
    const entries = [
      ...Contents.map(({ Key = '', Size = 0 }) => ({ key: Key, bytes: Size })),
      ...CommonPrefixes.map(({ Prefix = '' }) => ({ key: Prefix, bytes: 0 })),
    ].sort((a, b) => compareKeys(a.key, b.key));
    this.#advance(entries, IsTruncated, NextContinuationToken || undefined);
    // Stores without ListObjectsV2 ignore `start-after`.
    const { after } = this.#query;
    return { entries: after === undefined ? entries : entries.filter(({ key }) => compareKeys(key, after) > 0), isLast: !IsTruncated };
  }

  #request(client: S3Client, abortSignal: AbortSignal): Promise<ListObjectsV2Output> {
    const { prefix, after, delimiter } = this.#query;
    const common = { Bucket: this.#bucket, Prefix: prefix, Delimiter: delimiter };
    if (this.#token !== undefined)
      return client.send(new ListObjectsV2Command({ ...common, ContinuationToken: this.#token }), { abortSignal });
    if (this.#last === undefined) return client.send(new ListObjectsV2Command({ ...common, StartAfter: after }), { abortSignal });
    // A truncated page without a continuation token comes from a store that implements only ListObjects (v1), which
    // pages by key. "0" sorts immediately after "/", so that marker skips the rest of a directory.
    const marker = delimiter === undefined ? this.#last : this.#last.replace(/\/$/, '0');
    return client.send(new ListObjectsCommand({ ...common, Marker: marker }), { abortSignal });
  }

  /**
   * Records the position after a page. Throws if the listing makes no progress: an empty page is truncated but has no new
   * continuation token, or a page does not begin after the last key.
   */
  #advance(entries: readonly Entry[], isTruncated: boolean, token: string | undefined): void {
    const [first] = entries;
    if (first !== undefined) this.#idleTokens.clear();
    const isStuck =
      first === undefined
        ? isTruncated && (token === undefined || this.#idleTokens.has(token))
        : this.#last !== undefined && compareKeys(first.key, this.#last) <= 0;
    if (isStuck)
      throw new S3Error('the store truncated the listing and did not continue it in order; use a store that implements ListObjectsV2');
    if (token !== undefined) this.#idleTokens.add(token);
    this.#last = entries.at(-1)?.key ?? this.#last;
    this.#token = token;
  }
}

/** Compares by UTF-8 bytes, as S3 does. JavaScript's string order differs only for strings with surrogate pairs. */
function compareKeys(a: string, b: string): number {
  if (/[\ud800-\udfff]/.test(a) || /[\ud800-\udfff]/.test(b)) return Buffer.compare(Buffer.from(a), Buffer.from(b));
  return a < b ? -1 : Number(a > b);
}
