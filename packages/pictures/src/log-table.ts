// Builds the table of members and their log positions for the dashboard and `distrokv top`. Rows are sorted by name, so
// they stay in place when roles change.
import { formatDuration, type Measure, measureText } from './format.ts';
import { type MemberStatus, type ClusterStatus, roleOf } from './cluster-status.ts';
import type { LogPosition } from './log-ribbon.ts';
import type { Role } from './roles.ts';
import { quorumSize } from './health-summary.ts';

export interface LogRow {
  readonly id: string;
  readonly name: string;
  readonly role: Role;
  /** The last known log position, or the reason that it is unknown. */
  readonly log: LogPosition | string;
  /** The replication lag behind the leader, such as "0.6 ms", "leader" or "in sync". */
  readonly lag: Measure;
  /** The lag as a self-contained phrase, for screen readers. */
  readonly description: string;
  /** The sync latency, such as "disk 1.1 ms", or the reason that there is none. */
  readonly disk: string;
}

export interface LogTable {
  readonly rows: readonly LogRow[];
  /** The highest log index in the cluster. */
  readonly newest: number;
  /** The commit index. */
  readonly committed: number;
  /** Describes the quorum that a committed entry is stored on, such as "2 of 3 disks". */
  readonly quorum: string;
}

export function logTable({ members }: ClusterStatus): LogTable {
  const leader = members.find((member) => roleOf(member) === 'leader')?.log;
  const known = members.filter((member) => roleOf(member) !== 'silent').flatMap(({ log }) => log ?? []);
  const newest = leader?.last ?? Math.max(0, ...known.map(({ last }) => last));
  return {
    rows: sortByName(members).map((member) => rowOf(member, newest)),
    newest,
    committed: leader?.commit ?? Math.max(0, ...known.map(({ commit }) => commit)),
    quorum: `${quorumSize(members)} of ${members.filter(({ isVoter }) => isVoter).length} disks`,
  };
}

/** Sorts members by name in natural order, so that n2 comes before n10. */
export function sortByName(members: readonly MemberStatus[]): MemberStatus[] {
  return members.toSorted((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }));
}

function rowOf(member: MemberStatus, newest: number): LogRow {
  const { id, name, log } = member;
  const role = roleOf(member);
  return {
    id,
    name,
    role,
    log: log === undefined ? (member.isNew ? 'waiting to be started' : 'no status received') : clampTo(log, newest),
    ...lagOf(member, role, newest),
    disk: diskOf(member, role),
  };
}

function diskOf({ diskMs, isNew }: MemberStatus, role: Role): string {
  if (isNew) return 'not started';
  if (role === 'silent') return 'unreachable';
  return diskMs === undefined ? '' : `disk ${measureText(formatDuration(diskMs))}`;
}

/**
 * Caps a log position at the leader's last index. Followers respond slightly later than the leader and can report
 * entries that its status does not include yet.
 */
function clampTo({ last, onDisk, commit, applied }: LogPosition, newest: number): LogPosition {
  const clamp = (index: number): number => Math.min(index, newest);
  return { last: clamp(last), onDisk: clamp(onDisk), commit: clamp(commit), applied: clamp(applied) };
}

function lagOf({ heardMsAgo, isNew, delayMs, log }: MemberStatus, role: Role, newest: number): Pick<LogRow, 'lag' | 'description'> {
  if (isNew) return { lag: ['–', ''], description: 'not started' };
  if (role === 'leader') return { lag: ['leader', ''], description: 'no lag' };
  if (role === 'silent') {
    if (heardMsAgo === undefined) return { lag: ['–', ''], description: 'unreachable' };
    return { lag: formatDuration(heardMsAgo), description: `unreachable for ${measureText(formatDuration(heardMsAgo))}` };
  }
  if (delayMs !== undefined) return { lag: formatDuration(delayMs), description: `${measureText(formatDuration(delayMs))} behind` };
  const text = log !== undefined && log.last >= newest ? 'in sync' : 'behind';
  return { lag: [text, ''], description: text };
}
