// Checks the leaves of a value for changes that the application's `encode` has made. A leaf is plain data that is compared as a whole:
// a primitive, a date, a map, a set, or a list that has changed its length. Each has three versions: as it was `given` to the write, as
// it was `encoded`, and as the schema has `read` it from that encoding.
//
// If a leaf reads back changed, either the schema has changed it, which is fine, or `encode` has, which loses data. The encoding does
// not always tell which, because `z.encode` trims and lowercases on the schema's behalf. Such a leaf is doubtful. It is put back into
// the encoding as it was given, and the change is the schema's own if the schema then reads the same.
import { type Path, fieldAt, nameOf } from '../../fields.ts';
import { findDifference, findNotPlain, mapStrings, stringsOf } from '../plain-data.ts';
import { type Place, type TrySchema, type Versions, withGiven } from './place.ts';

const changed = (path: Path): string => `${nameOf(path)} would read back changed`;
/** Removes the differences in spelling that a schema may tidy: the Unicode form, white space and case. */
const withoutSpelling = (text: string): string => text.normalize('NFKC').replace(/\s+/g, '').toLowerCase().toUpperCase();
const isEqualWith = (change: (text: string) => string, { given, read }: Place): boolean =>
  findDifference(mapStrings(read, change), mapStrings(given, change)) === undefined;

export class Leaves {
  readonly #given: unknown;
  readonly #encoded: unknown;
  readonly #trySchema: TrySchema;
  /** The doubtful leaves that the encoding holds at their own path, and already in the form in which they are read. */
  readonly #inPlace: Place[] = [];
  /** The doubtful leaves that `encode` has renamed or converted. Only their text can trace them, so only its spelling may differ. */
  readonly #moved: Place[] = [];

  constructor({ given, encoded }: Versions, trySchema: TrySchema) {
    this.#given = given;
    this.#encoded = encoded;
    this.#trySchema = trySchema;
  }

  /** Describes a leaf that is certainly lost, and keeps a doubtful one for `resolveDoubts`. */
  check(leaf: Place): string | undefined {
    const { given, encoded, read, path } = leaf;
    if (findDifference(read, given) === undefined) return undefined;
    // `encode` has left the leaf as it was, and the schema reads it from there, so the change is the schema's.
    if (findDifference(encoded, given) === undefined && leaf.isAsked()) return undefined;
    if (findNotPlain(given) !== undefined) return changed(path);
    // Copying with `mapStrings` sorts the integer keys of a map, so this accepts a map in which only those have changed their order.
    if (isEqualWith(String, leaf)) return undefined;
    if (findDifference(read, encoded) === undefined && leaf.isAsked()) this.#inPlace.push(leaf);
    else if (isEqualWith(withoutSpelling, leaf)) this.#moved.push(leaf);
    else return changed(path);
    return undefined;
  }

  /** Describes the first doubtful leaf that `encode` has changed. */
  resolveDoubts(): string | undefined {
    if (this.#inPlace.length === 0 && this.#moved.length === 0) return undefined;
    const output = this.#trySchema(this.#withGivenLeaves());
    const differs = ({ read, path }: Place): boolean => output === undefined || findDifference(read, fieldAt(output, path)) !== undefined;
    const surplus = this.#surplusOfEncoding();
    const gained = [...surplus].flatMap(([text, count]) => (count > 0 ? text : []));
    const [gainedText, gainedSpellings] = [gained.join('\0'), new Set(gained.map(withoutSpelling))];
    // A string that is missing from the encoding was either respelled, or has become part of a longer one, as in a list with commas.
    // If it is there as it was given, `encode` has not changed it. Otherwise it cannot be put back, so nothing clears it.
    const isLost = (leaf: Place): boolean => {
      const missing = stringsOf(leaf.given).filter((text) => (surplus.get(text) ?? 0) < 0);
      const joined = missing.filter((text) => !gainedSpellings.has(withoutSpelling(text)));
      return joined.some((text) => !gainedText.includes(text)) || (joined.length < missing.length && differs(leaf));
    };
    const lost = this.#inPlace.find(differs) ?? this.#moved.find(isLost);
    return lost && changed(lost.path);
  }

  /** Counts how much more often each string occurs in the encoding than in the given value. The other fields cancel out. */
  #surplusOfEncoding(): Map<string, number> {
    const surplus = new Map<string, number>();
    for (const text of stringsOf(this.#encoded)) surplus.set(text, (surplus.get(text) ?? 0) + 1);
    for (const text of stringsOf(this.#given)) surplus.set(text, (surplus.get(text) ?? 0) - 1);
    return surplus;
  }

  /** Returns a copy of the encoding in which the doubtful leaves are as they were given. */
  #withGivenLeaves(): unknown {
    const spellings = new Map(this.#moved.flatMap(({ given }) => stringsOf(given)).map((text) => [withoutSpelling(text), text]));
    const respelled = mapStrings(this.#encoded, (text, isName) => (isName ? text : (spellings.get(withoutSpelling(text)) ?? text)));
    return withGiven(respelled, this.#inPlace);
  }
}
