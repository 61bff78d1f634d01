// Finds what `json(schema)` and `cbor(schema)` warn of, by watching the schema read what is about to be stored.
import { isDate } from '../../date.ts';
import { type Path, isRecord, nameOf, watchFields } from '../fields.ts';
import { isAlike, isObject, partAt, propertiesOf } from './alike.ts';

/** A field that only one of the stored form and the output has. */
interface Mismatch {
  readonly record: object;
  readonly name: string;
  readonly path: Path;
  readonly isStored: boolean;
}

/** Within twenty years of the store's time, even a round date may derive from the clock, as "midnight in ten years" does. */
const NEAR_MS = 20 * 365.25 * 86_400_000;

/** Describes each stored field that the schema ignores, and each missing one that it fills in with a new value at each read. */
export function surprisesIn(stored: unknown, output: unknown, checked: (value: unknown) => unknown, nowMs: number = Number.NaN): string[] {
  const mismatches = mismatchesOf(stored, output, []);
  if (mismatches.length === 0) return [];
  const { watched, wasAsked } = watchFields(stored);
  const read = checked(watched);
  return mismatches.flatMap(({ record, name, path, isStored }) => {
    // A field that the schema reads may only have been renamed, and one that it does not read is derived from others.
    if (isStored) return wasAsked(record, name) ? [] : `stores ${nameOf(path)}, which its schema does not declare`;
    const [first, second] = [output, read].map((whole) => path.reduce(partAt, whole));
    // Two readings of the clock are often equal, and under fake timers always.
    const isTime = isDate(first) && first !== second && !looksConstant(first, nowMs);
    const isGenerated = wasAsked(record, name) && (isTime || !isAlike(first, second));
    return isGenerated ? `does not store the generated default of ${nameOf(path)}` : [];
  });
}

/** A person writes a date such as 1970 or 9999 as the first or the last instant of a second, which a clock rarely shows. */
function looksConstant(date: Date, nowMs: number): boolean {
  return Math.abs(date.getTime() - nowMs) > NEAR_MS && [0, 999].includes(date.getUTCMilliseconds());
}

function mismatchesOf(stored: unknown, output: unknown, path: Path): Mismatch[] {
  if (!isObject(output) || !(Array.isArray(stored) || isRecord(stored))) return [];
  const inner = propertiesOf(stored).flatMap(([name, item]) => mismatchesOf(item, partAt(output, name), [...path, name]));
  if (Array.isArray(stored)) return inner;
  const mismatch = (name: string, isStored: boolean): Mismatch => ({ record: stored, name, path: [...path, name], isStored });
  const extra = propertiesOf(stored).flatMap(([name]) => (name in output ? [] : mismatch(name, true)));
  const missing = propertiesOf(output).flatMap(([name]) => (partAt(stored, name) === undefined ? mismatch(name, false) : []));
  return [...extra, ...missing, ...inner];
}
