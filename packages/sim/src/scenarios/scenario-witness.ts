// The linearizability check of a scenario. A *witness* is a client that reads and writes a few keys of its own, and has its
// history checked (workload/witness.ts). It runs beside the scenario's faults, and again after a recovery.
import { Balancer } from '../workload/balancer.ts';
import { Witness } from '../workload/witness.ts';
import { untilHealthy } from '../world/health.ts';
import type { Machine } from '../world/machine.ts';
import type { World } from '../world/world.ts';

const INTERVAL_MS = 250;
/** The witness stops after this long, so that it does not dominate a scenario that spans hours. */
const MAX_DURATION_MS = 60_000;
/** After a recovery, operations follow each other so closely that they overlap. */
const BURST = { operations: 48, intervalMs: 1 } as const;

export class ScenarioWitness {
  readonly #world: World;
  readonly #witness: Witness;
  #running: Promise<void> | undefined;
  #isStopped = false;

  constructor(world: World) {
    this.#world = world;
    this.#witness = new Witness(world, 'r/witness/');
  }

  /** Reads and writes in the background, through the members that the scenario starts with. */
  start(): void {
    // The witness may find a violation long before anything awaits it.
    this.#world.spawn(() => (this.#running = this.#run()));
  }

  /** Resolves when the history has been checked. A scenario calls it before it lets the cluster lose recent writes. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
  }

  /** Continues the history on the members of a recovered cluster, which must therefore have kept the earlier writes. */
  async checkRecovered(machines: readonly Machine[]): Promise<void> {
    await this.stop();
    using balancer = new Balancer(this.#world, machines);
    let started = 0;
    await this.#witness.run(balancer, BURST.intervalMs, () => started++ === BURST.operations);
    this.#world.addEvidence({ 'operations after a recovery': this.#witness.check() });
  }

  /** Starts a cluster that was made from a backup or a copy, and checks it. */
  async checkRestored(cluster: World): Promise<void> {
    for (const machine of cluster.machines) machine.start();
    await untilHealthy(cluster);
    await this.checkRecovered(cluster.machines);
  }

  async #run(): Promise<void> {
    const world = this.#world;
    // `start` may be called before the scenario has added its machines.
    await world.sleep(1);
    using balancer = new Balancer(world, world.machines);
    const endMs = world.time.monotonicMs() + MAX_DURATION_MS;
    await this.#witness.run(balancer, INTERVAL_MS, () => this.#isStopped || world.time.monotonicMs() > endMs);
    this.#witness.check();
  }
}
