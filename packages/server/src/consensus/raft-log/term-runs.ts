// The term of every log entry, run-length encoded. Even a long log has few distinct terms.
import { type LogIndex, type Term, assert } from '@distrokv/base';

export class TermRuns {
  /**
   * Run `i` covers the indexes [firsts[i], firsts[i + 1]) and has term `terms[i]`. The indexes increase, and the terms
   * never decrease.
   */
  readonly #firsts: number[];
  readonly #terms: Term[];

  /** `first` is the lowest index that can be looked up. */
  constructor(first: LogIndex, term: Term) {
    this.#firsts = [first];
    this.#terms = [term];
  }

  /** Sets the term of all entries from `index` onward, replacing any later runs. */
  set(index: LogIndex, term: Term): void {
    assert(index >= (this.#firsts[0] as number), `index ${index} is not before the start of the log`);
    let last = this.#firsts.length - 1;
    while (last > 0 && (this.#firsts[last] as number) >= index) {
      this.#firsts.pop();
      this.#terms.pop();
      last--;
    }
    if (this.#firsts[last] === index) this.#terms[last] = term;
    else if (this.#terms[last] !== term) {
      this.#firsts.push(index);
      this.#terms.push(term);
    }
  }

  at(index: LogIndex): Term | undefined {
    for (let i = this.#firsts.length - 1; i >= 0; i--) if (index >= (this.#firsts[i] as number)) return this.#terms[i];
    return undefined;
  }

  /** Discards the terms before `index`. */
  dropBefore(index: LogIndex): void {
    while (this.#firsts.length > 1 && (this.#firsts[1] as number) <= index) {
      this.#firsts.shift();
      this.#terms.shift();
    }
    if ((this.#firsts[0] as number) < index) this.#firsts[0] = index;
  }
}
