// Draws keys, values, operations and crashes from a seed.
import { type Random, seededRandom } from '@distrokv/base';
import { range } from '../checks/property.ts';
import type { Damage } from './disk.ts';
import { FATES } from './file.ts';
import { type Crash, SCAN_ALL, type Step } from './steps.ts';

/** The kind of data in a history. */
export interface Shape {
  /** The number of plain keys, or a kind of unusual ones. */
  readonly keys: number | 'odd' | 'long';
  /** The share of the puts whose value fills a memtable of the suggested size by itself, which keeps a history short. */
  readonly large?: number;
  /** The other values have up to this many characters after their number. */
  readonly padding?: number;
  /** The writes go to this many neighboring keys, and the window moves slowly through all keys. */
  readonly window?: number;
}

/** Strings that break a separator, a length in characters, an object that serves as a map, or another order than `<`. */
const ODD_STRINGS: readonly string[] = [
  ...['', ' ', 'a', 'a ', 'ab', 'B', '9', '10', 'a\nb', '\r\n', '\0', 'a\0', '\t', ',', ':', '=', '"', '\\', '../a'],
  ...['null', 'undefined', '__proto__', 'constructor', 'é', 'e\u0301', 'ÿ', '日本語', '\u2028', '\uFEFFa', '\uFFFD', '\uFFFF', '😀'],
];
/** The longest key or value that the task allows. It is too long for a length of two bytes. */
export const MAX_LENGTH = 70_000;
/** Too long for a length of one byte. */
const LONG_KEY = 'k'.repeat(300);
const UNUSUAL_KEYS = {
  odd: [...ODD_STRINGS, LONG_KEY],
  // Two of them differ only at their end, which an index that cuts keys short loses.
  long: ['a', 'k'.repeat(MAX_LENGTH), 'l'.padStart(MAX_LENGTH, 'k'), 'z'],
};
const LARGE_VALUE_LENGTH = 20_000;

/** Whether a reader could suspect this key or value itself of a failure. */
export const isUnusual = (text: string): boolean => text !== 'a' && (ODD_STRINGS.includes(text) || text.startsWith(LONG_KEY));

/** Random text, which no engine can compress by much more than a quarter. */
const NOISE = Buffer.from(seededRandom(1).bytes(3 << 18)).toString('base64');

export class Workload {
  readonly random: Random;
  readonly #shape: Shape;
  readonly #keys: readonly string[];
  #puts = 0;

  constructor(seed: number, shape: Shape = { keys: 1 }) {
    this.random = seededRandom(seed);
    this.#shape = shape;
    const { keys } = shape;
    this.#keys =
      typeof keys === 'string' ? UNUSUAL_KEYS[keys] : range(keys).map((i) => (keys <= 26 ? String.fromCharCode(97 + i) : `k${2 * i + 1}`));
  }

  pick<T>(items: readonly T[]): T {
    return items[this.random.below(items.length)] as T;
  }

  text(length: number): string {
    const start = this.random.below(NOISE.length - length);
    return NOISE.slice(start, start + length);
  }

  /** Its value has a number that no other has, so a report shows which put a read has seen. */
  put(large: number = this.#shape.large ?? 0): Step {
    const { keys, padding = 0 } = this.#shape;
    const key = this.#target();
    const name = `v${++this.#puts}`;
    if (this.random.chance(large)) {
      const length = typeof keys === 'string' && this.random.chance(0.5) ? MAX_LENGTH : LARGE_VALUE_LENGTH;
      return { kind: 'put', key, value: `${name} ${this.text(length)}`.slice(0, length) };
    }
    if (keys === 'odd') return { kind: 'put', key, value: this.random.chance(0.1) ? '' : this.pick(ODD_STRINGS) };
    return { kind: 'put', key, value: padding === 0 ? name : `${name} ${this.text(this.random.below(padding))}` };
  }

  write(): Step {
    return this.random.chance(0.25) ? { kind: 'delete', key: this.#target() } : this.put();
  }

  read(): Step {
    if (this.random.chance(0.6)) return { kind: 'get', key: this.#probe() };
    const [start, end] = [this.#probe(), this.#probe()].sort() as [string, string];
    if (this.random.chance(0.3)) return { kind: 'scan', start, limit: this.random.between(1, 5) };
    return this.random.chance(0.2) ? { kind: 'scan', start } : { kind: 'scan', start, end };
  }

  /** Reads every key in both ways, and two empty ranges. */
  readAll(): Step[] {
    return [
      ...this.#keys.map((key): Step => ({ kind: 'get', key })),
      SCAN_ALL,
      { kind: 'scan', start: '', end: '' },
      { kind: 'scan', start: 'z', end: 'a' },
    ];
  }

  damage(): Damage {
    const files = this.random.chance(0.3) ? 'mixed' : this.pick(FATES);
    return { files, names: this.pick(['lost', 'kept', 'mixed', 'mixed', 'mixed'] as const), seed: this.random.uint32() >>> 1 };
  }

  /** A crash at any moment. With the chance `again`, another one strikes during its recovery. */
  crash(again: number): Crash {
    return { moment: this.random.below(5040), damage: this.damage(), again: this.random.chance(again) ? this.crash(again / 2) : undefined };
  }

  #target(): string {
    const { window } = this.#shape;
    if (window === undefined) return this.pick(this.#keys);
    return this.#keys[(Math.floor(this.#puts / 3) + this.random.below(window)) % this.#keys.length] as string;
  }

  /** Returns a key, or now and then a string between two keys. */
  #probe(): string {
    const key = this.pick(this.#keys);
    return this.random.chance(0.15) ? `${key.slice(0, MAX_LENGTH - 1)}~` : key;
  }
}
