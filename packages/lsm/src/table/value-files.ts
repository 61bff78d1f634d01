// The value files that a set of SSTables refers to.
//
// The manifest does not list value files. Each table's properties name the files that its handles point into, and how
// many bytes of each it refers to, so everything else follows from the tables:
//
// - A value file belongs to the store exactly as long as a table that refers to it does. It is durable before that
//   table is, and is deleted after the last such table.
// - Its garbage is its size minus the bytes that the current tables refer to. No value has two handles in one version
//   of the tree, because a compaction's inputs and outputs are swapped atomically.
import { assert } from '@distrokv/base';
import { corrupt } from '../errors.ts';
import { valueFileName } from '../file-names.ts';
import type { BlockCache } from './block-cache.ts';
import type { FilePool } from './file-pool.ts';
import type { TableProperties } from './table-format.ts';
import { ValueFile } from './value-file.ts';

interface Referrer {
  readonly properties: Pick<TableProperties, 'valueRefs'>;
}

export interface ValueFileUsage {
  readonly number: number;
  readonly byteLength: number;
  /** See `ValueRef`. */
  readonly isCompressible: boolean;
  /** The size of the records that the current tables refer to. */
  readonly liveBytes: number;
}

interface Tracked extends ValueFileUsage {
  readonly file: ValueFile;
  liveBytes: number;
  /** The number of tables that refer to the file, including replaced tables that a reader still holds. */
  tables: number;
}

export class ValueFiles {
  readonly #pool: FilePool;
  readonly #directory: string;
  readonly #cache: BlockCache;
  readonly #tracked = new Map<number, Tracked>();
  /** The number and the total size of the files that the current tables refer to. */
  count = 0;
  byteLength = 0;
  /** The size of the records that the current tables refer to. */
  liveBytes = 0;

  constructor(pool: FilePool, directory: string, cache: BlockCache) {
    this.#pool = pool;
    this.#directory = directory;
    this.#cache = cache;
  }

  /** Returns the file that a handle names. The caller must keep the handle's table alive. Throws `corrupt`. */
  get(number: number): ValueFile {
    return this.usageOf(number).file;
  }

  /** Like `get`, with what the tables record about the file. */
  usageOf(number: number): ValueFileUsage & { readonly file: ValueFile } {
    const tracked = this.#tracked.get(number);
    if (tracked === undefined) throw corrupt(this.#pathOf(number), 0, 'a handle names this file, but its SSTable does not list it');
    return tracked;
  }

  /** Returns the files that the current tables refer to. */
  current(): ValueFileUsage[] {
    return [...this.#tracked.values()].filter(({ liveBytes }) => liveBytes > 0);
  }

  /** Adds a table to the current ones. Its files are opened when they are first read. */
  add({ properties }: Referrer): void {
    properties.valueRefs.forEach((number, byteLength, referencedBytes, isCompressible) => {
      let tracked = this.#tracked.get(number);
      if (tracked === undefined) {
        const file = new ValueFile(number, this.#pool.openLazily(this.#pathOf(number), byteLength), this.#cache);
        tracked = { number, byteLength, isCompressible, file, liveBytes: 0, tables: 0 };
        this.#tracked.set(number, tracked);
      }
      tracked.tables++;
      this.#addLiveBytes(tracked, referencedBytes);
    });
  }

  /** Removes a table from the current ones. Its values stay readable until `release`. */
  retire({ properties }: Referrer): void {
    properties.valueRefs.forEach((number, _, referencedBytes) =>
      this.#addLiveBytes(this.#tracked.get(number) as Tracked, -referencedBytes),
    );
  }

  /** Forgets a retired table. Returns the files that no table refers to any more, which the caller closes and deletes. */
  release({ properties }: Referrer): ValueFile[] {
    const unreferenced: ValueFile[] = [];
    properties.valueRefs.forEach((number) => {
      const tracked = this.#tracked.get(number) as Tracked;
      if (--tracked.tables > 0) return;
      assert(tracked.liveBytes === 0, 'a value file without tables has no live values');
      this.#tracked.delete(number);
      unreferenced.push(tracked.file);
    });
    return unreferenced;
  }

  /** Closes all files and ignores errors, because the files were only read. */
  async close(): Promise<void> {
    await Promise.allSettled([...this.#tracked.values()].map(({ file }) => file.close()));
  }

  #addLiveBytes(tracked: Tracked, bytes: number): void {
    // This is 1 if the file gains its first live bytes, −1 if it loses its last, and otherwise 0.
    const change = Math.sign(tracked.liveBytes + bytes) - Math.sign(tracked.liveBytes);
    tracked.liveBytes += bytes;
    this.liveBytes += bytes;
    this.count += change;
    this.byteLength += change * tracked.byteLength;
  }

  #pathOf(number: number): string {
    return `${this.#directory}/${valueFileName(number)}`;
  }
}

/** Returns the size of each value file that the tables refer to, by file number. */
export function valueFilesOf(tables: Iterable<Referrer>): Map<number, number> {
  const sizes = new Map<number, number>();
  for (const { properties } of tables) properties.valueRefs.forEach((number, byteLength) => sizes.set(number, byteLength));
  return sizes;
}
