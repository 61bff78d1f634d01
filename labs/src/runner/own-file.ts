// Decides whether the reader's file of a track can be built on, or the model has to stand in for it.
import { RAFT_TRACK } from '../design/stages.ts';
import type { Sources } from '../labs/lab.ts';
import type { Track } from '../labs/track.ts';
import { IS_HANDOUT } from '../repository.ts';
import { SERVICE_TRACK } from '../service/stages.ts';
import { checkLab, hasPassed } from './check.ts';
import { UsageError } from './errors.ts';
import { Workspace } from './workspace.ts';

export type OwnFile =
  | { readonly isUsable: true; readonly path: string; readonly sources: Sources }
  /** The reason goes on from "your file". */
  | { readonly isUsable: false; readonly reason: string };

/** Returns the track whose file the checks of this one run on. */
export const foundationOf = (track: Track): Track | undefined => (track === SERVICE_TRACK ? RAFT_TRACK : undefined);

/**
 * A file is usable if it passes all stages. `foundation` is the reader's file that they run on, if that is usable.
 * They are checked again, after `onCheck`, only if one of the two files has changed.
 */
export async function ownFileOf(track: Track, onCheck: (path: string) => void, foundation?: Sources): Promise<OwnFile> {
  const { lab, stages } = track;
  const workspace = new Workspace(lab);
  if (workspace.status === 'new') return { isUsable: false, reason: 'is not started' };
  const path = workspace.copyOf(lab.file);
  let sources: Sources;
  try {
    sources = workspace.read();
  } catch (error) {
    if (error instanceof UsageError) return { isUsable: false, reason: 'is missing' };
    throw error;
  }
  const needed = foundationOf(track);
  if (IS_HANDOUT && needed !== undefined && foundation === undefined)
    return { isUsable: false, reason: `cannot be checked until your ${needed.lab.name} passes` };
  const files = new Map([...sources, ...(foundation ?? [])]);
  if (!workspace.wasChecked(files)) {
    onCheck(path);
    let isPass = true;
    for (const stage of stages) isPass &&= hasPassed(await checkLab(stage, files, { stopsAtFailure: true }));
    workspace.recordVerdict(files, isPass);
  }
  return workspace.progress.hasPassed ? { isUsable: true, path, sources } : { isUsable: false, reason: 'does not pass all stages yet' };
}
