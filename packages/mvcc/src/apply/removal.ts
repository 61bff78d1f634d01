// Describes the keys that a command deletes without naming them to a client: those of a lease that ends, and those whose
// own TTL has passed. The audit log records them.

/** A lease can have any number of keys, so the list of keys stops growing at either of these limits. */
const MAX_KEYS = 4096;
const MAX_BYTES = 512 << 10;

export class Removal {
  /** The lease that has ended, or undefined if the keys had their own TTL. */
  readonly lease: bigint | undefined;
  /** The first keys that were deleted, up to the limits above. */
  readonly keys: Uint8Array[] = [];
  /** The number of deleted keys, including those that `keys` leaves out. */
  count = 0;
  #bytes = 0;

  constructor(lease: bigint | undefined) {
    this.lease = lease;
  }

  /** `key` is copied, so the caller may reuse its memory. */
  add(key: Uint8Array): void {
    if (this.count++ >= MAX_KEYS || this.#bytes > MAX_BYTES) return;
    this.keys.push(new Uint8Array(key));
    this.#bytes += key.length;
  }
}
