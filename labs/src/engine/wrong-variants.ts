// Classic mistakes in a storage engine, as edits of the model, each with the stage and the rule that must catch it.
import type { Replacement } from '../labs/lab.ts';
import type { StageName } from './properties.ts';
import { FLUSH_IN_RECOVERY, LEVELED, NO_COMPACTION, NO_FILTER, NO_FLUSH, NO_MANIFEST, compaction, tiered } from './right-designs.ts';
import type { Rule } from './rules.ts';

export interface WrongVariant {
  readonly mistake: string;
  /** Some mistakes break one of several rules, depending on what the crash leaves. */
  readonly rules: readonly Rule[];
  readonly edits: readonly Replacement[];
  /** Whether it takes seconds to catch, so that only the soak runs it. */
  readonly isSlow?: boolean;
}

const wrong = (mistake: string, rules: Rule | Rule[], ...edits: Replacement[]): WrongVariant => ({ mistake, rules: [rules].flat(), edits });

const slow = (...args: Parameters<typeof wrong>): WrongVariant => ({ ...wrong(...args), isSlow: true });

const SYNC_LOG = 'this.#disk.sync(this.#log);';
const CHECKSUM = 'crc32(bytes.subarray(4, size)) !== bytes.readUInt32LE(0)';
const TRUNCATE = 'if (offset < bytes.length) this.#disk.truncate(this.#log, offset);';
const RENAME = 'this.#disk.rename(NEXT_MANIFEST, MANIFEST);';
const SYNC_NAMES = 'this.#disk.syncDirectory();';
const SORT = '.sort(([a], [b]) => (a < b ? -1 : 1))';
const DROP_TOMBSTONES = 'older.length === 0 ? withoutTombstones(merged) : merged';
const READ_BLOCK = 'readRecord(this.#disk, this.name, offset, size)';
const LOG_IS_SHORT = 'this.#disk.size(this.#log) < LOG_LIMIT_BYTES';
const STRING_ORDER: readonly Replacement[] = [...NO_MANIFEST, NO_COMPACTION, ['.sort((a, b) => parseInt(b) - parseInt(a))', '.reverse()']];

export const WRONG_VARIANTS: Readonly<Record<StageName, readonly WrongVariant[]>> = {
  log: [
    wrong('does not sync the log', 'Durability', [SYNC_LOG, '']),
    wrong('does not sync a delete', 'Durability', [SYNC_LOG, `if (value !== null) ${SYNC_LOG}`]),
    wrong('does not log a delete', 'Durability', ['this.#write(key, null);', 'this.#memtable.set(key, null);']),
    wrong('never syncs the directory', 'Durability', [`${SYNC_NAMES} ${RENAME} ${SYNC_NAMES}`, RENAME]),
    wrong('has no checksum', ['Recovery', 'Integrity'], [CHECKSUM, 'false']),
    wrong('takes valid JSON for a checksum', 'Integrity', [
      `${CHECKSUM}) return undefined;`,
      `false) return undefined;
      try { JSON.parse(bytes.toString('utf8', HEADER_BYTES, size)); } catch { return undefined; }`,
    ]),
    wrong(
      'leaves the length out of the checksum, so that zeros are a record',
      'Recovery',
      ['record.subarray(4)', 'json'],
      ['bytes.subarray(4, size)', 'bytes.subarray(HEADER_BYTES, size)'],
    ),
    wrong('reads a header that is cut short', 'Recovery', ['bytes.length < HEADER_BYTES', 'bytes.length === 0']),
    wrong('takes a torn tail for corruption', 'Recovery', [TRUNCATE, "if (offset < bytes.length) throw new Error('corrupt log');"]),
    wrong('does not truncate a torn tail', 'Durability', [TRUNCATE, '']),
    wrong('repairs the log by writing it again in place', 'Durability', [
      TRUNCATE,
      `if (offset < bytes.length) { this.#disk.create(this.#log); this.#disk.append(this.#log, bytes.subarray(0, offset)); ${SYNC_LOG} }`,
    ]),
    wrong('counts characters in place of bytes', 'Durability', NO_FLUSH, [
      'record.writeUInt32LE(json.length, 4)',
      'record.writeUInt32LE(JSON.stringify(content).length, 4)',
    ]),
    wrong('has a length of 16 bits', 'Durability', NO_FLUSH, ['writeUInt32LE(json.length, 4)', 'writeUInt32LE(json.length & 0xffff, 4)']),
    wrong('has a key length of 16 bits', 'Integrity', NO_FLUSH, [
      'encodeRecord([key, value])',
      'encodeRecord([key.slice(0, key.length & 0xffff), value])',
    ]),
    wrong('takes an empty value for a tombstone', 'Latest Value', ['this.#write(key, value);', 'this.#write(key, value || null);']),
    wrong('sorts by locale', 'Scan Order', [SORT, '.sort(([a], [b]) => a.localeCompare(b))']),
    wrong('sorts by UTF-8 bytes', 'Scan Order', [SORT, '.sort(([a], [b]) => Buffer.compare(Buffer.from(a), Buffer.from(b)))']),
    wrong('includes the end of a range', 'Scan Order', ['key >= end', 'key > end']),
    wrong('takes an empty end for none', 'Scan Order', ['end !== undefined &&', 'end &&']),
    wrong('yields tombstones', 'Interface', ['return; if (value !== null) yield', 'return; yield']),
    wrong('returns a promise', 'Interface', ['put(key: string, value: string): void', 'async put(key, value)']),
    wrong(
      'keeps the memtable in a module variable',
      'Determinism',
      ['#memtable = new Map<string, string | null>()', '#memtable = shared'],
      ['const MANIFEST =', 'const shared = new Map(); const MANIFEST ='],
    ),
    wrong('names files at random', 'Determinism', ['++this.#lastNumber', 'Math.random()']),
    slow('reads the log without end', 'Termination', [
      'let offset = 0;',
      'let offset = 0; while (bytes.length > 0) this.#disk.read(this.#log, 0, 8);',
    ]),
  ],
  tables: [
    wrong('never flushes', 'Bounded Open', NO_FLUSH),
    slow('flushes by the size of the memtable, so that the log of a few keys grows forever', 'Bounded Open', [
      LOG_IS_SHORT,
      '[...this.#memtable].reduce((sum, [k, v]) => sum + k.length + (v?.length ?? 0), 0) < LOG_LIMIT_BYTES',
    ]),
    wrong('flushes by the number of keys', 'Bounded Open', [LOG_IS_SHORT, 'this.#memtable.size < 500']),
    wrong('has every key in the index', 'Bounded Open', ['BLOCK_LENGTH = 1024', 'BLOCK_LENGTH = 0']),
    wrong('loads whole tables when it opens', 'Bounded Open', [
      'this.#index = summary.index;',
      "this.#index = summary.index; [...this.entriesFrom('')];",
    ]),
    wrong('caches every block', 'Bounded Memory', [READ_BLOCK, `((this.cache ??= {})[offset] ??= ${READ_BLOCK})`]),
    wrong('collects a whole scan before it yields', 'Bounded Memory', ['of merge(sources)', 'of [...merge(sources)]']),
    wrong('does not sync a table', 'Recovery', ['disk.sync(name);', '']),
    wrong('does not sync the manifest', 'Recovery', ['this.#disk.sync(NEXT_MANIFEST);', '']),
    wrong('overwrites the manifest in place', 'Recovery', ["NEXT_MANIFEST = 'manifest.next'", 'NEXT_MANIFEST = MANIFEST']),
    wrong('renames the manifest before the names of the new files are durable', 'Recovery', [`${SYNC_NAMES} ${RENAME}`, RENAME]),
    wrong('does not sync the rename of the manifest', ['Durability', 'Recovery'], [`${RENAME} ${SYNC_NAMES}`, RENAME]),
    wrong('removes the log before the table is durable', 'Recovery', ['#flush(): void {', '#flush() { this.#disk.remove(this.#log);']),
    wrong('empties the log before the table is durable', 'Durability', [
      '#flush(): void {',
      '#flush() { this.#disk.truncate(this.#log, 0);',
    ]),
    slow(
      'reuses the numbers of files after a restart',
      ['Durability', 'Recovery', 'No Exceptions'],
      ['this.#lastNumber = manifest.lastNumber;', ''],
    ),
    wrong('asks the oldest table first', ['Latest Value', 'No Resurrection'], ['...this.#tables]) {', '...this.#tables.toReversed()]) {']),
    wrong('searches on past a tombstone', 'No Resurrection', [
      'if (value !== undefined) return value ?? undefined;',
      'if (value != null) return value;',
    ]),
    wrong('does not flush tombstones', 'No Resurrection', ["this.#memtableFrom('')", "withoutTombstones(this.#memtableFrom(''))"]),
    wrong(
      'lets the older value win in a merge',
      ['Latest Value', 'No Resurrection'],
      ['entry[0] < smallest[0]', 'entry[0] <= smallest[0]'],
    ),
    wrong(
      'yields a key once for each table',
      ['Scan Order', 'No Resurrection'],
      ['cursor.entry?.[0] === smallest[0]', 'cursor.entry === smallest'],
    ),
    wrong('loses the last block of a table', ['Latest Value', 'No Resurrection'], ['if (block.length > 0) yield block;', '']),
    wrong('misses the last key of a block', ['Latest Value', 'No Resurrection'], ['lastKey < start', 'lastKey <= start']),
    wrong(
      'cuts the keys of its index short',
      ['Latest Value', 'No Resurrection', 'Durability'],
      ['keys.at(-1) as string', 'keys.at(-1).slice(0, 1000)'],
    ),
    wrong('flushes in a recovery, and empties the log first', 'Durability', [
      FLUSH_IN_RECOVERY[0],
      `this.#disk.truncate(this.#log, 0); ${FLUSH_IN_RECOVERY[1]}`,
    ]),
    wrong('has no manifest, and writes a table under its final name', 'Recovery', ...NO_MANIFEST, [
      "name = 'unfinished'",
      'name = finalName',
    ]),
    slow('has no manifest, and orders the tables as strings', 'Durability', ...STRING_ORDER),
    wrong('has a large log, and orders the tables as strings', 'Durability', ...STRING_ORDER, [
      'LOG_LIMIT_BYTES = 16',
      'LOG_LIMIT_BYTES = 48',
    ]),
    wrong('has no manifest, and replaces the log without a sync of the directory', 'Durability', ...NO_MANIFEST, [
      `this.#disk.truncate(this.#log, 0); ${SYNC_LOG}`,
      'this.#disk.remove(this.#log); this.#disk.create(this.#log);',
    ]),
  ],
  compaction: [
    wrong('never compacts', 'Bounded Space', NO_COMPACTION),
    slow('never removes the inputs', 'Bounded Space', ['if (!inUse.has(name))', "if (!inUse.has(name) && name.endsWith('.log'))"]),
    slow('never removes old logs', 'Bounded Space', ['if (!inUse.has(name))', "if (!inUse.has(name) && !name.endsWith('.log'))"]),
    slow('never drops tombstones', 'Bounded Space', [DROP_TOMBSTONES, 'merged']),
    wrong('drops tombstones too early', 'No Resurrection', [DROP_TOMBSTONES, 'withoutTombstones(merged)']),
    slow('is leveled, and drops tombstones too early', 'No Resurrection', ...LEVELED, [
      'levelOf(table) > level + 1',
      'levelOf(table) > level + 2',
    ]),
    wrong(
      'is leveled, and looks only one level down before it drops a tombstone',
      'No Resurrection',
      ...LEVELED,
      ['levelOf(table) > level + 1', 'levelOf(table) === level + 2'],
      ['LOG_LIMIT_BYTES = 16', 'LOG_LIMIT_BYTES = 48'],
    ),
    wrong('is leveled, and misses a table that only touches the range', ['Scan Order', 'Latest Value', 'No Resurrection'], ...LEVELED, [
      'table.first <= last',
      'table.first < last',
    ]),
    wrong('merges the inputs oldest first', ['Latest Value', 'No Resurrection'], ['merge(inputs.map(', 'merge(inputs.toReversed().map(']),
    wrong(
      'puts the output behind older tables',
      ['Latest Value', 'No Resurrection'],
      [
        "[writeTable(this.#disk, this.#newName('table'), entries), ...older]",
        "[...older, writeTable(this.#disk, this.#newName('table'), entries)]",
      ],
    ),
    wrong('rewrites everything at each flush', 'Bounded Writes', ['newerBytes >= MERGE_RATIO * table.size', 'i > 0']),
    slow(
      'rewrites everything once there are more than four tables',
      'Bounded Writes',
      compaction(`
        if (this.#tables.length <= 4) return;
        const merged = withoutTombstones(merge(this.#tables.map((table) => table.entriesFrom(''))));
        this.#tables = [writeTable(this.#disk, this.#newName('table'), merged)];
        this.#commit();`),
    ),
    wrong('removes the inputs before the manifest is replaced', 'Recovery', ['...older];', '...older]; this.#removeGarbage();']),
    wrong('has no manifest, and removes the inputs newest first', 'Durability', ...NO_MANIFEST, [
      'parseInt(a) - parseInt(b)',
      'parseInt(b) - parseInt(a)',
    ]),
    slow('has no manifest, and syncs the removal of all inputs at once', 'Durability', ...NO_MANIFEST, [
      `this.#disk.remove(name); ${SYNC_NAMES} }`,
      `this.#disk.remove(name); } ${SYNC_NAMES}`,
    ]),
    slow('has no manifest, and merges tables that are no neighbors after a crash', 'Durability', tiered(4), ...NO_MANIFEST, [
      '(_, i) => this.#tables.slice(0, i + 1).every((table) => levelOf(table) <= level)',
      '(table) => levelOf(table) <= level',
    ]),
    slow(
      'leaves the files that a crash has orphaned',
      'Bounded Space',
      [
        'this.#replayLog(); this.#removeGarbage();',
        'this.#replayLog(); this.orphans = this.#disk.list().filter((name) => name !== this.#log && !manifest.tables.includes(name));',
      ],
      ['if (!inUse.has(name))', 'if (!inUse.has(name) && !this.orphans?.includes(name))'],
    ),
  ],
  reads: [
    wrong('has no filters', 'Bounded Reads', NO_FILTER),
    slow('has filters that are far too small', 'Bounded Reads', ['FILTER_BITS_PER_KEY = 10', 'FILTER_BITS_PER_KEY = 10 / 8']),
    slow(
      'does not store the filters',
      'Bounded Reads',
      ['return new Table(disk, name);', 'return Object.assign(new Table(disk, name), { hasFilter: true });'],
      ['if (!mayContain(', 'if (this.hasFilter && !mayContain('],
    ),
    wrong(
      'leaves tombstones out of the filter',
      'No Resurrection',
      ['buildFilter(keys)', 'buildFilter(keys.filter((key) => !dead.has(key)))'],
      [
        'disk.create(name); for (const block of blocksOf(entries)) {',
        `disk.create(name); const dead = new Set();
      for (const block of blocksOf(entries)) { for (const [key, value] of block) if (value === null) dead.add(key);`,
      ],
    ),
    slow('reads a table from its start', 'Bounded Reads', ['if (lastKey < start) continue;', '']),
    slow(
      'scans from the first key',
      'Bounded Reads',
      ['table.entriesFrom(start))', "table.entriesFrom(''))"],
      ['if (end !== undefined', 'if (key < start) continue; if (end !== undefined'],
    ),
    slow('scans on past the end of the range', 'Bounded Reads', ['key >= end) return;', 'key >= end) continue;']),
    slow('has blocks of 64 KiB', 'Bounded Reads', ['BLOCK_LENGTH = 1024', 'BLOCK_LENGTH = 65536']),
  ],
};
