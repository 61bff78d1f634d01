// Where today's TypeScript API is meant to differ from an earlier release. Any other difference fails the comparison.
import type { Version } from './builds.ts';
import type { Seen } from './run.ts';

/** `accepts` and `rejects` say what today's code does with a write on which the release did the opposite. */
export type Aspect = 'accepts' | 'rejects' | Exclude<keyof Seen, 'write'>;

/** A row applies to a case that has all its traits. Of a nested list, one is enough. */
export type Difference = readonly [
  release: Version,
  aspects: readonly Aspect[],
  traits: readonly (string | readonly string[])[],
  reason: string,
];

const ERRORS_WITH_DATA = ['error with a code', 'error with a cause', 'error of a class'];

// prettier-ignore
export const INTENDED_DIFFERENCES: readonly Difference[] = [
  ['0.3.0', ['rejects'], ['only private fields'], 'An instance with only private fields was stored as {}.'],
  ['0.3.0', ['rejects'], ['json', ['invalid Date', 'function']], 'An invalid date, or a function in an array, was stored as null.'],
  ['0.3.0', ['rejects'], ['json', 'Map of a class'], 'A Map with a property was stored without its entries.'],
  ['0.3.0', ['rejects'], ['cbor', 'error with a function'], 'A property of an error that cbor cannot store was dropped.'],
  ['0.3.0', ['read'], ['cbor', ERRORS_WITH_DATA], 'An error keeps its name, cause and properties.'],
  ['0.3.0', ['result'], ['schema', 'update'], 'update returns the output of the schema instead of its input.'],
  ['0.3.0', ['isStable'], ['generated default'], 'A generated default is stored, instead of being generated again by each read.'],
  ['0.3.0', ['storesUndeclared'], ['schema'], 'A field that the schema strips is not stored.'],
  ['0.3.0', ['rejects'], ['counter', ['cbor', 'lower bound', 'upper bound', 'not a count']], 'An increment could leave an unreadable count.'],
  ['0.4.0', ['accepts'], [['private method', 'private cache', 'error of a class']], 'A getter that uses a private member does not matter.'],
  ['0.4.0', ['accepts'], ['json', ['error with a code', 'error with a function', 'Uint8Array', 'Float32Array']], 'json stores their properties.'],
  ['0.4.0', ['accepts'], ['cbor', ['ArrayBuffer', 'DataView', 'Map of a class', 'toJSON']], 'cbor stores their contents.'],
  ['0.4.0', ['read', 'result'], ['json', 'made a secret'], "The result of toJSON was stored instead of the input of a schema's instance."],
  ['0.4.0', ['storesUndeclared'], [['made a secret']], 'An instance with private state may hold any field of the input, so none is stripped.'],
  ['0.4.0', ['storesUndeclared', 'isStable'], ['made a URL'], 'An output with a URL is data, even if the codec cannot write it.'],
];
