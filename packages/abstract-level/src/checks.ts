// Refuses the arguments that abstract-level would ignore or misread, most of all those that would widen a range.
//
// abstract-level passes unknown options on to hooks and events, and its conformance suite demands that. So only the names that
// mean something to other stores are refused.
import { type Check, checkArgument, is } from '@distrokv/base';

const flag = is.optional(is.boolean);
const number = is.optional(is.number);
const env = is.optional(is.record);

export const MAINTENANCE_OPTIONS: Check = is.options({ env });

const OWN_OPTIONS = { createIfMissing: flag, errorIfExists: flag, sync: flag, memoryLimitBytes: number, memtableBytes: number, env };
/** Other stores have these options, and a caller who passes one relies on it. */
const FOREIGN_OPTIONS = ['prefix', 'ttl', 'readOnly', 'encoding'];

export function checkConstructorOptions(options: object): void {
  checkArgument('DistroLevel: the options', options, is.record);
  for (const [name, check] of Object.entries(OWN_OPTIONS)) checkArgument(`DistroLevel: ${name}`, Reflect.get(options, name), check);
  const foreign = FOREIGN_OPTIONS.find((name) => name in options);
  if (foreign !== undefined) throw new TypeError(`DistroLevel: unknown option ${foreign}; remove it, because it would have no effect`);
}

const BOUNDS = ['gt', 'gte', 'lt', 'lte'];
/** Other stores, and early versions of Level, select keys with these. */
const FOREIGN_BOUNDS = ['key', 'prefix', 'start', 'end', 'min', 'max', 'from', 'to'];
/** These encodings take `undefined` for the text "undefined". Others, such as charwise, give it a place in their order. */
const BUILT_IN_ENCODINGS = ['utf8', 'json', 'buffer', 'view', 'hex', 'base64'];

type Options = Readonly<Record<string, unknown>>;
type RangeMethod = (options?: Options) => unknown;

interface Database {
  keyEncoding(encoding?: unknown): { readonly commonName: string };
  sublevel: (...args: unknown[]) => object;
}

/** Makes the calls of `database` that take a range check it first. A sublevel encodes its own bounds, and so gets its own checks. */
export function checkRanges(database: object): object {
  const db = database as Database & Record<'clear' | 'iterator' | 'keys' | 'values', RangeMethod>;
  for (const method of ['clear', 'iterator', 'keys', 'values'] as const) {
    const unchecked = db[method].bind(db);
    const checked: RangeMethod = (options) => unchecked(checkRange(db, method, options));
    // `clear` returns a promise, so a failed check must reject instead of throwing.
    db[method] = method === 'clear' ? async (options) => checked(options) : checked;
  }
  const sublevel = db.sublevel.bind(db);
  db.sublevel = (...args) => checkRanges(sublevel(...args));
  return database;
}

/**
 * Throws a TypeError for options that would select the wrong keys. A read takes an undefined bound for an open end, so the returned
 * copy omits that bound. `clear` refuses it, because it would delete more than the caller may have meant.
 */
function checkRange(db: Database, method: string, options: Options | null | undefined): Options | undefined {
  if (options === undefined || (options === null && method !== 'clear')) return undefined;
  checkArgument(`${method}: the options`, options, is.record);
  const range = { ...options };
  checkArgument(`${method}: limit`, range['limit'] ?? undefined, LIMIT);
  for (const name in range) {
    if (FOREIGN_BOUNDS.includes(name)) throw new TypeError(`${method}: unknown option ${name}; select keys with ${BOUNDS.join(', ')}`);
    if (range[name] !== undefined || !BOUNDS.includes(name)) continue;
    if (!BUILT_IN_ENCODINGS.includes(db.keyEncoding(range['keyEncoding']).commonName)) continue;
    if (method === 'clear') throw new TypeError(`clear: ${name} is undefined; leave the option out for a range without that bound`);
    Reflect.deleteProperty(range, name);
  }
  return range;
}

/** abstract-level treats a `limit` that is not an integer as no limit at all. */
const LIMIT = is.optional(is.accepting('an integer', (value) => Number.isInteger(value) || value === Infinity));
