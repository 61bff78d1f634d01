// The part of the search for a lost field that handles instances of classes. Two instances cannot be compared, but the application's
// `encode` can still be seen to leave out one of their properties.
import { isRecord } from '../../fields.ts';
import { type AsksFor, type Place, isRestored, leftOut, placeIn } from './place.ts';

/**
 * Describes the first property that has a value in the given instance and none in its encoding, although the schema looks for it and
 * does not fill in the same value by itself.
 */
export function describeLostProperty(instance: Place, asksFor: AsksFor): string | undefined {
  if (!isRecord(instance.encoded)) return undefined;
  for (const name of Object.keys(Object(instance.given) as object)) {
    const { given, encoded, read, path, isAsked } = placeIn(instance, name, () => asksFor(instance.encoded, name));
    if ((given ?? null) !== null && encoded === undefined && !isRestored(given, read) && isAsked()) return leftOut(path);
  }
  return undefined;
}
