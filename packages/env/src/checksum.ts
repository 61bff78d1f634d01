// The CRC-32 that every file format uses.
//
// A call into zlib has about 200 ns of overhead but then runs four times as fast as the table-driven implementation in
// `base`. Measured on Node 20 and 24, the break-even point is between 130 and 200 bytes.
import { crc32Pure } from '@distrokv/base';
import { nodeZlib } from './node/builtin.ts';

const NATIVE_MIN_BYTES = 200;
/** zlib's implementation, loaded when the first long input arrives. */
let crc32Native: ReturnType<typeof nodeZlib>['crc32'] | undefined;

/**
 * Returns the unsigned CRC-32 (IEEE, as in zlib) of `bytes[start, end)`. To continue a checksum, pass the CRC of the
 * preceding bytes as `seed`, signed or unsigned.
 */
export function crc32(bytes: Uint8Array, seed = 0, start = 0, end: number = bytes.length): number {
  if (end - start < NATIVE_MIN_BYTES) return crc32Pure(bytes, seed, start, end);
  crc32Native ??= nodeZlib().crc32;
  return crc32Native(start === 0 && end === bytes.length ? bytes : bytes.subarray(start, end), seed >>> 0);
}
