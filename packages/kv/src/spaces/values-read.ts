// The records that a transaction has read through a schema. Writing one back keeps the fields that the schema does not know.
import { equalBytes, quote } from '@distrokv/base';
import { Given } from '../codecs/unknown-fields/given.ts';
import { type Received, keepUnknownFields, receive, receiveEncoded } from '../codecs/unknown-fields/index.ts';
import { mapKeyOf } from '../key-range.ts';
import type { Put } from './commit.ts';
import type { Namespace } from './namespace.ts';

interface Read {
  readonly bytes: Uint8Array;
  readonly codec: object;
  /** Undefined if that codec knows all fields. */
  readonly received: Received | undefined;
  /** The value that the function has got. */
  readonly decoded?: unknown;
}

export class ValuesRead {
  /** By `mapKeyOf` of the key. */
  readonly #records = new Map<string, Read>();

  note<V, K>({ values: codec }: Namespace<V, K>, key: Uint8Array, bytes: Uint8Array, decoded: V): void {
    this.#records.set(mapKeyOf(key), { bytes, codec, received: receive(codec, bytes, decoded), decoded });
  }

  /** After a deletion, a write creates the record anew. */
  forget(key: Uint8Array): void {
    this.#records.delete(mapKeyOf(key));
  }

  /** Returns `put`, which encodes `given`, with the unknown fields of the record that it changes. */
  complete<V, K>(ns: Namespace<V, K>, put: Put, given: V): Put {
    const { key } = put;
    const record = this.#records.get(mapKeyOf(key));
    if (record === undefined) return put;
    const stored = { key, value: record.bytes };
    const codec = ns.values;
    const change = { given, encoded: put.value, received: record.codec === codec ? record.received : undefined };
    const value = record.codec === codec && record.received === undefined ? put.value : keepUnknownFields(codec, stored, change);

    // Such a write has no purpose but to remove those fields, which may be secret, and it must not seem to have done so.
    const isWrittenBack = value !== put.value && given === record.decoded && put.expiry === 'keep' && !Given.hasUndefined(given);
    if (isWrittenBack && equalBytes(value, unchanged(ns, stored)))
      throw new TypeError(
        `set: writing ${quote(key)} back unchanged would keep the fields that its schema does not know; ` +
          'set a field to undefined to remove it, call tx.delete(key) before tx.set to replace the record, or leave out the write',
      );
    const received = value === put.value ? undefined : receiveEncoded(codec, put.value, given);
    this.#records.set(mapKeyOf(key), { bytes: value, codec, received });
    return { ...put, value };
  }
}

/** Returns what is stored if a record is written back as it was read. */
function unchanged<V, K>(ns: Namespace<V, K>, stored: Pick<Put, 'key' | 'value'>): Uint8Array {
  const given = ns.decodeValue({ ...stored, modRevision: 0 });
  return keepUnknownFields(ns.values, stored, { given, encoded: ns.encodeValue(given), received: receive(ns.values, stored.value, given) });
}
