// Records how the SSTables of one member change, and what each of them holds. A compaction deletes its inputs, so the
// disk is copied whenever a table appears. The copy is decoded later, outside the simulation.
import { defined, fromUtf8, seededRandom } from '@distrokv/base';
import { type MemoryFileSystem, createMemoryEnv } from '@distrokv/env';
import { type Engine, type TableSummary, dumpFile } from '@distrokv/lsm';
import type { TableContents, TableEntry, TreeChange } from './trace.ts';

/** `kv` is the first keyspace that a store creates. */
const KV_KEYSPACE_ID = 1;

export class TableHistory {
  /** Every change up to the last `decode`, oldest first. */
  readonly changes: TreeChange[] = [];
  /** The live tables at the last `decode`, newest first. */
  tables: readonly TableContents[] = [];
  readonly #engine: Engine;
  readonly #fs: MemoryFileSystem;
  readonly #captured: { readonly summaries: readonly TableSummary[]; readonly image: MemoryFileSystem }[] = [];
  /** The numbers of the live tables at the last capture, to notice a change. */
  #numbers = '';

  constructor(engine: Engine, fs: MemoryFileSystem) {
    this.#engine = engine;
    this.#fs = fs;
  }

  /** Call it whenever the simulation is quiescent. It does not affect the simulation. */
  capture(): void {
    const summaries = this.#engine.tree().tables;
    const numbers = summaries.map(({ number }) => number).join();
    if (numbers === this.#numbers) return;
    this.#numbers = numbers;
    this.#captured.push({ summaries, image: this.#fs.copy(seededRandom(0)) });
  }

  /** Brings `changes` and `tables` up to date. Simulated time must stand still meanwhile. */
  async decode(): Promise<void> {
    for (const { summaries, image } of this.#captured.splice(0)) {
      const before = this.tables;
      const after: TableContents[] = [];
      for (const summary of summaries)
        after.push(before.find((table) => table.summary.number === summary.number) ?? (await readTable(image, summary)));
      this.changes.push({
        inputs: before.filter((table) => !after.includes(table)),
        outputs: after.filter((table) => !before.includes(table)),
      });
      this.tables = after;
    }
  }
}

async function readTable(fs: MemoryFileSystem, summary: TableSummary): Promise<TableContents> {
  const name = `/db/${String(summary.number).padStart(6, '0')}.sst`;
  const { path } = defined(
    fs.files().find((file) => file.path.endsWith(name)),
    name,
  );
  const entries: TableEntry[] = [];
  let position = 0;
  for await (const { offset, what, fields } of dumpFile(createMemoryEnv({ seed: 0, fs }), path)) {
    const { keyspace, key, version } = fields;
    if (what === 'block') position = 0;
    if (!(key instanceof Uint8Array)) continue;
    if (keyspace === KV_KEYSPACE_ID) entries.push({ key: fromUtf8(key), revision: Number(version), blockOffset: offset, position });
    position++;
  }
  return { path, bytes: await fs.readFile(path, summary.bytes), summary, entries };
}
