// A checksum of every version of every key that a client can read. The hash behind HashKV takes a scan, whereas this one
// is kept up to date, which works because it is the sum of one hash per version, modulo 2³²:
//
// 1. A write adds the hash of the new version.
// 2. The version that it replaces stays readable until the history is compacted at the revision of that write. Its hash is
//    therefore filed under that revision.
// 3. A compaction subtracts what is filed under the revisions that it passes, and so reads no data.
//
// The invariant is that the sum equals that of a fresh scan (`VersionSum.of`), whenever and in whatever steps the history
// has been compacted.
import { equalBytes } from '@distrokv/base';
import type { KeyValue, Keyspace } from '@distrokv/lsm';
import { hashOf } from '../hash/store-hash.ts';
import { StepWork, type Steps } from '../steps.ts';

export class VersionSum {
  #sum = 0;
  /** The oldest readable revision. */
  #oldest: number;
  /** For each later revision, the sum of the hashes of the versions that a compaction at that revision discards. */
  readonly #discardedAt: (number | undefined)[];

  /** Scans the keyspace, which must not change meanwhile. */
  static *of(kv: Keyspace, oldest: number, newest: number): Steps<VersionSum> {
    const sum = new VersionSum(oldest, newest);
    const work = new StepWork();
    const versions = kv.allVersions({ from: oldest });
    try {
      let newer: { readonly key: Uint8Array; readonly version: number } | undefined;
      while (versions.next()) {
        const { key, version, value } = versions;
        const hash = sum.#add(key, version, value);
        // The versions of a key come newest first, so the one before has replaced this one. `#add` has filed a deletion.
        if (value && newer && equalBytes(newer.key, key)) sum.#discardAt(hash, newer.version);
        newer = { key: Buffer.from(key), version };
        if (work.add(value?.length ?? 0)) yield;
      }
    } finally {
      versions.close();
    }
    return sum;
  }

  private constructor(oldest: number, newest: number) {
    this.#oldest = oldest;
    this.#discardedAt = Array.from({ length: newest - oldest }, () => 0);
  }

  get value(): number {
    return this.#sum >>> 0;
  }

  /** Adds the change of a key at revision `at`. Its record is undefined for a deletion. */
  change(key: Uint8Array, at: number, record: Uint8Array | undefined, former: KeyValue | undefined): void {
    if (former) this.#discardAt(hashOf(key, former.version, former.value, 0), at);
    this.#add(key, at, record);
  }

  compact(oldest: number): void {
    for (const hashes of this.#discardedAt.splice(0, oldest - this.#oldest)) this.#sum = (this.#sum - (hashes ?? 0)) | 0;
    this.#oldest = oldest;
  }

  #add(key: Uint8Array, at: number, record: Uint8Array | undefined): number {
    const hash = hashOf(key, at, record, 0);
    this.#sum = (this.#sum + hash) | 0;
    // Versions of etcd disagree on whether a deletion outlives a compaction at its own revision. Here it does not.
    if (record === undefined) this.#discardAt(hash, at);
    return hash;
  }

  #discardAt(hash: number, at: number): void {
    const index = at - this.#oldest - 1;
    this.#discardedAt[index] = ((this.#discardedAt[index] ?? 0) + hash) | 0;
  }
}
