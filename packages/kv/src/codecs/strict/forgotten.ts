// Finds a field that an application's `encode` has forgotten. Comparing what is written with what is read cannot show that,
// because both pass through `encode`.
import { type Path, isRecord, watchFields } from '../fields.ts';

/** A field of the value that `record`, its counterpart in the encoded data, lacks. */
interface Omission {
  readonly record: object;
  readonly name: string;
  readonly path: Path;
  /** Whether the output has a property of that name, but nothing in it. That reveals a field which the schema renames. */
  readonly isEmptied: boolean;
}

/**
 * `data` is the encoding of `value`, and `output` is what the schema makes of it. `encode` may omit a field that the schema
 * derives or does not know, but none that the schema asks for.
 */
export function findForgotten(value: unknown, data: unknown, output: unknown, validate: (data: unknown) => void): Path | undefined {
  const omissions = omissionsOf(value, data, output, []);
  if (omissions.length === 0) return undefined;
  const { watched, wasAsked } = watchFields(data);
  validate(watched);
  return omissions.find(({ record, name, isEmptied }) => isEmptied || wasAsked(record, name))?.path;
}

const propertyOf = (whole: unknown, name: string): PropertyDescriptor | undefined => Object.getOwnPropertyDescriptor(Object(whole), name);

function omissionsOf(value: unknown, data: unknown, output: unknown, path: Path): Omission[] {
  if (value === data || typeof value !== 'object' || value === null) return [];
  if (!(Array.isArray(value) ? Array.isArray(data) : isRecord(data))) return [];
  return Object.keys(value).flatMap((name) => {
    const [given, encoded, read] = [value, data, output].map((whole) => propertyOf(whole, name));
    if (given?.value === undefined || (given.value === null && read?.value === null)) return [];
    if (encoded?.value !== undefined || encoded?.get !== undefined)
      return omissionsOf(given.value, encoded.value, read?.value, [...path, name]);
    const isEmptied = read !== undefined && 'value' in read && read.value === undefined;
    return { record: data as object, name, path: [...path, name], isEmptied };
  });
}
