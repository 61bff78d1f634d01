// A file that another program has renamed, or replaced with a placeholder, is not lost. The engine never uses it in place of
// the missing file, but it must not give up the data either.
import { describeStandIn, standInFor } from '@distrokv/base';
import { corrupt } from './errors.ts';
import { splitPath } from './file-names.ts';

/** Throws LsmError `corrupt` if the file at `path` is not among `names`, but a copy or a placeholder of it is. */
export function checkNotRenamed(names: readonly string[], path: string): void {
  const standIn = standInFor(names, splitPath(path).name);
  if (standIn !== undefined) throw corrupt(path, 0, describeStandIn(standIn));
}
