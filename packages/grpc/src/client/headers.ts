// Caches the request headers of a channel. Calls with the same method and timeout share one HeaderBlock, so that HTTP/2
// can reuse its validation and encoding.
import { RELEASE } from '@distrokv/base';
import { HeaderBlock } from '@distrokv/http2';
import { ACCEPT_ENCODING } from '../wire/compression.ts';
import { formatTimeout } from '../wire/timeout.ts';

const MAX_BLOCKS = 256;
const USER_AGENT = `grpc-typescript-distrokv/${RELEASE}`;

export class RequestHeaders {
  readonly #authority: string;
  readonly #scheme: 'http' | 'https';
  readonly #blocks = new Map<string, Map<number, HeaderBlock>>();
  readonly #userAgent: string;
  #count = 0;

  constructor(authority: string, scheme: 'http' | 'https', userAgent: string = USER_AGENT) {
    this.#userAgent = userAgent;
    this.#authority = authority;
    this.#scheme = scheme;
  }

  /** Pass Infinity as `timeoutMs` for a call without a deadline. */
  get(path: string, timeoutMs: number): HeaderBlock {
    const cached = this.#blocks.get(path)?.get(timeoutMs);
    if (cached !== undefined) return cached;
    const block = new HeaderBlock([
      ...[':method', 'POST', ':scheme', this.#scheme, ':path', path, ':authority', this.#authority],
      ...['te', 'trailers', 'content-type', 'application/grpc', 'user-agent', this.#userAgent],
      ...['grpc-accept-encoding', ACCEPT_ENCODING],
      ...(timeoutMs === Infinity ? [] : ['grpc-timeout', formatTimeout(timeoutMs)]),
    ]);
    if (++this.#count > MAX_BLOCKS) {
      this.#blocks.clear();
      this.#count = 1;
    }
    let byTimeout = this.#blocks.get(path);
    if (byTimeout === undefined) this.#blocks.set(path, (byTimeout = new Map()));
    byTimeout.set(timeoutMs, block);
    return block;
  }
}
