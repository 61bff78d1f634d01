// The generic output of most commands: a line of text for the `simple` format, and named values for the other formats.
import type { etcdserverpb } from '@distrokv/client';

export type RecordValue =
  | string
  | number
  | bigint
  | boolean
  | Uint8Array
  | readonly Uint8Array[]
  | readonly bigint[]
  | readonly string[]
  | Rows;

/** A list of records that have the same fields. */
export interface Rows {
  readonly rows: readonly (readonly RecordField[])[];
}

export interface RecordField {
  /** The name in etcdctl's `-w fields` output, which is also the table's column heading. */
  readonly name: string;
  /** The name in etcdctl's `-w json` output. */
  readonly json: string;
  readonly value: RecordValue;
  /** For an enum value, the name that `-w fields` prints instead of the number. */
  readonly enumName?: string;
}

export interface OutputRecord {
  /** The output of `-w simple`, including the final newline. */
  readonly text: string;
  readonly header: etcdserverpb.ResponseHeader | undefined;
  readonly fields: readonly RecordField[];
  /** Encodes the response for `-w protobuf`. Undefined if etcdctl does not support that format for the command. */
  readonly encode?: () => Uint8Array;
}

export function isList(value: unknown): value is readonly unknown[] {
  return Array.isArray(value);
}

export function isRows(value: RecordValue): value is Rows {
  return typeof value === 'object' && 'rows' in value;
}
