// Summarizes cluster health as a headline that can be read at a glance, a line of detail, and steps to take. The
// dashboard and `distrokv top` show the same summary. What is wrong with a member, and the remedy, come from that member.
import { formatDuration, formatList, measureText } from './format.ts';
import { type MemberLinks, type Problem, describeBrokenLink, indispensableVoters, problemRow } from './problems.ts';
import type { Role } from './roles.ts';

export interface MemberCondition extends MemberLinks {
  /** `silent` means that the member is unreachable. */
  readonly role: Role;
  /** The member's host, such as "10.0.0.12". */
  readonly host: string;
  /** The host and peer port, such as "10.0.0.12:2380". */
  readonly peerAddress: string;
  /** Whether the member has been added to the cluster but has not started yet. */
  readonly isNew?: boolean;
  /** Whether syncs take several times as long as on the other members. */
  readonly isDiskSlow?: boolean;
}

export interface ClusterCondition {
  /** The name of the reporting member. */
  readonly seenFrom: string;
  /** How long the reporting member has been unreachable, if it is. */
  readonly goneMs?: number;
  readonly members: readonly MemberCondition[];
  /** What the members report. Several may report the same alarm. */
  readonly problems?: readonly Problem[];
  /** How long the cluster has had no leader, or undefined if it has one. */
  readonly leaderlessMs?: number;
  /** Set if the cluster uses automatic membership: the changes in progress, and the conditions that need an operator. */
  readonly membership?: { readonly progress: readonly string[]; readonly warnings: readonly string[] } | undefined;
}

/**
 * A run of styled text. The tone `danger` means that requests are blocked or data is at risk, and `code` is a command
 * or an address.
 */
export interface Span {
  readonly text: string;
  readonly tone?: 'warning' | 'danger' | 'code';
}

export interface HealthSummary {
  readonly headline: readonly Span[];
  /** One line that explains the impact. */
  readonly detail: readonly Span[];
  readonly steps: readonly (readonly Span[])[];
}

/** An election normally finishes within this time. A longer period without a leader is reported as a problem. */
const ELECTION_MS = 3_000;

export function summarizeCluster(cluster: ClusterCondition): HealthSummary {
  const health = summarizeHealth(cluster);
  const { membership, goneMs } = cluster;
  if (membership === undefined || goneMs !== undefined) return health;
  const progress = membership.progress.length === 0 ? [] : [plain(' '), warning(`Membership: ${membership.progress.join('; ')}.`)];
  const warnings = membership.warnings.map((text) => [danger(`Warning: ${text}.`)]);
  return { ...health, detail: [...health.detail, ...progress], steps: [...warnings, ...health.steps] };
}

/**
 * Picks the first case that applies: the reporting member is unreachable, there is no leader, nothing is wrong, or there are faults.
 * The headline of the last case says whether writes are blocked, and then lists the faults.
 */
function summarizeHealth(cluster: ClusterCondition): HealthSummary {
  const { seenFrom, goneMs, members, leaderlessMs } = cluster;
  if (goneMs !== undefined)
    return summary([danger(`${seenFrom} is unreachable.`)], `This status is ${measureText(formatDuration(goneMs))} old.`);
  const problems = distinct(cluster.problems ?? []);
  const remedies = problems.map(remedyStep);
  const leader = members.find(({ role }) => role === 'leader');
  if (leader === undefined) return { ...leaderless(members, leaderlessMs ?? 0, seenFrom), steps: remedies };
  const silent = members.filter(({ role }) => role === 'silent');
  const links = brokenLinks(members);
  const notes = [...unstartedNote(members), ...slowDiskNote(members)];
  if (silent.length + problems.length + links.length === 0) {
    if (members.length === 1)
      return summary(
        [plain(`Single-member cluster ${leader.name} is healthy.`)],
        'Data is not replicated: losing the disk loses the data.',
      );
    const detail = [plain(describeDurability(members)), ...notes];
    return { headline: [plain(`${leader.name} is the leader. The cluster is healthy.`)], detail, steps: [] };
  }
  const isBlocked = areWritesBlocked(members, problems);
  const faults = [
    ...(silent.length === 0
      ? []
      : [
          danger(
            `${subject(
              silent.map(({ name }) => name),
              'is unreachable',
            )}.`,
          ),
        ]),
    ...problemHeadlines(problems),
    ...links.slice(0, 1).map(({ name, peers }) => warning(`${name} cannot reach ${formatList(peers)}.`)),
  ];
  return {
    headline: [
      isBlocked ? danger('Writes are blocked.') : plain(`${leader.name} is the leader.`),
      ...faults.flatMap((fault) => [plain(' '), fault]),
    ],
    detail: [plain(isBlocked ? describeBlock(leader, problems) : describeImpact(members, problems)), ...notes],
    steps: [
      ...remedies,
      ...links.map(({ name, peers }) => step(describeBrokenLink(name, peers))),
      ...unreachableSteps(leader, silent, cluster),
    ],
  };
}

/** Returns the text without styling, for a page title or a screen reader. */
export function plainText(spans: readonly Span[]): string {
  return spans.map(({ text }) => text).join('');
}

/** Returns the number of voters that must persist a write before it is acknowledged. */
export function quorumSize(members: readonly Pick<MemberCondition, 'isVoter'>[]): number {
  return Math.floor(members.filter(({ isVoter }) => isVoter).length / 2) + 1;
}

const plain = (text: string): Span => ({ text });
const danger = (text: string): Span => ({ text, tone: 'danger' });
const warning = (text: string): Span => ({ text, tone: 'warning' });
const code = (text: string): Span => ({ text, tone: 'code' });

function summary(headline: readonly Span[], detail: string): HealthSummary {
  return { headline, detail: [plain(detail)], steps: [] };
}

function leaderless(members: readonly MemberCondition[], forMs: number, seenFrom: string): HealthSummary {
  if (forMs <= ELECTION_MS) return summary([plain('No leader yet.')], 'An election is in progress. Writes are delayed, not lost.');
  const voters = members.filter(({ isVoter }) => isVoter);
  const silent = voters.filter(({ role }) => role === 'silent').map(({ name }) => name);
  const needed = quorumSize(members);
  const reachable = voters.length - silent.length;
  const headline = [danger('No leader. Writes are blocked.')];
  const quorumNote = `Quorum requires ${needed} of ${voters.length} members, and ${reachable} ${reachable === 1 ? 'is' : 'are'} reachable.`;
  // A member cannot tell a lost quorum from its own isolation.
  if (reachable < needed)
    return summary(
      [danger(`${seenFrom} cannot reach a leader. Its writes are blocked.`)],
      `${quorumNote} Start ${formatList(silent, 'or')}. If they are running, they may have a leader: check the network.`,
    );
  return summary(headline, `${quorumNote} Check connectivity between ${formatList(voters.map(({ peerAddress }) => peerAddress))}.`);
}

/** Drops repeated reports. It also drops a NOSPACE alarm if the same member reports its cause, which is a full disk or a reached quota. */
function distinct(problems: readonly Problem[]): Problem[] {
  const hasCause = (name: string): boolean =>
    problems.some(({ kind, member }) => member === name && (kind === 'quota' || kind === 'disk-full'));
  const byText = new Map(problems.map((problem) => [`${problem.member} ${problem.text}`, problem]));
  return [...byText.values()].filter(({ kind, member }) => kind !== 'nospace-alarm' || !hasCause(member));
}

/** Returns one sentence for each kind of problem. A stalled quorum gets none, because the headline begins with it. */
function problemHeadlines(problems: readonly Problem[]): Span[] {
  const causes = problems.filter(({ kind }) => kind !== 'stalled-quorum');
  return [...new Set(causes.map(problemRow))].map((row) => {
    const names = new Set(causes.filter((problem) => problemRow(problem) === row).map(({ member }) => member));
    return danger(`${subject([...names], row.says)}.`);
  });
}

const PLURALS: Readonly<Record<string, string>> = { is: 'are', has: 'have', reports: 'report', its: 'their' };

/** Returns the names followed by the predicate, such as "n1 is unreachable", which it puts in the plural for several names. */
function subject(names: readonly string[], predicate: string): string {
  const sorted = names.toSorted((a, b) => a.localeCompare(b, 'en', { numeric: true }));
  return `${formatList(sorted)} ${names.length === 1 ? predicate : predicate.replace(/\w+/g, (word) => PLURALS[word] ?? word)}`;
}

function remedyStep({ member, text }: Problem): Span[] {
  return step(text.startsWith(`member ${member} `) ? text : `on ${member}, ${text}`);
}

/** Matches a quoted `distrokv` command or a flag. It captures the match, so `split` returns those at the odd indexes. */
const COMMAND_OR_FLAG = /("distrokv [^"]*"|(?<= )--[\w-]+)/;

/** Turns a line of a member's status into a sentence, in which flags and quoted commands are code. */
function step(line: string): Span[] {
  const parts = `${line.charAt(0).toUpperCase()}${line.slice(1)}.`.split(COMMAND_OR_FLAG);
  return parts.map((part, i) => (i % 2 === 0 ? plain(part) : code(part)));
}

/** Returns the missing connections between running members, each pair once. */
function brokenLinks(members: readonly MemberCondition[]): { readonly name: string; readonly peers: readonly string[] }[] {
  const running = members.filter(({ role }) => role !== 'silent');
  return running.flatMap(({ name, cannotReach = [] }, i) => {
    // If both members report the link, it is listed under the earlier one.
    const peers = running.filter((peer, j) => cannotReach.includes(peer.name) && (j > i || !peer.cannotReach?.includes(name)));
    return peers.length === 0 ? [] : [{ name, peers: peers.map((peer) => peer.name) }];
  });
}

function unreachableSteps(leader: MemberCondition, silent: readonly MemberCondition[], { membership }: ClusterCondition): Span[][] {
  if (silent.length === 0) return [];
  const one = silent.length === 1;
  const steps = silent.map(({ host, peerAddress, name }) => [
    plain(`Check that ${name} is running on ${host} and that ${leader.name} can reach `),
    code(peerAddress),
    plain('.'),
  ]);
  const lost = [
    plain(`If ${one ? 'its disk' : 'a disk'} is lost, restart the member with `),
    membership === undefined ? code('--initial-cluster-state existing --rejoin') : plain('an empty one, and it rejoins automatically'),
    plain('. Never restore a stale copy of its data directory.'),
  ];
  // A member that is cut off, or too starved to respond in time, may still answer a client.
  const running = step(`if ${one ? 'it' : 'one'} is running, "distrokv status --cluster" names its problem`);
  return [...steps, running, lost];
}

/** Returns the voters that respond and have no problem with one of these effects. */
function votersWithout(
  members: readonly MemberCondition[],
  problems: readonly Problem[],
  ...effects: readonly string[]
): MemberCondition[] {
  const affected = problems.filter((problem) => effects.includes(problemRow(problem).effect)).map(({ member }) => member);
  return members.filter(({ isVoter, name, role }) => isVoter && role !== 'silent' && !affected.includes(name));
}

function areWritesBlocked(members: readonly MemberCondition[], problems: readonly Problem[]): boolean {
  if (problems.some((problem) => problemRow(problem).effect === 'no-writes')) return true;
  // Silence alone proves nothing: the leader may hear the members that the reporting one does not.
  const stalled = problems.filter((problem) => problemRow(problem).effect === 'no-acks');
  return stalled.length > 0 && votersWithout(members, stalled, 'no-acks').length < quorumSize(members);
}

function describeBlock(leader: MemberCondition, problems: readonly Problem[]): string {
  const isAlarm = problems.some(({ kind }) => kind === 'corrupt-alarm');
  return `${leader.name} is the leader, but ${isAlarm ? 'the alarm makes it reject every write' : 'no majority makes a write durable'}.`;
}

function describeImpact(members: readonly MemberCondition[], problems: readonly Problem[]): string {
  if (problems.some((problem) => problemRow(problem).effect === 'no-puts')) return 'Puts are rejected, but reads and deletes still work.';
  const fit = votersWithout(members, problems, 'unfit', 'no-acks');
  const quorum = quorumSize(members);
  const tolerance = fit.length - quorum;
  if (tolerance <= 0)
    return `Writes continue, but the cluster cannot tolerate ${fit.length === 1 && quorum === 1 ? 'a' : 'another'} failure.`;
  const indispensable = indispensableVoters(fit, quorum);
  if (indispensable.length > 0) return `Writes continue, but the others cannot form a majority without ${formatList(indispensable, 'or')}.`;
  // `indispensableVoters` has examined only single failures, so with broken links no more than one is promised.
  const isOne = tolerance === 1 || brokenLinks(fit).length > 0;
  return `Writes continue, and the cluster can tolerate ${isOne ? 'one more failure' : `${numeral(tolerance)} more failures`}.`;
}

function describeDurability(members: readonly MemberCondition[]): string {
  const disks = quorumSize(members);
  const tolerance = members.filter(({ isVoter }) => isVoter).length - disks;
  const written = `Every write is on ${disks === 1 ? 'one disk' : `${numeral(disks)} disks`} before it is acknowledged`;
  if (tolerance === 0) return `${written}, but the cluster cannot tolerate a failure.`;
  return `${written}, and the cluster can tolerate ${tolerance === 1 ? 'one failure' : `${numeral(tolerance)} failures`}.`;
}

/**
 * Names the members with slow disks, and states whether they delay writes. They do if the leader is one of them or if
 * the quorum needs one of them.
 */
function slowDiskNote(members: readonly MemberCondition[]): Span[] {
  const slow = members.filter(({ isDiskSlow, role }) => isDiskSlow && role !== 'silent');
  if (slow.length === 0) return [];
  const text = `${formatList(slow.map(({ name }) => name))} ${slow.length === 1 ? 'has a slow disk' : 'have slow disks'}`;
  const fastVoters = members.filter(({ isVoter, isDiskSlow, role }) => isVoter && !isDiskSlow && role !== 'silent').length;
  const waits = fastVoters < quorumSize(members);
  const disks = slow.length === 1 ? 'it' : 'them';
  return [plain(' '), warning(text), plain(`; ${waits ? 'every write waits' : 'writes do not wait'} for ${disks}.`)];
}

function unstartedNote(members: readonly MemberCondition[]): Span[] {
  const names = members.filter(({ isNew }) => isNew).map(({ name }) => name);
  if (names.length === 0) return [];
  return [
    plain(' '),
    { text: `${formatList(names)} ${names.length === 1 ? 'has' : 'have'} been added but not started yet`, tone: 'warning' },
    plain('.'),
  ];
}

function numeral(count: number): string {
  return ['no', 'one', 'two', 'three', 'four', 'five', 'six', 'seven'][count] ?? String(count);
}
