// Finds a field that an application's `encode` forgets or garbles. Comparing what is stored with what is read cannot show that,
// because both have passed through `encode`. So this follows each place through three versions: the value that was given, its
// encoding, and what the schema reads from that. The first and the last may differ only where the schema has decided so.
//
// | Case                    | Given             | Encoded          | Read             | Verdict                       | File         |
// | ----------------------- | ----------------- | ---------------- | ---------------- | ----------------------------- | ------------ |
// | The schema strips it    | `{ pin: 7 }`      | `{ pin: 7 }`     | `{}`             | fine                          | records.ts   |
// | `encode` forgets it     | `{ plan: 'pro' }` | `{}`             | `{ plan: 'no' }` | lost: the schema asks for it  | records.ts   |
// | It is not declared      | `{ tag: 'a' }`    | `{}`             | `{}`             | lost if the schema keeps it   | records.ts   |
// | It is in an instance    | `Price(5, 'EUR')` | `{ amount: 5 }`  | `Price(5)`       | lost: the schema asks for it  | instances.ts |
// | The schema tidies it    | `'Ada'`           | `'Ada'`, `'ada'` | `'ada'`          | fine: it does so to `'Ada'`   | leaves.ts    |
// | `encode` changes it     | `false`           | `'false'`        | `true`           | lost: `false` reads otherwise | leaves.ts    |
import { isRecord, nameOf } from '../../fields.ts';
import { MAX_DEPTH, findNotPlain } from '../plain-data.ts';
import { describeLostProperty } from './instances.ts';
import { Leaves } from './leaves.ts';
import { type Place, type TrySchema, type Versions, askedFields, isRestored, leftOut } from './place.ts';
import { describeKeptField, fieldsOf, itemsOf } from './records.ts';

/** Returns a description of the first such field. The schema runs only in doubt, and at most three times. */
export function describeLostField(whole: Versions, trySchema: TrySchema): string | undefined {
  const asksFor = askedFields(whole.encoded, trySchema);
  const leaves = new Leaves(whole, trySchema);
  const unseen: Place[] = [];

  const check = (place: Place): string | undefined => {
    const { given, encoded, read, path } = place;
    if (given === undefined || path.length > MAX_DEPTH) return undefined;
    if (encoded === undefined ? isRestored(given, read) : given === read) return undefined;
    if (encoded === undefined && place.isAsked()) return leftOut(path);
    if (isRecord(given) && isRecord(read)) return checkEach(fieldsOf(place, asksFor, unseen));
    if (Array.isArray(given) && Array.isArray(read) && given.length === read.length) return checkEach(itemsOf(place));
    if (findNotPlain(read) === undefined) return leaves.check(place);
    if (Array.isArray(given) && Array.isArray(encoded) && encoded.length < given.length)
      return `encode leaves out an item of ${nameOf(path)}`;
    return describeLostProperty(place, asksFor);
  };
  const checkEach = (places: readonly Place[]): string | undefined => {
    for (const place of places) {
      const lost = check(place);
      if (lost !== undefined) return lost;
    }
    return undefined;
  };
  return (
    check({ ...whole, path: [], isAsked: () => true }) ?? leaves.resolveDoubts() ?? describeKeptField(whole.encoded, unseen, trySchema)
  );
}
