// Describes which keys the lost blocks and tables of a repair may have held.
import type { ManifestState } from '../log/manifest.ts';

/** Keys that may have lost their newest value. They may now be absent, or have an older value. */
export interface LostRange {
  /** The name of the keys' keyspace. */
  readonly keyspace: string;
  /** The first key that may be affected. It is absent if the range begins with the keyspace. */
  readonly first?: Uint8Array;
  /** The last key that may be affected. It is absent if the range ends with the keyspace. */
  readonly last?: Uint8Array;
}

/**
 * The internal keys on both sides of lost data. They are inclusive, because a key's versions can span blocks. A missing bound
 * means that the gap is unbounded on that side.
 */
export interface Gap {
  readonly first?: Uint8Array | undefined;
  readonly last?: Uint8Array | undefined;
}

/** Splits the gaps by keyspace. An internal key is the keyspace's ID, in one byte, followed by the user key. */
export function lostRangesOf(gaps: readonly Gap[], { keyspaces, dropped }: ManifestState): LostRange[] {
  const live = [...keyspaces.values()].filter(({ id }) => !dropped.has(id));
  return gaps.flatMap(({ first, last }) =>
    live
      .filter(({ id }) => id >= (first?.[0] ?? 0) && id <= (last?.[0] ?? Infinity))
      .map(({ id, name }) => ({
        keyspace: name,
        ...(first?.[0] === id && { first: new Uint8Array(first.subarray(1)) }),
        ...(last?.[0] === id && { last: new Uint8Array(last.subarray(1)) }),
      })),
  );
}
