// Slow-motion playback of log replication. An entry commits within a few milliseconds, which is too fast to watch, so
// the leader records its progress and the dashboard replays the recording.
import type { LogRecording, MemberStatus, ClusterStatus } from './cluster-status.ts';

/** Every recording is stretched to this duration on screen. Its last frame is then held until `PLAYBACK_CYCLE_MS`. */
const PLAYBACK_MS = 2_500;
export const PLAYBACK_CYCLE_MS = 3_200;

/** Returns the number of recorded milliseconds shown per second of playback. */
export function playbackSpeed({ moments }: LogRecording): number {
  return ((moments.at(-1)?.ms ?? 0) * 1_000) / PLAYBACK_MS;
}

/** Returns `status` with the log positions replaced by those of the frame shown `playedMs` into the playback. */
export function statusAtPlayback(status: ClusterStatus, recording: LogRecording, playedMs: number): ClusterStatus {
  const [first] = recording.moments;
  const ms = (Math.min(playedMs, PLAYBACK_MS) / 1_000) * playbackSpeed(recording);
  const frame = recording.moments.findLast((each) => each.ms <= ms) ?? first;
  if (first === undefined || frame === undefined) return status;
  const { log, onDisk } = frame;
  const members = status.members.map((member): MemberStatus => {
    const position = recording.members.indexOf(member.id);
    if (position === 0) return { ...member, log };
    const persisted = onDisk[position - 1];
    // The leader records 0 for a member that has not responded to it yet.
    if (persisted === undefined || persisted === 0) return member;
    // The leader does not know its followers' applied indexes, so new entries show as committed but not applied until
    // the playback ends.
    const applied = Math.min(persisted, first.log.applied);
    return { ...member, log: { last: persisted, onDisk: persisted, commit: Math.min(persisted, log.commit), applied } };
  });
  return { ...status, members };
}
