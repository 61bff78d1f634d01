// Runs real members and their clients in the simulator, through a script of faults. The simulator's checkers judge the
// run, and it stops at their first complaint, so that its recording ends where things went wrong.
import { defined } from '@distrokv/base';
import { simulationOptions } from '@distrokv/playground';
import {
  ENDLESS_MS,
  type Fault,
  InteractiveSimulation,
  type MemberView,
  type RecordingEvent,
  describeFault,
  preloadServer,
} from '@distrokv/sim';
import { Broken, type Story, range } from './property.ts';

const STEP_MS = 10;
/** Many election timeouts. */
const PATIENCE_MS = 15_000;

type Untimed<F> = F extends Fault ? Omit<F, 'atMs'> : never;

export interface Setup {
  readonly members: number;
  /** The mean pause between the operations of a client. */
  readonly thinkMs?: number;
}

export class Cluster {
  readonly #simulation: InteractiveSimulation;
  readonly #story: Story;
  readonly #views: MemberView[] = [];
  readonly #cuts: { readonly from: number; readonly to: number }[] = [];
  readonly #events: RecordingEvent[] = [];
  readonly #requests = new Map<number, string>();
  /** The numbers of the latest requests of these kinds that have been answered. */
  readonly #answered = { put: -1, get: -1 };
  /** When the last response or complaint of a checker was recorded, if that was after the last check. */
  #uncheckedAtMs: number | undefined;
  #failedAtMs: number | undefined;

  constructor(seed: number, { members, thinkMs = 100 }: Setup, story: Story) {
    this.#story = story;
    const options = simulationOptions({ setting: { seed, members }, faults: [] });
    // Impatient clients keep moving from member to member, so that a member that is cut off still gets requests.
    const clients = range(4).map(() => ({ thinkMs, timeoutMs: 150, valueBytes: 0, asks: Infinity }));
    this.#simulation = new InteractiveSimulation({ ...options, clients, record: (event) => this.#record(event) });
    story.tell(`a cluster of ${members} starts`);
    story.state = () => this.#views.map((view, member) => this.#describe(member, view));
    story.recording = () => {
      const { nowMs: simulatedMs, hash } = this.#simulation;
      return { plan: options.plan, hash, simulatedMs, events: this.#events, failedAtMs: this.#failedAtMs ?? simulatedMs };
    };
  }

  #record(event: RecordingEvent): void {
    if (this.#failedAtMs !== undefined) return;
    this.#events.push(event);
    const tell = (text: string, isRoutine: boolean): void => this.#tell(event.atMs, text, isRoutine);
    if (event.kind === 'member') {
      const { member, view } = event;
      const before = this.#views[member];
      this.#views[member] = view;
      const isChanged = before?.state !== view.state || before.role !== view.role || before.term !== view.term;
      if (isChanged) tell(this.#describe(member, view), view.term === 0);
    } else if (event.kind === 'message') tell(`${nameOf(event.from)} → ${nameOf(event.to)}: ${event.description}`, true);
    else if (event.kind === 'invoke') {
      const request = `c${event.client + 1} at ${nameOf(event.machine ?? 0)}: ${event.text}`;
      this.#requests.set(event.number, request);
      tell(request, true);
    } else if (event.kind === 'complete') {
      const request = this.#requests.get(event.number) ?? '';
      tell(`${request} → ${event.outcome}: ${event.text}`, true);
      if (event.outcome !== 'answered') return;
      this.#uncheckedAtMs = event.atMs;
      const kind = /^\w+ at \w+: (put|get) (?!.*serializable)/.exec(request)?.[1] as 'put' | 'get' | undefined;
      if (kind !== undefined) this.#answered[kind] = Math.max(this.#answered[kind], event.number);
    } else if (event.kind === 'note' && event.source === 'check') this.#uncheckedAtMs = event.atMs;
  }

  #describe(member: number, { state, role, term, last, onDisk, commit }: MemberView): string {
    if (state !== 'up' && state !== 'paused') return `${nameOf(member)} is ${state}`;
    return `${nameOf(member)} is ${state === 'paused' ? 'a paused ' : ''}${role} in term ${term} (last entry ${last}, on disk ${onDisk}, committed ${commit})`;
  }

  #tell(atMs: number, text: string, isRoutine: boolean): void {
    this.#story.tell(`${(atMs / 1000).toFixed(3).padStart(6)} s  ${text}`, isRoutine);
  }

  inject(fault: Untimed<Fault>): void {
    const timed = { ...fault, atMs: this.#simulation.nowMs };
    this.#tell(timed.atMs, `FAULT: ${describeFault(timed).replace(' for the rest of the run', '')}`, false);
    if (fault.kind === 'partition') this.#cuts.push(...fault.from.flatMap((from) => fault.to.map((to) => ({ from, to }))));
    this.#simulation.inject(timed);
  }

  async run(forMs: number): Promise<void> {
    for (const endMs = this.#simulation.nowMs + forMs; this.#simulation.nowMs < endMs;) {
      await this.#simulation.advanceTo(this.#simulation.nowMs + STEP_MS);
      const atMs = this.#uncheckedAtMs;
      const violation = atMs === undefined ? undefined : this.#simulation.check().violation;
      if (violation !== undefined) this.#fail(violation, atMs);
      this.#uncheckedAtMs = undefined;
    }
  }

  #fail(violation: string, atMs: number = this.#simulation.nowMs): never {
    const key = /the history of (\w+)/.exec(violation)?.[1];
    this.#failedAtMs = atMs;
    if (key === undefined) throw new Broken(violation);
    // The history was linearizable a step ago, so the culprit is among the last responses for this key.
    const access = new RegExp(`\\b(put|get|delete) ${key}\\b(?! \\(serializable)`);
    const isAnswer = (event: RecordingEvent): boolean =>
      event.kind === 'complete' && event.outcome === 'answered' && access.test(this.#requests.get(event.number) ?? '');
    this.#failedAtMs = this.#events.findLast(isAnswer)?.atMs ?? atMs;
    this.#story.endWith(new RegExp(`${access.source}.*→ answered`), 6);
    throw new Broken(`${violation}. In a response, "rev" is the revision of the store, which grows with each write.`);
  }

  async #until(isDone: () => boolean, problem: string): Promise<void> {
    for (let waitedMs = 0; !isDone(); waitedMs += STEP_MS) {
      if (waitedMs > PATIENCE_MS) this.#fail(`liveness: ${problem} within ${PATIENCE_MS / 1000} s`);
      await this.run(STEP_MS);
    }
  }

  /** Waits until a member other than `former` leads and has committed new entries, and returns it. */
  async leader(former?: number): Promise<number> {
    const committed = Math.max(...this.#views.map(({ commit }) => commit));
    const find = (): number =>
      this.#views.findIndex(({ state, role, commit }, i) => i !== former && state === 'up' && role === 'leader' && commit > committed + 4);
    await this.#until(() => find() >= 0, 'no leader committed new entries');
    return find();
  }

  /** Waits until the clients can write and read, and every member has applied what a working leader has committed. */
  async converge(): Promise<void> {
    const earlier = Math.max(-1, ...this.#requests.keys());
    const { commit } = defined(this.#views[await this.leader()], 'the leader');
    await this.#until(() => this.#views.every(({ applied }) => applied >= commit), `not every member applied entry ${commit}`);
    for (const kind of ['put', 'get'] as const) await this.#until(() => this.#answered[kind] > earlier, `no ${kind} was answered`);
  }

  /** The number of members that may fail while the rest go on. */
  get spare(): number {
    return Math.floor((this.#views.length - 1) / 2);
  }

  /** Ends the faults. One that was given no duration lasts until then. */
  heal(): void {
    const atMs = this.#simulation.nowMs;
    this.#tell(atMs, 'the faults end', false);
    for (const link of this.#cuts.splice(0)) this.#simulation.inject({ kind: 'mend', ...link, atMs });
    for (const [machine, { state, disk }] of this.#views.entries())
      if (state !== 'up' || disk !== 'healthy') this.#simulation.inject({ kind: 'help', machine, atMs });
  }

  others(...members: number[]): number[] {
    return range(this.#views.length).filter((member) => !members.includes(member));
  }

  isolate(members: number[], forMs: number = ENDLESS_MS): void {
    this.inject({ kind: 'partition', from: members, to: this.others(...members), both: true, forMs });
  }

  pause(machine: number): void {
    this.inject({ kind: 'pause', machine, forMs: ENDLESS_MS });
  }

  slowDisk(machine: number, forMs: number): void {
    this.inject({ kind: 'slow-disk', machine, callMs: 400, forMs });
  }

  crash(machine: number, downMs: number = ENDLESS_MS): void {
    this.inject({ kind: 'crash', machine, mode: 'lost', downMs });
  }
}

export async function startCluster(seed: number, setup: Setup, story: Story): Promise<Cluster> {
  await preloadServer();
  return new Cluster(seed, setup, story);
}

const nameOf = (member: number): string => `n${member + 1}`;
