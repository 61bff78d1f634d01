// Adapts the engine's `KeyIterator` to abstract-level's iterator interface.
import type { Env } from '@distrokv/env';
import type { KeyIterator, Keyspace, RangeOptions } from '@distrokv/lsm';
import { AbstractIterator, type AbstractIteratorOptions } from 'abstract-level';
import { type Range, isWithin, rangeOf } from './range.ts';

export interface IteratorOptions extends Range {
  readonly keys: boolean;
  readonly values: boolean;
  readonly limit: number;
}

/** The iterator yields to the event loop after reading this many bytes. */
const SLICE_BYTES = 256 << 10;

type Row = [Uint8Array | undefined, Uint8Array | undefined];

export class DistroIterator<Database, K, V> extends AbstractIterator<Database, K, V> {
  readonly #keyspace: Keyspace;
  readonly #env: Env;
  readonly #options: IteratorOptions;
  readonly #range: RangeOptions;
  #iterator: KeyIterator | undefined;
  /** Whether the last seek target was out of range. The iterator then returns no entries. */
  #isOutOfRange = false;

  constructor(database: Database, options: IteratorOptions, keyspace: Keyspace, env: Env) {
    super(database, options as unknown as AbstractIteratorOptions<K, V>);
    this.#keyspace = keyspace;
    this.#env = env;
    this.#options = options;
    // A `patient` iterator does not block the event loop while it reads from the disk.
    this.#range = { ...rangeOf(options), keysOnly: !options.values, patient: true };
    // Without an explicit snapshot, the iterator must see the store as of now, so it is opened at once. With one, it is
    // opened lazily, because abstract-level does not check that the snapshot is still open until the first read.
    if (options.snapshot === undefined) this.#iterator = keyspace.iterator(this.#range);
  }

  async _next(): Promise<Row | undefined> {
    return (await this._nextv(1))[0];
  }

  async _nextv(size: number): Promise<Row[]> {
    const rows: Row[] = [];
    if (this.#isOutOfRange) return rows;
    const { keys, values } = this.#options;
    const source = this.#source;
    for (let budgetBytes = SLICE_BYTES; rows.length < size;) {
      // The step is true at an entry and false at the end. It is a promise while the iterator waits for the disk, and undefined after
      // it has skipped many invisible entries.
      const step = source.advance();
      if (step === false) break;
      if (step === true) {
        const { key, value } = source.copy();
        rows.push([keys ? key : undefined, values ? value : undefined]);
        budgetBytes -= key.length + value.length;
        if (budgetBytes > 0) continue;
      }
      // Yield periodically, regardless of how many entries were requested or how many tombstones precede the next one.
      await (step instanceof Promise ? step : this.#env.timers.yield());
      budgetBytes = SLICE_BYTES;
    }
    return rows;
  }

  _seek(target: Uint8Array): void {
    this.#isOutOfRange = !isWithin(target, this.#range);
    if (!this.#isOutOfRange) this.#source.seek(target);
  }

  async _close(): Promise<void> {
    this.#iterator?.close();
  }

  get #source(): KeyIterator {
    return (this.#iterator ??= this.#keyspace.iterator(this.#range));
  }
}
