// Everything that can be wrong with a member, with its remedy. A member judges itself
// (packages/server/src/api/handlers/maintenance/problems.ts), and its status, the dashboard, `top` and `upgrade check` only repeat
// its words. packages/cli/src/admin/verdict.test.ts checks each row against all of them, the alert rules and
// the manual.
import { formatList } from './format.ts';

interface ProblemRow {
  /** A predicate that follows the name of a member. */
  readonly says: string;
  readonly remedy: string;
  /**
   * - `unfit`: the member does not count toward the failures that the cluster can tolerate.
   * - `no-acks`: nor does it acknowledge writes.
   * - `no-puts`, `no-writes`: the cluster accepts only deletes, or no write at all.
   */
  readonly effect: 'none' | 'unfit' | 'no-acks' | 'no-puts' | 'no-writes';
}

const MAKE_ROOM = 'delete keys ("distrokv del") and compact ("distrokv compact")';
const ASK_MEMBER = 'run "distrokv status --cluster" for the cause and the remedy';

/** These names are part of the peer protocol, the status stream and the metrics. */
export type ProblemKind =
  | 'isolated'
  | 'lagging'
  | 'starved'
  | 'stalled-disk'
  | 'stalled-quorum'
  | 'unfit'
  | 'disk-full'
  | 'quota'
  | 'nospace-alarm'
  | 'corrupt-alarm'
  | 'damaged'
  | 'error';

export const PROBLEM_TABLE: Readonly<Record<ProblemKind, ProblemRow>> = {
  isolated: {
    says: 'cannot reach the leader or a majority of the members',
    remedy: 'check that they are running, and the network between them',
    effect: 'unfit',
  },
  lagging: { says: 'is behind with applying the log', remedy: 'check its disk, its CPU and its link to the leader', effect: 'unfit' },
  starved: { says: 'is starved of CPU', remedy: 'raise its CPU limit, or move other work off its host', effect: 'unfit' },
  'stalled-disk': { says: 'has a stalled disk', remedy: 'check or replace the disk', effect: 'no-acks' },
  'stalled-quorum': {
    says: 'cannot commit writes',
    remedy: 'start the other members that are down, and check the disks of the rest',
    effect: 'no-writes',
  },
  /** Only the leader's heartbeats say that the member has one of the above. */
  unfit: { says: 'is unfit', remedy: ASK_MEMBER, effect: 'unfit' },
  'disk-full': { says: 'has a full disk', remedy: `${MAKE_ROOM}, or free disk space`, effect: 'no-puts' },
  quota: { says: 'has reached its storage quota', remedy: `${MAKE_ROOM}, or raise --quota-backend-bytes`, effect: 'no-puts' },
  /** The alarm of another member, which alone knows the cause, or one that has outlasted its cause. */
  'nospace-alarm': {
    says: 'has a NOSPACE alarm',
    remedy: 'make room on its disk and in its quota, and run "distrokv alarm disarm" if the alarm stays',
    effect: 'no-puts',
  },
  'corrupt-alarm': {
    says: 'has a CORRUPT alarm',
    remedy: 'members never raise it, so find out which client did, and then run "distrokv alarm disarm"',
    effect: 'no-writes',
  },
  // The member describes these two itself, because the remedy depends on the details.
  damaged: { says: 'has corrupt data', remedy: ASK_MEMBER, effect: 'none' },
  error: { says: 'reports an error', remedy: ASK_MEMBER, effect: 'none' },
};

export interface Problem {
  /** A `ProblemKind`, or a kind that only a later release knows. */
  readonly kind: string;
  /** The name of the member that has the problem. */
  readonly member: string;
  /** The line in the status of the member that reports it, with the remedy. */
  readonly text: string;
}

/** Returns what is wrong and what to do, as a predicate that follows the name of a member. */
export function describeProblem(kind: ProblemKind): string {
  const { says, remedy } = PROBLEM_TABLE[kind];
  return `${says}: ${remedy}`;
}

export function problemOf(kind: ProblemKind, member: string, text: string = `member ${member} ${describeProblem(kind)}`): Problem {
  return { kind, member, text };
}

export function problemRow({ kind }: Problem): ProblemRow {
  return PROBLEM_TABLE[Object.hasOwn(PROBLEM_TABLE, kind) ? (kind as ProblemKind) : 'error'];
}

/** A member's connections to its peers. */
export interface MemberLinks {
  readonly name: string;
  readonly isVoter: boolean;
  /** The names of the peers that it has no connection to. Undefined if it does not report them. */
  readonly cannotReach?: readonly string[] | undefined;
}

/** Returns the warning for a member that lacks a connection to `peers`, with its remedy. */
export function describeBrokenLink(member: string, peers: readonly string[]): string {
  return `member ${member} cannot reach ${formatList(peers)}: check that both ends are running, and the network between their peer ports`;
}

/**
 * Returns the names of the voters without which the rest of `running` could elect no leader. A leader needs a
 * connection in both directions to each voter of its quorum, but those need none to each other.
 */
export function indispensableVoters(running: readonly MemberLinks[], quorum: number): string[] {
  const voters = running.filter(({ isVoter }) => isVoter);
  const areLinked = (a: MemberLinks, b: MemberLinks): boolean => !a.cannotReach?.includes(b.name) && !b.cannotReach?.includes(a.name);
  const canElect = (rest: readonly MemberLinks[]): boolean =>
    rest.some((leader) => rest.filter((voter) => areLinked(leader, voter)).length >= quorum);
  return voters.filter((stopped) => !canElect(voters.filter((voter) => voter !== stopped))).map(({ name }) => name);
}
