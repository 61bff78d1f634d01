// What the users of SQLite or Redis would write themselves, on top of that store's reads and writes of text or bytes.
import v8 from 'node:v8';

/** @import { Pairs, Store } from './types.js' */

/**
 * @param {object} store
 * @param {(key: string) => any} store.read
 * @param {(key: string) => any} [store.readBytes]
 * @param {(key: string, value: any) => unknown} store.write
 * @param {(pairs: Pairs) => unknown} store.writeMany
 * @param {(key: string) => unknown} store.touch
 * @returns {Partial<Store>}
 */
export function handMade({ read, readBytes = read, write, writeMany, touch }) {
  /** @param {unknown} value */
  const same = (value) => value;
  /** @type {Record<string, (schema: any) => { encode: (value: any) => any, decode: (stored: any) => any, load: typeof read }>} */
  const codecs = {
    bytes: () => ({ encode: same, decode: same, load: readBytes }),
    cbor: () => ({ encode: v8.serialize, decode: v8.deserialize, load: readBytes }),
    strict: (schema) => ({
      encode: (value) => JSON.stringify(schema.parse(value)),
      decode: (text) => schema.parse(JSON.parse(text)),
      load: read,
    }),
  };
  /** Drops the options that a library passes. @type {typeof write} */
  const writeText = (k, text) => write(k, text);
  return {
    space(codec, schema) {
      const { encode, decode, load } = codecs[codec](schema);
      return {
        get: async (k) => decode(await load(codec + k)),
        set: (k, value) => write(codec + k, encode(value)),
        setMany: (pairs) => writeMany(pairs.map(([k, value]) => [codec + k, encode(value)])),
      };
    },
    sessions: { get: async (k) => JSON.parse(await read(k)), set: (k, value) => write(k, JSON.stringify(value)), touch },
    keyv: () => ({ get: read, set: writeText, delete() {}, clear() {} }),
    unstorage: () => ({ getItem: read, setItem: writeText }),
  };
}
