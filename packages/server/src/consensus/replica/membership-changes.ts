// Runs membership changes to completion, as a compare-and-swap on the configuration.
//
// A change is planned against the configuration that this member has applied, and the leader accepts it only while that
// configuration is still current. The conditions that the plan checked therefore still hold, whichever member made it,
// and the proposal can safely be retried.
import type { LogIndex } from '@distrokv/base';
import { type Timers, interruptibleSleep } from '@distrokv/env';
import { type Configuration, type ConfigurationResult, type TargetConfiguration, configurationOf, isJoint } from '@distrokv/raft';
import { timedOut } from './errors.ts';
import { type AppliedConfiguration, matchesTarget } from './membership.ts';

/** The retry interval. A proposal can be lost, or arrive when no change can start. */
const RETRY_MS = 200;

export interface MembershipChangesOptions {
  readonly timers: Timers;
  readonly timeoutMs: number;
  readonly now: () => number;
  readonly applied: () => AppliedConfiguration;
  readonly linearize: () => Promise<void>;
  readonly propose: (basis: LogIndex, target: Configuration) => ConfigurationResult;
}

/**
 * Computes the target configuration from the current one. Throws the error for the client if the change is not allowed.
 */
export type MembershipPlan = (current: Configuration) => TargetConfiguration;

export class MembershipChanges {
  readonly #options: MembershipChangesOptions;
  #waiters: (() => void)[] = [];
  /**
   * The targets of the changes in flight, and whether each has been reached. This is recorded as configurations are
   * applied, because another change may follow before the waiter runs.
   */
  readonly #targets = new Map<TargetConfiguration, boolean>();

  constructor(options: MembershipChangesOptions) {
    this.#options = options;
  }

  /**
   * Resolves when the change has been applied locally and joint consensus has ended. Rejects with the plan's error, or
   * with GrpcError `unavailable` after the request timeout.
   */
  async change(plan: MembershipPlan): Promise<void> {
    const { applied, linearize, now, timeoutMs } = this.#options;
    const deadlineMs = now() + timeoutMs;
    for (;;) {
      await linearize(); // Avoids planning against a stale configuration.
      const { configuration, index } = applied();
      if (isJoint(configuration)) {
        await this.#waitForChange(deadlineMs);
        continue;
      }
      const { voters, learners, joining, addresses } = plan(configuration);
      const target = configurationOf(voters, learners, addresses, joining);
      this.#targets.set(target, false);
      try {
        await this.#propose(index, target, deadlineMs);
        if (this.#targets.get(target) === true) return;
      } finally {
        this.#targets.delete(target);
      }
    }
  }

  /** Called after a new configuration has been applied. */
  applied(): void {
    const { configuration } = this.#options.applied();
    for (const target of this.#targets.keys()) if (matchesTarget(configuration, target)) this.#targets.set(target, true);
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const wake of waiters) wake();
  }

  /**
   * Resolves when a non-joint configuration after `basis` has been applied. It is either `target` or that of a
   * competing change.
   */
  async #propose(basis: LogIndex, target: Configuration, deadlineMs: number): Promise<void> {
    const { applied, propose } = this.#options;
    while (applied().index === basis) {
      propose(basis, target);
      await this.#waitForChange(deadlineMs);
    }
    while (isJoint(applied().configuration)) await this.#waitForChange(deadlineMs);
  }

  /** Waits for the next configuration, for at most `RETRY_MS`. Throws if the deadline has passed. */
  async #waitForChange(deadlineMs: number): Promise<void> {
    const { now, timers } = this.#options;
    if (now() >= deadlineMs) throw timedOut();
    await interruptibleSleep(timers, RETRY_MS, (interrupt) => this.#waiters.push(interrupt));
  }
}
