// Tracks the records that a transaction has read through a schema, so that its writes keep their *unknown fields*: stored fields
// that the schema drops, and that another release of the application may need (codecs/unknown-fields/index.ts). A record that is
// written back keeps its unknown fields, and an object that is moved to another record takes its own along.
//
// Usually no record has such fields, and every write is stored as it is. The bookkeeping is therefore deferred until a record
// turns out to have some, or a second codec is used. A read at once examines only the decoded value, because the caller may
// modify it afterward.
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
  /** The value as the caller received it. It is undefined if the record has no field that `codec` does not know. */
  readonly received: Received | undefined;
}

export class ValuesRead {
  /** The latest version of each record, by `mapKeyOf` of the key. */
  readonly #records = new Map<string, Version>();
  /** For each object that a read has handed out, the version that it was a part of. */
  readonly #origins = new Map<object, Version>();
  /** The records that were read and then deleted, by `mapKeyOf` of the key. */
  readonly #deleted = new Set<string>();
  #hasUnknownFields = false;
  /** The codec of the first read. */
  #codec: object | undefined;
  /** The deferred updates of the maps and flags above, in order. It is undefined once updates are applied immediately. */
  #deferred: (() => void)[] | undefined = [];

  /** Records a read. It must be called before the caller gets `decoded`, the value of `bytes`. */
  note<V, K>({ values: codec }: Namespace<V, K>, key: Uint8Array, bytes: Uint8Array, decoded: V): void {
    const received = receive(codec, bytes, decoded);
    const objects = Given.objectsIn(decoded);
    this.#codec ??= codec;
    if (received !== undefined || codec !== this.#codec) this.#catchUp();
    this.#apply(() => {
      const id = mapKeyOf(key);
      const earlier = this.#records.get(id);
      // A second read of an unchanged record shares the version of the first. `receiveAgain` adds the new objects to that
      // version.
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
    const isSameCodec = record?.codec === codec;
    const isForeign = (object: object): boolean => this.#isForeignTo(record, object);
    const change = { given, encoded: put.value, received: isSameCodec ? record.received : undefined, isForeign };
    // The stored record is needed unless this codec is known to have seen all of its fields.
    const changed = isSameCodec && record.received === undefined ? undefined : record?.stored;
    const value = keepUnknownFields(codec, changed, change, this.#sourcesOf(given, key, codec, isForeign));
    if (record === undefined) return value === put.value ? put : { ...put, value };

    // A record that is written back unchanged, with its TTL kept, can only be meant to remove its unknown fields. They may be
    // secret, so the write throws instead of silently keeping them.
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

  /** Applies the deferred updates, and stops deferring. */
  #catchUp(): void {
    for (const change of this.#deferred ?? []) change();
    this.#deferred = undefined;
  }

  /** Whether the caller has received `object` as a part of a record other than `version`. */
  #isForeignTo(version: Version | undefined, object: object): boolean {
    const origin = this.#origins.get(object);
    if (origin === undefined || origin === version || version?.received?.parts.has(object) === true) return false;
    // The object is not foreign if it comes from a read of the same key through another codec.
    return version === undefined || origin.codec === version.codec || !equalBytes(origin.stored.key, version.stored.key);
  }

  /**
   * Returns the other records from which `given` has taken objects, and whose unknown fields may come along. Fields do not move
   * to a space with another codec, whose schema may be there to keep them out.
   */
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
