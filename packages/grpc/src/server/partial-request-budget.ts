// A server-wide memory budget for partially received unary requests. Each request is buffered until its last byte
// arrives, and a single connection can interleave a thousand of them.
import { REFUSAL_MARKERS } from '@distrokv/proto';
import { GrpcError } from '../status.ts';

/** Requests smaller than this are never rejected, even when the budget is exhausted. */
const LARGE_BYTES = 64 << 10;

export class PartialRequestBudget {
  readonly #maxBytes: number;
  #bytes = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Records that a request has grown from `previousBytes` to `bytes`. Throws GrpcError `resource-exhausted` if it is
   * large and the budget is exceeded. The bytes are counted even then, until `release` is called.
   */
  grow(previousBytes: number, bytes: number): void {
    this.#bytes += bytes - previousBytes;
    // A request is always admitted if it is the only one.
    if (this.#bytes > this.#maxBytes && bytes >= LARGE_BYTES && bytes < this.#bytes)
      throw new GrpcError(
        'resource-exhausted',
        `too many concurrent large requests: ${REFUSAL_MARKERS['not-executed']} and can be retried`,
      );
  }

  release(bytes: number): void {
    this.#bytes -= bytes;
  }
}
