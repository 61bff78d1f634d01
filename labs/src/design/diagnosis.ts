// Finds the first rule that a failed run broke.
//
// The interface shows a mistake late: as two commands at one index, as an exception, or as a cluster that stalls. The
// paper's other properties are about logs, and break first. So the run is gone through again with the logs that probes
// read, and the first step at which they are wrong is reported in place of the symptom. Every diagnosis states what the
// logs show. Only its last sentence, which says where to look, is a guess.
import type { Log } from './probe.ts';
import { type Rule, Violation, nameOf } from './safety.ts';
import { type Commit, type Moment, type Timeline, lacks, mayChangeLog, showLog } from './timeline.ts';

export interface Diagnosis {
  readonly violation: Violation;
  /** The position of the step at which the rule broke. Without one, it is the end of the run. */
  readonly at?: number;
  /** The first messages between these members after this step belong in the report. */
  readonly link?: { readonly members: readonly number[]; readonly since: number };
  /** How the log of its member reads after a step, for the steps that changed it. */
  readonly logs: ReadonlyMap<number, string>;
}

export type Finding = Omit<Diagnosis, 'logs'>;

/** The search ends after this many calls to members, so that its result does not depend on the machine. */
const PROBE_CALLS = 300_000;
/** In a stall, this many of a member's last crashes are examined, even after the search has ended. */
const LAST_CRASHES = 4;
/** The symptoms that a wrong log can cause. */
const SYMPTOMS: ReadonlySet<Rule> = new Set(['State Machine Safety', 'Validity', 'Progress', 'Bounded Traffic', 'No Exceptions']);

const entryOf = ({ index, command }: Pick<Commit, 'index' | 'command'>): string => `${nameOf(command)} at index ${index}`;
const namesOf = (ids: readonly number[]): string => ids.map((id) => `n${id}`).join(' and ');
const found = (rule: Rule, { at }: Moment, problem: string): Finding => ({ violation: new Violation(rule, problem), at });

export function diagnose(timeline: Timeline, symptom: Violation): Diagnosis {
  const logs = new Map<number, string>();
  if (!SYMPTOMS.has(symptom.rule) || timeline.cluster.proposals === 0) return { violation: symptom, logs };
  const searched: Moment[] = [];
  for (const moment of timeline.moments) {
    if (timeline.calls > PROBE_CALLS) break;
    if (mayChangeLog(moment)) {
      searched.push(moment);
      const [before, after] = [moment.at - 1, moment.at].map((at) => timeline.logOf(moment.member, at));
      if (after !== undefined && showLog(after) !== showLog(before ?? [])) logs.set(moment.at, showLog(after));
    }
    const finding = findingAt(timeline, moment);
    if (finding !== undefined) return { ...finding, logs };
  }
  return {
    ...((symptom.waitsFor.length > 0 ? stall(timeline, symptom, searched) : falseMatch(timeline, symptom)) ?? { violation: symptom }),
    logs,
  };
}

/** Returns a rule that the logs break at this step, whatever comes after it. */
export const findingAt = (timeline: Timeline, moment: Moment): Finding | undefined =>
  incompleteLeader(timeline, moment) ?? earlyCommit(timeline, moment) ?? lostCommit(timeline, moment) ?? unequalLogs(timeline, moment);

/** Returns the members that lack an entry after a step, if they are so many that no majority has it. */
function lackingMajority(timeline: Timeline, commit: Commit, at: number): number[] | undefined {
  const { nodes } = timeline.cluster;
  const lacking = nodes.map(({ id }) => id).filter((id) => lacks(timeline.logOf(id, at), commit));
  return 2 * lacking.length >= nodes.length ? lacking : undefined;
}

/** An entry is committed in the term of the member that applies it first, or earlier. */
function incompleteLeader(timeline: Timeline, moment: Moment): Finding | undefined {
  if (!moment.isElection) return undefined;
  const { at, member, term } = moment;
  const missing = timeline.commits.filter(
    (each) => each.moment.at < at && each.moment.term < term && lacks(timeline.logOf(member, at), each),
  );
  const commit = missing.find(({ command }) => command !== null) ?? missing[0];
  if (commit === undefined) return undefined;
  const last = timeline.commits.findLast((each) => each.moment.at < at && each.moment.term === commit.moment.term);
  const createdIn = timeline.moments.find(({ proposed }) => proposed === last?.command)?.term ?? Infinity;
  const advice =
    createdIn < commit.moment.term
      ? `The entry is from term ${createdIn}, and no entry of term ${commit.moment.term} was applied after it. Copies of an old entry do not commit it (figure 8).`
      : 'A member that has the entry must refuse its vote. Look at the up-to-date check, and at how votes are counted.';
  return found(
    'Leader Completeness',
    moment,
    `n${member} became leader of term ${term} without ${entryOf(commit)}, which n${commit.moment.member} had applied in term ${commit.moment.term}. ${advice}`,
  );
}

function earlyCommit(timeline: Timeline, moment: Moment): Finding | undefined {
  for (const commit of timeline.commits.filter((each) => each.moment === moment)) {
    const what = `n${moment.member} applied ${entryOf(commit)}`;
    const lacking = lackingMajority(timeline, commit, moment.at);
    if (lacking !== undefined && !moment.isLeader) return wrongFollower(timeline, moment, commit) ?? notOnMajority(moment, what, lacking);
    if (lacking !== undefined) return notOnMajority(moment, what, lacking);
    const later = timeline.moments.find(
      ({ at, member, term, isElection }) => isElection && at < moment.at && term > moment.term && lacks(timeline.logOf(member, at), commit),
    );
    if (later !== undefined)
      return found(
        'Leader Completeness',
        moment,
        `${what} in term ${moment.term}, although n${later.member} had become leader of term ${later.term} without it. A member that has voted in a term must refuse the appends of earlier terms, and the vote of a log that is behind its own.`,
      );
  }
  return undefined;
}

const notOnMajority = (moment: Moment, what: string, lacking: readonly number[]): Finding =>
  found(
    'Commit on a Majority',
    moment,
    `${what}, but the logs of ${namesOf(lacking)} do not have it. Either a follower acknowledged more than it matches, even in response to an empty append, or it has lost the entry since, or the leader miscounted.`,
  );

function lostCommit(timeline: Timeline, moment: Moment): Finding | undefined {
  if (!mayChangeLog(moment)) return undefined;
  const { at, member } = moment;
  const [before, after] = [timeline.logBefore(moment), timeline.logOf(member, at)];
  const lost = timeline.commits.filter((each) => each.moment.at < at && before !== undefined && !lacks(before, each) && lacks(after, each));
  const commit = lost.find((each) => each.command !== null && lackingMajority(timeline, each, at) !== undefined);
  return commit && loss(moment, entryOf(commit), `n${commit.moment.member} had applied it, and now no majority has it`);
}

const loss = (moment: Moment, what: string, consequence: string): Finding =>
  found(
    'Durability',
    moment,
    moment.isCrash
      ? `n${moment.member} lost ${what} in a crash; ${consequence}. Save entries and snapshots before you acknowledge or count them.`
      : `n${moment.member} removed ${what} from its log; ${consequence}. Only a conflict with the current leader may remove entries, however late an append or a snapshot arrives.`,
  );

/** A command is proposed once, so two logs that have it have the same entry. */
function unequalLogs(timeline: Timeline, moment: Moment): Finding | undefined {
  const { at, member } = moment;
  const log = mayChangeLog(moment) ? timeline.logOf(member, at) : undefined;
  if (log === undefined) return undefined;
  for (const { id } of timeline.cluster.nodes) {
    const other = timeline.logOf(id, at) ?? [];
    const shared = log.slice(firstDifference(log, other)).find((command) => command !== null && other.includes(command));
    if (shared === undefined) continue;
    const problem = `n${member} and n${id} both have ${nameOf(shared)}, but their logs differ before it: ${showLog(log)} and ${showLog(other)}.`;
    return moment.isCrash
      ? found('Durability', moment, `after a crash, ${problem} Save the snapshot, with its index and term, together with the log.`)
      : found(
          'Log Matching',
          moment,
          `${problem} Check the index and term of the previous entry, and remove all entries from a conflict on.`,
        );
  }
  return undefined;
}

/** Returns the number of entries at the start of `log` that `other` has too. */
function firstDifference(log: Log, other: Log): number {
  const at = log.findIndex((command, i) => command !== other[i]);
  return at < 0 ? log.length : at;
}

/** Explains that a follower applied an entry, if its leader has another one at that index. */
function wrongFollower(
  timeline: Timeline,
  moment: Pick<Moment, 'at' | 'member' | 'term'>,
  entry: Pick<Commit, 'index' | 'command'>,
): Finding | undefined {
  const reign = timeline.moments.findLast(({ at, term, isLeader }) => at <= moment.at && isLeader && term === moment.term);
  if (reign === undefined || reign.member === moment.member) return undefined;
  const { cluster } = timeline;
  // If no probe can read the leader's log, what it has applied shows a part of it.
  const applied = cluster.safety.committed.slice(0, cluster.node(reign.member).applied).map(({ command }) => command);
  const leaders = (timeline.logOf(reign.member, reign.at) ?? applied)[entry.index - 1];
  if (leaders === undefined || leaders === entry.command) return undefined;
  const problem = `n${moment.member} took its log for that of its leader n${reign.member}, and applied ${entryOf(entry)}, where the leader has ${nameOf(leaders)}. Every append needs the check of the previous entry, even an empty one, and a follower may commit only as far as that append proves a match.`;
  return { violation: new Violation('Log Matching', problem), at: moment.at };
}

/** The step that applies a second command at an index does not run to its end, so it has no moment. */
function falseMatch(timeline: Timeline, symptom: Violation): Finding | undefined {
  const { conflict } = timeline.cluster.safety;
  if (symptom.rule !== 'State Machine Safety' || conflict === undefined) return undefined;
  const status = timeline.cluster.node(conflict.member).member?.status();
  if (status === undefined || status.isLeader) return undefined;
  return wrongFollower(timeline, { at: timeline.moments.length, member: conflict.member, term: status.term }, conflict);
}

/** Says how far the members that are behind have come, and whether one of them was further before. */
function stall(timeline: Timeline, symptom: Violation, searched: readonly Moment[]): Finding | undefined {
  const { cluster, moments } = timeline;
  const [leader] = cluster.nodes.filter(({ isLeader }) => isLeader).sort((a, b) => b.term - a.term);
  if (leader === undefined) return undefined;
  const leaders = timeline.logOf(leader.id, Infinity);
  const wanted = leaders ?? cluster.safety.committed.slice(0, leader.applied).map(({ command }) => command);
  const explained = (more: string): Finding => ({ violation: new Violation(symptom.rule, `${symptom.problem}. ${more}`) });
  const followers = cluster.nodes.filter((node) => node !== leader && symptom.waitsFor.includes(node.id));
  let isEverywhere = leaders !== undefined;
  for (const { id } of followers) {
    const log = timeline.logOf(id, Infinity);
    const index = wanted.findIndex((command, i) => command !== null && log?.[i] !== command) + 1;
    isEverywhere &&= log !== undefined;
    if (log === undefined || index === 0) continue;
    const entry = { index, command: wanted[index - 1] ?? null };
    const crashes = moments.filter(({ member, isCrash }) => member === id && isCrash).slice(-LAST_CRASHES);
    const hasLost = (each: Moment): boolean =>
      each.member === id && timeline.logBefore(each)?.[index - 1] === entry.command && lacks(timeline.logOf(id, each.at), entry);
    const moment = crashes.findLast(hasLost) ?? searched.findLast(hasLost);
    if (moment !== undefined) return loss(moment, entryOf(entry), 'the leader still has it, but never repairs that log');
    // The loss of a no-op, or of a snapshot that has only no-ops, shows in the length alone.
    const crash = crashes.findLast(
      (each) => (timeline.logBefore(each)?.length ?? 0) > Math.max(timeline.logOf(id, each.at)?.length ?? Infinity, log.length),
    );
    if (crash !== undefined) return loss(crash, 'the end of its log', 'the leader never repairs it');
    const since = moments.findLast(({ member, isElection }) => isElection && member === leader.id)?.at ?? 0;
    const { violation } = explained(
      `n${id} never gets ${entryOf(entry)}: its log stays ${showLog(log)}, and the leader has ${showLog(wanted)}. Either it refuses what it needs, or the leader does not go back far enough, perhaps because n${id} has acknowledged what it does not have, for example in response to an empty append.`,
    );
    return { violation, link: { members: [leader.id, id], since } };
  }
  if (!isEverywhere) return undefined;
  return explained(
    symptom.waitsFor.includes(leader.id)
      ? 'The connected members all have it in their logs, so look at how the leader counts copies.'
      : 'It is in their logs, and the leader has applied it, so look at how they learn the commit index.',
  );
}
