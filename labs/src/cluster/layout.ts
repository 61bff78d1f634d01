// The port and the directory of each member.
import { join } from 'node:path';
import { type FileLock, createNodeEnv } from '@distrokv/env';
import { makeDirectory } from './file-disk.ts';

export const IDS: readonly number[] = [1, 2, 3];
export const HOST = '127.0.0.1';

export interface Layout {
  readonly directory: string;
  /** The first of three ports. Without it, the members have the client ports of `distrokv cluster`. */
  readonly basePort: number | undefined;
}

/** One port serves both clients and peers. */
export function portOf({ basePort }: Layout, id: number): number {
  if (basePort !== undefined) return basePort + id - 1;
  return id === 1 ? 2379 : id * 10_000 + 2379;
}

export const addressOf = (layout: Layout, id: number): string => `${HOST}:${portOf(layout, id)}`;
export const directoryOf = ({ directory }: Layout, id: number): string => join(directory, `n${id}`);

/** Rejects with FsError `locked` if the member is running. */
export function lockMember(layout: Layout, id: number): Promise<FileLock> {
  makeDirectory(directoryOf(layout, id));
  return createNodeEnv().fs.lock(join(directoryOf(layout, id), 'lock'));
}
