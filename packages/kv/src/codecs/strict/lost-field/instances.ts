// Instances of classes. They cannot be compared, but `encode` can still be seen to leave out one of their properties.
import { isRecord } from '../../fields.ts';
import { type AsksFor, type Place, isRestored, leftOut, placeIn } from './place.ts';

export function describeLostProperty(instance: Place, asksFor: AsksFor): string | undefined {
  if (!isRecord(instance.encoded)) return undefined;
  for (const name of Object.keys(Object(instance.given) as object)) {
    const { given, encoded, read, path, isAsked } = placeIn(instance, name, () => asksFor(instance.encoded, name));
    if ((given ?? null) !== null && encoded === undefined && !isRestored(given, read) && isAsked()) return leftOut(path);
  }
  return undefined;
}
