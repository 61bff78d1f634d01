// Formats the storage engine's internal keys for the text and HTML output of `lsm inspect`.
import { escapeBytes } from '../output/escape.ts';

/** Longer keys are truncated in the output. */
const MAX_KEY_BYTES = 24;

/** Formats an internal key, which is one byte of keyspace ID followed by the user key, as "ID/key". */
export function formatKey(key: Uint8Array): string {
  const userKey = escapeBytes(key.subarray(1, 1 + MAX_KEY_BYTES));
  return `${key[0]}/${userKey}${key.length > 1 + MAX_KEY_BYTES ? '…' : ''}`;
}
