// All tracks, in the order of their chapters.
import { RAFT_TRACK } from '../design/stages.ts';
import { ENGINE_TRACK } from '../engine/stages.ts';
import { SERVICE_TRACK } from '../service/stages.ts';
import type { Track } from './track.ts';

export const TRACKS: readonly Track[] = [RAFT_TRACK, ENGINE_TRACK, SERVICE_TRACK];

/** Returns the track that has this name, or a stage of this name. */
export const trackOf = (name: string): Track | undefined =>
  TRACKS.find(({ lab, stages }) => [lab, ...stages].some((each) => each.name === name));
