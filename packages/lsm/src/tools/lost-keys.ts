// Collects the keys whose values a repair cannot read, and determines which of those values were still current.
import { EMPTY, compareBytes } from '@distrokv/base';
import { type Cursor, NEWEST } from '../keys/cursor.ts';
import type { RangeTombstone } from '../keys/range-tombstones.ts';
import type { ManifestState } from '../log/manifest.ts';

/** A key whose newest value was lost. It is now absent, or has an older value. */
export interface LostKey {
  /** The name of the key's keyspace. */
  readonly keyspace: string;
  /** The key, without a keyspace prefix. */
  readonly key: Uint8Array;
  /** The version of the lost value. In a member's store, this is its revision. */
  readonly version: number;
}

/** `dropSuperseded` awaits `afterStep` once per this many entries. */
const ENTRIES_PER_STEP = 4096;

export class LostKeys {
  /** The highest lost version, by internal key. */
  readonly #versions = new Map<string, number>();

  add(entry: Cursor): void {
    const name = nameOf(entry);
    this.#versions.set(name, Math.max(entry.version, this.#versions.get(name) ?? 0));
  }

  /** Forgets the keys for which one of `sources` has a newer entry. */
  async dropSuperseded(sources: readonly Cursor[], afterStep: () => Promise<void>): Promise<void> {
    let entries = 0;
    for (const source of this.#versions.size > 0 ? sources : [])
      for (source.seek(EMPTY, NEWEST); source.valid; source.next()) {
        const name = nameOf(source);
        if (source.version > (this.#versions.get(name) ?? Infinity)) this.#versions.delete(name);
        if (++entries % ENTRIES_PER_STEP === 0) await afterStep();
      }
  }

  /** Returns the keys in order, except those that were deleted with a range or with their keyspace. */
  list({ keyspaces, dropped }: ManifestState, rangeDeletes: readonly RangeTombstone[]): LostKey[] {
    return [...this.#versions.keys()].sort().flatMap((name) => {
      const [key, version] = [Buffer.from(name, 'latin1'), this.#versions.get(name) as number];
      // An internal key is the keyspace's ID, in one byte, followed by the user key.
      const keyspace = keyspaces.get(key[0] as number);
      const hides = (range: RangeTombstone): boolean =>
        range.version > version && compareBytes(range.start, key) <= 0 && compareBytes(key, range.end) < 0;
      if (keyspace === undefined || dropped.has(keyspace.id) || rangeDeletes.some(hides)) return [];
      return [{ keyspace: keyspace.name, key: new Uint8Array(key.subarray(1)), version }];
    });
  }
}

/** Returns the entry's internal key as a string with one character per byte, which can key a Map and sorts like the bytes. */
function nameOf({ keyBytes, keyStart, keyEnd }: Cursor): string {
  return Buffer.from(keyBytes.buffer, keyBytes.byteOffset + keyStart, keyEnd - keyStart).toString('latin1');
}
