// The safety properties, as far as the interface shows them. They hold in every run, whatever the network and the
// clocks do.
import { Broken } from '../checks/property.ts';
import { show } from './data.ts';

export type Rule =
  | 'Election Safety'
  | 'State Machine Safety'
  | 'Commit on a Majority'
  | 'Validity'
  | 'Apply in Order'
  | 'Terms Only Grow'
  | 'Progress'
  | 'Stable Leader'
  | 'Bounded Traffic'
  | 'Bounded State'
  | 'No Exceptions'
  | 'Interface';

export class Violation extends Broken {
  readonly rule: Rule;

  constructor(rule: Rule, problem: string, options?: ErrorOptions) {
    super(`${rule}: ${problem}`, options);
    this.rule = rule;
  }
}

/** A state machine is only the list of its commands, on which all members agree, so the index identifies its state. */
export const snapshotAt = (index: number): string => `state@${index}`;

export const nameOf = (command: unknown): string => (command === null ? 'a no-op' : show(command));

export class Safety {
  /** The command at each index, from 1, and the member that applied it first. */
  readonly committed: { readonly command: string | null; readonly by: number }[] = [];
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
    if (index !== last + 1)
      throw new Violation('Apply in Order', `n${id} applied index ${show(index)}, but its state machine needs index ${last + 1} next`);
    const what = (): string => `n${id} applied ${nameOf(command)} at index ${index}`;
    const first = this.committed[index - 1];
    if (first !== undefined) {
      if (first.command === command) return;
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
        `n${id} restored ${show(data)} at index ${show(index)}, which is not a snapshot of that index`,
      );
    if (index < last)
      throw new Violation('Apply in Order', `n${id} restored the snapshot of index ${index} after it had applied index ${last}`);
  }
}
