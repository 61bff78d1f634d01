// Compares the state hashes of members to find those that differ from the majority.
import type { MemberId } from '@distrokv/base';
import type { StateHash } from '../../consensus/peers/transport.ts';

export interface HashMajority {
  /** The hash that more than half of all members reported, if there is one. */
  readonly majority: StateHash | undefined;
  /**
   * The members that differ from the majority. If the hashes differ and there is no majority, it lists the members on
   * all sides.
   */
  readonly divergent: readonly MemberId[];
}

/** Compares key hashes. Two hashes are comparable only if they have the same compaction revision. */
export function findMajority(memberCount: number, hashes: ReadonlyMap<MemberId, StateHash>): HashMajority {
  const groups = new Map<string, MemberId[]>();
  for (const [member, { hash, compactRevision }] of hashes) {
    const key = `${compactRevision}/${hash}`;
    groups.set(key, [...(groups.get(key) ?? []), member]);
  }
  const [largest = []] = [...groups.values()].sort((a, b) => b.length - a.length);
  const found = largest[0] === undefined ? undefined : hashes.get(largest[0]);
  const isDivergent = ([, { hash, compactRevision }]: readonly [MemberId, StateHash]): boolean =>
    compactRevision === found?.compactRevision && hash !== found.hash;
  const divergent = [...hashes].filter(isDivergent).map(([member]) => member);
  if (2 * largest.length > memberCount) return { majority: found, divergent };
  return { majority: undefined, divergent: divergent.length > 0 ? [...largest, ...divergent] : [] };
}

/** Like `findMajority`, but compares `unversionedHash`, the digest of the replicated state. Members that report 0 have none. */
export function findUnversionedMajority(memberCount: number, hashes: ReadonlyMap<MemberId, StateHash>): HashMajority {
  const known = [...hashes].filter(([, { unversionedHash }]) => unversionedHash !== 0);
  const unversionedOnly = known.map(
    ([id, { unversionedHash }]) => [id, { hash: unversionedHash, compactRevision: 0, unversionedHash }] as const,
  );
  const { majority, divergent } = findMajority(memberCount, new Map(unversionedOnly));
  return { majority: known.map(([, hash]) => hash).find((hash) => hash.unversionedHash === majority?.unversionedHash), divergent };
}

export function unversionedHashDiffers(local: StateHash, majority: StateHash): boolean {
  return local.unversionedHash !== 0 && majority.unversionedHash !== 0 && local.unversionedHash !== majority.unversionedHash;
}
