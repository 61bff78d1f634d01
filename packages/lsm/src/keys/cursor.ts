// Defines the engine's sort order and `Cursor`, the internal iterator interface of every sorted source.
//
// An entry maps (keyspace, user key, version) to a value or a tombstone. Its *internal key* is the one-byte keyspace id
// followed by the user key; unlike in LevelDB, it does not include the version. Entries are ordered bytewise by
// internal key, then by version, newest first. The newest version ≤ `at` of a key is therefore the first entry at or
// after (internal key, at), and one seek serves any read.

/** Sorts before every real version, so a seek to (key, NEWEST) finds the key's first entry. */
export const NEWEST: number = Number.MAX_SAFE_INTEGER;

/**
 * Reference-counted memory. `hold` takes a reference and `release` releases it. The memory is not reused while a
 * reference exists.
 */
export interface RefCounted {
  hold(): void;
  release(): void;
}

/** The stored form of an entry's value. */
export interface StoredValue {
  readonly tombstone: boolean;
  /** Whether the value is in a value file, so that the bytes below are its handle (table/value-format.ts). */
  readonly separated: boolean;
  /** The value: `valueBytes[valueStart, valueEnd)`; empty for a tombstone. */
  readonly valueBytes: Uint8Array;
  readonly valueStart: number;
  readonly valueEnd: number;
}

/**
 * A position in a sorted source of entries.
 *
 * Scans and compactions read the fields for every entry, so they are plain properties that describe byte ranges, not
 * getters or views. They are valid until the cursor moves, and meaningless while `valid` is false. To use `valueBytes`
 * for longer, hold `owner` if it is defined.
 */
export interface Cursor extends StoredValue {
  readonly valid: boolean;
  /** The internal key: `keyBytes[keyStart, keyEnd)`. */
  readonly keyBytes: Uint8Array;
  readonly keyStart: number;
  readonly keyEnd: number;
  readonly version: number;
  /**
   * The cache entry that owns `valueBytes`, if that memory can be recycled. The cursor holds a reference until it moves
   * on.
   */
  readonly owner?: RefCounted | undefined;
  /** Moves to the first entry at or after (key, version). */
  seek(key: Uint8Array, version: number): void;
  /** Moves to the last entry before (key, version). */
  seekBefore(key: Uint8Array, version: number): void;
  /** `next` and `prev` may be called only while `valid` is true. */
  next(): void;
  prev(): void;
  /**
   * Moves forward over older versions of the current key, as far as that needs no comparison and no read. The cursor
   * stays on the same key. Returns the number of entries that it moved.
   */
  skipVersions?(): number;
}

/** The entry that a cursor is on. */
export type CursorEntry = Omit<Cursor, 'valid' | 'seek' | 'seekBefore' | 'next' | 'prev' | 'skipVersions'>;
