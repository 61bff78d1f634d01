// The one rule by which a member shares a resource: a holder may have as much as is still free, or a multiple of that.
//
// This is Choudhury and Hahne's dynamic threshold, which switches use for a shared packet buffer. One greedy holder stops
// at half of the resource, and n of them leave 1/(n + 1) to those that need less. It needs no setting.

/**
 * Returns how much more a holder may take. What it takes is no longer free, so this solves `heldBytes + room = factor * (freeBytes -
 * room)`.
 */
export function roomOf(heldBytes: number, freeBytes: number, factor = 1): number {
  return (factor * freeBytes - heldBytes) / (1 + factor);
}

export class Budget {
  readonly capacityBytes: number;
  usedBytes = 0;

  constructor(capacityBytes: number) {
    this.capacityBytes = capacityBytes;
  }

  get freeBytes(): number {
    return this.capacityBytes - this.usedBytes;
  }
}

/** What one holder has of a budget. */
export class Account {
  bytes = 0;
  readonly #budget: Budget;
  readonly #factor: number;

  constructor(budget: Budget, factor = 1) {
    this.#budget = budget;
    this.#factor = factor;
  }

  /** What it may hold while the free part stays as it is. */
  get shareBytes(): number {
    return this.#factor * this.#budget.freeBytes;
  }

  /** It is negative beyond the holder's share. */
  get roomBytes(): number {
    return roomOf(this.bytes, this.#budget.freeBytes, this.#factor);
  }

  /** `bytes` is negative for a release. */
  add(bytes: number): void {
    this.bytes += bytes;
    this.#budget.usedBytes += bytes;
  }
}
