// Refuses a bound that has another type than the keys of a `tuple()` space or of an index.
//
// Parts of different types sort by their types alone. If JSON has turned the dates of an index into strings, every key is therefore
// less than `new Date()`, and `clear({ lt: new Date() })` would delete all records. Nothing declares the types at run time, so
// a bound is compared with the stored keys.
//
// A read is refused if the keys have a part of another type where the bound has one, and no key has the bound's type there. That takes
// no request once any key has been seen with the bound's types. A deletion is also refused if its range has one such key.
import { type TupleType, TUPLE_TYPES, concatBytes, tupleTypeOf, tupleTypesIn, writeTuple } from '@distrokv/base';
import type { Call } from '../call.ts';
import type { TuplePart } from '../codecs/tuple.ts';
import { KvError } from '../errors.ts';
import { type Range, ZERO, narrow, prefixRange } from '../key-range.ts';
import type { Session } from '../session.ts';
import type { Bounds } from '../space.ts';

type Reading = Call & { readonly at?: number | undefined };

interface Bound {
  readonly name: string;
  readonly parts: readonly TuplePart[];
  /** The names of the parts' types, each followed by a comma. */
  readonly types: string;
}

const NAMES = ['gt', 'gte', 'lt', 'lte'] as const;

export class BoundTypes {
  readonly #prefix: Uint8Array;
  readonly #label: () => string;
  readonly #partsOf: (bound: unknown) => readonly TuplePart[];
  /** The types of bounds that a stored key has had too. */
  readonly #confirmed = new Set<string>();

  /** Every key is `prefix` followed by a tuple. The bounds of all calls must be valid keys. */
  constructor(prefix: Uint8Array, label: () => string, partsOf: (bound: unknown) => readonly TuplePart[]) {
    this.#prefix = prefix;
    this.#label = label;
    this.#partsOf = partsOf;
  }

  /** Rejects with a TypeError, or returns undefined if it needs no request. `found` is a key that the read has returned. */
  checkRead(session: Session, bounds: Bounds<unknown>, reading: Reading, found?: Uint8Array): Promise<void> | undefined {
    const doubtful = this.#boundsOf(bounds).filter((bound) => !this.#isConfirmed(bound, found));
    if (doubtful.length === 0) return undefined;
    return unlessDenied(async () => {
      const whole = this.#prefix.length === 0 ? { key: ZERO, rangeEnd: ZERO } : prefixRange(this.#prefix);
      const sample = found ?? (await firstKeyIn(session, whole, reading));
      if (sample === undefined) return;
      for (const bound of doubtful) if (!this.#isConfirmed(bound, sample)) await this.#compare(session, bound, reading, undefined);
    });
  }

  /** Like `checkRead`, before `range` is deleted. */
  checkDeletion(session: Session, bounds: Bounds<unknown>, range: Range, { signal }: Call): Promise<void> | undefined {
    const all = this.#boundsOf(bounds);
    if (all.length === 0) return undefined;
    return unlessDenied(() => Promise.all(all.map((bound) => this.#compare(session, bound, { signal }, range))));
  }

  #boundsOf(bounds: Bounds<unknown>): Bound[] {
    const all: Bound[] = [];
    for (const name of NAMES) {
      if (bounds[name] === undefined) continue;
      const parts = this.#partsOf(bounds[name]);
      all.push({ name, parts, types: namesOf(parts.map(tupleTypeOf)) });
    }
    return all;
  }

  #isConfirmed({ types }: Bound, key: Uint8Array | undefined): boolean {
    if (this.#confirmed.has(types)) return true;
    if (key === undefined || !namesOf(tupleTypesIn(key, this.#prefix.length)).startsWith(types)) return false;
    this.#confirmed.add(types);
    return true;
  }

  /** Each part of a bound is compared only with the keys that share the parts before it. Those of one type are adjacent. */
  async #compare(session: Session, { name, parts }: Bound, reading: Reading, deleted: Range | undefined): Promise<void> {
    const first = (range: Range | undefined): Promise<Uint8Array | undefined> => firstKeyIn(session, range, reading);
    const checkPart = async (part: TuplePart, i: number): Promise<void> => {
      const head = concatBytes([this.#prefix, Uint8Array.from(writeTuple(parts.slice(0, i)))]);
      const between = (from: number, to: number): Range | undefined =>
        from < to ? { key: concatBytes([head, Uint8Array.of(from)]), rangeEnd: concatBytes([head, Uint8Array.of(to)]) } : undefined;
      const type = tupleTypeOf(part);
      const others = [between(TUPLE_TYPES.bytes.firstCode, type.firstCode), between(type.endCode, TUPLE_TYPES.boolean.endCode)];
      const other = (await Promise.all(others.map(first))).find((key) => key !== undefined);
      if (other === undefined) return;
      const refuse = (key: Uint8Array, which: string, remedy: string): never => {
        const where = parts.length > 1 ? `part ${i + 1} of the bound ${name}` : `the bound ${name}`;
        const stored = tupleTypesIn(key, head.length)[0]?.name ?? 'another type';
        throw new TypeError(`${this.#label()}: ${where} is ${type.name}, but ${which} have ${stored} there; ${remedy}`);
      };
      if ((await first(between(type.firstCode, type.endCode))) === undefined) refuse(other, 'the keys', SAME_TYPE);
      if (deleted === undefined) return;
      const within = await Promise.all(others.map((range) => first(narrow(range, deleted.key, endOf(deleted)))));
      for (const key of within) if (key !== undefined) refuse(key, 'some keys in the range', BOTH_ENDS);
    };
    await Promise.all(parts.map(checkPart));
  }
}

const SAME_TYPE = 'pass a bound of that type. A Date counts as a number, and json() stores one as its toISOString()';
const BOTH_ENDS = 'nothing was deleted. Bound both ends of the range with one type, as { gte: -Infinity, lt: 5 } does';

const namesOf = (types: readonly TupleType[]): string => types.reduce((names, { name }) => `${names}${name},`, '');
const endOf = ({ rangeEnd }: Range): Uint8Array | undefined => (rangeEnd.length === 1 && rangeEnd[0] === 0 ? undefined : rangeEnd);

async function firstKeyIn(session: Session, range: Range | undefined, reading: Reading): Promise<Uint8Array | undefined> {
  if (range === undefined) return undefined;
  const request = { rangeEnd: range.rangeEnd, limit: 1, keysOnly: true, skipCount: true, revision: reading.at ?? 0 };
  return (await session.readInBulk(reading, (call) => session.client.get(range.key, { ...request, ...call }))).kvs[0]?.key;
}

/** A user may have the right to a range, but not to read the keys around it. */
async function unlessDenied(check: () => Promise<unknown>): Promise<void> {
  try {
    await check();
  } catch (error) {
    if (!(error instanceof KvError && error.reason === 'permission-denied')) throw error;
  }
}
