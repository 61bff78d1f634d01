// The parts of a response that are filled in after its command has been applied, so that they do not hold up the log:
// the number of keys that a large delete removes, and the long ranges of a transaction. Only the member whose client
// waits has them.
import type { RoomCheck } from '../read/range.ts';
import type { Steps } from '../steps.ts';

type Part = (hasRoom: RoomCheck | undefined) => Steps<void>;

export class Remainder {
  readonly #parts: Part[] = [];
  readonly #pin: Disposable;

  /** `pin` keeps the revisions readable that the parts read. */
  constructor(pin: Disposable) {
    this.#pin = pin;
  }

  add(part: Part): void {
    this.#parts.push(part);
  }

  /** Completes the response in place. Throws `StoreLimitError` if it is too large. */
  *steps(hasRoom?: RoomCheck): Steps<void> {
    for (const part of this.#parts) yield* part(hasRoom);
  }

  /** Must be called once, whether or not the steps have run. */
  [Symbol.dispose](): void {
    this.#pin[Symbol.dispose]();
  }
}

/** The result of a command whose response has a remainder. */
export class Unfinished<Result> {
  readonly result: Result;
  readonly remainder: Remainder;

  constructor(result: Result, remainder: Remainder) {
    this.result = result;
    this.remainder = remainder;
  }
}
