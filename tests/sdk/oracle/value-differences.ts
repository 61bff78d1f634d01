// Where values and schemas are meant to differ from an earlier release. Any other difference fails the comparison.
import type { Version } from './builds.ts';
import type { Excuse } from './excuse.ts';

/** What today's code does, and the release did not. */
export type Aspect =
  | 'accepts'
  | 'rejects'
  | 'reads another value'
  | 'returns another result'
  | 'reads the same twice'
  | 'reads differently each time'
  | 'strips a field'
  | 'stores a stripped field';

/** A row applies to a case that has all its traits. Of a nested list, one is enough. */
export type Difference = readonly [
  release: Version,
  aspects: readonly Aspect[],
  traits: readonly (string | readonly string[])[],
  excuse: Excuse,
];

const shownBy =
  (file: string, test: string) =>
  (corrects: string): Excuse => ({ corrects, file, test });
const UNIT = 'packages/kv/src/codecs/codecs.test.ts';
const CBOR = 'packages/kv/src/codecs/cbor.test.ts';
const STORE = 'packages/distrokv/src/typed-api/codecs.test.ts';
const instance = shownBy(UNIT, 'an instance is stored as its properties without a call of its getters');
const json = shownBy(UNIT, 'json rejects');
const hidden = shownBy(UNIT, 'an instance with private state is not stored');
const generated = shownBy(UNIT, 'a generated default is stored once');
const stripped = shownBy(STORE, 'no write stores a field that the schema strips');
const counter = shownBy(STORE, 'a counter reads back as its count, or its increment is rejected');
const bounds = shownBy(STORE, 'concurrent increments stop at either bound of a schema');
const error = shownBy(CBOR, 'an error keeps its name, cause and properties');
const bytes = shownBy(CBOR, 'an ArrayBuffer and a DataView are read as their bytes');
const libraries = shownBy('tests/sdk/oracle/instances.test.ts', 'a schema that makes an instance keeps all that held on any release');
const documented = (limit: string): Excuse => ({ limit, page: 'guides/data', heading: 'Codecs' });

const ERRORS_WITH_DATA = ['error with a code', 'error with a cause', 'error of a class'];

// prettier-ignore
export const VALUE_DIFFERENCES: readonly Difference[] = [
  ['0.3.0', ['rejects'], ['only private fields'], instance('An instance with only private fields was stored as {}.')],
  ['0.3.0', ['rejects'], ['json', ['invalid Date', 'function']], json('An invalid date, or a function in an array, was stored as null.')],
  ['0.3.0', ['rejects'], ['json', 'Map of a class'], json('A Map with a property was stored without its entries.')],
  ['0.3.0', ['rejects'], ['cbor', 'error with a function'], error('A property of an error that cbor cannot store was dropped.')],
  ['0.3.0', ['reads another value'], ['cbor', ERRORS_WITH_DATA], error('An error lost its name, cause and properties.')],
  ['0.3.0', ['returns another result'], ['schema', 'update'], stripped('update returned something other than the stored value.')],
  ['0.3.0', ['reads the same twice'], ['generated default'], generated('Each read generated a default again.')],
  ['0.3.0', ['strips a field'], ['schema'], stripped('A field that the schema strips was stored.')],
  ['0.3.0', ['rejects'], ['counter', ['cbor', 'lower bound', 'upper bound', 'not a count']], counter('An increment left an unreadable count.')],
  ['0.4.0', ['accepts'], [['private method', 'private cache', 'error of a class']], instance('A class was rejected for a getter.')],
  ['0.4.0', ['accepts'], ['json', ['error with a code', 'error with a function']], documented('An error is stored without its message.')],
  ['0.4.0', ['accepts'], ['json', ['Uint8Array', 'Float32Array']], documented('A typed array is read as a plain object.')],
  ['0.4.0', ['accepts'], ['cbor', ['ArrayBuffer', 'DataView', 'Map of a class', 'toJSON']], bytes('A value that 0.3.0 stored was rejected.')],
  ['0.4.0', ['reads another value', 'returns another result'], ['json', 'made a secret'], hidden('The mask of a toJSON replaced the data.')],
  ['0.4.0', ['stores a stripped field'], ['made a secret'], hidden('A field that an instance held in private was stripped.')],
  ['0.4.0', ['strips a field', 'reads the same twice'], ['made a URL'], libraries('An output with a URL switched the schema off.')],
  ['0.5.0', ['strips a field', 'reads the same twice'], [['made a model', 'made a secret']], libraries('An instance switched the schema off.')],
  ['0.5.0', ['rejects'], ['counter', 'upper bound'], bounds('An increment passed an upper bound, and left an unreadable count.')],
];
