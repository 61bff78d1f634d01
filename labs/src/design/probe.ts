// Reads a member's log through the interface, which has no method for that.
//
// A probe replays a run up to some step, and then replaces all other members with blank ones. They vote for the member,
// and have no entries to give it, so what it applies as their leader is its own log. The replay is then thrown away.
// Probes only explain a run that has already failed. They never decide a verdict.
import { seededRandom } from '@distrokv/base';
import { Cluster, type Setup, type Step } from './cluster.ts';
import { copy } from './data.ts';
import type { CreateMember, Host, Member } from './interface.ts';

/**
 * The command at each index, from 1, including those that a snapshot covers. No-ops at the end may be the probe's own.
 * What the member had applied counts as part of its log, so a log proves that an entry is missing, and not much more.
 */
export type Log = readonly (string | null)[];

type Outlet = Pick<Host, 'send' | 'apply' | 'restore' | 'save'>;

const MAX_TICKS = 1000;
const MAX_DELIVERIES = 2000;
const TICKS_PER_MARKER = 20;
const MARKER = 'probe';

export class Prober {
  /** The number of calls to members, as a measure of cost. */
  calls = 0;
  readonly #setup: Setup;
  readonly #steps: readonly Step[];

  constructor(setup: Setup, steps: readonly Step[]) {
    this.#setup = setup;
    this.#steps = steps;
  }

  /**
   * Returns the log of a member after `count` steps, or undefined if the member does not play along. A leader that has
   * heard from its followers never does, because it does not expect them to be blank.
   * With `isSpared`, the member does not crash within the last step.
   */
  logOf(id: number, count: number, isSpared = false): Log | undefined {
    let outlet: Outlet | undefined;
    const create: CreateMember = (host, saved) => this.#setup.create(host.id === id ? redirected(host, () => outlet ?? host) : host, saved);
    const cluster = new Cluster({ ...this.#setup, create });
    try {
      cluster.start();
      for (const [i, step] of this.#steps.slice(0, count).entries())
        cluster.run(isSpared && i === count - 1 ? { ...step, crashesAtSave: false } : step);
      return this.#lead(cluster, id, (each) => (outlet = each));
    } catch {
      return undefined; // The code under test is known to be wrong, and may throw.
    } finally {
      this.calls += cluster.calls;
    }
  }

  #lead(cluster: Cluster, id: number, redirect: (outlet: Outlet) => void): Log | undefined {
    const { applied, member } = cluster.node(id);
    const log = cluster.safety.committed.slice(0, applied).map(({ command }) => command);
    const queue: { from: number; to: number; message: unknown }[] = [];
    const outletOf = (from: number): Outlet => ({
      send: (to, message) => void queue.push({ from, to, message: copy(message) }),
      apply: () => {},
      restore: () => {},
      save: () => {},
    });
    let [isInOrder, markers, deliveries] = [true, 0, 0];
    redirect({ ...outletOf(id), apply: (index, command) => void (isInOrder &&= log.push(command ?? null) === index) });
    const ids = cluster.nodes.map((node) => node.id);
    const random = seededRandom(0);
    const blank = (other: number): Member =>
      this.#setup.create(
        { id: other, peers: ids.filter((each) => each !== other), random: () => random.float(), ...outletOf(other) },
        undefined,
      );
    const members = new Map(ids.map((each) => [each, each === id ? member : blank(each)]));
    const mark = (): void => {
      // Without an entry, the first append could pass a check that a faulty follower skips.
      if (markers === 0) queue.length = 0;
      member?.propose?.(`${MARKER}${markers++}`);
    };
    for (let ticks = 1; ticks <= MAX_TICKS && isInOrder; ticks++) {
      // If the log is shorter than what the member has applied, only a later marker gets an index that is still to
      // come.
      if (member?.status().isLeader && (markers === 0 || ticks % TICKS_PER_MARKER === 0)) mark();
      const reached = new Set([id]);
      for (let next = queue.shift(); next !== undefined; next = queue.shift()) {
        if (++deliveries > MAX_DELIVERIES) return undefined;
        this.calls++;
        reached.add(next.to);
        members.get(next.to)?.receive(next.from, next.message);
        if (markers === 0 && member?.status().isLeader) mark();
      }
      const at = log.findIndex((command) => command?.startsWith(MARKER));
      if (at >= 0) return isInOrder ? log.slice(0, at - Number(log[at]?.slice(MARKER.length))) : undefined;
      // A blank member's clock runs only so that it can send what it holds.
      for (const each of reached) members.get(each)?.tick();
      this.calls += reached.size;
    }
    return undefined;
  }
}

const redirected = (host: Host, outlet: () => Outlet): Host => ({
  ...host,
  send: (to, message) => outlet().send(to, message),
  apply: (index, command) => outlet().apply(index, command),
  restore: (index, data) => outlet().restore(index, data),
  save: (state) => outlet().save(state),
});
