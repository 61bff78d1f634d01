// Blocking scans of a keyspace, for loading state and for offline tools.
import type { Entry, Keyspace } from '@distrokv/lsm';
import { RecordHead, decodeRecord } from './record.ts';

/** The value that a record should have, or undefined if it should not exist. */
export type Correction = readonly [keyspace: Keyspace, key: Uint8Array, value: Uint8Array | undefined];

/**
 * A check of derived records. It yields each correction, which must be written before the check continues, and pauses
 * like `Steps` in between.
 */
export type Check = Iterable<Correction | Promise<unknown> | undefined>;

/** Yields a copy of each record whose key starts with `prefix`. Writes during the scan do not affect it. */
export function* scan(keyspace: Keyspace, prefix?: Uint8Array): Generator<Entry, void, undefined> {
  const records = keyspace.iterator(prefix && { prefix });
  try {
    while (records.next()) yield records.copy();
  } finally {
    records.close();
  }
}

/** Yields each live key with its lease, without reading separated values. The key is borrowed. */
export function* scanLeases(kv: Keyspace): Generator<readonly [key: Uint8Array, lease: bigint], void, undefined> {
  const keys = kv.iterator({ keysOnly: true });
  const head = new RecordHead();
  try {
    while (keys.next()) {
      const { valuePrefix } = keys;
      head.read(valuePrefix, 0, valuePrefix.length);
      yield [keys.key, head.lease];
    }
  } finally {
    keys.close();
  }
}

/** Returns undefined if the key does not exist. */
export function leaseOf(kv: Keyspace, key: Uint8Array): bigint | undefined {
  const found = kv.prefixes.getEntrySync(key);
  return found && decodeRecord(found.value).lease;
}
