// Refuses a bound that has another type than the keys of a `tuple()` space or of an index.
//
// Parts of different types sort by their types alone. If JSON has turned the dates of an index into strings, every key is therefore
// less than `new Date()`, and `clear({ lt: new Date() })` would delete all records. Nothing declares the types at run time, so
// a bound is compared with the stored keys.
//
// Keys may mix types on purpose, so a bound is refused only where its type changes the result. That is so if no key has its type, and
// either the range has keys of another type, or the keys spell the bound's kind of value differently, as '42' does for 42. A read
// takes no request for this once any key has been seen with the bound's types. A deletion never takes a key of another type.
import { type TupleType, TUPLE_TYPES, concatBytes, fromUtf8, tupleTypeOf, tupleTypesIn, utf8, writeTuple } from '@distrokv/base';
import type { Call } from '../api/call.ts';
import type { TuplePart } from '../codecs/tuple.ts';
import { dateAt } from '../arguments/date.ts';
import { KvError } from '../errors/errors.ts';
import { type Range, ZERO, narrow, prefixRange } from '../common/key-range.ts';
import type { Session } from '../session/session.ts';
import type { Bounds } from '../api/space.ts';
import { temporalTypeOf } from '../arguments/temporal.ts';

type Reading = Call & { readonly at?: number | undefined };

interface Bound {
  readonly name: string;
  /** The bound as the caller has passed it. */
  readonly given: unknown;
  readonly parts: readonly TuplePart[];
  /** The names of the parts' types, each followed by a comma. */
  readonly types: string;
}

type Selection = { readonly key?: unknown } & Bounds<unknown>;

/** What the space or the index knows about its keys. */
interface Keys {
  /** Every key is this prefix followed by a tuple. */
  readonly prefix: Uint8Array;
  label(): string;
  partsOf(bound: unknown): readonly TuplePart[];
  range(bounds: Selection): Range | undefined;
}

const NAMES = ['key', 'prefix', 'gt', 'gte', 'lt', 'lte'] as const;

/**
 * Checks the bounds of the calls on one space or index, and remembers the types that have passed. The caller must have validated that
 * each bound can be encoded as a key.
 */
export class BoundTypes {
  readonly #keys: Keys;
  /** The types of bounds that a stored key has had too. */
  readonly #confirmed = new Set<string>();

  constructor(keys: Keys) {
    this.#keys = keys;
  }

  /** Rejects with a TypeError, or returns undefined if it needs no request. `found` is a key that the read has returned. */
  checkRead(session: Session, bounds: Selection, reading: Reading, found?: Uint8Array): Promise<void> | undefined {
    const doubtful = this.#boundsOf(bounds).filter((bound) => !this.#isConfirmed(bound, found));
    if (doubtful.length === 0) return undefined;
    return this.#unlessDenied(doubtful, async () => {
      const { prefix } = this.#keys;
      const whole = prefix.length === 0 ? { key: ZERO, rangeEnd: ZERO } : prefixRange(prefix);
      const sample = found ?? (await firstKeyIn(session, whole, reading));
      if (sample === undefined) return;
      const range = this.#keys.range(bounds);
      for (const bound of doubtful) if (!this.#isConfirmed(bound, sample)) await this.#compare(session, bound, reading, range, 'read');
    });
  }

  /** Like `checkRead`, before the keys within the bounds are deleted. */
  checkDeletion(session: Session, bounds: Selection, { signal }: Call): Promise<void> | undefined {
    const doubtful = this.#boundsOf(bounds).filter(({ name, types }) => !(isExact(name) && this.#confirmed.has(types)));
    if (doubtful.length === 0) return undefined;
    const range = this.#keys.range(bounds);
    const compare = (bound: Bound): Promise<void> => this.#compare(session, bound, { signal }, range, 'deletion');
    return this.#unlessDenied(doubtful, () => Promise.all(doubtful.map(compare)));
  }

  /** Returns the bounds whose types could make a result wrong. */
  #boundsOf(bounds: Selection): Bound[] {
    const all: Bound[] = [];
    for (const name of NAMES) {
      if (bounds[name] === undefined) continue;
      const parts = this.#keys.partsOf(bounds[name]);
      if (isExact(name) && parts.every((part) => spellingsOf(part) === undefined)) continue;
      all.push({ name, given: bounds[name], parts, types: namesOf(parts.map(tupleTypeOf)) });
    }
    return all;
  }

  #isConfirmed({ types }: Bound, key: Uint8Array | undefined): boolean {
    if (this.#confirmed.has(types)) return true;
    if (key === undefined || !namesOf(tupleTypesIn(key, this.#keys.prefix.length)).startsWith(types)) return false;
    this.#confirmed.add(types);
    return true;
  }

  /**
   * Throws a TypeError if the type of some part of a bound would make the result wrong. Each part is compared only with the keys that
   * share the parts before it (`head`). An encoded part starts with a type code, so the keys with one type there are a range, and
   * reading its first key tells whether there are any.
   */
  async #compare(session: Session, bound: Bound, reading: Reading, range: Range | undefined, use: 'read' | 'deletion'): Promise<void> {
    const { name, parts } = bound;
    const first = (within: Range | undefined): Promise<Uint8Array | undefined> => firstKeyIn(session, within, reading);
    const checkPart = async (part: TuplePart, i: number): Promise<void> => {
      const head = concatBytes([this.#keys.prefix, Uint8Array.from(writeTuple(parts.slice(0, i)))]);
      const type = tupleTypeOf(part);
      const own = await first(withCodes(head, type.firstCode, type.endCode));
      if (own !== undefined) this.#isConfirmed(bound, own);
      if (own !== undefined && use === 'read') return;
      const refuse = (key: Uint8Array, which: string, remedy: string): never => {
        const where = parts.length > 1 ? `part ${i + 1} of the bound ${name}` : `the bound ${name}`;
        const stored = tupleTypesIn(key, head.length)[0]?.name ?? 'another type';
        throw new TypeError(`${this.#keys.label()}: ${where} is ${type.name}, but ${which} have ${stored} there; ${remedy}`);
      };
      // If no key has the part's type, the keys may spell such values in another one. For a sentinel, only the very same number counts.
      const isPlaceholder = isExact(name) && isSentinel(part);
      const respelled =
        own !== undefined ? undefined : await (isPlaceholder ? firstEqual(first, head, part) : firstRespelled(first, head, part, range));
      const isInstant = temporalTypeOf([bound.given].flat()[i]) !== undefined;
      if (respelled !== undefined) refuse(respelled, 'the keys', isInstant ? INSTANT_KEYS : SAME_TYPE);
      // Finally, the selected range must have no key whose part is of a type that sorts before or after the bound's.
      if (range === undefined || isExact(name)) return;
      for (const others of [withCodes(head, FIRST_CODE, type.firstCode), withCodes(head, type.endCode, END_CODE)]) {
        const other = await first(narrow(others, range.key, endOf(range)));
        if (other !== undefined) refuse(other, own === undefined ? 'the keys' : 'some keys in the range', BOTH_ENDS);
      }
    };
    await Promise.all(parts.map(checkPart));
  }

  /** A user may have the right to a range, but not to read the keys around it. Later reads then do not ask again. */
  async #unlessDenied(bounds: readonly Bound[], check: () => Promise<unknown>): Promise<void> {
    try {
      await check();
    } catch (error) {
      if (!(error instanceof KvError && error.reason === 'permission-denied')) throw error;
      for (const { types } of bounds) this.#confirmed.add(types);
    }
  }
}

const SAME_TYPE = 'pass a bound of that type. A Date counts as a number, and json() stores one as its toISOString()';
const INSTANT_KEYS =
  'an instant counts as a number, and the text that json() stores for one does not sort by time, so let the key function return Temporal.Instant.from(text)';
const BOTH_ENDS = 'pass a bound of that type, or bound both ends of the range with one type, as { gte: -Infinity, lt: 5 } does';

const FIRST_CODE = TUPLE_TYPES.bytes.firstCode;
const END_CODE = TUPLE_TYPES.boolean.endCode;
/** The types in which a number or a date is commonly written, and below, those for a boolean. */
const NUMBERS = [TUPLE_TYPES.string, TUPLE_TYPES.bigint, TUPLE_TYPES.number];
const BOOLEANS = [TUPLE_TYPES.string, TUPLE_TYPES.boolean];
/** Matches a decimal number such as `-1.5`, a month such as `2030-01`, or a text that starts with a date such as `2030-01-31`. */
const NUMBER_OR_ISO_DATE = /^(-?\d+(\.\d+)?$|\d{4}-\d\d(-\d\d|$))/;
const ISO_DATE = /^\d{4}-\d\d/;
/** A smaller number of milliseconds is a time within days of 1970. */
const MIN_TIME = 1e9;

const mayBeTime = (part: TuplePart): boolean => Number.isFinite(Number(part)) && Math.abs(Number(part)) >= MIN_TIME;

/** Such a number commonly stands for a missing value among keys of any type, as in `parent ?? 0`. */
const isSentinel = (part: TuplePart): boolean => part === 0 || part === -1 || part === Infinity || part === -Infinity;

/** Returns the types in which a value like this is commonly written, if there are several. A date is a number. */
function spellingsOf(part: TuplePart): readonly TupleType[] | undefined {
  if (typeof part === 'object') return undefined;
  if (typeof part === 'boolean' || part === 'true' || part === 'false') return BOOLEANS;
  return typeof part !== 'string' || NUMBER_OR_ISO_DATE.test(part) ? NUMBERS : undefined;
}

/** Returns a key that has this very number after `head`, but in another type. */
async function firstEqual(
  first: (range: Range | undefined) => Promise<Uint8Array | undefined>,
  head: Uint8Array,
  part: TuplePart,
): Promise<Uint8Array | undefined> {
  const number = Number(part);
  if (!Number.isFinite(number)) return undefined;
  const spellings = [String(number), BigInt(number), dateAt(number).toISOString()];
  const keys = await Promise.all(spellings.map((each) => first(prefixRange(concatBytes([head, Uint8Array.from(writeTuple([each]))])))));
  return keys.find((key) => key !== undefined);
}

/** Returns a key that has a value like `part` after `head`, but in another type. One key of each type stands for all. */
async function firstRespelled(
  first: (range: Range | undefined) => Promise<Uint8Array | undefined>,
  head: Uint8Array,
  part: TuplePart,
  range: Range | undefined,
): Promise<Uint8Array | undefined> {
  const spellings = spellingsOf(part);
  for (const type of spellings ?? []) {
    if (type === tupleTypeOf(part)) continue;
    const all = withCodes(head, type.firstCode, type.endCode);
    const isText = type === TUPLE_TYPES.string;
    // A placeholder such as '' or '-' sorts before the digits.
    const key = await first(isText ? narrow(all, concatBytes([head, Uint8Array.of(type.firstCode), utf8('0')])) : all);
    if (key === undefined) continue;
    if (!isText) return key;
    const text = fromUtf8(key.subarray(head.length + 1, key.indexOf(0, head.length)));
    // Small numbers may sit beside dates on purpose, but not in a range whose ends are in the wrong order.
    if (spellingsOf(text) === spellings && (!ISO_DATE.test(text) || mayBeTime(part) || range === undefined)) return key;
  }
  return undefined;
}

/** Returns the keys whose part after `head` has a type code of at least `from` and less than `to`. */
function withCodes(head: Uint8Array, from: number, to: number): Range | undefined {
  return from < to ? { key: concatBytes([head, Uint8Array.of(from)]), rangeEnd: concatBytes([head, Uint8Array.of(to)]) } : undefined;
}

/** Whether a bound matches keys by equality, and so selects no key of another type. */
const isExact = (name: string): boolean => name === 'key' || name === 'prefix';
const namesOf = (types: readonly TupleType[]): string => types.reduce((names, { name }) => `${names}${name},`, '');
const endOf = ({ rangeEnd }: Range): Uint8Array | undefined => (rangeEnd.length === 1 && rangeEnd[0] === 0 ? undefined : rangeEnd);

async function firstKeyIn(session: Session, range: Range | undefined, reading: Reading): Promise<Uint8Array | undefined> {
  if (range === undefined) return undefined;
  const request = { rangeEnd: range.rangeEnd, limit: 1, keysOnly: true, skipCount: true, revision: reading.at ?? 0 };
  return (await session.readInBulk(reading, (call) => session.client.get(range.key, { ...request, ...call }))).kvs[0]?.key;
}
