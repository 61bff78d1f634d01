// The event trace of a run. It always maintains a hash of all events, which shows whether two runs were identical, and
// optionally keeps them as lines of text.

const FNV_OFFSET_BASIS = 0x811c9dc5;
const FNV_PRIME = 0x01000193;

export class Trace {
  readonly #now: () => number;
  readonly #lines: string[] | undefined;
  #hash = FNV_OFFSET_BASIS;
  #events = 0;
  /** Called for every event. */
  onNote: ((source: string, text: string) => void) | undefined;

  constructor(now: () => number, keepsLines: boolean) {
    this.#now = now;
    this.#lines = keepsLines ? [] : undefined;
  }

  get lines(): readonly string[] {
    return this.#lines ?? [];
  }

  get events(): number {
    return this.#events;
  }

  /** The FNV-1a hash of all events so far, followed by their count. */
  get hash(): string {
    return `${(this.#hash >>> 0).toString(16).padStart(8, '0')}-${this.#events}`;
  }

  /** Records an event. `source` names its origin, such as a machine or a client. */
  note(source: string, text: string): void {
    this.#events++;
    const now = this.#now();
    let hash = this.#hash ^ Math.floor(now * 1000);
    for (let i = 0; i < source.length; i++) hash = Math.imul(hash ^ source.charCodeAt(i), FNV_PRIME);
    for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), FNV_PRIME);
    this.#hash = hash;
    this.onNote?.(source, text);
    this.#lines?.push(`${(now / 1000).toFixed(3).padStart(9)}  ${source.padEnd(5)} ${text}`);
  }
}
