// The CBOR codec, which is the entry point `distrokv/cbor`. Nothing else imports it, so only its users load the library.
import { messageOf } from '@distrokv/base';
import { TAG_DATE_EPOCH, decode, encode } from 'cborg/extended';
import { dateAt } from '../date.ts';
import { type Codec, markEnclosed } from './codec.ts';
import { isOpaque, typeTag } from './json.ts';
import { type StandardSchemaV1, validatorOf } from './standard-schema.ts';

/**
 * Returns a codec for values with `Date`, `Map`, `Set`, `bigint` and bytes, in the standard format CBOR (RFC 8949). The type
 * is checked only at compile time. An instance of your own class is read as a plain object, and a `Buffer` as a `Uint8Array`.
 *
 * Writing a function, a symbol, a cycle, or a built-in object such as a promise or a `Blob` rejects with a `TypeError`. Reading
 * runs no code from the data.
 *
 * @example
 * ```ts
 * import { cbor } from 'distrokv/cbor';
 *
 * const orders = kv.space('orders/', cbor<{ placed: Date; cents: bigint; items: Map<string, number> }>());
 * await orders.set('1', { placed: new Date(), cents: 1250n, items: new Map([['tea', 2]]) });
 * ```
 */
export function cbor<T = unknown>(): Codec<T>;
/**
 * Returns a CBOR codec that validates every write and read with a synchronous Standard Schema, as `json` does.
 *
 * @throws `TypeError` if `schema` is not a Standard Schema.
 */
export function cbor<In, Out extends In>(schema: StandardSchemaV1<In, Out>): Codec<Out>;
export function cbor<T>(schema?: StandardSchemaV1<unknown, T>): Codec<T> {
  const checked = validatorOf('cbor', schema);
  const read = (bytes: Uint8Array): T => checked(decode(bytes, DECODING));
  return {
    encode: markEnclosed((value) => {
      const bytes = encodeOrThrow(value);
      // Validate the round-tripped value, so that the writer fails instead of a later reader.
      if (schema !== undefined) read(bytes);
      return bytes;
    }),
    decode: read,
  };
}

function encodeOrThrow(value: unknown): Uint8Array {
  // To a caller, it would look like a missing key.
  if (value === undefined) throw new TypeError('cbor: the value must not be undefined');
  try {
    return encode(value, ENCODING);
  } catch (cause) {
    throw new TypeError(`cbor: ${messageOf(cause)}`, { cause });
  }
}

const ENCODING = {
  typeEncoders: {
    /** The library would replace a lone surrogate. Null leaves the string to it. */
    string(text: string): null {
      if (/\p{Surrogate}/u.test(text)) throw new TypeError('a string contains a lone surrogate, which UTF-8 cannot encode');
      return null;
    },
    /** The library takes a built-in type that it does not know for a plain object, and would store `{}`. */
    Object(value: object): null {
      if (isOpaque(value)) throw new TypeError(`unsupported type: ${typeTag(value)}`);
      return null;
    },
  },
};

const DECODING = {
  tags: {
    /** A date is stored in fractional seconds. The library truncates them, which loses a millisecond of some dates. */
    [TAG_DATE_EPOCH](readContent: () => unknown): Date {
      const seconds = readContent();
      if (typeof seconds !== 'number') throw new TypeError('a date must be a number of seconds');
      const whole = Math.trunc(seconds);
      return dateAt(1000 * whole + Math.round(1000 * (seconds - whole)));
    },
  },
};
