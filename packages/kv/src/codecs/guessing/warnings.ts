// Warns once for each schema whose codec has stored something surprising. A codec has no `env`, so its store does the warning.
import { fromUtf8, quote } from '@distrokv/base';
import type { Env } from '@distrokv/env';
import { type Codec, encodeWith } from '../codec.ts';
import { type WarningSink, warn } from '../../warnings.ts';

/** A program may create a schema for each request, and a space for each customer. */
const MAX_WARNINGS_PER_STORE = 100;
const MAX_SURPRISES_PER_WARNING = 5;

export type Report = (surprises: readonly string[]) => void;

interface Reporting<T> {
  readonly schema: object;
  readonly encode: (value: T, report?: Report, nowMs?: () => number) => Uint8Array;
}

/** A registered symbol, so that a store also recognizes the codec of another copy of the package. */
const REPORTING = Symbol.for('distrokv.reporting');

const warnedSchemas = new WeakSet<object>();
const warningsByStore = new WeakMap<object, Set<string>>();

/** The result lacks the second parameter, which `values.map(codec.encode)` would fill. */
export function markReporting<T>(schema: object, encode: Reporting<T>['encode']): (value: T) => Uint8Array {
  return Object.assign((value: T) => encode(value), { [REPORTING]: { schema, encode } });
}

/** Encodes a value for `place`, which is the prefix of a space or the name of a queue. */
export function encodeAndWarn<T>(
  store: { readonly env: WarningSink & Pick<Env, 'clock'> },
  place: Uint8Array | string,
  codec: Codec<T>,
  value: T,
): Uint8Array {
  const reporting = (codec as { readonly encode: { readonly [REPORTING]?: Reporting<T> } }).encode[REPORTING];
  if (reporting === undefined || warnedSchemas.has(reporting.schema)) return encodeWith(codec, value);
  const report: Report = (surprises) => {
    if (surprises.length === 0) return;
    warnedSchemas.add(reporting.schema);
    const subject = typeof place === 'string' ? `the queue ${place}` : `the space ${quote(place)}`;
    const problems = surprises.slice(0, MAX_SURPRISES_PER_WARNING).join(', and ');
    const message = `${subject} ${problems}; use strict(schema, { encode }) instead of json(schema) or cbor(schema)`;
    const warnings = warningsByStore.get(store) ?? new Set<string>();
    if (warnings.has(message) || warnings.size >= MAX_WARNINGS_PER_STORE) return;
    warningsByStore.set(store, warnings.add(message));
    const fields = typeof place === 'string' ? { queue: place } : { space: fromUtf8(place) };
    warn(store.env, { code: 'schema-surprise', message, fields });
  };
  return reporting.encode(value, report, () => store.env.clock.wallMs());
}
