// What the users of SQLite or Redis would write themselves, on top of that store's reads and writes of text or bytes.
import v8 from 'node:v8';

export function handMade({ read, readBytes = read, write, writeMany, touch }) {
  const same = (value) => value;
  const codecs = {
    bytes: () => ({ encode: same, decode: same, load: readBytes }),
    cbor: () => ({ encode: v8.serialize, decode: v8.deserialize, load: readBytes }),
    strict: (schema) => ({
      encode: (value) => JSON.stringify(schema.parse(value)),
      decode: (text) => schema.parse(JSON.parse(text)),
      load: read,
    }),
  };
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
    keyv: () => ({ get: read, set: (k, text) => write(k, text), delete() {}, clear() {} }),
    unstorage: () => ({ getItem: read, setItem: (k, text) => write(k, text) }),
  };
}
