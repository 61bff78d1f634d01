// The judgment of a member's fitness. Leadership, promotion, the probes and the redirection of clients all read it.
//
// Raft knows only members that respond and members that do not. A gray failure is in between: the member answers
// heartbeats while its disk hangs, runs for a few milliseconds at a time, or hears its clients but not its peers. Each
// member therefore measures its own vitals and reports them in its heartbeat responses. The leader sends back what a
// majority achieves (`survey.ts`), and the member compares itself with that. Whatever slows a majority down is not a
// fault of any one member, and no member can escape it by stepping aside.
//
// A member that misses its leader cannot tell a failed leader, which the others are about to replace, from a failure
// of its own links. It asks the voters, with a pre-vote for term 0: every version answers that, and none acts on it.
//
// A verdict never affects a vote or a commit, so a wrong one cannot violate safety.
//
// Invariants:
// 1. A member steps aside for its vitals only if a majority has recently been much better, and some other voter is fit.
// 2. A member stays aside after it has recovered only while a quorum is fit without it.
import type { LogIndex, MemberId, Term } from '@distrokv/base';
import type { Configuration } from './configuration.ts';
import type { EntryLog } from './entry-log.ts';
import type { Fitness, Message, Problem, Survey, Vitals } from './messages.ts';
import type { Limits } from './options.ts';
import type { Outbox } from './outbox.ts';
import { isQuorum, quorumValue } from './quorum.ts';
import type { SelfReport, Verdict } from './types.ts';

/** A member is outdone if one of its vitals exceeds both a floor and this multiple of the majority's. */
const FACTOR = 4;
const MIN_STALL_MS = 25;
const MIN_SLOW_SYNC_MS = 50;
/** A problem counts once it has been seen at this many consecutive ticks. */
const CONFIRM_TICKS = 2;
/** If the others have the same problem, one heartbeat collects their reports, and the next brings them here. */
const CONFIRM_SURVEYS = 2;

// Durations in election timeouts.

/** A disk that takes this long cannot complete a write within the default request timeout, however the others fare. */
const HUNG_TIMEOUTS = 5;
/** Members get over a common slowdown at different moments, so the majority's vitals count at their recent worst. */
const PEAK_TIMEOUTS = 2;
const SLOW_DISK_TIMEOUTS = 3;
/** The others need this long to elect a successor to a leader whose entries could not reach them. */
const CUT_OFF_TIMEOUTS = 3;
/** After a relapse, a member stays aside for this long. The time doubles with each further one. */
const FIRST_PROBATION_TIMEOUTS = 2;
const MAX_PROBATION_TIMEOUTS = 16;
/** A problem is a relapse if the previous one ended less than this long ago. */
const RELAPSE_TIMEOUTS = 60;

/** Bounds the memory of a member that stays behind. */
const MAX_LAG_SAMPLES = 1000;

export const FIT: Verdict = { problem: undefined, stepsAside: false, isRecovering: false, hasSlowDisk: false };

/** The part of `MemberState` that the judgment needs. */
interface Subject {
  readonly id: MemberId;
  readonly term: Term;
  readonly limits: Limits;
  readonly log: EntryLog;
  readonly outbox: Outbox;
  readonly configuration: Configuration;
  readonly isUninitialized: boolean;
  readonly peers: readonly MemberId[];
  readonly votingPeers: readonly MemberId[];
  isDiskProbeWanted: boolean;
}

/** Returns the number of ticks without a message after which a member counts as out of contact. */
export function silenceTicksOf({ limits }: Pick<Subject, 'limits'>): number {
  return Math.max(Math.ceil(0.4 * limits.electionTicks), 2 * limits.heartbeatTicks + 1);
}

/** Judges one member. It is idle until the driver has set `selfReport`. */
export class FitnessJudge {
  selfReport: SelfReport | undefined;
  verdict: Verdict = FIT;
  /** What this member tells the leader. */
  report: Fitness | undefined;
  readonly #member: Subject;
  #ticks = 0;

  readonly #heardAtTick = new Map<MemberId, number>();
  /** When this member was last in two-way contact with a leader, or led a quorum itself. */
  #leaderSeenAtTick = 0;
  /** When a peer last showed that the cluster has a working leader. */
  #otherLeaderAtTick = -Infinity;
  /** The term whose leader says that it does not hear this member. */
  #unheardInTerm: Term | undefined;
  #cutOffAtTick = -Infinity;

  #survey: Survey | undefined;
  #surveyAtTick = -Infinity;
  /** The majority's vitals from the latest surveys, oldest first. */
  readonly #recent: Vitals[] = [];

  #durableWriteId = 0;
  #writeTicks = 0;
  #lastWriteTicks = 0;
  #idleTicks = 0;
  /** The commit indexes that this member has learned of and not applied yet, oldest first. */
  readonly #unapplied: { readonly index: LogIndex; readonly atTick: number }[] = [];
  #slowDiskTicks = 0;

  #problemTicks = 0;
  #problemSurveys = 0;
  #wasFit = false;
  #probationTicks = 0;
  #asideSinceTick = 0;
  /** When the member last had a reason to step aside. */
  #outdoneAtTick = -Infinity;

  constructor(member: Subject) {
    this.#member = member;
  }

  /** Whether the oldest write in flight has been running for an election timeout, not counting its wait for others. */
  get isWriteOverdue(): boolean {
    return this.#writeTicks >= this.#member.limits.electionTicks && this.#member.log.durableWriteId === this.#durableWriteId;
  }

  /** Whether this member has just been a leader whose entries could not reach a quorum. It would win again, with its longer log. */
  get wasCutOff(): boolean {
    return this.#ticks - this.#cutOffAtTick < CUT_OFF_TIMEOUTS * this.#member.limits.electionTicks;
  }

  /** Called at every tick at which this member is such a leader. */
  recordCutOff(): void {
    this.#cutOffAtTick = this.#ticks;
  }

  /** The members that are silent or have a problem, as of the latest survey. */
  get unfitMembers(): readonly MemberId[] {
    return this.#survey?.unfit ?? [];
  }

  /** Whether this member leads a quorum, or has just heard from a leader that hears it. */
  get hasWorkingLeader(): boolean {
    return this.#ticks - this.#leaderSeenAtTick <= this.#member.limits.heartbeatTicks;
  }

  /** Whether this member has a problem that another leader would not have. Older versions offer no comparison. */
  get shouldHandOver(): boolean {
    const { problem, stepsAside, isRecovering } = this.verdict;
    if (stepsAside) return problem !== 'isolated' && !isRecovering;
    return this.isWriteOverdue && this.#survey !== undefined && this.#survey.majority === undefined;
  }

  /** Records a well-formed message of any term. */
  received(message: Message): void {
    this.#heardAtTick.set(message.from, this.#ticks);
    if (message.kind === 'pre-vote-response' && message.hasLeader === true) this.#otherLeaderAtTick = this.#ticks;
    if ((message.kind !== 'heartbeat' && message.kind !== 'append-entries') || message.term < this.#member.term) return;
    if (message.kind === 'heartbeat' && message.survey !== undefined) {
      this.surveyed(message.survey);
      this.#unheardInTerm = message.survey.silent.includes(this.#member.id) ? message.term : undefined;
    }
    if (this.#unheardInTerm === message.term) this.#otherLeaderAtTick = this.#ticks;
    else this.#leaderSeenAtTick = this.#ticks;
  }

  surveyed(survey: Survey): void {
    const { electionTicks, heartbeatTicks } = this.#member.limits;
    this.#survey = survey;
    this.#problemSurveys++;
    this.#surveyAtTick = this.#ticks;
    if (survey.majority === undefined) this.#recent.length = 0;
    else if (this.#recent.push(survey.majority) > (PEAK_TIMEOUTS * electionTicks) / heartbeatTicks) this.#recent.shift();
  }

  tick(isLeader: boolean): void {
    const member = this.#member;
    this.#ticks++;
    const diskTicks = this.#measureDisk();
    const { selfReport } = this;
    if (selfReport === undefined) return;
    const { priority, syncMs, stallMs, canLead } = selfReport;
    const vitals: Vitals = { diskTicks, stallMs, lagTicks: this.#measureLag() };
    if (isLeader) this.#leaderSeenAtTick = this.#quorumHeardAtTick;
    else if (this.#ticks - this.#leaderSeenAtTick > member.limits.heartbeatTicks) this.#askVoters();
    // Only a write can show that a disk hangs.
    if (this.#idleTicks >= member.limits.electionTicks && member.peers.length > 0) member.isDiskProbeWanted = true;

    const fastestSyncMs = this.#survey?.fastestSyncMs ?? 0;
    const isSlow = fastestSyncMs > 0 && syncMs > Math.max(MIN_SLOW_SYNC_MS, FACTOR * fastestSyncMs);
    this.#slowDiskTicks = isSlow ? this.#slowDiskTicks + 1 : 0;
    const hasSlowDisk = this.#slowDiskTicks >= SLOW_DISK_TIMEOUTS * member.limits.electionTicks;

    const verdict = { ...this.#judge(vitals), hasSlowDisk };
    if (!isSameVerdict(verdict, this.verdict)) this.verdict = verdict;
    const { problem } = verdict;
    this.report = { priority, syncMs, canLead: canLead && problem === undefined && !isSlow, vitals, problem, hasSlowDisk };
  }

  #judge(vitals: Vitals): Omit<Verdict, 'hasSlowDisk'> {
    const { id, configuration, votingPeers, isUninitialized } = this.#member;
    const isFit = (voter: MemberId): boolean => voter !== id && !this.unfitMembers.includes(voter);
    const outdone = this.#isIsolated ? 'isolated' : this.#outdoneIn(vitals);
    const problem = outdone ?? this.#hungDisk(vitals);
    this.#problemTicks = problem === undefined ? 0 : this.#problemTicks + 1;
    const previous = this.verdict;
    if (this.#problemTicks <= 1) this.#problemSurveys = 0;
    // Surveys are counted rather than ticks, because a starved member has few ticks.
    const isCompared = outdone === undefined || outdone === 'isolated' || this.#problemSurveys >= CONFIRM_SURVEYS;
    if (this.#problemTicks >= CONFIRM_TICKS && isCompared) {
      const stepsAside = outdone === 'isolated' || (outdone !== undefined && (isUninitialized || votingPeers.some(isFit)));
      if (stepsAside) this.#recordStepAside(!previous.stepsAside || previous.isRecovering);
      return { problem, stepsAside, isRecovering: false };
    }
    const isOnProbation = this.#ticks - this.#outdoneAtTick <= this.#probationTicks && isQuorum(configuration, isFit);
    // It is not this member's fault if it was isolated because the others were down.
    const wasAtFault = previous.problem !== 'isolated' || this.#otherLeaderAtTick >= this.#asideSinceTick;
    if (previous.stepsAside && isOnProbation && wasAtFault) return { problem: previous.problem, stepsAside: true, isRecovering: true };
    this.#wasFit ||= this.hasWorkingLeader && this.#survey !== undefined;
    return FIT;
  }

  #recordStepAside(isNew: boolean): void {
    // A member that has just started is out of contact until it has connected.
    if (!this.#wasFit) return;
    const { electionTicks } = this.#member.limits;
    if (isNew) {
      this.#asideSinceTick = this.#ticks;
      const isRelapse = this.#ticks - this.#outdoneAtTick < RELAPSE_TIMEOUTS * electionTicks;
      const doubled = Math.max(2 * this.#probationTicks, FIRST_PROBATION_TIMEOUTS * electionTicks);
      this.#probationTicks = isRelapse ? Math.min(doubled, MAX_PROBATION_TIMEOUTS * electionTicks) : 0;
    }
    this.#outdoneAtTick = this.#ticks;
  }

  /** Whether this member has lost its leader, and either a quorum too or no other member has; or leads, and is cut off. */
  get #isIsolated(): boolean {
    const silenceTicks = silenceTicksOf(this.#member);
    if (this.#ticks - this.#cutOffAtTick < silenceTicks) return true;
    // A member that has just started needs time to connect.
    if (this.#ticks - this.#leaderSeenAtTick < silenceTicks || this.#ticks < this.#member.limits.electionTicks) return false;
    if (this.#ticks - this.#quorumHeardAtTick >= silenceTicks) return true;
    // A peer's early answers may refer to the same last heartbeat of a failed leader that this member has had.
    return this.#otherLeaderAtTick - this.#leaderSeenAtTick >= silenceTicks && this.#ticks - this.#otherLeaderAtTick < silenceTicks;
  }

  get #quorumHeardAtTick(): number {
    const { id, configuration } = this.#member;
    return quorumValue(configuration, (voter) => (voter === id ? this.#ticks : (this.#heardAtTick.get(voter) ?? 0)));
  }

  #outdoneIn(own: Vitals): Problem | undefined {
    const { electionTicks } = this.#member.limits;
    const exceeds = (vital: keyof Vitals, floor: number): boolean =>
      own[vital] >= floor && this.#recent.length > 0 && this.#recent.every((majority) => own[vital] > FACTOR * majority[vital]);
    // Lag comes first, because it is the one that keeps the member from serving at all.
    if (exceeds('lagTicks', electionTicks)) return 'lagging';
    if (exceeds('stallMs', MIN_STALL_MS)) return 'starved';
    return exceeds('diskTicks', electionTicks) ? 'stalled-disk' : undefined;
  }

  #hungDisk({ diskTicks }: Vitals): Problem | undefined {
    const hungTicks = HUNG_TIMEOUTS * this.#member.limits.electionTicks;
    if (diskTicks >= hungTicks) return 'stalled-disk';
    const isCurrent = this.#ticks - this.#surveyAtTick < silenceTicksOf(this.#member);
    return isCurrent && (this.#survey?.majority?.diskTicks ?? 0) >= hungTicks ? 'stalled-quorum' : undefined;
  }

  #askVoters(): void {
    const { id: from, votingPeers, outbox } = this.#member;
    for (const to of votingPeers)
      outbox.send({ kind: 'pre-vote', from, to, term: 0 as Term, lastLogIndex: 0 as LogIndex, lastLogTerm: 0 as Term });
  }

  /** Returns the duration of the write in flight or of the last one, whichever is longer. */
  #measureDisk(): number {
    const { writing, durableWriteId } = this.#member.log;
    const hasCompleted = durableWriteId !== this.#durableWriteId;
    this.#durableWriteId = durableWriteId;
    if (hasCompleted) [this.#lastWriteTicks, this.#writeTicks] = [this.#writeTicks, 0];
    else if (writing) this.#writeTicks++;
    this.#idleTicks = hasCompleted || writing ? 0 : this.#idleTicks + 1;
    return Math.max(this.#writeTicks, this.#lastWriteTicks);
  }

  /** Returns for how long this member has known of a committed entry without applying it. */
  #measureLag(): number {
    const { applied, commit } = this.#member.log;
    const unapplied = this.#unapplied;
    while (unapplied[0] !== undefined && unapplied[0].index <= applied) unapplied.shift();
    const index = Math.max(commit, this.#survey?.commit ?? 0) as LogIndex;
    if (index > (unapplied.at(-1)?.index ?? applied) && unapplied.length < MAX_LAG_SAMPLES) unapplied.push({ index, atTick: this.#ticks });
    return this.#ticks - (unapplied[0]?.atTick ?? this.#ticks);
  }
}

function isSameVerdict(a: Verdict, b: Verdict): boolean {
  return a.problem === b.problem && a.stepsAside === b.stepsAside && a.isRecovering === b.isRecovering && a.hasSlowDisk === b.hasSlowDisk;
}
