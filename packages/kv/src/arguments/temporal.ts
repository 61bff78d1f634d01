// Recognizes the values of Temporal by their tag, so that those of a polyfill or of another realm count too.

/** A `Temporal.Instant`. This type needs no `lib` setting, and fits a polyfill too. */
export type TemporalInstant = {
  readonly [Symbol.toStringTag]: 'Temporal.Instant';
  readonly epochMilliseconds: number;
  readonly epochNanoseconds: bigint;
  toString(): string;
};

/** A `Temporal.Duration`. This type needs no `lib` setting, and fits a polyfill too. */
export type TemporalDuration = {
  readonly [Symbol.toStringTag]: 'Temporal.Duration';
  readonly years: number;
  readonly months: number;
  readonly weeks: number;
  readonly sign: number;
  total(unit: 'milliseconds'): number;
  toString(): string;
};

/** Any value of Temporal. */
export type TemporalValue = { readonly [Symbol.toStringTag]: `Temporal.${string}` };

/** Returns a name such as `Temporal.PlainDate`, or undefined for a value that is not Temporal's. */
export function temporalTypeOf(value: unknown): string | undefined {
  if (typeof value !== 'object' || value === null) return undefined;
  const tag: unknown = Reflect.get(value, Symbol.toStringTag);
  return typeof tag === 'string' && tag.startsWith('Temporal.') && tag !== 'Temporal.Now' ? tag : undefined;
}

const DURATION_FIELDS = ['years', 'months', 'weeks', 'days', 'hours', 'minutes', 'seconds', 'milliseconds', 'microseconds', 'nanoseconds'];

/** Returns the whole state of a value: its text, or the fields of a duration, whose text turns 1500 milliseconds into 1.5 seconds. */
export function temporalParts(value: object): readonly (string | number)[] {
  if (temporalTypeOf(value) === 'Temporal.Duration') return DURATION_FIELDS.map((name) => Reflect.get(value, name) as number);
  return [(value as { toJSON(): string }).toJSON()];
}

type TemporalClass = { new (...fields: unknown[]): unknown; from(text: unknown, options?: object): unknown };
declare const Temporal: Readonly<Record<string, TemporalClass>>;

/** The inverse of `temporalParts`. */
export function temporalFrom(type: string, parts: readonly unknown[]): unknown {
  const Class = Temporal[type.slice('Temporal.'.length)] as TemporalClass;
  if (type === 'Temporal.Duration') return new Class(...parts);
  try {
    return Class.from(parts[0]);
  } catch (error) {
    if (type !== 'Temporal.ZonedDateTime') throw error;
    // The zone's rules have changed, so keep the instant. This is not the first choice, because the text rounds an offset to minutes.
    return Class.from(parts[0], { offset: 'use' });
  }
}

/** For each type, the expression that turns it into an instant. A time of day, or a day without a year, has none. */
const TO_INSTANT: Readonly<Record<string, string>> = {
  'Temporal.ZonedDateTime': 'toInstant()',
  'Temporal.PlainDateTime': 'toZonedDateTime(timeZone).toInstant()',
  'Temporal.PlainDate': 'toZonedDateTime(timeZone).toInstant()',
  'Temporal.PlainYearMonth': 'toPlainDate({ day: 1 }).toZonedDateTime(timeZone).toInstant()',
};

/** Returns the error for a value of `type` where a point in time is expected. */
export function notAnInstant(label: string, type: string): TypeError {
  const conversion = TO_INSTANT[type];
  const remedy = conversion === undefined ? 'combine it with a date and a time zone, and pass that toInstant()' : `pass its ${conversion}`;
  return new TypeError(`${label}: expected a Date or a Temporal.Instant, got a ${type}; ${remedy}`);
}

/** Returns the error for a Temporal value in a key that cannot hold it. */
export function notAKeyPart(type: string): TypeError {
  const conversions: Readonly<Record<string, string>> = {
    'Temporal.Instant': 'epochNanoseconds',
    'Temporal.ZonedDateTime': 'epochNanoseconds, or in an index its toInstant()',
    'Temporal.Duration': "total('milliseconds')",
  };
  return new TypeError(`a ${type} cannot be a part of this key; pass its ${conversions[type] ?? 'toString()'}`);
}
