// CRC-32C (Castagnoli), which etcd uses for snapshot and KV hashes. DistroKV's own files use the IEEE CRC-32 from
// `@distrokv/base`.

const table = Int32Array.from({ length: 256 }, (_, n) => {
  let c = n;
  for (let k = 0; k < 8; k++) c = c & 1 ? 0x82f63b78 ^ (c >>> 1) : c >>> 1;
  return c;
});

/** Returns the unsigned CRC-32C of `bytes`. To hash incrementally, pass the previous result as `seed`. */
export function crc32c(bytes: Uint8Array, seed = 0): number {
  let c = ~seed;
  for (let i = 0; i < bytes.length; i++) c = (table[(c ^ (bytes[i] as number)) & 0xff] as number) ^ (c >>> 8);
  return ~c >>> 0;
}
