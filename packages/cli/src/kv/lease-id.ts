// Parses and formats lease IDs, which users see as up to 16 hexadecimal digits.
import { usage } from '../errors.ts';

/** Returns the ID as a signed 64-bit integer, as in the API. Throws CommandError `usage`. */
export function parseLeaseId(text: string): bigint {
  if (!/^(0x)?[0-9a-fA-F]{1,16}$/.test(text)) throw usage(`invalid lease ID ${JSON.stringify(text)}: expected up to 16 hexadecimal digits`);
  return BigInt.asIntN(64, BigInt(text.startsWith('0x') ? text : `0x${text}`));
}

/** Formats the ID as etcdctl does: unsigned, and padded to 16 digits. */
export function formatLeaseId(id: bigint): string {
  return BigInt.asUintN(64, id).toString(16).padStart(16, '0');
}
