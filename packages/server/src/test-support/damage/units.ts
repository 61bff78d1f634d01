// Enumerates the ways in which the sweep damages a data directory. The files come from the table of data files, and the
// units inside them from the files themselves, so a new marker, state part or record is covered without being listed.
import assert from 'node:assert/strict';
import { fromUtf8, readUint32 } from '@distrokv/base';
import { type MemoryFileSystem, SimulatedTime, createMemoryEnv } from '@distrokv/env';
import { HEADER_BYTES, RECORD_HEADER_BYTES, salvageLog } from '@distrokv/log-file';
import { dumpFile } from '@distrokv/lsm';
import { type PartName, partsIn, storeKeyspaces } from '@distrokv/mvcc';
import { DATA_FILES, type DataFile, dataFilesWhere, dataPath, writeMarker } from '../../common/files/data-files.ts';
import { removeTree } from '../../common/files/files.ts';
import { SECTOR_BYTES } from '../../consensus/raft-log/bad-sectors.ts';
import { RAFT_LOG } from '../../consensus/raft-log/recovery.ts';
import { withEngine } from '../../data-dir/offline-engine.ts';
import { DATA } from './site.ts';

const FOOTER_BYTES = 40;
export const FILE_KINDS = ['table', 'values', 'manifest', 'log', 'marker'] as const;
export type FileKind = (typeof FILE_KINDS)[number];

/** A record of the storage engine. */
export interface StoredRecord {
  readonly keyspace: string;
  readonly key: Uint8Array;
}

export interface Damage {
  readonly name: string;
  readonly kind: FileKind;
  /** The records that the damage may destroy. */
  readonly records: readonly StoredRecord[];
  apply(disk: MemoryFileSystem): Promise<void>;
}

interface Unit {
  readonly name: string;
  readonly start: number;
  readonly end: number;
  readonly records: readonly StoredRecord[];
}

/** Also returns the state parts that have records in the SSTables. Fails on a file or a record that no table lists. */
export async function damagesOf(disk: MemoryFileSystem): Promise<{ damages: Damage[]; parts: Set<PartName> }> {
  const files = disk.files().filter(({ path }) => path.startsWith(`${DATA}/`));
  for (const { path } of files) assert.ok(Object.hasOwn(DATA_FILES, path.split('/')[2] ?? ''), `${path} is in the table of data files`);
  const paths = files
    .map(({ path }) => path)
    .filter((path) => dataFilesWhere(({ kind }) => kind === 'data').some((name) => path.startsWith(`${dataPath(DATA, name)}/`)));
  const damages: Damage[] = [];
  const byValue = new Map<string, StoredRecord[]>();
  for (const path of paths.filter((each) => each.endsWith('.sst')))
    damages.push(...damagesTo(path, 'table', await tableUnits(disk, path, byValue)));
  const records = damages.flatMap((damage) => damage.records);
  for (const path of paths) {
    if (path.endsWith('.val')) damages.push(...damagesTo(path, 'values', await valueUnits(disk, path, byValue)));
    else if (path.endsWith('/manifest')) damages.push(...damagesTo(path, 'manifest', await manifestUnits(disk, path)));
    else if (path.endsWith('.raftlog')) damages.push(...damagesTo(path, 'log', await logUnits(disk, path)));
    // These hold no data: the reserve of disk space, and the spare segments of the log.
    else assert.match(path, /\.sst$|\/reserve$|\.tmp$/, 'the sweep knows every kind of file');
  }
  for (const name of dataFilesWhere(({ kind }) => kind === 'marker')) {
    const path = dataPath(DATA, name);
    const bytes = await disk.sizeOf(path);
    if (bytes !== undefined) damages.push(...damagesTo(path, 'marker', [{ name: 'text', start: 0, end: bytes, records: [] }]));
    // The marker belongs to another state of the directory, which it now claims without saying anything.
    else
      for (const text of ['\u0001garbage', ''])
        damages.push({
          name: `${name} ${text ? 'garbled' : 'empty'}`,
          kind: 'marker',
          records: [],
          apply: (on) => writeMarker(on, DATA, name, text),
        });
  }
  for (const name of dataFilesWhere(({ kind }) => kind === 'data')) {
    const path = dataPath(DATA, name);
    if (paths.some((each) => each.startsWith(`${path}/`))) damages.push(...damagesToDirectory(name, [...new Set(records)]));
  }
  const parts = records.flatMap(({ keyspace, key }) => {
    const owners = partsIn([{ keyspace, first: key, last: key }]);
    assert.equal(owners.length, 1, `one state part lists the record ${fromUtf8(key)} in ${keyspace}`);
    return owners;
  });
  return { damages, parts: new Set(parts) };
}

function damagesTo(path: string, kind: FileKind, units: readonly Unit[]): Damage[] {
  const file = path.slice(DATA.length + 1);
  const all = units.flatMap(({ records }) => records);
  const ofUnit = ({ name, start, end, records }: Unit, i: number): Damage[] => {
    const middle = (start + end) >> 1;
    const rest = units.slice(i).flatMap((unit) => unit.records);
    const damage = (how: string, lost: readonly StoredRecord[], apply: Damage['apply']): Damage => ({
      name: `${file} ${name} ${how}`,
      kind,
      records: lost,
      apply,
    });
    return [
      damage('flipped', records, async (disk) => disk.damage(path, (bytes) => void ((bytes[middle] as number) ^= 1))),
      damage('zeroed', records, async (disk) => disk.damage(path, (bytes) => void bytes.fill(0, start, end))),
      damage('truncated', rest, (disk) => truncate(disk, path, middle)),
      // A log that ends between two records is intact in itself.
      ...(kind === 'log' || kind === 'manifest' ? [damage('cut off', rest, (disk) => truncate(disk, path, start))] : []),
    ];
  };
  const remove = async (disk: MemoryFileSystem): Promise<void> => {
    await disk.removeFile(path);
    await disk.syncDirectory(path.slice(0, path.lastIndexOf('/')));
  };
  const sectors = Array.from({ length: Math.ceil(Math.max(0, ...units.map(({ end }) => end)) / SECTOR_BYTES) }, (_, i): Damage => {
    const [from, to] = [i * SECTOR_BYTES, (i + 1) * SECTOR_BYTES];
    const records = units.flatMap((unit) => (unit.start < to && unit.end > from ? unit.records : []));
    return { name: `${file} sector at ${from} unreadable`, kind, records, apply: async (disk) => disk.makeUnreadable(path, from, to) };
  });
  return [
    ...units.filter(({ start, end }) => end > start).flatMap(ofUnit),
    ...sectors,
    { name: `${file} missing`, kind, records: all, apply: remove },
  ];
}

function damagesToDirectory(name: DataFile, records: readonly StoredRecord[]): Damage[] {
  const path = dataPath(DATA, name);
  const remove = (disk: MemoryFileSystem): Promise<void> => removeTree(disk, path).then(() => disk.syncDirectory(DATA));
  if (name === 'raft') return [{ name: `${name}/ missing`, kind: 'log', records: [], apply: remove }];
  // A start of an earlier release creates an empty store in place of a missing one.
  const replace = async (disk: MemoryFileSystem): Promise<void> => {
    await remove(disk);
    const time = new SimulatedTime();
    const created = withEngine(createMemoryEnv({ seed: 1, fs: disk, time }), path, () => {});
    await time.advance(1000);
    await created;
  };
  return [
    { name: `${name}/ missing`, kind: 'manifest', records, apply: remove },
    { name: `${name}/ replaced with an empty store`, kind: 'manifest', records, apply: replace },
  ];
}

async function truncate(disk: MemoryFileSystem, path: string, bytes: number): Promise<void> {
  const file = await disk.open(path, 'write');
  await file.truncate(bytes);
  await file.sync();
  await file.close();
}

const dump = (disk: MemoryFileSystem, path: string): ReturnType<typeof dumpFile> => dumpFile(createMemoryEnv({ seed: 1, fs: disk }), path);
const directoryOf = (path: string): string => path.slice(0, path.lastIndexOf('/'));

/** Adds the records whose values are in value files to `byValue`. */
async function tableUnits(disk: MemoryFileSystem, path: string, byValue: Map<string, StoredRecord[]>): Promise<Unit[]> {
  const units: (Unit & { readonly records: StoredRecord[] })[] = [];
  for await (const { offset, what, fields } of dump(disk, path)) {
    if (what === 'block') units.push({ name: `block at ${offset}`, start: offset, end: offset + Number(fields['bytes']), records: [] });
    if (what !== 'put' && what !== 'delete') continue;
    const record = {
      keyspace: storeKeyspaces[Number(fields['keyspace']) - 1]?.name ?? '',
      key: new Uint8Array(fields['key'] as Uint8Array),
    };
    units.at(-1)?.records.push(record);
    const value = `${directoryOf(path)} ${Number(fields['valueFile'])} ${Number(fields['valueOffset'])}`;
    byValue.set(value, [...(byValue.get(value) ?? []), record]);
  }
  const bytes = await disk.readFile(path, Infinity);
  const footer = bytes.length - FOOTER_BYTES;
  let start = readUint32(bytes, footer);
  for (const [i, name] of ['index', 'filter', 'root', 'properties', 'footer'].entries()) {
    const end = name === 'footer' ? bytes.length : start + readUint32(bytes, footer + 8 + 4 * i);
    units.push({ name, start, end, records: [] });
    start = end;
  }
  return units;
}

async function valueUnits(disk: MemoryFileSystem, path: string, byValue: ReadonlyMap<string, StoredRecord[]>): Promise<Unit[]> {
  const number = Number(/(\d+)\.val$/.exec(path)?.[1]);
  const units: Unit[] = [];
  for await (const { offset, fields } of dump(disk, path)) {
    const records = byValue.get(`${directoryOf(path)} ${number} ${offset}`) ?? [];
    units.push({ name: `value at ${offset}`, start: offset, end: offset + Number(fields['bytes']), records });
  }
  return units;
}

const manifestUnits = (disk: MemoryFileSystem, path: string): Promise<Unit[]> => recordUnits(disk, path, { magic: 'DKVMANIF', format: 2 });
const logUnits = (disk: MemoryFileSystem, path: string): Promise<Unit[]> => recordUnits(disk, path, RAFT_LOG);

async function recordUnits(disk: MemoryFileSystem, path: string, kind: typeof RAFT_LOG): Promise<Unit[]> {
  const { records = [] } = salvageLog(await disk.readFile(path, Infinity), kind, path) ?? {};
  const units = records.map(({ byteOffset, length }) => {
    const start = byteOffset - RECORD_HEADER_BYTES;
    return { name: `record at ${start}`, start, end: byteOffset + length, records: [] };
  });
  return [{ name: 'header', start: 0, end: HEADER_BYTES, records: [] }, ...units];
}
