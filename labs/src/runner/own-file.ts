// Decides whether the reader's file of a track can be built on, or the model has to stand in for it.
import { RAFT_TRACK } from '../design/stages.ts';
import type { Sources } from '../labs/lab.ts';
import type { Track } from '../labs/track.ts';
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
 * A file is usable if it passes all stages. They are checked again, after `onCheck`, only if the file has changed.
 * `foundation` is the reader's file that they then run on.
 */
export async function ownFileOf(
  { lab, stages }: Track,
  onCheck: (path: string) => void,
  foundation: Sources = new Map(),
): Promise<OwnFile> {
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
  if (!workspace.wasChecked(sources)) {
    onCheck(path);
    let isPass = true;
    for (const stage of stages) isPass &&= hasPassed(await checkLab(stage, new Map([...sources, ...foundation]), { stopsAtFailure: true }));
    workspace.recordVerdict(sources, isPass);
  }
  return workspace.progress.hasPassed ? { isUsable: true, path, sources } : { isUsable: false, reason: 'does not pass all stages yet' };
}
