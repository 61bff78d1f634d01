// The names of the files in a store's directory. The engine leaves all other files alone.
//
//   manifest        the log of edits that says which SSTables make up the store
//   000001.sst      an SSTable
//   000001.val      a value file, which holds large values of SSTables
//   000001.wal      a segment of the write-ahead log
//   reserve         preallocated space that is released when the disk is full
//   *.tmp           a manifest, an SSTable or a value file that is being written; left behind only by a crash

export const MANIFEST = 'manifest';
/** The reserve file holds no data and may be absent, so `parseName` does not recognize it. */
export const RESERVE = 'reserve';

export function tableName(number: number): string {
  return `${padded(number)}.sst`;
}

export function valueFileName(number: number): string {
  return `${padded(number)}.val`;
}

export function segmentName(number: number): string {
  return `${padded(number)}.wal`;
}

export function temporaryName(name: string): string {
  return `${name}.tmp`;
}

function padded(number: number): string {
  return String(number).padStart(6, '0');
}

/** Splits the path of an engine file. A caller on Windows may separate its parts with backslashes. */
export function splitPath(path: string): { readonly directory: string; readonly name: string } {
  const separator = Math.max(path.lastIndexOf('/'), path.lastIndexOf('\\'));
  return { directory: separator < 0 ? '.' : path.slice(0, Math.max(1, separator)), name: path.slice(separator + 1) };
}

export interface EngineFile {
  readonly kind: 'manifest' | 'temporary' | 'table' | 'values' | 'segment';
  /** The file number of an SSTable, a value file or a WAL segment, otherwise 0. */
  readonly number: number;
}

/** Classifies a directory entry. Returns undefined if it is not one of the engine's files. */
export function parseName(name: string): EngineFile | undefined {
  if (name === MANIFEST) return { kind: 'manifest', number: 0 };
  if (name === temporaryName(MANIFEST) || /^\d{6,15}\.(sst|val)\.tmp$/.test(name)) return { kind: 'temporary', number: 0 };
  const match = /^(\d{6,15})\.(sst|val|wal)$/.exec(name);
  if (match === null) return undefined;
  return { kind: match[2] === 'sst' ? 'table' : match[2] === 'val' ? 'values' : 'segment', number: Number(match[1]) };
}

/** Whether the engine writes a file of this name in a store's directory. */
export function isStoreFile(name: string): boolean {
  return name === RESERVE || parseName(name.replace(/\.tmp$/, '')) !== undefined;
}

/** Returns the numbers of the WAL segments in `names` that are at least `from`, in ascending order. */
export function segmentNumbers(names: readonly string[], from: number): number[] {
  const numbers: number[] = [];
  for (const name of names) {
    const file = parseName(name);
    if (file?.kind === 'segment' && file.number >= from) numbers.push(file.number);
  }
  return numbers.sort((a, b) => a - b);
}
