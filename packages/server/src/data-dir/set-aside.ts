// Keeps the store and the Raft log that are about to be replaced. They are hard-linked, so this takes no space until
// the originals are removed.
import { type MemberId, hexId } from '@distrokv/base';
import type { FileSystem } from '@distrokv/env';
import { dataPath } from '../common/files/data-files.ts';
import { isDirectory, linkOrCopy, listDirectory, removeTree } from '../common/files/files.ts';
import { MANIFEST } from './staging.ts';
import { linkPart } from './own-files.ts';

/** The reserve holds no data, and the new files need its space. */
const NOT_KEPT: readonly string[] = ['reserve'];

/** Returns the directory that the next call of `keepForOperator` uses. */
export async function nextKeptPath(fs: FileSystem, dataDirectory: string): Promise<string> {
  const parent = dataPath(dataDirectory, 'damaged');
  return `${parent}/${Math.max(0, ...(await listDirectory(fs, parent)).map(Number).filter(Number.isSafeInteger)) + 1}`;
}

/** Keeps data that may hold writes which its replacement lacks. Only an operator deletes it. Returns its directory. */
export async function keepForOperator(fs: FileSystem, dataDirectory: string): Promise<string> {
  const keptIn = await nextKeptPath(fs, dataDirectory);
  await linkData(fs, dataDirectory, keptIn, true);
  return keptIn;
}

export function replacedPath(dataDirectory: string, successor: MemberId): string {
  return dataPath(dataDirectory, 'replaced-by-') + hexId(successor);
}

/**
 * Keeps data that a peer's data replaces, until the member `successor` serves. If that member has replaced data before
 * and has not served since, the earlier data is the one to keep.
 */
export async function keepUntilServing(fs: FileSystem, dataDirectory: string, successor: MemberId, withLog: boolean): Promise<void> {
  const keptIn = replacedPath(dataDirectory, successor);
  if ((await fs.sizeOf(`${keptIn}/db/${MANIFEST}`)) !== undefined) return;
  await removeTree(fs, keptIn);
  await linkData(fs, dataDirectory, keptIn, withLog);
}

export function hasReplacedData(fs: FileSystem, dataDirectory: string, successor: MemberId): Promise<boolean> {
  return isDirectory(fs, replacedPath(dataDirectory, successor));
}

export async function discardReplacedData(fs: FileSystem, dataDirectory: string, successor: MemberId): Promise<void> {
  const keptIn = replacedPath(dataDirectory, successor);
  // Without its manifest, what an interrupted removal leaves does not pass for complete.
  if ((await fs.sizeOf(`${keptIn}/db/${MANIFEST}`)) !== undefined) {
    await fs.removeFile(`${keptIn}/db/${MANIFEST}`);
    await fs.syncDirectory(`${keptIn}/db`);
  }
  await removeTree(fs, keptIn);
}

/** The manifest comes last, and so shows that the rest is durable. */
async function linkData(fs: FileSystem, dataDirectory: string, to: string, withLog: boolean): Promise<void> {
  const db = dataPath(dataDirectory, 'db');
  if (withLog) await linkPart(fs, dataDirectory, to, 'raft');
  await linkPart(fs, dataDirectory, to, 'db', [...NOT_KEPT, MANIFEST]);
  if ((await fs.sizeOf(`${db}/${MANIFEST}`)) === undefined) return;
  await linkOrCopy(fs, `${db}/${MANIFEST}`, `${to}/db/${MANIFEST}`);
  await fs.syncDirectory(dataPath(to, 'db'));
}
