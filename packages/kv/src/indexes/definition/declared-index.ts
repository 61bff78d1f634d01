// One index as this process declares it. It translates values and bounds into the keys of entries (../../../FORMAT.md).
//
// An entry is the index's prefix, followed by the index key as an encoded tuple. In an index that is not unique, a zero byte and the
// record's ID follow, so that records with equal index keys have distinct entries.
import { concatBytes, crc32Pure, is, messageOf, prefixEnd, utf8, writeTuple } from '@distrokv/base';
import { type TuplePart, afterTuples } from '../../codecs/tuple.ts';
import { isTime, timeMsOf } from '../../arguments/date.ts';
import { type Range, mapKeyOf, narrow, prefixRange } from '../../common/key-range.ts';
import { type OptionNames, checkOptions } from '../../arguments/options.ts';
import { synchronous } from '../../common/promises.ts';
import type { Bounds } from '../../api/space.ts';
import { BoundTypes } from '../../spaces/bound-types.ts';
import { BOUND_OPTIONS } from '../../spaces/namespace.ts';
import { notAKeyPart, temporalTypeOf } from '../../arguments/temporal.ts';
import type { IndexDefinition, IndexKey } from '../../api/indexes.ts';

const NAME = /^[\w-]+$/;
/** The byte before the ID. It sorts before every type code of a tuple, so a key's entries come before those of a longer key. */
const SEPARATOR = 0;
const AFTER_SEPARATOR = Uint8Array.of(SEPARATOR + 1);

/** Selects index keys: one, or those within bounds. */
export type IndexBounds = { readonly key?: unknown } & Bounds<unknown>;

export const INDEX_BOUND_OPTIONS: OptionNames<IndexBounds> = { key: true, ...BOUND_OPTIONS };

const DEFINITION_OPTIONS = { key: true, keys: true, unique: true, sum: is.optional(is.oneOf('number', 'bigint')) } as const;

export function entriesPrefix(allEntries: Uint8Array, name: string): Uint8Array {
  return concatBytes([allEntries, utf8(`${name}/`)]);
}

export class DeclaredIndex<V> {
  readonly name: string;
  readonly isUnique: boolean;
  /** The type of a sum, if the last part of the key is an amount. */
  readonly sumType: 'number' | 'bigint' | undefined;
  readonly prefix: Uint8Array;
  readonly boundTypes: BoundTypes;
  readonly #definition: IndexDefinition<V>;

  constructor(name: string, definition: IndexDefinition<V>, allEntries: Uint8Array) {
    if (!NAME.test(name))
      throw new TypeError(`indexed: the name of an index must be letters, digits, _ and -, got ${JSON.stringify(name)}`);
    const { key, keys, unique = false, sum } = checkOptions(`index ${name}`, definition, DEFINITION_OPTIONS);
    if (typeof (key ?? keys) !== 'function' || (key !== undefined && keys !== undefined))
      throw new TypeError(`index ${name}: expected either a function key or a function keys`);
    if (typeof unique !== 'boolean') throw new TypeError(`index ${name}: expected unique to be true or false, got ${typeof unique}`);
    if (sum !== undefined && key === undefined)
      throw new TypeError(`index ${name}: sum needs a function key, because the equal keys of a function keys share one entry`);
    this.name = name;
    this.sumType = sum;
    this.isUnique = unique;
    this.prefix = entriesPrefix(allEntries, name);
    this.boundTypes = new BoundTypes({ prefix: this.prefix, label: () => `index ${name}`, partsOf, range: (bounds) => this.range(bounds) });
    this.#definition = definition;
  }

  /** A hash of the source text of its function. */
  get sourceHash(): number {
    return crc32Pure(utf8(String(this.#definition.key ?? this.#definition.keys)));
  }

  /** Returns the distinct entries of a record, whose key without the prefix is `id`. Throws a TypeError if they cannot be computed. */
  entriesOf(value: V, id: Uint8Array): Uint8Array[] {
    const entries = this.#tuplesOf(value).map((tuple) => this.#join(tuple, this.isUnique ? undefined : id));
    // A function `keys` may return a key twice.
    return entries.length < 2 ? entries : [...new Map(entries.map((entry) => [mapKeyOf(entry), entry])).values()];
  }

  /** Returns whether `entriesOf` would include `entry`, which must start with the prefix. Every read asks this for each row. */
  has(value: V, id: Uint8Array, entry: Uint8Array): boolean {
    const start = this.prefix.length;
    const end = this.keyEndIn(entry, id);
    if (!this.isUnique && !(entry[end] === SEPARATOR && occursAt(id, entry, end + 1))) return false;
    for (const tuple of this.#tuplesOf(value)) if (start + tuple.length === end && occursAt(tuple, entry, start)) return true;
    return false;
  }

  /** Returns the offset in `entry` at which its index key ends. */
  keyEndIn(entry: Uint8Array, id: Uint8Array): number {
    return this.isUnique ? entry.length : entry.length - id.length - 1;
  }

  /** Returns whether the key of a record ends in a date, which its entry does not show. */
  endsInDate(value: V): boolean {
    return isTime([this.#definition.key?.(value)].flat().at(-1));
  }

  /** Returns the start of the entries with this key, which in a unique index is the whole entry. */
  encodeKey(key: unknown): Uint8Array {
    try {
      return this.#join(tupleOf(key), undefined);
    } catch (cause) {
      throw new TypeError(`index ${this.name}: invalid key: ${messageOf(cause)}`, { cause });
    }
  }

  /** Converts bounds on the index keys to a range of entries. Returns undefined if it is empty. */
  range(bounds: IndexBounds): Range | undefined {
    const range = this.#between(bounds);
    if (!Object.hasOwn(bounds, 'key')) return range;
    // Taking it for no bound would select other records than the one that was asked for.
    if (bounds.key === undefined) throw new TypeError(`index ${this.name}: the key is undefined`);
    const exact = this.#between({ gte: bounds.key, lte: bounds.key }) as Range;
    return narrow(range, exact.key, exact.rangeEnd);
  }

  /** `before` and `after` give the positions just before and just after all entries with one index key. */
  #between({ prefix, gt, gte, lt, lte }: Bounds<unknown>): Range | undefined {
    const before = (key: unknown): Uint8Array | undefined => (key === undefined ? undefined : this.encodeKey(key));
    const after = (key: unknown): Uint8Array | undefined =>
      key === undefined ? undefined : concatBytes([this.encodeKey(key), AFTER_SEPARATOR]);
    const range = narrow(narrow(prefixRange(this.prefix), before(gte), before(lt)), after(gt), after(lte));
    if (prefix === undefined) return range;
    const first = this.encodeKey(prefix);
    // A tuple as a prefix matches whole parts. A string or bytes match the start of the first part, so their terminator is cut off.
    if (typeof prefix !== 'string' && !(prefix instanceof Uint8Array)) return narrow(range, first, afterTuples(first));
    const unterminated = first.subarray(0, -1);
    return narrow(range, unterminated, prefixEnd(unterminated));
  }

  #tuplesOf(value: V): number[][] {
    const { key, keys } = this.#definition;
    try {
      const result = synchronous(key === undefined ? keys(value) : key(value));
      if (result === undefined || result === null) return [];
      if (key !== undefined) return [tupleOf(result)];
      if (!Array.isArray(result) && !(result instanceof Set))
        throw new TypeError(`keys must return an array or a Set, got ${typeof result}`);
      return Array.from(result as Iterable<IndexKey>, tupleOf);
    } catch (cause) {
      throw new TypeError(`index ${this.name}: cannot compute the key of a value: ${messageOf(cause)}`, { cause });
    }
  }

  #join(tuple: readonly number[], id: Uint8Array | undefined): Uint8Array {
    const start = this.prefix.length;
    const end = start + tuple.length;
    const entry = new Uint8Array(id === undefined ? end : end + 1 + id.length);
    entry.set(this.prefix);
    for (let i = start; i < end; i++) entry[i] = tuple[i - start] as number;
    // The separator is already there, because it is a zero.
    if (id !== undefined) entry.set(id, end + 1);
    return entry;
  }
}

function tupleOf(key: unknown): number[] {
  return writeTuple(partsOf(key));
}

function partsOf(key: unknown): TuplePart[] {
  return Array.isArray(key) ? key.map(partOf) : [partOf(key)];
}

/** A date is stored as its Unix time. Unlike the keys of a space, those of an index are never decoded, so nothing is lost. */
function partOf(part: unknown): TuplePart {
  if (typeof part !== 'object') return part as TuplePart;
  if (isTime(part)) {
    const ms = timeMsOf(part);
    if (Number.isNaN(ms)) throw new TypeError('the date is invalid');
    return ms;
  }
  const type = temporalTypeOf(part);
  if (type !== undefined) throw notAKeyPart(type);
  return part as TuplePart;
}

export function occursAt(part: ArrayLike<number>, bytes: Uint8Array, offset: number): boolean {
  for (let i = 0; i < part.length; i++) if (bytes[offset + i] !== part[i]) return false;
  return true;
}
