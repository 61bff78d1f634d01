// An application that writes one key in bursts, without awaiting the calls of a burst, and watches that key. Every
// write must have its own event, in the order of the calls.
import { type Random, fromUtf8 } from '@distrokv/base';
import type { Store } from '@distrokv/kv';
import { pick } from '../random-choice.ts';
import { Violation } from '../violation.ts';
import type { World } from '../world/world.ts';

const MAX_BURST_CALLS = 400;
const EVENTS_DEADLINE_MS = 120_000;

/** Returns text that hardly compresses. Each character is one of the 64 in ASCII from `0` on. */
export function randomText(random: Random, length: number): string {
  return fromUtf8(random.bytes(length).map((byte) => 48 + (byte & 63)));
}

export class BurstWriter {
  readonly #world: World;
  readonly #store: Store;
  readonly #key: string;
  readonly #filler: string;
  /** The value of each call so far, or undefined for a delete. */
  readonly #written: (string | undefined)[] = [];
  #events = 0;

  /** A value is a prefix of `filler` behind the number of its call. */
  constructor(world: World, store: Store, key: string, filler: string) {
    this.#world = world;
    this.#store = store;
    this.#key = key;
    this.#filler = filler;
  }

  /** Starts the watch, which ends with the store. */
  async watch(): Promise<void> {
    const watch = this.#store.watch({ key: this.#key });
    this.#world.spawn(async () => {
      for await (const change of watch)
        this.#expect(`event ${this.#events}`, change.type === 'set' ? change.value : undefined, this.#events++);
    });
    await watch.ready;
  }

  /** Writes about `bytes`, in at least three calls, and reads the key. */
  async burst(bytes: number): Promise<void> {
    const { random } = this.#world;
    const calls: Promise<unknown>[] = [];
    // Bursts of equal values fill a window, and in mixed ones a small value can overtake a large one.
    const smallShare = pick(random, [0, 0.3, 0.7]);
    for (let sent = 0; calls.length < 3 || (sent < bytes && calls.length < MAX_BURST_CALLS);) {
      const length = random.chance(smallShare) ? 10 : random.between(this.#filler.length >> 1, this.#filler.length);
      calls.push(this.#write(length));
      sent += length;
    }
    await Promise.all(calls).catch((error: unknown) => {
      throw new Violation('liveness', `a write of ${this.#key} failed with ${String(error)}`);
    });
    this.#expect('a read', await this.#store.get(this.#key), this.#written.length - 1);
  }

  /** Waits for the events of all writes. */
  async finish(): Promise<void> {
    await this.#world.until(
      EVENTS_DEADLINE_MS,
      () => this.#events === this.#written.length,
      () => `the watch of ${this.#key} got only ${this.#events} of ${this.#written.length} events`,
    );
  }

  /** Makes one call. About one in twenty is a delete, and as many go through `setMany`. */
  #write(length: number): Promise<unknown> {
    const roll = this.#world.random.below(20);
    // The delete of an absent key has no event.
    if (roll === 0 && this.#written.at(-1) !== undefined) {
      this.#written.push(undefined);
      return this.#store.delete(this.#key);
    }
    const value = `${this.#written.length} ${this.#filler.slice(0, length)}`;
    this.#written.push(value);
    return roll === 1 ? this.#store.setMany([[this.#key, value]]) : this.#store.set(this.#key, value);
  }

  #expect(what: string, value: string | undefined, call: number): void {
    if (call < this.#written.length && value === this.#written[call]) return;
    const found = value === undefined ? 'no value' : `${value.length} bytes of call ${parseInt(value)}`;
    throw new Violation('order', `${what} of ${this.#key} has ${found}, instead of the result of call ${call}`);
  }
}
