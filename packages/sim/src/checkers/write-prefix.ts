// The model of a store that may lose its latest writes in a power failure. What it has afterward must be its state at one
// revision, and that revision must include every write that was promised to be durable.
import { Violation } from '../violation.ts';

/** Every value is written only once in a run. */
export interface Write {
  readonly key: string;
  readonly value: string;
  readonly revision: number;
}

/**
 * The caller reports each write with `begin` and `acknowledge`, and each guarantee of durability with `promise`. After a restart,
 * `recover` checks that the store has a prefix of those writes, and the model continues from that prefix.
 */
export class WritePrefix {
  /** The writes that the store is known to have applied, and the time at which each was acknowledged. */
  #applied: (Write & { readonly atMs: number })[] = [];
  /** The key of each value whose write has not been acknowledged. */
  readonly #inDoubt = new Map<string, string>();
  #durableRevision = 0;

  begin(key: string, value: string): void {
    this.#inDoubt.set(value, key);
  }

  acknowledge(write: Write, atMs: number): void {
    this.#inDoubt.delete(write.value);
    this.#applied.push({ ...write, atMs });
  }

  /** Returns the highest revision that was acknowledged by `atMs`. */
  revisionAt(atMs: number = Infinity): number {
    return this.#applied.reduce((max, write) => (write.atMs <= atMs ? Math.max(max, write.revision) : max), 0);
  }

  /** Records a promise that the writes up to `revision` survive. */
  promise(revision: number): void {
    this.#durableRevision = Math.max(this.#durableRevision, revision);
  }

  /** Checks the keys after a start, which makes them durable. Returns the number of acknowledged writes that were lost. */
  recover(found: readonly Write[]): number {
    // A write whose value is in the store was applied, even if it was never acknowledged.
    for (const write of found) if (this.#inDoubt.get(write.value) === write.key) this.acknowledge(write, 0);
    const end = Math.max(0, ...found.map(({ revision }) => revision));
    if (end < this.#durableRevision)
      throw new Violation('durability', `the writes end at revision ${end}, but those up to ${this.#durableRevision} had to survive`);
    const kept = this.#applied.filter(({ revision }) => revision <= end).sort((a, b) => a.revision - b.revision);
    const expected = new Map(kept.map((write) => [write.key, write]));
    const actual = new Map(found.map((write) => [write.key, write]));
    for (const key of new Set([...expected.keys(), ...actual.keys()])) {
      const wanted = expected.get(key);
      const got = actual.get(key);
      if (wanted?.value !== got?.value || wanted?.revision !== got?.revision)
        throw new Violation(
          'durability',
          `as of revision ${end}, ${key} should be from revision ${wanted?.revision}, not ${got?.revision}`,
        );
    }
    const lost = this.#applied.length - kept.length;
    this.#applied = [...expected.values()];
    this.#inDoubt.clear();
    this.promise(end);
    return lost;
  }
}
