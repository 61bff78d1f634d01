// Builds SSTables from the rows of an etcd snapshot. The rows arrive in revision order and the storage engine needs key
// order, so they are sorted externally and written to tables for ingestion. That is faster than individual puts, most
// of which would be rewritten by several LSM compactions.
import { equalBytes } from '@distrokv/base';
import type { Env } from '@distrokv/env';
import { TableFileWriter } from '@distrokv/lsm';
import { type StoreLoader, recordBytes } from '@distrokv/mvcc';
import { removeTree } from '../../common/files.ts';
import type { SnapshotRow } from './reader.ts';
import { ExternalSorter } from './external-sorter.ts';

const TABLE_BYTES = 256 << 20;
const DELETED = new Uint8Array(0);

export class SSTableBuilder {
  readonly #env: Env;
  readonly #directory: string;
  readonly #sorter: ExternalSorter;
  #rows = 0;
  /** The unfinished table, which is open. */
  #table: TableFileWriter | undefined;

  /** Creates `directory` for temporary files. It must not exist yet, and `close` removes it. */
  static async create(env: Env, directory: string): Promise<SSTableBuilder> {
    await env.fs.makeDirectory(directory);
    return new SSTableBuilder(env, directory);
  }

  private constructor(env: Env, directory: string) {
    this.#env = env;
    this.#directory = directory;
    this.#sorter = new ExternalSorter({ env, path: `${directory}/rows`, by: 'keys' });
  }

  /** Adds a row. If a promise is returned, the caller must await it before the next call. */
  add({ revision, isDeletion, kv }: SnapshotRow): Promise<void> | undefined {
    this.#rows++;
    // Negating the revision sorts the newest version of a key first.
    return this.#sorter.add(kv.key, -revision, isDeletion ? DELETED : recordBytes(kv));
  }

  /**
   * Writes the SSTables and returns their paths. Passes every version of a key through `loader`, and calls
   * `onRow` between rows to report progress.
   */
  async write(loader: Pick<StoreLoader, 'version'>, onRow: (fraction: number) => Promise<void> | undefined): Promise<string[]> {
    const paths: string[] = [];
    let table: TableFileWriter | undefined;
    let done = 0;
    let last: Uint8Array | undefined;
    for (const { key, order, value } of this.#sorter.sorted()) {
      const isNewest = last === undefined || !equalBytes(last, key);
      // All versions of a key must be in the same table.
      if (isNewest && table !== undefined && table.byteLength > TABLE_BYTES) {
        await table.finish();
        table = this.#table = undefined;
      }
      if (table === undefined) {
        const path = `${this.#directory}/${String(paths.length + 1).padStart(6, '0')}.sst`;
        table = this.#table = await TableFileWriter.create({ env: this.#env, path });
        paths.push(path);
      }
      const isDeletion = value.length === 0;
      const wait =
        (isDeletion ? table.delete(key, -order) : table.put(key, loader.version(key, value, isNewest), -order)) ??
        onRow(++done / this.#rows);
      if (isNewest) last = Buffer.from(key);
      if (wait !== undefined) await wait;
    }
    await table?.finish();
    this.#table = undefined;
    await this.#sorter.close();
    return paths;
  }

  async close(): Promise<void> {
    await this.#table?.abandon();
    await this.#sorter.close();
    await removeTree(this.#env.fs, this.#directory);
  }
}
