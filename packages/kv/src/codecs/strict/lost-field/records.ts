// Plain objects and arrays, which are compared part by part.
import { fieldAt, isRecord } from '../../fields.ts';
import { type AsksFor, type Place, type TrySchema, leftOut, placeIn, withGiven } from './place.ts';

/** Returns the fields of a record, without those that the schema strips. It adds those that the schema has not seen to `unseen`. */
export function fieldsOf(record: Place, asksFor: AsksFor, unseen: Place[]): Place[] {
  const { given, encoded, read } = record;
  return Object.keys(given as object).flatMap((name) => {
    const field = placeIn(record, name, () => asksFor(encoded, name));
    // Either the schema has seen the field and dropped it, or it would not have looked.
    const isStripped = !Object.hasOwn(read as object, name) && isRecord(encoded) && (field.encoded !== undefined || !field.isAsked());
    if (isStripped && field.encoded === undefined && field.given !== undefined) unseen.push(field);
    return isStripped ? [] : field;
  });
}

/** A schema that lets unknown fields through does not ask for them. So this gives it the fields, and describes one that it keeps. */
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
