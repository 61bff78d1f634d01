// Splits plain objects and arrays into their parts, for the search for a field that the application's `encode` has lost. Each part has
// three versions: as it was `given` to the write, as it was `encoded`, and as the schema has `read` it from that encoding.
import { fieldAt, isRecord } from '../../fields.ts';
import { type AsksFor, type Place, type TrySchema, leftOut, placeIn, withGiven } from './place.ts';

/**
 * Returns the fields of a record, without those that the schema strips. A field that `encode` has left out, and that the schema does
 * not look for, is added to `unseen` for `describeKeptField`.
 */
export function fieldsOf(record: Place, asksFor: AsksFor, unseen: Place[]): Place[] {
  const { given, encoded, read } = record;
  return Object.keys(given as object).flatMap((name) => {
    const field = placeIn(record, name, () => asksFor(encoded, name));
    // A field that the output lacks counts as stripped if the schema has got it and dropped it, or does not look for it at all.
    const isStripped = !Object.hasOwn(read as object, name) && isRecord(encoded) && (field.encoded !== undefined || !field.isAsked());
    if (isStripped && field.encoded === undefined && field.given !== undefined) unseen.push(field);
    return isStripped ? [] : field;
  });
}

/**
 * A schema that lets unknown fields through does not look for them by name. So this adds the `unseen` fields to the encoding and runs
 * the schema again. If the output has one of them, `encode` has lost it, and this describes it.
 */
export function describeKeptField(encoded: unknown, unseen: readonly Place[], trySchema: TrySchema): string | undefined {
  if (unseen.length === 0) return undefined;
  const output = trySchema(withGiven(encoded, unseen));
  const kept = unseen.find(({ path }) => fieldAt(output, path) !== undefined);
  return kept && leftOut(kept.path);
}

export function itemsOf(list: Place): Place[] {
  const isAsked = (): boolean => Array.isArray(list.encoded) && list.isAsked();
  return Object.keys(list.given as object).map((index) => placeIn(list, index, isAsked));
}
