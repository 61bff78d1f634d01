// An open-ended simulation for interactive use, as in the playground. The caller advances time, injects faults and runs
// the checkers whenever it wants. The same plan with the same faults at the same times produces the same run.
// On Node.js, that requires awaiting `preloadServer` first.
import { seededRandom } from '@distrokv/base';
import type { Fault } from './faults.ts';
import { Recorder, type RecordingSink } from './recording/recorder.ts';
import { History } from './history.ts';
import { checkRegisters } from './checkers/registers.ts';
import type { Plan } from './plan.ts';
import { Client } from './workload/client.ts';
import { WatchAllClient } from './workload/watch-all-client.ts';
import { LeaseExpiryClient, type LeaseExpiryOptions } from './workload/lease-expiry-client.ts';
import { isReadOnly } from './workload/operations.ts';
import { PLAIN_KEYS, type RegisterProfile, registerActions } from './workload/scripts.ts';
import { Nemesis } from './world/nemesis.ts';
import { worldOf } from './world/plan-world.ts';
import { OBSERVE_INTERVAL_MS, type World } from './world/world.ts';

export interface InteractiveSimulationOptions {
  readonly plan: Plan;
  /** One profile for each client that reads and writes registers. */
  readonly clients: readonly RegisterProfile[];
  /** Adds a client that puts a key with a lease and waits for it to expire. */
  readonly guest: LeaseExpiryOptions | undefined;
  /** Adds a client that watches all keys. */
  readonly isWatched: boolean;
  /** The scheduled faults, sorted by time. */
  readonly faults: readonly Fault[];
  readonly record: RecordingSink;
}

export interface CheckResult {
  /** The message of the first violation, if there is one. */
  readonly violation: string | undefined;
  readonly writes: number;
  readonly reads: number;
}

export class InteractiveSimulation {
  readonly world: World;
  readonly #nemesis: Nemesis;
  readonly #history = new History();
  readonly #recorder: Recorder;
  readonly #faults: Fault[];

  constructor({ plan, clients, guest, isWatched, faults, record }: InteractiveSimulationOptions) {
    this.#faults = [...faults];
    this.world = worldOf(plan, false);
    this.#recorder = new Recorder(this.world, this.#history, record);
    this.#nemesis = new Nemesis(this.world, plan);
    for (const machine of this.world.machines) machine.start();
    const random = seededRandom(plan.seed);
    let values = 0;
    for (const [index, profile] of clients.entries())
      void new Client(index, this.world, this.#history).run(registerActions(seededRandom(random.uint32()), () => ++values, profile));
    if (guest) void new LeaseExpiryClient(this.world, new Client(clients.length, this.world, this.#history)).run(guest);
    if (isWatched) void new WatchAllClient(this.world, clients.length + (guest ? 1 : 0), record).run([]);
    this.#recorder.capture();
  }

  get nowMs(): number {
    return this.world.time.monotonicMs();
  }

  /** A hash of the trace so far. Identical runs have the same hash. */
  get hash(): string {
    return this.world.trace.hash;
  }

  /** Runs the simulation until time `ms`, which must be an integer and not in the past. */
  async advanceTo(ms: number): Promise<void> {
    for (;;) {
      while ((this.#faults[0]?.atMs ?? Infinity) <= this.nowMs) this.inject(this.#faults.shift() as Fault);
      if (this.nowMs >= ms) return;
      const nextObservationMs = (Math.floor(this.nowMs / OBSERVE_INTERVAL_MS) + 1) * OBSERVE_INTERVAL_MS;
      await this.world.time.advance(Math.min(ms, nextObservationMs, this.#faults[0]?.atMs ?? Infinity) - this.nowMs);
      this.world.observeAll();
    }
  }

  /** Injects a fault at the current simulated time. */
  inject(fault: Fault): void {
    this.#nemesis.inject(fault);
    this.#recorder.capture();
  }

  check(): CheckResult {
    this.world.catchViolation(() => checkRegisters(this.#history.operations, (key) => PLAIN_KEYS.includes(key)));
    const answered = this.#history.operations.filter(({ outcome }) => outcome?.kind === 'answered');
    const reads = answered.filter(({ operation }) => isReadOnly(operation)).length;
    return { violation: this.world.violation?.message, writes: answered.length - reads, reads };
  }
}
