// Plain objects and arrays, which are compared part by part.
import { isRecord } from '../../fields.ts';
import { type AsksFor, type Place, placeIn } from './place.ts';

/** Returns the fields of a record, without those that the schema strips. */
export function fieldsOf(record: Place, asksFor: AsksFor): Place[] {
  const { given, encoded, read } = record;
  return Object.keys(given as object).flatMap((name) => {
    const field = placeIn(record, name, () => asksFor(encoded, name));
    // Either the schema has seen the field and dropped it, or it would not have looked.
    const isStripped = !Object.hasOwn(read as object, name) && isRecord(encoded) && (field.encoded !== undefined || !field.isAsked());
    return isStripped ? [] : field;
  });
}

export function itemsOf(list: Place): Place[] {
  const isAsked = (): boolean => Array.isArray(list.encoded) && list.isAsked();
  return Object.keys(list.given as object).map((index) => placeIn(list, index, isAsked));
}
