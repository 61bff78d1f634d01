// What each step of a failed run did to its member, and the members' logs in between.
import { defined } from '@distrokv/base';
import { Cluster, type Setup, type Step } from './cluster.ts';
import { type Log, Prober } from './probe.ts';
import { Violation, nameOf } from './safety.ts';

/** A step that ran to its end. */
export interface Moment {
  /** The position of the step in the record. */
  readonly at: number;
  readonly member: number;
  readonly term: number;
  readonly isLeader: boolean;
  readonly isElection: boolean;
  readonly isCrash: boolean;
  readonly isDelivery: boolean;
  readonly proposed: string | undefined;
}

/** An entry that some member has applied, with the step that applied it first. */
export interface Commit {
  readonly index: number;
  readonly command: string | null;
  readonly moment: Moment;
}

const SHOWN_ENTRIES = 8;

export class Timeline {
  /** The cluster at the end of the run. */
  readonly cluster: Cluster;
  readonly moments: Moment[] = [];
  readonly commits: Commit[] = [];
  readonly #prober: Prober;
  /** For each member, its last step so far that may have changed its log. There is one such list for each step. */
  readonly #lastChanges: (readonly (Moment | undefined)[])[] = [];
  readonly #logs = new Map<number, Log | undefined>();

  constructor(setup: Setup, steps: readonly Step[]) {
    this.cluster = new Cluster(setup);
    this.#prober = new Prober(setup, this.cluster.record);
    try {
      this.cluster.start();
      for (const step of steps) this.#run(step);
    } catch (error) {
      if (!(error instanceof Violation)) throw error;
    }
  }

  /** The cost of the probes so far, in calls to members. */
  get calls(): number {
    return this.#prober.calls;
  }

  #run(step: Step): void {
    const { cluster } = this;
    const node = cluster.node(step.member);
    const before = { ...node };
    cluster.run(step);
    if (cluster.record.length === this.moments.length) return; // The step was impossible.
    const { term, isLeader } = node;
    const moment: Moment = {
      at: this.moments.length,
      member: node.id,
      term,
      isLeader,
      isElection: isLeader && !(before.isLeader && before.term === term),
      isCrash: node.member !== before.member,
      isDelivery: step.action.kind === 'deliver',
      proposed: step.action.kind === 'propose' ? `c${cluster.proposals}` : undefined,
    };
    this.moments.push(moment);
    const changes = this.#lastChanges.at(-1) ?? cluster.nodes.map(() => undefined);
    this.#lastChanges.push(mayChangeLog(moment) ? changes.with(node.id - 1, moment) : changes);
    for (const { command } of cluster.safety.committed.slice(this.commits.length))
      this.commits.push({ index: this.commits.length + 1, command, moment });
  }

  /** Returns the log of a member after the step `at`, if a probe can read it. */
  logOf(member: number, at: number): Log | undefined {
    const last = this.#lastChanges[Math.min(at, this.moments.length - 1)]?.[member - 1];
    if (last === undefined) return [];
    if (!this.#logs.has(last.at)) this.#logs.set(last.at, this.#read(last));
    return this.#logs.get(last.at);
  }

  /**
   * Returns the log of a member before its step. If it crashes within that step, it is the log just before the crash.
   */
  logBefore({ at, member, isCrash, isDelivery }: Moment): Log | undefined {
    return (isCrash && isDelivery ? this.#prober.logOf(member, at + 1, true) : undefined) ?? this.logOf(member, at - 1);
  }

  #read({ at, member, isLeader, isElection, proposed }: Moment): Log | undefined {
    if (!isLeader || isElection) return this.#prober.logOf(member, at + 1);
    // A leader cannot be probed later in its term, but it only appends.
    const before = this.logOf(member, at - 1);
    return before && [...before, defined(proposed, 'the command')];
  }
}

export const mayChangeLog = ({ isLeader, isElection, isCrash, isDelivery, proposed }: Moment): boolean =>
  isElection || isCrash || proposed !== undefined || (isDelivery && !isLeader);

/** Whether a log certainly does not have this entry. */
export const lacks = (log: Log | undefined, { index, command }: Pick<Commit, 'index' | 'command'>): boolean =>
  log !== undefined && log[index - 1] !== command;

/** Shows a log up to its last command, because the no-ops after that may be those of a probe. */
export function showLog(log: Log): string {
  const names = log
    .slice(0, log.findLastIndex((command) => command !== null) + 1)
    .map((command) => (command === null ? 'no-op' : nameOf(command)));
  const hidden = names.length - SHOWN_ENTRIES;
  return `[${(hidden > 1 ? [`${hidden} entries`, ...names.slice(hidden)] : names).join(', ')}]`;
}
