// A witness is a client that reads and writes a few registers (keys with unique values) beside a scenario, and has the
// linearizability checker judge what it saw.
import { checkRegisters } from '../checkers/registers.ts';
import { History, type HistoryEntry } from '../history.ts';
import { Violation } from '../violation.ts';
import { Session } from '../world/session.ts';
import type { World } from '../world/world.ts';
import type { Balancer } from './balancer.ts';
import { failureOf } from './call-member.ts';
import { call } from './client.ts';
import type { Operation } from './operations.ts';

const REGISTERS = 8;
const TIMEOUT_MS = 8000;

export class Witness {
  readonly #world: World;
  readonly #prefix: string;
  readonly #history = new History();
  readonly #session = new Session();
  #judged = 0;

  /** The keys start with `prefix`, whose first letter must be "r" for the checker to take them for registers. */
  constructor(world: World, prefix: string) {
    this.#world = world;
    this.#prefix = prefix;
  }

  /** Starts an operation every `intervalMs`, whether or not the earlier ones have ended, and resolves with all of them. */
  async run(balancer: Pick<Balancer, 'call'>, intervalMs: number, isOver: () => boolean): Promise<HistoryEntry[]> {
    const operations: Promise<HistoryEntry>[] = [];
    for (; !isOver(); await this.#world.sleep(intervalMs)) operations.push(this.#perform(balancer));
    return Promise.all(operations);
  }

  /**
   * Checks the whole history, and returns the number of operations that were answered since the last check.
   *
   * @throws {Violation} If there are none, if the history is not shown to be linearizable, or if a put was applied twice.
   */
  check(): number {
    const { undecided, judged } = checkRegisters(this.#history.operations);
    if (undecided > 0) throw new Violation('simulator', `the linearizability search gave up on ${undecided} keys under ${this.#prefix}`);
    const added = judged - this.#judged;
    if (added === 0) throw new Violation('liveness', `no operation under ${this.#prefix} was answered, so there is nothing to judge`);
    this.#checkVersions();
    this.#judged = judged;
    this.#world.addEvidence({ 'register operations': added });
    return added;
  }

  /** A key's version counts its puts, so it cannot exceed the number of puts that may have taken effect. */
  #checkVersions(): void {
    const { operations } = this.#history;
    const puts = new Map<string, number>();
    for (const { operation, outcome } of operations)
      if (operation.kind === 'step' && operation.step.kind === 'put' && outcome?.kind !== 'refused')
        puts.set(operation.step.key, (puts.get(operation.step.key) ?? 0) + 1);
    for (const { outcome } of operations) {
      const [step] = outcome?.kind === 'answered' ? outcome.answer.steps : [];
      for (const { key, version } of step?.kind === 'range' ? step.keys : [])
        if (version > (puts.get(key) ?? 0))
          throw new Violation('exactly-once', `${key} has version ${version} after ${puts.get(key)} puts`);
    }
  }

  async #perform(balancer: Pick<Balancer, 'call'>): Promise<HistoryEntry> {
    const { time } = this.#world;
    const count = this.#history.operations.length;
    const key = `${this.#prefix}${count % REGISTERS}`;
    const operation: Operation = {
      kind: 'step',
      step:
        count % 3 === 2 ? { kind: 'range', key, end: undefined, limit: 0 } : { kind: 'put', key, value: `${count}`, wantsPrevious: true },
      serializable: false,
    };
    const entry = this.#history.begin(count, operation, time.monotonicMs());
    this.#session.credentials = this.#world.operator.credentials;
    const outcome = await balancer
      .call(TIMEOUT_MS, (channel, options, machine) =>
        this.#session.call(machine, TIMEOUT_MS, (token) => call(channel, operation, { ...token, ...options })),
      )
      .then((answer) => ({ kind: 'answered', answer }) as const, failureOf);
    this.#history.end(entry, outcome, time.monotonicMs());
    return entry;
  }
}
