// Refuses to go on without a file that another program has renamed, or replaced with a placeholder. The data is still there,
// and a start or a repair without it would lose that data for good.
import { describeStandIn, standInFor } from '@distrokv/base';
import type { FileSystem } from '@distrokv/env';
import { dataPath } from '../common/data-files.ts';
import { DamageError, ServerError } from '../common/errors.ts';
import { listDirectory } from '../common/files.ts';
import { copiesOfMissingSegments, renamedSegmentIn, segmentPath, sequencesIn } from '../consensus/raft-log/recovery.ts';

const describe = (path: string, standIn: string): string => `${path}: ${describeStandIn(standIn)}; nothing was changed`;

/**
 * Throws `DamageError`, so that a member with peers recovers from them. A copy of the segment before the oldest is usually
 * obsolete, and counts only if the caller knows that the log `lacksStart`.
 */
export async function checkLogNotRenamed(fs: FileSystem, dataDirectory: string, lacksStart = false): Promise<void> {
  const raft = dataPath(dataDirectory, 'raft');
  const names = await listDirectory(fs, raft);
  const [oldest] = sequencesIn(names);
  const copy = renamedSegmentIn(names) ?? copiesOfMissingSegments(names).find(({ sequence }) => lacksStart && sequence + 1 === oldest);
  if (copy) throw new DamageError('raft', describe(segmentPath(raft, copy.sequence), copy.name));
}

/**
 * Throws `ServerError` with code `corrupt` if one of the `needed` files of `directory` seems to have been renamed. With `part`,
 * it is a `DamageError`.
 */
export async function checkNotRenamed(
  fs: FileSystem,
  directory: string,
  needed: readonly string[],
  part?: DamageError['part'],
): Promise<void> {
  const names = await listDirectory(fs, directory);
  for (const name of needed) {
    const standIn = standInFor(names, name);
    if (standIn === undefined) continue;
    const message = describe(`${directory}/${name}`, standIn);
    throw part === undefined ? new ServerError('corrupt', message) : new DamageError(part, message);
  }
}
