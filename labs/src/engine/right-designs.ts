// Designs that differ from the model and are right. They show that the checks ask for no more than the task does.
import type { Replacement } from '../labs/lab.ts';
import type { StageName } from './properties.ts';

export interface RightDesign {
  readonly name: string;
  readonly edits: readonly Replacement[];
  /** The last stage that it passes, if it is unfinished. */
  readonly lastStage?: StageName;
}

const sizes = (logKib: number, blockLength: number): Replacement[] => [
  ['LOG_LIMIT_BYTES = 16 * 1024', `LOG_LIMIT_BYTES = ${logKib} * 1024`],
  ['BLOCK_LENGTH = 1024', `BLOCK_LENGTH = ${blockLength}`],
];

export const compaction = (body: string): Replacement => [
  '#compact(): void { … #startLog(): void {',
  `#compact() { ${body} } #startLog() {`,
];

export const NO_FLUSH: Replacement = ['LOG_LIMIT_BYTES = 16 * 1024', 'LOG_LIMIT_BYTES = Infinity'];
export const NO_COMPACTION: Replacement = compaction('');
export const NO_FILTER: Replacement = ['if (!mayContain(this.#filter, key)) return undefined;', ''];

/** Records in base64 take a third more space. */
const BULKY_FORMAT: readonly Replacement[] = [
  ['Buffer.from(JSON.stringify(content))', "Buffer.from(Buffer.from(JSON.stringify(content)).toString('base64'))"],
  ["bytes.toString('utf8', HEADER_BYTES, size)", "Buffer.from(bytes.toString('latin1', HEADER_BYTES, size), 'base64').toString()"],
];

const COMPRESSION: readonly Replacement[] = [
  ['import { crc32 }', 'import { crc32, deflateRawSync, inflateRawSync }'],
  [
    'Buffer.from(JSON.stringify(content))',
    'deflateRawSync(JSON.stringify(content), { level: 1, memLevel: 4, windowBits: 12, chunkSize: 4096 })',
  ],
  ["bytes.toString('utf8', HEADER_BYTES, size)", 'inflateRawSync(bytes.subarray(HEADER_BYTES, size), { chunkSize: 4096 }).toString()'],
];

/** What a reader writes who does not know that Node has a checksum. It shows that the checks leave time for slow code. */
const SLOW_CHECKSUM: Replacement = [
  "import { crc32 } from 'node:zlib';",
  `function crc32(data) {
    const bytes = typeof data === 'string' ? Buffer.from(data) : data;
    let hash = 0x811c9dc5;
    for (let i = 0; i < bytes.length; i++) hash = Math.imul(hash ^ bytes[i], 0x01000193);
    return hash >>> 0;
  }`,
];

/** A table's name ends in its level, which is 0 after a flush. */
const LEVEL_OF = "const levelOf = (table) => Number(table.name.split('.table')[1]);";

/**
 * Whenever a tier has `width` tables, they become one table of the next tier. Without a manifest, a crash can leave
 * inputs behind their output, so only the tables at the front count.
 */
export const tiered = (width: number): Replacement =>
  compaction(`
    ${LEVEL_OF}
    for (let level = 0; ; level++) {
      const inputs = this.#tables.filter((_, i) => this.#tables.slice(0, i + 1).every((table) => levelOf(table) <= level));
      if (inputs.length < ${width}) return;
      const older = this.#tables.slice(inputs.length);
      const merged = merge(inputs.map((table) => table.entriesFrom('')));
      const name = this.#newName('table' + (level + 1));
      this.#tables = [writeTable(this.#disk, name, older.length === 0 ? withoutTombstones(merged) : merged), ...older];
      this.#commit();
    }`);

/**
 * LevelDB's design. Below level 0, a level is a sorted run of small tables, and is ten times as large as the one above.
 * One table at a time moves down, and is merged with those that it overlaps.
 */
export const LEVELED: readonly Replacement[] = [
  ['encodeRecord({ index,', 'encodeRecord({ first: keys[0], index,'],
  ['this.#index = summary.index;', 'this.#index = summary.index; this.first = summary.first; this.last = summary.index.at(-1)?.[0];'],
  ['if (!mayContain(', 'if (key < this.first || key > this.last || !mayContain('],
  ['...this.#tables.map((table) => table.entriesFrom(start))', '...runsOf(this.#tables, start)'],
  [
    'const MANIFEST =',
    `${LEVEL_OF}
    function runsOf(tables, start) {
      const runs = new Map();
      for (const table of tables) runs.set(levelOf(table) || table, [...(runs.get(levelOf(table) || table) ?? []), table]);
      return [...runs.values()].map(function* (run) { for (const table of run) if (table.last >= start) yield* table.entriesFrom(start); });
    }
    const MANIFEST =`,
  ],
  compaction(`
    const at = (level) => this.#tables.filter((table) => levelOf(table) === level);
    const overlapping = (level, tables) =>
      at(level).filter(({ first, last }) => tables.some((table) => table.first <= last) && tables.some((table) => table.last >= first));
    const moveDown = (level, upper) => {
      const inputs = [...upper, ...overlapping(level + 1, upper)];
      const deeper = this.#tables.filter((table) => levelOf(table) > level + 1);
      const outputs = [];
      let [entries, length] = [[], 0];
      const finish = () => {
        if (entries.length > 0) outputs.push(writeTable(this.#disk, this.#newName('table' + (level + 1)), entries));
        [entries, length] = [[], 0];
      };
      for (const [key, value] of merge(runsOf(inputs, ''))) {
        if (value === null && !deeper.some(({ first, last }) => first <= key && key <= last)) continue;
        entries.push([key, value]);
        if ((length += key.length + (value?.length ?? 0)) >= 4 * LOG_LIMIT_BYTES) finish();
      }
      finish();
      this.#tables = [...this.#tables.filter((table) => !inputs.includes(table)), ...outputs].sort(
        (a, b) => levelOf(a) - levelOf(b) || (levelOf(a) === 0 ? 0 : a.first < b.first ? -1 : 1),
      );
      this.#commit();
    };
    if (at(0).length >= 4) moveDown(0, at(0));
    for (let level = 1; level < 6; level++)
      while (at(level).reduce((sum, { size }) => sum + size, 0) > LOG_LIMIT_BYTES * 10 ** level)
        moveDown(level, [at(level).reduce((a, b) => (parseInt(a.name) < parseInt(b.name) ? a : b))]);`),
];

/** Each level is one table, which is merged whole into the next when it is too large. */
const ONE_TABLE_PER_LEVEL: Replacement = compaction(`
  ${LEVEL_OF}
  const sizeOf = (level) => this.#tables.reduce((sum, table) => sum + (levelOf(table) === level ? table.size : 0), 0);
  for (let level = 0; sizeOf(level) > (level === 0 ? 0 : LOG_LIMIT_BYTES * 10 ** level); level++) {
    const inputs = this.#tables.filter((table) => levelOf(table) <= level + 1);
    const older = this.#tables.slice(inputs.length);
    const merged = merge(inputs.map((table) => table.entriesFrom('')));
    const name = this.#newName('table' + (level + 1));
    this.#tables = [writeTable(this.#disk, name, older.length === 0 ? withoutTombstones(merged) : merged), ...older];
    this.#commit();
  }`);

/**
 * The directory is the manifest. A table gets its name by a rename once it is complete, and the numbers give the order.
 * A compaction's inputs are removed oldest first, so that no tombstone goes before the value that it hides. There is
 * one log, which a flush empties.
 */
export const NO_MANIFEST: readonly Replacement[] = [
  [
    'function writeTable(disk: Disk, name: string, entries: Iterable<Entry>): Table {',
    "function writeTable(disk, finalName, entries) { const name = 'unfinished';",
  ],
  ['return new Table(disk, name);', 'disk.rename(name, finalName); disk.syncDirectory(); return new Table(disk, finalName);'],
  [
    'if (disk.list().includes(MANIFEST)) { … put(key',
    `this.#log = 'log';
    if (!disk.list().includes('log')) { disk.create('log'); disk.syncDirectory(); }
    const names = disk.list().filter((name) => name.includes('.table')).sort((a, b) => parseInt(b) - parseInt(a));
    this.#tables = names.map((name) => new Table(disk, name));
    this.#lastNumber = parseInt(names[0] ?? '0');
    this.#replayLog();
    } put(key`,
  ],
  ["this.#log = this.#newName('log'); this.#disk.create(this.#log);", 'this.#disk.truncate(this.#log, 0); this.#disk.sync(this.#log);'],
  [
    '#commit(): void { … #removeGarbage(): void {',
    `#commit() {
      const unused = this.#disk.list().filter((name) => name.includes('.table') && !this.#tables.some((table) => table.name === name));
      for (const name of unused.sort((a, b) => parseInt(a) - parseInt(b))) { this.#disk.remove(name); this.#disk.syncDirectory(); }
    }
    #removeGarbage() {`,
  ],
];

/** As in LevelDB, a recovery does not reuse the log. */
export const FLUSH_IN_RECOVERY: Replacement = [
  'if (offset < bytes.length) this.#disk.truncate(this.#log, offset);',
  'if (bytes.length > 0) { this.#flush(); this.#compact(); }',
];

export const RIGHT_DESIGNS: readonly RightDesign[] = [
  { name: 'leveled compaction, with a flush in each recovery', edits: [...LEVELED, FLUSH_IN_RECOVERY] },
  { name: 'tiers of four tables, without a manifest', edits: [tiered(4), ...NO_MANIFEST] },
  { name: 'tiers of eight tables, with large blocks and a bulky format', edits: [tiered(8), ...sizes(16, 4096), ...BULKY_FORMAT] },
  { name: 'leveled compaction, with large blocks and a bulky format', edits: [...LEVELED, ...sizes(16, 4096), ...BULKY_FORMAT] },
  {
    name: 'one table in each level, with a bulky format and a slow checksum',
    edits: [ONE_TABLE_PER_LEVEL, ...BULKY_FORMAT, SLOW_CHECKSUM],
  },
  { name: 'tiers of eight tables, with a large log and compression', edits: [tiered(8), ...sizes(48, 4096), ...COMPRESSION] },
  { name: 'only a log', edits: [NO_FLUSH], lastStage: 'log' },
  {
    name: 'tables with large blocks, but no compaction or filters',
    edits: [NO_COMPACTION, NO_FILTER, ...sizes(16, 4096), ...BULKY_FORMAT],
    lastStage: 'tables',
  },
  { name: 'tiers of eight tables, but no filters', edits: [tiered(8), NO_FILTER], lastStage: 'compaction' },
];
