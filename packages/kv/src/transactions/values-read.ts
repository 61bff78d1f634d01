// The records that a transaction has read through a schema. Writing one back keeps the fields that the schema does not know,
// and an object that is written under another key takes its own along.
//
// Usually no record has such fields, and every write is stored as it is. The bookkeeping is therefore put off until a record
// turns out to have some, or another codec comes into play. Only what the caller could change is looked at during a read.
import { equalBytes, quote } from '@distrokv/base';
import { Given } from '../codecs/unknown-fields/given.ts';
import { type Received, type Source, keepUnknownFields, receive, receiveAgain, receiveEncoded } from '../codecs/unknown-fields/index.ts';
import { mapKeyOf } from '../common/key-range.ts';
import type { Put } from '../spaces/commit.ts';
import type { Namespace } from '../spaces/namespace.ts';

/** A record as it was read, or as a write has left it. */
interface Version {
  readonly stored: Pick<Put, 'key' | 'value'>;
  readonly codec: object;
  /** Undefined if that codec knows all fields. */
  readonly received: Received | undefined;
}

export class ValuesRead {
  /** The latest version of each record, by `mapKeyOf` of the key. */
  readonly #records = new Map<string, Version>();
  /** For each object that a read has handed out, the version that it was a part of. */
  readonly #origins = new Map<object, Version>();
  readonly #deleted = new Set<string>();
  #hasUnknownFields = false;
  /** The codec of the first read. */
  #codec: object | undefined;
  /** The changes that the fields above still lack, in order. It is undefined once they are kept up to date. */
  #deferred: (() => void)[] | undefined = [];

  note<V, K>({ values: codec }: Namespace<V, K>, key: Uint8Array, bytes: Uint8Array, decoded: V): void {
    const received = receive(codec, bytes, decoded);
    const objects = Given.objectsIn(decoded);
    this.#codec ??= codec;
    if (received !== undefined || codec !== this.#codec) this.#catchUp();
    this.#apply(() => {
      const id = mapKeyOf(key);
      const earlier = this.#records.get(id);
      const isSame =
        earlier?.codec === codec && equalBytes(earlier.stored.value, bytes) && receiveAgain(earlier.received, received, decoded);
      const version = isSame ? earlier : { stored: { key, value: bytes }, codec, received };
      this.#records.set(id, version);
      for (const object of objects) this.#origins.set(object, version);
      this.#hasUnknownFields ||= received !== undefined;
    });
  }

  /** After a deletion, a write creates the record anew. */
  forget(key: Uint8Array): void {
    this.#apply(() => {
      if (this.#records.delete(mapKeyOf(key))) this.#deleted.add(mapKeyOf(key));
    });
  }

  /** Returns `put`, which encodes `given`, with the unknown fields of the record that it changes, and of the objects that it moves. */
  complete<V, K>(ns: Namespace<V, K>, put: Put, given: V): Put {
    const { key } = put;
    const codec = ns.values;
    if (this.#deferred !== undefined && codec === this.#codec) {
      this.#deferred.push(() => this.#replace({ stored: put, codec, received: undefined }));
      return put;
    }

    this.#catchUp();
    const record = this.#records.get(mapKeyOf(key));
    const isOwn = record?.codec === codec;
    const isForeign = (object: object): boolean => this.#isForeignTo(record, object);
    const change = { given, encoded: put.value, received: isOwn ? record.received : undefined, isForeign };
    const changed = isOwn && record.received === undefined ? undefined : record?.stored;
    const value = keepUnknownFields(codec, changed, change, this.#sourcesOf(given, key, codec, isForeign));
    if (record === undefined) return value === put.value ? put : { ...put, value };

    // Such a write has no purpose but to remove those fields, which may be secret, and it must not seem to have done so.
    const isWrittenBack =
      value !== put.value && this.#origins.get(given as object) === record && put.expiry === 'keep' && !Given.hasUndefined(given);
    if (isWrittenBack && equalBytes(value, unchanged(ns, record.stored)))
      throw new TypeError(
        `set: writing ${quote(key)} back unchanged would keep the fields that its schema does not know; ` +
          'set a field to undefined to remove it, call tx.delete(key) before tx.set to replace the record, or leave out the write',
      );
    const received = value === put.value ? undefined : receiveEncoded(codec, put.value, given);
    this.#replace({ stored: { key, value }, codec, received });
    return { ...put, value };
  }

  /** Notes a write, if its record has been read. */
  #replace(version: Version): void {
    const id = mapKeyOf(version.stored.key);
    if (this.#records.has(id)) this.#records.set(id, version);
  }

  #apply(change: () => void): void {
    if (this.#deferred === undefined) change();
    else this.#deferred.push(change);
  }

  #catchUp(): void {
    for (const change of this.#deferred ?? []) change();
    this.#deferred = undefined;
  }

  #isForeignTo(version: Version | undefined, object: object): boolean {
    const origin = this.#origins.get(object);
    if (origin === undefined || origin === version || version?.received?.parts.has(object) === true) return false;
    // Another codec has read the same record.
    return version === undefined || origin.codec === version.codec || !equalBytes(origin.stored.key, version.stored.key);
  }

  /** Fields do not go to a space with another codec, whose schema may be there to keep them out. */
  #sourcesOf(given: unknown, key: Uint8Array, codec: object, isForeign: (object: object) => boolean): Source[] {
    if (!this.#hasUnknownFields) return [];
    const origins = new Set(
      Given.objectsIn(given)
        .values()
        .filter(isForeign)
        .map((object) => this.#origins.get(object) as Version),
    );
    const isReplaced = ({ stored }: Version): boolean => equalBytes(stored.key, key) && this.#deleted.has(mapKeyOf(key));
    return [...origins]
      .filter((origin) => origin.codec === codec && origin.received !== undefined && !isReplaced(origin))
      .map((origin) => ({ stored: origin.stored, received: origin.received, isForeign: (object) => this.#isForeignTo(origin, object) }));
  }
}

/** Returns what is stored if a record is written back as it was read. */
function unchanged<V, K>(ns: Namespace<V, K>, stored: Pick<Put, 'key' | 'value'>): Uint8Array {
  const given = ns.decodeValue({ ...stored, modRevision: 0 });
  return keepUnknownFields(ns.values, stored, { given, encoded: ns.encodeValue(given), received: receive(ns.values, stored.value, given) });
}
