// Requests with extreme but legal values, generated from the .proto files so that a new field or method is covered
// without a change here.
import { type Random, concatBytes, utf8 } from '@distrokv/base';
import type { Method } from '@distrokv/proto';
import { type Field, type MessageSchema, methodSchema } from '../http/gateway/schema.ts';

/** Ordinary values refer to these, which the test creates first. */
export const EXISTING = { name: 'n', keys: ['a', 'b', 'c'], lease: 1n } as const;

/** Longer than a key of the storage engine, and shorter than the default request limit. */
const OVERSIZED_BYTES = 1_100_000;
const LONGEST_KEY_BYTES = (1 << 20) - 64;
const LONGEST_NAME_BYTES = 32_768;
const MANY = 100;

/** A varint, or the contents of a length-delimited field. */
type Value = bigint | Uint8Array;

export interface ExtremeRequest<Request> {
  /** Names the field that has an extreme value, and that value. */
  readonly label: string;
  readonly request: Request;
  readonly byteLength: number;
}

/**
 * One request for each extreme value of each field that the request can hold, at any depth. `random` picks the values
 * of the other fields.
 */
export function* extremeRequests<Request>(method: Method<Request, unknown>, random: Random): Generator<ExtremeRequest<Request>> {
  const schema = methodSchema(method.path).request;
  for (const path of pathsIn(schema, new Set(), random)) {
    for (const values of extremesOf(path.at(-1) as Field, random)) {
      const bytes = messageOf(schema, path, values, random);
      const [first] = values;
      const shown = values.length !== 1 ? `${values.length} values` : typeof first === 'bigint' ? first : `${first?.length} bytes`;
      const label = `${method.path} ${path.map(({ name }) => name).join('.')} = ${shown}`;
      yield { label, request: method.request.decode(bytes), byteLength: bytes.length };
    }
  }
}

/** One path to each field; where several lead to it, `random` picks. */
function* pathsIn(schema: MessageSchema, seen: Set<Field>, random: Random): Generator<readonly Field[]> {
  const fields = [...schema.fields.values()].map((field) => ({ field, order: random.float() })).sort((a, b) => a.order - b.order);
  for (const { field } of fields) {
    if (seen.has(field)) continue;
    seen.add(field);
    yield [field];
    if (field.message) for (const rest of pathsIn(field.message, seen, random)) yield [field, ...rest];
  }
}

/** Each element lists the values that the field holds in one request: none, one, or many. */
function extremesOf(field: Field, random: Random): (readonly Value[])[] {
  const many = field.isRepeated ? [Array.from({ length: MANY }, () => ordinary(field, random))] : [];
  return [[], ...extremeValues(field, random).map((value) => [value]), ...many];
}

function extremeValues(field: Field, random: Random): Value[] {
  switch (field.kind) {
    case 'bool':
      return [1n];
    case 'enum':
      return [...[...(field.values?.names.keys() ?? [])].map(BigInt), -(2n ** 31n), 2n ** 31n - 1n];
    case 'int32':
    case 'uint32':
      return [1n, -1n, 2n ** 31n - 1n];
    case 'int64':
    case 'uint64':
      // 9e9 is the longest TTL.
      return [1n, -1n, 9_000_000_000n, 2n ** 53n, 2n ** 63n - 1n, -(2n ** 63n)];
    case 'bytes':
      return [Uint8Array.of(0), Uint8Array.of(0xff), ...longBytes(random)];
    case 'string':
      if (isUrl(field)) return [4000, OVERSIZED_BYTES].map((bytes) => utf8(`http://${String(random.uint32()).padEnd(bytes, 'h')}:1`));
      return ['\0', '\uFEFF/\u{10FFFF}', ...[72, LONGEST_NAME_BYTES, OVERSIZED_BYTES].map((bytes) => 'x'.repeat(bytes))].map(utf8);
    case 'message':
      return [new Uint8Array(0)];
  }
}

/** Every member stores these and compacts them again and again, so one seed gives them to some fields only. */
function longBytes(random: Random): Uint8Array[] {
  const lengths = [70_000, ...[LONGEST_KEY_BYTES, OVERSIZED_BYTES].filter(() => random.chance(0.2))];
  return lengths.map((bytes) => Buffer.alloc(bytes, 'k'));
}

export function pick<T>(random: Random, items: readonly T[]): T {
  return items[random.below(items.length)] as T;
}

const isUrl = ({ name }: Field): boolean => name.endsWith('URLs');

/** A value with which the request is likely to get past validation, and to change something. */
function ordinary(field: Field, random: Random): Value {
  const { kind, name, message } = field;
  if (message) return messageOf(message, [], [], random);
  if (kind === 'string') return utf8(isUrl(field) ? `http://h${random.uint32()}:1` : EXISTING.name);
  if (kind === 'bytes') return utf8(name === 'range_end' ? pick(random, ['', 'c']) : pick(random, EXISTING.keys));
  if (name === 'lease') return pick(random, [0n, EXISTING.lease]);
  if (name === 'TTL') return 1_000_000n;
  if (name === 'prev_kv') return BigInt(random.below(2));
  return name === 'isLearner' ? 1n : 0n;
}

/** Encodes a message in which the field at the end of `path` holds `values`, and other fields have ordinary values. */
function messageOf(schema: MessageSchema, [next, ...rest]: readonly Field[], values: readonly Value[], random: Random): Uint8Array {
  const parts: Uint8Array[] = [];
  const oneofs = new Set([next?.oneof]);
  for (const field of schema.fields.values()) {
    if (field === next) {
      const held = field.message && rest.length > 0 ? [messageOf(field.message, rest, values, random)] : values;
      parts.push(...held.map((value) => encodeField(field, value)));
    } else if (
      !(field.isRepeated && field.message) &&
      !isExcludedBy(field, next) &&
      (field.oneof === undefined || !oneofs.has(field.oneof))
    ) {
      oneofs.add(field.oneof);
      parts.push(encodeField(field, ordinary(field, random)));
    }
  }
  return concatBytes(parts);
}

/**
 * `ignore_value` requires that there is no `value`, and `ignore_lease` no `lease`. A `password` replaces a
 * `hashedPassword`. Only one `kind` of key change has a `value`.
 */
function isExcludedBy({ name }: Field, other: Field | undefined): boolean {
  return (
    other?.name === `ignore_${name}` ||
    (other?.name === 'kind' && name === 'value') ||
    (other?.name === 'hashedPassword' && name === 'password')
  );
}

function encodeField({ number }: Field, value: Value): Uint8Array {
  if (typeof value === 'bigint') return concatBytes([varint(BigInt(number << 3)), varint(value)]);
  return concatBytes([varint(BigInt((number << 3) | 2)), varint(BigInt(value.length)), value]);
}

function varint(value: bigint): Uint8Array {
  const bytes: number[] = [];
  let rest = BigInt.asUintN(64, value);
  for (; rest >= 0x80n; rest >>= 7n) bytes.push(Number(rest & 0x7fn) | 0x80);
  return Uint8Array.from([...bytes, Number(rest)]);
}
