// The records that a transaction has read through a schema. Writing one back keeps the fields that the schema does not know.
import { equalBytes, quote } from '@distrokv/base';
import { keepUnknownFields } from '../codecs/unknown-fields/index.ts';
import { mapKeyOf } from '../key-range.ts';
import type { Put } from './commit.ts';
import type { Namespace } from './namespace.ts';

export class ValuesRead {
  /** By `mapKeyOf` of the key: its bytes, and what the function has received for them. */
  readonly #records = new Map<string, { readonly bytes: Uint8Array; readonly received: unknown }>();

  note(key: Uint8Array, bytes: Uint8Array, received?: unknown): void {
    this.#records.set(mapKeyOf(key), { bytes, received });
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
    const value = keepUnknownFields(ns.values, stored, { given, encoded: put.value });

    // Such a write has no purpose but to remove those fields, which may be secret, and it must not seem to have done so.
    const isWrittenBack = value !== put.value && given === record.received && put.expiry === 'keep';
    if (isWrittenBack && equalBytes(value, unchanged(ns, stored)))
      throw new TypeError(
        `set: writing ${quote(key)} back unchanged would keep the fields that its schema does not know; ` +
          'set a field to undefined to remove it, call tx.delete(key) before tx.set to replace the record, or leave out the write',
      );
    this.note(key, value);
    return { ...put, value };
  }
}

/** Returns what is stored if a record is written back as it was read. */
function unchanged<V, K>(ns: Namespace<V, K>, stored: Pick<Put, 'key' | 'value'>): Uint8Array {
  const given = ns.decodeValue({ ...stored, modRevision: 0 });
  return keepUnknownFields(ns.values, stored, { given, encoded: ns.encodeValue(given) });
}
