// Injects operator errors. After any of them, the cluster must neither lose an acknowledged write nor carry on as if
// nothing had happened.
//
// A cluster tolerates the loss of a minority of its disks. A machine may therefore lose its state, through a wiped disk
// or a stale data directory, only if it forms a minority together with the plan's victims and the machines that have
// not yet recovered. A machine has recovered when it is a voter under a new member ID, or when it has regained
// everything that it lost under its old ID.
import { type MemberId, unreachable } from '@distrokv/base';
import type { OperatorError } from '../faults.ts';
import type { Plan } from '../plan.ts';
import type { Machine } from './machine.ts';
import type { World } from './world.ts';

/**
 * Another machine may take over a directory lock that has not been renewed for this long. The holder renews it every
 * `LOCK_RENEWAL_MS`.
 */
const LOCK_EXPIRY_MS = 10_000;
const LOCK_RENEWAL_MS = 2000;
/** How long the operator waits for a response. */
const OPERATOR_TIMEOUT_MS = 8000;

/** The Raft state that a member had when it lost its data. */
interface LostState {
  readonly id: MemberId;
  readonly term: number;
  readonly lastIndex: number;
}

export interface OperatorErrorOptions {
  readonly world: World;
  readonly plan: Plan;
  /** Registers a function that is called when the fault phase ends. */
  readonly onHeal: (heal: () => void) => void;
  /** Sends MemberUpdate to the leader. If the promise rejects, the update may still have taken effect. */
  readonly updateMember: (id: MemberId, peerUrls: readonly string[]) => Promise<unknown>;
}

export class OperatorErrors {
  readonly #world: World;
  readonly #plan: Plan;
  readonly #options: OperatorErrorOptions;
  readonly #lostState = new Map<Machine, LostState>();
  /** The machines whose address change is in progress. */
  readonly #moving = new Set<Machine>();
  #moves = 0;

  constructor(options: OperatorErrorOptions) {
    this.#options = options;
    this.#world = options.world;
    this.#plan = options.plan;
  }

  inject(operatorError: OperatorError, machine: Machine): void {
    switch (operatorError.what) {
      case 'wiped-disk':
        return this.#loseState(machine, operatorError.downMs, () => machine.disk.replace());
      case 'old-copy': {
        const { ageMs, downMs } = operatorError;
        machine.crash('killed');
        const copy = machine.disk.copy();
        this.#world.later(downMs, () => machine.start());
        return this.#world.later(downMs + ageMs, () => {
          if (this.#hasHandshakeWithAll(machine)) this.#loseState(machine, downMs, () => machine.disk.replace(copy));
        });
      }
      case 'full-disk': {
        const { disk } = machine;
        disk.fill(operatorError.leftBytes);
        return this.#world.later(operatorError.forMs, () => disk.fill(Infinity));
      }
      case 'second-server':
        return machine.startSecond(new Set(operatorError.friends));
      case 'takeover':
        return void this.#takeOver(machine, operatorError);
      case 'new-address':
        return void this.#changeAddress(machine, operatorError.downMs);
      default:
        return unreachable(operatorError, 'accident');
    }
  }

  async #takeOver(machine: Machine, { isPaused, forMs, friends }: OperatorError & { readonly what: 'takeover' }): Promise<void> {
    const world = this.#world;
    const { timers } = world.time;
    const { process } = machine;
    if (!process?.running || machine.duplicates.size > 0) return;
    const reachable = Promise.withResolvers<void>();
    if (isPaused) process.gate.pause();
    else machine.disk.hang(reachable.promise);
    this.#options.onHeal(() => reachable.resolve());
    await timers.sleep(LOCK_EXPIRY_MS);
    const renew = machine.process === process && !world.isHealing ? machine.takeOver(new Set(friends)) : undefined;
    if (renew) await timers.sleep(forMs);
    reachable.resolve();
    process.gate.resume();
    // The former holder notices the takeover at its next lock renewal, if not before.
    await timers.sleep(LOCK_RENEWAL_MS);
    renew?.();
  }

  /**
   * Updates a member's peer URL and restarts it. If the outcome of the update is unknown, the member listens on both
   * the old and the new address.
   */
  async #changeAddress(machine: Machine, downMs: number): Promise<void> {
    const world = this.#world;
    const { process, peerUrls: before } = machine;
    const id = process?.running?.member.id;
    this.#pruneRecovered();
    // A member that lost its state contacts the addresses in its flags, and the simulation does not update those.
    if (id === undefined || this.#lostState.size > 0 || this.#moving.has(machine)) return;
    if (machine.config.autoMembership) return; // It rejects `member update`.
    this.#moving.add(machine);
    const url = `http://${machine.name}:${2380 + ++this.#moves}`;
    let isRestarted = false;
    const restart = (peerUrls: readonly string[]): void => {
      if (isRestarted) return;
      isRestarted = true;
      this.#moving.delete(machine);
      machine.peerUrls = peerUrls;
      world.trace.note(machine.name, `moves to ${peerUrls.join(' and ')}`);
      machine.crash('killed');
      world.later(downMs, () => machine.start());
    };
    this.#options.onHeal(() => restart([url, ...before]));
    const updated = this.#options.updateMember(id, [url]).then(
      () => true,
      () => false,
    );
    const isUpdated = await Promise.race([updated, world.time.timers.sleep(OPERATOR_TIMEOUT_MS).then(() => false)]);
    restart(isUpdated ? [url] : [url, ...before]);
  }

  #loseState(machine: Machine, downMs: number, replaceDisk: () => void): void {
    const world = this.#world;
    const raft = machine.process?.running?.member.raft;
    if (raft === undefined || world.isHealing || !world.isBootstrapped || !this.#mayLoseState(machine)) {
      world.trace.note(machine.name, 'keeps its data: the operator error is skipped');
      return;
    }
    this.#lostState.set(machine, { id: raft.id, term: raft.term, lastIndex: raft.lastIndex });
    machine.crash('lost');
    replaceDisk();
    machine.hasLostState = true;
    world.later(downMs, () => machine.start());
  }

  /**
   * Returns whether every other member has completed a handshake with the machine's current process. A peer that has
   * not seen the member since the copy was made cannot detect that the directory is stale, and nothing could if all
   * peers are down.
   */
  #hasHandshakeWithAll(machine: Machine): boolean {
    const { process } = machine;
    const others = this.#world.machines.filter((other) => other !== machine && !other.isRetired);
    return process !== undefined && others.every((other) => other.process?.greetedBy.has(process));
  }

  #pruneRecovered(): void {
    for (const [each, lostState] of this.#lostState) {
      if (!this.#hasRecovered(each, lostState)) continue;
      this.#lostState.delete(each);
      // A member that kept its old ID may still be rejected by a peer that knows of the lost state.
      each.hasLostState = each.process?.running?.member.id === lostState.id;
    }
  }

  #mayLoseState(machine: Machine): boolean {
    this.#pruneRecovered();
    const lost = new Set([...this.#plan.victims, ...[...this.#lostState.keys()].map(({ index }) => index)]);
    // An operator cannot replace a member without knowing which address the cluster has for it.
    const isEligible = !lost.has(machine.index) && machine.peerUrls.length === 1 && this.#moving.size === 0;
    const areAtOriginalAddresses = this.#world.machines.every(
      (other) => other === machine || other.peerUrls.includes(`http://${other.name}:2380`),
    );
    return isEligible && areAtOriginalAddresses && lost.size + 1 <= Math.floor((this.#plan.members - 1) / 2);
  }

  #hasRecovered(machine: Machine, lostState: LostState): boolean {
    const raft = machine.process?.running?.member.raft;
    if (!raft) return false;
    if (raft.id === lostState.id) return raft.term > lostState.term && raft.commit >= lostState.lastIndex;
    return this.#world.machines.some(({ process }) => {
      const state = process?.running?.member.raft;
      if (state === undefined || state.configurationIndex > state.commit) return false;
      return state.configuration.outgoing.length === 0 && state.configuration.voters.includes(raft.id);
    });
  }
}
