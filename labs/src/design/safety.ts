// The safety properties, as far as the interface shows them. They hold in every run, whatever the network and the
// clocks do.
import { Broken } from '../checks/property.ts';
import { show } from './data.ts';

/** What each rule demands, for the headline of a report. */
const RULES = {
  'Election Safety': 'a term has at most one leader, and a majority has elected it',
  'Leader Completeness': 'a leader has every entry that was committed in an earlier term',
  'Log Matching': 'logs that agree on an entry agree on all before it, and a follower relies on no other match',
  'State Machine Safety': 'all members apply the same command at each index',
  'Commit on a Majority': 'an entry is applied only once a majority has it',
  Durability: 'a member keeps the entries that the cluster relies on',
  Validity: 'a command is applied at one index at most, and only if it was proposed',
  'Apply in Order': 'a state machine gets every index once, in order',
  'Terms Only Grow': 'the term of a running member never goes down',
  Progress: 'a connected majority elects a leader and applies commands in time',
  Timers: 'election timeouts are at most 1,000 ms, and heartbeats at most 100 ms apart',
  'Stable Leader': 'the leader stays while nothing fails',
  'Bounded Traffic': 'members send a limited number of messages',
  'Bounded State': 'a snapshot takes the place of the entries that it covers',
  Determinism: 'a member depends only on its own inputs',
  'No Exceptions': 'no method of a member throws',
  Interface: 'a member has the methods that the stage needs',
} as const;

export type Rule = keyof typeof RULES;

export class Violation extends Broken {
  readonly rule: Rule;
  readonly demand: string;
  readonly problem: string;
  /** If a command is not applied in time, the members that have not applied it. */
  readonly waitsFor: readonly number[];

  constructor(rule: Rule, problem: string, options: ErrorOptions & { readonly waitsFor?: readonly number[] } = {}) {
    super(`${rule}: ${problem}`, options);
    this.rule = rule;
    this.demand = RULES[rule];
    this.problem = problem;
    this.waitsFor = options.waitsFor ?? [];
  }
}

/** A state machine is only the list of its commands, on which all members agree, so the index identifies its state. */
export const snapshotAt = (index: number): string => `state@${index}`;

export const nameOf = (command: unknown): string => (command === null ? 'a no-op' : show(command));

export class Safety {
  /** The command at each index, from 1, and the member that applied it first. */
  readonly committed: { readonly command: string | null; readonly by: number }[] = [];
  /** The entry that broke State Machine Safety. */
  conflict: { readonly member: number; readonly index: number; readonly command: string | null } | undefined;
  readonly #majority: number;
  readonly #leaders = new Map<number, number>();
  readonly #highestTerms = new Map<number, number>();
  readonly #proposedAt = new Map<unknown, number>();
  readonly #snapshots = new Set<number>();

  constructor(size: number) {
    this.#majority = Math.floor(size / 2) + 1;
  }

  reachedTerm(id: number, term: number): void {
    if (term > (this.#highestTerms.get(id) ?? -Infinity)) this.#highestTerms.set(id, term);
  }

  leads(id: number, term: number): void {
    const other = this.#leaders.get(term) ?? id;
    if (other !== id) throw new Violation('Election Safety', `n${other} and n${id} were both leader of term ${term}`);
    this.#leaders.set(term, id);
    const voters = [...this.#highestTerms.values()].filter((each) => each >= term).length;
    if (voters < this.#majority)
      throw new Violation(
        'Election Safety',
        `n${id} leads term ${term}, but too few members have reached that term, so no majority voted for it`,
      );
  }

  proposed(command: string, moment: number): void {
    this.#proposedAt.set(command, moment);
  }

  tookSnapshot(index: number): void {
    this.#snapshots.add(index);
  }

  /**
   * `heardAt` has, for each member, the latest moment from which news of it has reached `id`, directly or through
   * others.
   */
  applies(id: number, last: number, index: number, command: string | null, heardAt: readonly number[]): void {
    if (index !== last + 1) {
      const advice = last === 0 && this.#snapshots.size > 0 ? '; it is empty at a start, until the saved snapshot is restored' : '';
      throw new Violation(
        'Apply in Order',
        `n${id} applied index ${show(index)}, but its state machine needs index ${last + 1} next${advice}`,
      );
    }
    const what = (): string => `n${id} applied ${nameOf(command)} at index ${index}`;
    const first = this.committed[index - 1];
    if (first !== undefined) {
      if (first.command === command) return;
      this.conflict = { member: id, index, command };
      throw new Violation('State Machine Safety', `${what()}, where n${first.by} had applied ${nameOf(first.command)}`);
    }
    if (command !== null) {
      const proposedAt = this.#proposedAt.get(command);
      if (proposedAt === undefined) throw new Violation('Validity', `${what()}, which nobody proposed; for a no-op, pass null`);
      const earlier = this.committed.findIndex((each) => each.command === command);
      if (earlier >= 0) throw new Violation('Validity', `${what()}, but it was proposed once and is already at index ${earlier + 1}`);
      if (heardAt.filter((moment) => moment >= proposedAt).length < this.#majority)
        throw new Violation('Commit on a Majority', `${what()}, but it has not heard from a majority since that command was proposed`);
    }
    this.committed.push({ command, by: id });
  }

  restores(id: number, last: number, index: number, data: string): void {
    if (!this.#snapshots.has(index) || data !== snapshotAt(index))
      throw new Violation(
        'State Machine Safety',
        `n${id} restored ${show(data)} at index ${show(index)}, which is not a snapshot of that index; save and send its data together with its index`,
      );
    if (index < last)
      throw new Violation('Apply in Order', `n${id} restored the snapshot of index ${index} after it had applied index ${last}`);
  }
}
