// The JSON that `records` reads in its bounds, and prints for keys and values.
import { fromUtf8Strict, messageOf } from '@distrokv/base';
import { type TuplePart, timeMsOf } from '@distrokv/kv';
import { usage } from '../errors.ts';
import { tryParseInstant } from '../instant.ts';

export type CodecName = 'json' | 'cbor' | 'text' | 'bytes';

/** Returns the function that turns a stored value into one line of JSON. It throws for a value in another format. */
export async function printerOf(codec: CodecName): Promise<(value: Uint8Array) => string> {
  if (codec === 'json') return checkedJson;
  if (codec === 'bytes') return toJson;
  if (codec === 'text') return (value) => toJson(fromUtf8Strict(value));
  const cbor = (await import('@distrokv/kv/cbor')).cbor();
  return (value) => toJson(cbor.decode(value) ?? null);
}

/** The text is passed on, so that its numbers keep all their digits. A line break in valid JSON is only white space. */
function checkedJson(value: Uint8Array): string {
  const text = fromUtf8Strict(value);
  JSON.parse(text);
  return text.replaceAll(/[\r\n]/g, ' ');
}

/** Also prints what `JSON.stringify` would refuse, or turn into `{}` or `null`. */
export function toJson(root: unknown): string {
  return JSON.stringify(root, function (this: Record<string, unknown>, name, value: unknown) {
    // The `toJSON` of a Buffer has already replaced it in `value`.
    const original = this[name];
    if (original instanceof Uint8Array) return { base64: Buffer.from(original).toString('base64') };
    if (typeof value === 'bigint') return (JSON as JSON & { rawJSON(text: string): unknown }).rawJSON(String(value));
    if (value instanceof Map || value instanceof Set || ArrayBuffer.isView(value)) return [...(value as Iterable<unknown>)];
    if (value instanceof Error) return Object.assign({ name: value.name, message: value.message, cause: value.cause }, value);
    return value instanceof RegExp || (typeof value === 'number' && !Number.isFinite(value)) ? String(value) : value;
  });
}

export function parseBound(flag: string, text: string): TuplePart | TuplePart[] {
  try {
    const bound: unknown = JSON.parse(text);
    return Array.isArray(bound) ? bound.map(parsePart) : parsePart(bound);
  } catch (error) {
    throw usage(`--${flag} takes a key as JSON, such as '"ada"' or '["north",7]': ${messageOf(error)}`);
  }
}

function parsePart(part: unknown): TuplePart {
  if (typeof part !== 'object') return part as TuplePart;
  const [[type, text] = [], other] = Object.entries(part ?? {}) as [string, unknown][];
  if (other === undefined && typeof text === 'string') {
    if (type === 'bigint' && /^-?\d+$/.test(text)) return BigInt(text);
    const instant = type === 'date' ? tryParseInstant(text) : undefined;
    if (instant !== undefined) return timeMsOf(instant);
    if (type === 'base64' && Buffer.from(text, 'base64').toString('base64') === text) return Buffer.from(text, 'base64');
  }
  throw new TypeError('a part must be a string, a number, a boolean, {"date":"2030-01-31T00:00Z"}, {"bigint":"5"} or {"base64":"AQI="}');
}
