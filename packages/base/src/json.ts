// Reading JSON that anyone may have edited.
import { fromUtf8 } from './bytes.ts';

/** Returns undefined if the bytes are not JSON. */
export function parseJson(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(fromUtf8(bytes));
  } catch {
    return undefined;
  }
}
