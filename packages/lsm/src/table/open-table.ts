// Opens an SSTable file: checks it against the manifest, and loads the parts that stay in memory (the index root and
// the properties).
import { FsError } from '@distrokv/env';
import { corrupt } from '../errors.ts';
import { LINE_BYTES } from '../keys/bloom.ts';
import { tableName } from '../file-names.ts';
import type { FilePool, PooledFile } from './file-pool.ts';
import {
  FILTER_PAGE_LINES,
  FOOTER_BYTES,
  TRAILER_BYTES,
  type TableProperties,
  decodeFooter,
  decodeProperties,
  openBlock,
} from './table-format.ts';
import { TableIndex } from './table-index.ts';

export interface TableParts {
  readonly file: PooledFile;
  readonly byteLength: number;
  readonly dataBytes: number;
  /** The file offset of the first filter page. */
  readonly filterAt: number;
  readonly root: TableIndex;
  readonly properties: TableProperties;
}

/** `byteLength` is the file size according to the manifest. Throws LsmError `corrupt` or `newer-format`, or FsError. */
export async function openTableParts(files: FilePool, directory: string, number: number, byteLength: number): Promise<TableParts> {
  const path = `${directory}/${tableName(number)}`;
  const file = await openListedFile(files, path);
  try {
    return await readParts(file, number, byteLength);
  } catch (error) {
    await file.close();
    throw error;
  }
}

async function readParts(file: PooledFile, number: number, byteLength: number): Promise<TableParts> {
  const { path } = file;
  if (file.byteLength !== byteLength)
    throw corrupt(path, Math.min(file.byteLength, byteLength), `file size is ${file.byteLength} bytes, expected ${byteLength}`);
  const footer = decodeFooter(
    await readExactly(file, Math.max(0, byteLength - FOOTER_BYTES), Math.min(byteLength, FOOTER_BYTES)),
    path,
    byteLength,
  );
  const indexEnd = footer.dataBytes + footer.indexBytes;
  const rootAt = indexEnd + footer.filterBytes;
  const tail = await readExactly(file, rootAt, footer.rootBytes + footer.propertiesBytes);
  const rootPayload = openBlock(tail.subarray(0, footer.rootBytes), path, rootAt);
  const root = new TableIndex(rootPayload.slice(), footer.dataBytes, indexEnd, false, path, rootAt);
  const propertiesAt = rootAt + footer.rootBytes;
  const properties = decodeProperties(openBlock(tail.subarray(footer.rootBytes), path, propertiesAt), path, propertiesAt);
  if (properties.number !== number)
    throw corrupt(path, propertiesAt, `properties identify the file as table ${properties.number}, which does not match its name`);
  const { filterLines } = properties;
  if (filterLines * LINE_BYTES + Math.ceil(filterLines / FILTER_PAGE_LINES) * TRAILER_BYTES !== footer.filterBytes)
    throw corrupt(path, propertiesAt, `filter size of ${footer.filterBytes} bytes does not match its ${filterLines} lines`);
  return { file, byteLength, dataBytes: footer.dataBytes, filterAt: indexEnd, root, properties };
}

async function openListedFile(files: FilePool, path: string): Promise<PooledFile> {
  try {
    return await files.open(path);
  } catch (error) {
    if (error instanceof FsError && error.code === 'not-found') throw corrupt(path, 0, 'file is listed in the manifest but missing');
    throw error;
  }
}

/** Reuses `memory` if it is large enough. Throws LsmError `corrupt` on a short read. */
export async function readExactly(file: PooledFile, offset: number, length: number, memory?: Uint8Array): Promise<Uint8Array> {
  const bytes = memory !== undefined && memory.length >= length ? memory.subarray(0, length) : new Uint8Array(length);
  const bytesRead = await file.read(bytes, offset);
  if (bytesRead < length) throw corrupt(file.path, offset + bytesRead, 'unexpected end of file');
  return bytes;
}
