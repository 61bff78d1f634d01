// Checks that a majority whose members can reach each other keeps its leader and serves, however poor its links are.
import { messageOf } from '@distrokv/base';
import { Violation } from '../violation.ts';
import type { Machine } from '../world/machine.ts';
import type { World } from '../world/world.ts';

const CHECK_INTERVAL_MS = 50;

export class ConnectedMajority implements Disposable {
  readonly #world: World;
  readonly #checks: { cancel(): void };

  /** From now until disposal, `leader` must lead in its current term. */
  constructor(world: World, leader: Machine) {
    this.#world = world;
    const term = leader.process?.running?.member.raft.term;
    this.#checks = world.time.timers.every(CHECK_INTERVAL_MS, () => {
      const raft = leader.process?.running?.member.raft;
      if (raft?.role !== 'leader' || raft.term !== term)
        world.reportViolation(new Violation('liveness', `${leader.name} lost its leadership although it could reach a majority`));
    });
  }

  /** Reports a violation unless `request` succeeds in time. */
  async expectServed(what: string, withinMs: number, request: Promise<unknown>): Promise<void> {
    const fail = (how: string): void => this.#world.reportViolation(new Violation('liveness', `${what} ${how} in a connected majority`));
    const deadline = this.#world.time.timers.after(withinMs, () => fail(`took over ${Math.round(withinMs)} ms`));
    await request.catch((error: unknown) => fail(`failed with "${messageOf(error)}"`));
    deadline.cancel();
  }

  [Symbol.dispose](): void {
    this.#checks.cancel();
  }
}
