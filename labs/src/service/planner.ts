// Draws the steps of a run from a seed.
//
// A service's classic mistakes each need a few things in a row, such as a lost response, another client's write, a new
// leader, and the retry. So a plan is a series of episodes of that kind, with random details.
import { type Random, seededRandom } from '@distrokv/base';
import type { Operation } from './interface.ts';
import { MEMBER_IDS } from './node.ts';
import type { Step } from './steps.ts';

export type Episode =
  | 'traffic'
  | 'lostResponse'
  | 'duplicate'
  | 'lateCopy'
  | 'handover'
  | 'deposedLeader'
  | 'crash'
  | 'crashAtWrite'
  | 'replay'
  | 'laggard'
  | 'crashInRestore';

/**
 * Strings that break a format with separators, an object used as a map, a test for truth, or a scan with a made-up end.
 */
const ODD_STRINGS = ['', '__proto__', 'constructor', 'null', '0', 'a b', 'a,b:c;d|e=f/g', '"\\', 'a\nb', '\0', 'é😀', '\uffff!'];
const EPISODES = 8;
/** A restore may delete and then put each of three keys and four sessions, and write some records of its own. */
const RESTORE_WRITES = 18;

export class Planner {
  readonly steps: Step[] = [];
  readonly #random: Random;
  readonly #episodes: readonly Episode[];
  readonly #isOdd: boolean;
  readonly #keys: readonly string[];
  /** What each key probably holds, so that about half of the compare-and-swaps succeed. */
  readonly #values = new Map<string, string>();
  #writes = 0;
  /** The member that probably leads. */
  #leader = 1;

  constructor(seed: number, episodes: readonly Episode[], isOdd: boolean) {
    this.#random = seededRandom(-seed);
    this.#episodes = episodes;
    this.#isOdd = isOdd;
    // Consecutive seeds go through all odd keys.
    const oddKeys = [0, 1, 2].map((i) => ODD_STRINGS[(3 * seed + i) % ODD_STRINGS.length] as string);
    this.#keys = isOdd ? oddKeys : this.#pick([['x'], ['x', 'y'], ['x', 'y', 'z']]);
  }

  plan(): Step[] {
    for (let count = 0; count < EPISODES; count++) {
      this[this.#pick(this.#episodes)]();
      if (this.#random.chance(0.8)) this.#add({ kind: 'finish' });
      if (this.#random.chance(0.4)) this.#readAll();
    }
    this.#add({ kind: 'reconnect' }, { kind: 'finish' });
    this.#readAll();
    for (let position = 0; position < 4; position++) this.#add({ kind: 'peek', position: this.#random.below(100) });
    this.#add({ kind: 'finish' });
    // A follower's state shows only when it leads.
    if (this.#has('handover'))
      for (const member of MEMBER_IDS) {
        this.#add({ kind: 'settle', on: 'all' });
        this.#elect(member, false);
        this.#add({ kind: 'echo', age: this.#random.below(4) });
        this.#readAll();
      }
    return this.steps;
  }

  traffic(): void {
    this.#calls(this.#random.between(1, 4));
    this.#proceed();
  }

  /** A write happens, its client does not learn that, and much else may happen before it tries again. */
  lostResponse(): void {
    this.#add({ kind: 'call', operation: this.#write(), isLost: true }, { kind: 'settle', on: 'leader' });
    this.#calls(this.#random.between(0, 2));
    this.#proceed();
    this.#disturb();
    if (this.#random.chance(0.3)) this.#add({ kind: 'retry', isLost: true }, { kind: 'settle', on: 'leader' });
  }

  /** Two copies of a write are in the log before either is applied. */
  duplicate(): void {
    this.#add({ kind: 'call', operation: this.#write(), isLost: this.#random.chance(0.5) });
    this.#calls(this.#random.between(0, 2));
    this.#add({ kind: 'retry', isLost: false });
    this.#proceed();
  }

  lateCopy(): void {
    for (let count = this.#random.between(1, 3); count > 0; count--)
      this.#add({ kind: 'call', operation: this.#write() }, { kind: 'finish' });
    this.#disturb();
    this.#add({ kind: 'echo', age: this.#random.below(4) });
    this.#calls(this.#random.between(0, 2));
    this.#proceed();
  }

  /** A new leader gets calls before it has applied what the old one committed. */
  handover(): void {
    this.traffic();
    this.#elect(this.#follower(), false);
    this.#calls(this.#random.between(1, 2));
  }

  /** A leader is cut off with calls at any stage, is replaced, and still gets calls. */
  deposedLeader(): void {
    const random = this.#random;
    if (random.chance(0.7)) this.#add({ kind: 'finish' });
    this.#calls(random.between(0, 2));
    this.#add({ kind: 'pass', ms: this.#pick([0, 0, 10, 10, 20, 30]) });
    this.#elect(this.#follower(), true);
    const write = this.#write();
    this.#add({ kind: 'call', operation: write }, { kind: 'settle', on: 'leader' });
    this.#add({ kind: 'call', operation: random.chance(0.6) ? { kind: 'get', key: write.key } : this.#write(), isDeposed: true });
    if (random.chance(0.3)) this.#calls(1);
    this.#add({ kind: 'pass', ms: this.#pick([0, 0, 20, 20, 20, 1200]) });
    if (random.chance(0.8)) this.#add({ kind: 'reconnect' }, { kind: 'settle', on: 'all' });
    if (random.chance(0.3)) this.handover();
  }

  crash(members: readonly number[] = this.#victims()): void {
    this.traffic();
    for (const member of members) if (this.#random.chance(0.8)) this.#add({ kind: 'crash', member });
    this.#elect(this.#pick(members), false);
  }

  /** The write may be one for an entry, or one with which the service recovers from the crash that follows. */
  crashAtWrite(): void {
    const members = this.#victims();
    for (const member of members) this.#add({ kind: 'crash', member, afterWrites: this.#random.below(5) });
    this.crash(members);
  }

  /**
   * A member applies a write again after a crash, and then answers the retry. Only on a new key is nothing before that
   * write which would set the key right again.
   */
  replay(): void {
    const member = this.#pick(MEMBER_IDS);
    const operation = { kind: 'put', key: `k${++this.#writes}`, value: `v${this.#writes}` } as const;
    this.#add({ kind: 'call', operation, isLost: true }, { kind: 'settle', on: 'all' }, { kind: 'crash', member });
    this.#elect(member, false);
  }

  /** A follower misses some writes, perhaps more than the leader's log still has, and leads after it has caught up. */
  laggard(crashesAfterWrites?: number): void {
    const member = this.#follower();
    this.#add({ kind: 'disconnect', member });
    for (let count = this.#random.between(2, 8); count > 0; count--)
      this.#add({ kind: 'call', operation: this.#write() }, { kind: 'settle', on: 'leader' });
    if (crashesAfterWrites !== undefined) this.#add({ kind: 'crash', member, afterWrites: crashesAfterWrites });
    this.#add({ kind: 'reconnect' }, { kind: 'settle', on: 'all' });
    this.#elect(member, false);
  }

  /** The first writes of a laggard that is connected again are those with which it installs the leader's snapshot. */
  crashInRestore(): void {
    this.laggard(this.#random.below(RESTORE_WRITES));
    this.#add({ kind: 'echo', age: this.#random.below(4) });
    this.#readAll();
  }

  #has(episode: Episode): boolean {
    return this.#episodes.includes(episode);
  }

  #disturb(): void {
    const episode = this.#pick(['handover', 'crash', 'laggard', undefined] as const);
    if (episode !== undefined && this.#has(episode)) this[episode]();
  }

  #add(...steps: Step[]): void {
    this.steps.push(...steps);
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#random.below(items.length)] as T;
  }

  #victims(): readonly number[] {
    return this.#pick([[this.#leader], [this.#follower()], MEMBER_IDS]);
  }

  #follower(): number {
    return this.#pick(MEMBER_IDS.filter((id) => id !== this.#leader));
  }

  #elect(member: number, cutsOffLeader: boolean): void {
    this.#add({ kind: 'elect', member, cutsOffLeader });
    this.#leader = member;
  }

  #proceed(): void {
    this.#add(
      this.#pick<Step>([
        { kind: 'pass', ms: 10 },
        { kind: 'settle', on: 'leader' },
        { kind: 'settle', on: 'all' },
      ]),
    );
  }

  #readAll(): void {
    for (const key of this.#keys) this.#add({ kind: 'call', operation: { kind: 'get', key } });
    this.#add({ kind: 'finish' });
  }

  #calls(count: number): void {
    for (let i = 0; i < count; i++)
      this.#add({ kind: 'call', operation: this.#random.chance(0.35) ? { kind: 'get', key: this.#pick(this.#keys) } : this.#write() });
  }

  #write(): Operation {
    const key = this.#pick(this.#keys);
    const kind = this.#pick(['put', 'put', 'cas', 'cas', 'delete'] as const);
    const current = this.#values.get(key) ?? null;
    if (kind === 'delete') {
      this.#values.delete(key);
      return { kind, key };
    }
    const value = this.#isOdd ? this.#pick(['', ...ODD_STRINGS]) : `v${++this.#writes}`;
    // A compare-and-swap that fails may expect the next value, so that it would succeed if it ran again.
    const expected = this.#pick([current, current, null, this.#isOdd ? '' : `v${this.#writes + 1}`]);
    if (kind === 'put' || expected === current) this.#values.set(key, value);
    return kind === 'put' ? { kind, key, value } : { kind, key, expected, value };
  }
}
