// All the clients of a plan. `start` runs their scripts during the faults, and `finish` waits for them on the healed cluster. The
// watch and observe streams stay open until `closeStreams`, so that the checkers can require them to have received everything.
import type { Observations } from '../checkers/history.ts';
import type { WatchRecord } from '../api/watch-record.ts';
import type { Plan } from '../plan.ts';
import type { Machine } from '../world/machine.ts';
import type { World } from '../world/world.ts';
import { ApiClient } from './api-client.ts';
import { shutDown } from './application-shutdown.ts';
import { Application } from './application.ts';
import { Client } from './client.ts';
import { LockElectionClient } from './lock-election-client.ts';
import { ObserveClient } from './observe-client.ts';
import { RoleClient } from './role-client.ts';
import { WatchClient } from './watch-client.ts';

/** The time that the clients get to finish. It exceeds the think time and the timeout of any call. */
const FINISH_DEADLINE_MS = 30_000;
/** The time that watchers get to receive their remaining events, and leases to expire. */
const FINAL_WATCH_MS = 10_000;

export class Workload {
  readonly clients: Client[] = [];
  readonly #world: World;
  readonly #plan: Plan;
  readonly #streams: (WatchClient | ObserveClient)[] = [];
  readonly #applications: Application[] = [];
  #roles: RoleClient | undefined;
  #runningScripts = 0;

  constructor(world: World, plan: Plan) {
    this.#world = world;
    this.#plan = plan;
  }

  start({ history, api, watches, coordination }: Observations & { readonly watches: WatchRecord[] }): void {
    const world = this.#world;
    const plan = this.#plan;
    if (plan.roles !== undefined) this.#roles = this.#run(new RoleClient(world, plan.roles), undefined);
    plan.scripts.forEach((script, i) => this.clients.push(this.#run(new Client(i, world, history), script)));
    if (!plan.api) return;
    plan.api.scripts.forEach((script, i) => this.#run(new ApiClient(i, world, api), script));
    plan.api.lines.forEach((script, i) => this.#run(new LockElectionClient(i, world, api), script));
    plan.api.watches.forEach((script, i) => this.#streams.push(this.#run(new WatchClient(i, world, watches), script)));
    plan.api.observers.forEach((script, i) =>
      this.#streams.push(this.#run(new ObserveClient(i, world, api.observers, script), script.lines)),
    );
    plan.api.programs.forEach((script, i) => this.#applications.push(new Application(i, world, api, coordination, script)));
    for (const application of this.#applications) application.run();
  }

  /** Moves the clients to the healed members, and waits until only the streams are left. */
  async finish(core: readonly Machine[]): Promise<void> {
    const world = this.#world;
    for (const [i, client] of this.#streams.entries()) client.pinTo(core[i % core.length] as Machine);
    await shutDown(world, this.#applications, core);
    if (this.#plan.api) await world.sleep(FINAL_WATCH_MS);
    await world.until(FINISH_DEADLINE_MS, () => this.#runningScripts === 0, 'not all clients finished');
    this.#roles?.check(core[0] as Machine);
  }

  closeStreams(): void {
    for (const client of this.#streams) client.stop();
  }

  /** The number of calls that applications still wait for. */
  get openCalls(): number {
    return this.#applications.reduce((sum, { openCalls }) => sum + openCalls, 0);
  }

  kill(): void {
    for (const application of this.#applications) application.kill();
  }

  /** Starts a client's script in the background, counts it until it ends, and returns the client. */
  #run<S, C extends { run(script: S): Promise<void> }>(client: C, script: S): C {
    this.#runningScripts++;
    this.#world.spawn(() => client.run(script).then(() => this.#runningScripts--));
    return client;
  }
}
