// A checksum of every version of every key that a client can read. Unlike the hash behind HashKV, which takes a scan, it
// is kept up to date: it is a sum, so a change adds a term, and a compaction subtracts the terms that it has ended.
import { equalBytes } from '@distrokv/base';
import type { KeyValue, Keyspace } from '@distrokv/lsm';
import { hashOf } from '../hash/store-hash.ts';
import { StepWork, type Steps } from '../steps.ts';

export class VersionSum {
  #sum = 0;
  /** The oldest readable revision. */
  #oldest: number;
  /** For each later revision, the sum of the terms that a compaction at that revision removes. */
  readonly #ended: (number | undefined)[];

  /** Scans the keyspace, which must not change meanwhile. */
  static *of(kv: Keyspace, oldest: number, newest: number): Steps<VersionSum> {
    const [sum, work] = [new VersionSum(oldest, newest), new StepWork()];
    const versions = kv.allVersions({ from: oldest });
    try {
      let newer: { readonly key: Uint8Array; readonly version: number } | undefined;
      while (versions.next()) {
        const { key, version, value } = versions;
        const term = sum.#add(key, version, value);
        if (value && newer && equalBytes(newer.key, key)) sum.#end(term, newer.version);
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
    this.#ended = Array.from({ length: newest - oldest }, () => 0);
  }

  get value(): number {
    return this.#sum >>> 0;
  }

  /** Adds the change of a key at revision `at`. Its record is undefined for a deletion. */
  change(key: Uint8Array, at: number, record: Uint8Array | undefined, former: KeyValue | undefined): void {
    if (former) this.#end(hashOf(key, former.version, former.value, 0), at);
    this.#add(key, at, record);
  }

  compact(oldest: number): void {
    for (const terms of this.#ended.splice(0, oldest - this.#oldest)) this.#sum = (this.#sum - (terms ?? 0)) | 0;
    this.#oldest = oldest;
  }

  #add(key: Uint8Array, at: number, record: Uint8Array | undefined): number {
    const term = hashOf(key, at, record, 0);
    this.#sum = (this.#sum + term) | 0;
    // Versions of etcd disagree on whether a deletion outlives a compaction at its own revision. Here it does not.
    if (record === undefined) this.#end(term, at);
    return term;
  }

  #end(term: number, at: number): void {
    const index = at - this.#oldest - 1;
    this.#ended[index] = ((this.#ended[index] ?? 0) + term) | 0;
  }
}
