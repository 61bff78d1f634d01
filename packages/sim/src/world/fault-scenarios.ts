// Fault scenarios: sequences of coordinated faults that attack leadership. Independent random faults rarely make two
// logs diverge, put two candidates in one term, or leave a deposed leader with clients that trust it. A scenario finds
// the current leader and times each step accordingly. Its details are still random.
//
// - `cut`: isolates the leader in the middle of replication until the others have elected a new one and accepted
//   writes. It then isolates that leader and reconnects the previous one.
// - `pause`: the same, but the isolated leader is also paused. It resumes while it is still isolated, believing that it
//   leads.
// - `lose`: isolates a minority, slows the leader's disk and cuts its power. When the leader restarts, the followers
//   that received its entries are isolated.
// - `split`: makes two or three members campaign in the same term on slow disks. Some crash during the election, or
//   just as they grant a vote.
// - `lease`: isolates a leader that holds a leader lease, either directly, after it starts a leadership transfer, or
//   while responses to it are delayed.
// - `stale`: starts a leadership transfer whose TimeoutNow message arrives only after the leader has abandoned the
//   transfer.
import { type MemberId, type Random, seededRandom } from '@distrokv/base';
import type { Fault } from '../faults.ts';
import { shuffled } from '../random-choice.ts';
import { linksOf } from './partition-links.ts';
import type { Machine } from './machine.ts';
import type { World } from './world.ts';

type FaultScenario = Fault & { readonly kind: 'duel' };

const POLL_MS = 10;
/** How long a scenario waits for a leader. This is longer than an election takes. */
const LEADER_TIMEOUT_MS = 5000;
const CUT_ROUNDS = 4;

export interface FaultScenarioOptions {
  readonly world: World;
  /** Registers a function that is called when the fault phase ends. */
  readonly onHeal: (heal: () => void) => void;
  readonly moveLeader: (from: Machine, to: MemberId) => void;
}

export class FaultScenarios {
  readonly #options: FaultScenarioOptions;

  constructor(options: FaultScenarioOptions) {
    this.#options = options;
  }

  async run({ how, seed }: FaultScenario): Promise<void> {
    const random = seededRandom(seed);
    const leader = await this.#waitForLeaderOtherThan(undefined);
    if (leader === undefined) return;
    if (how === 'cut' || how === 'pause') await this.#depose(random, leader, how === 'pause');
    else if (how === 'lose') await this.#loseLeaderTail(random, leader);
    else if (how === 'split') await this.#splitVote(random, leader);
    else if (how === 'lease') await this.#outliveLease(random, leader);
    else await this.#staleTransfer(random, leader);
  }

  async #depose(random: Random, first: Machine, pauses: boolean): Promise<void> {
    let leader: Machine | undefined = first;
    let healPrevious = (): void => {};
    for (let round = 0; round < CUT_ROUNDS && leader !== undefined && !this.#isHealing; round++) {
      const others: readonly Machine[] = shuffled(random, this.#others(leader));
      // The leader may keep some followers on its side. If they make a quorum, it stays, and only the others are cut off.
      const allies = random.below(Math.floor(others.length / 2) + 1) - (others.length % 2 === 0 ? 0 : 1);
      const heal = this.#isolate([leader, ...others.slice(0, Math.max(0, allies))]);
      healPrevious();
      healPrevious = heal;
      const gate = leader.process?.gate;
      if (pauses) {
        gate?.pause();
        this.#options.onHeal(() => gate?.resume());
      }
      const next = await this.#waitForLeaderOtherThan(leader);
      await this.#sleep(pauses ? 200 + 800 * random.float() : 300 * random.float() ** 2);
      gate?.resume();
      if (pauses) await this.#sleep(800 * random.float());
      leader = next;
    }
    healPrevious();
  }

  async #loseLeaderTail(random: Random, leader: Machine): Promise<void> {
    const others = shuffled(random, this.#others(leader));
    const minority = others.slice(0, Math.floor(others.length / 2));
    const majority = others.filter((each) => !minority.includes(each));
    const healMinority = this.#isolate(minority);
    this.#slowDisk(leader, 100 + 700 * random.float());
    await this.#sleep(100 + 800 * random.float());
    const healMajority = this.#isolate(majority);
    if (!this.#isHealing) leader.crash('lost');
    this.#slowDisk(leader, 0);
    healMinority();
    await this.#sleep(1 + 50 * random.float());
    if (!this.#isHealing) leader.start();
    await this.#sleep(2500);
    healMajority();
  }

  async #splitVote(random: Random, leader: Machine): Promise<void> {
    const { world, moveLeader } = this.#options;
    const others = shuffled(random, this.#others(leader));
    for (const machine of [leader, ...others]) if (random.chance(0.8)) this.#slowDisk(machine, 5 + 150 * random.float() ** 2);
    for (const to of others.slice(0, 2 + random.below(2))) {
      const id = to.process?.running?.member.id;
      if (id !== undefined) moveLeader(leader, id);
      await this.#sleep(random.chance(0.5) ? 0 : 30 * random.float());
    }
    if (random.chance(0.5)) this.#crashVoters(random, [leader, ...others]);
    for (let round = 0; round < 3; round++) {
      await this.#sleep(150 * random.float());
      for (const machine of [leader, ...others]) {
        if (this.#isHealing || !random.chance(0.35)) continue;
        machine.crash(random.chance(0.5) ? 'killed' : 'lost');
        if (random.chance(0.7)) this.#slowDisk(machine, 0);
        world.later(1 + 30 * random.float(), () => machine.start());
      }
    }
    await this.#sleep(500);
    for (const machine of [leader, ...others]) this.#slowDisk(machine, 0);
  }

  /**
   * Crashes each machine as it grants a vote, usually losing the response too. The machine restarts while other
   * candidates are still requesting votes.
   */
  #crashVoters(random: Random, machines: readonly Machine[]): void {
    const { world } = this.#options;
    for (const machine of machines)
      world.crashTriggers.arm(machine.process, { message: 'request-vote-response', leaves: random.chance(0.3) }, () => {
        machine.crash(random.chance(0.5) ? 'killed' : 'lost');
        this.#slowDisk(machine, 0);
        world.later(1 + 30 * random.float(), () => machine.start());
      });
  }

  async #staleTransfer(random: Random, leader: Machine): Promise<void> {
    const { world, moveLeader } = this.#options;
    const to = shuffled(random, this.#others(leader))[0];
    const id = to?.process?.running?.member.id;
    if (!to || id === undefined) return;
    world.network.clog(leader.index, to.index, 1050 + 800 * random.float());
    moveLeader(leader, id);
    await this.#sleep(2000);
  }

  /**
   * Runs the `lease` scenario. It usually transfers leadership to the machine with the slowest clock first, because
   * that machine trusts its lease for the longest time.
   */
  async #outliveLease(random: Random, first: Machine): Promise<void> {
    const { world, moveLeader } = this.#options;
    const slowest = this.#others(first).reduce((a, b) => (b.clock.rate < a.clock.rate ? b : a), first);
    const slowestId = slowest.process?.running?.member.id;
    let leader = first;
    if (slowest !== first && slowestId !== undefined && random.chance(0.8)) {
      moveLeader(first, slowestId);
      leader = (await this.#waitForLeaderOtherThan(first)) ?? first;
      await this.#sleep(250);
    }
    const others = this.#others(leader);
    const heals: (() => void)[] = [];
    const variant = random.below(3);
    if (variant === 0) {
      const successor = shuffled(random, others)[0]?.process?.running?.member.id;
      if (successor !== undefined) moveLeader(leader, successor);
      await this.#sleep(80 * random.float() ** 2);
      heals.push(this.#cutOneWay(others, [leader]));
    } else if (variant === 1) {
      const delayMs = 500 + 400 * random.float();
      const connectedMs = 120 + 80 * random.float();
      if (!this.#isHealing) for (const { index } of others) world.network.clog(index, leader.index, delayMs);
      await this.#sleep(connectedMs);
      heals.push(this.#cutOneWay([leader], others));
      await this.#sleep(delayMs - connectedMs + 20 * random.float());
      heals.push(this.#cutOneWay(others, [leader]));
    } else heals.push(this.#isolate([leader]));
    await this.#waitForLeaderOtherThan(leader);
    await this.#sleep(100 + 400 * random.float());
    for (const heal of heals) heal();
  }

  get #isHealing(): boolean {
    return this.#options.world.isHealing;
  }

  #others(machine: Machine): Machine[] {
    return this.#options.world.machines.filter((other) => other !== machine && other.process?.running !== undefined);
  }

  /** Partitions `side` from all other machines in both directions, until the returned function is called. */
  #isolate(side: readonly Machine[]): () => void {
    const rest = this.#options.world.machines.filter((machine) => !side.includes(machine));
    const heals = [this.#cutOneWay(side, rest), this.#cutOneWay(rest, side)];
    return () => heals.forEach((heal) => heal());
  }

  /** Drops messages from `senders` to `receivers` until the returned function is called. */
  #cutOneWay(senders: readonly Machine[], receivers: readonly Machine[]): () => void {
    const { network } = this.#options.world;
    if (this.#isHealing) return () => {};
    const [from, to] = [senders, receivers].map((machines) => machines.map(({ index }) => index)) as [number[], number[]];
    const heals = linksOf({ from, to, both: false }).map(([a, b]) => network.cut(a, b));
    const heal = (): void => heals.forEach((each) => each());
    this.#options.onHeal(heal);
    return heal;
  }

  #slowDisk(machine: Machine, callMs: number): void {
    machine.disk.callMs = this.#isHealing ? 0 : callMs;
  }

  /**
   * Waits for a leader other than `old` in a higher term, and returns the one with the highest term. Returns undefined
   * on timeout or when the fault phase ends.
   */
  async #waitForLeaderOtherThan(old: Machine | undefined): Promise<Machine | undefined> {
    for (let waitedMs = 0; waitedMs < LEADER_TIMEOUT_MS && !this.#isHealing; waitedMs += POLL_MS) {
      let latest: Machine | undefined;
      for (const machine of this.#options.world.machines)
        if (machine !== old && isLeader(machine) && termOf(machine) > (latest ? termOf(latest) : 0)) latest = machine;
      if (latest !== undefined && (old === undefined || termOf(latest) > termOf(old))) return latest;
      await this.#sleep(POLL_MS);
    }
    return undefined;
  }

  #sleep(ms: number): Promise<void> {
    return this.#options.world.time.timers.sleep(ms);
  }
}

const isLeader = ({ process }: Machine): boolean => process?.running?.member.raft.role === 'leader';
const termOf = ({ process }: Machine): number => process?.running?.member.raft.term ?? 0;
