// A simulated application, written as a user would write it: a `@distrokv/kv` store on the real client library. It runs
// a queue worker alongside its script, acquires locks and semaphore slots, and makes writes that are guarded by their
// fencing tokens. A checker later verifies that each guarded write took effect only while its lock, slot or job was
// held.
import { type Random, seededRandom } from '@distrokv/base';
import { type Client, ClientError } from '@distrokv/client';
import type { Timers } from '@distrokv/env';
import { type Claim, type Job, KvError, type Store } from '@distrokv/kv';
import type { ApiHistory } from '../api/api-history.ts';
import type { Call } from '../api/calls.ts';
import { COUNTERS, GUARDED, type CoordinationLog, LOCK, QUEUE, SEMAPHORE, SLOTS, grantId } from '../api/coordination-log.ts';
import { Violation } from '../violation.ts';
import { EventGate } from '../world/event-gate.ts';
import type { Machine } from '../world/machine.ts';
import type { World } from '../world/world.ts';
import type { Caller } from './caller.ts';
import { checkedStore } from './checked-store.ts';
import { connectApplication } from './application-connection.ts';
import { type Intrusion, intrude } from './application-intrusions.ts';
import { ApplicationQueue, SHORT_JOB } from './application-queue.ts';
import type { ApplicationAction, ApplicationScript } from './application-scripts.ts';

const FIRST_LEASE = 1_000_000n;
const TTL = '2s';
const WAIT = '4s';
/** The deadline for an acquisition to settle. It covers `WAIT`, unresponsive members, and leaving the wait queue. */
const MAX_ACQUIRE_MS = 20_000;
/**
 * The deadline for `close`. A running job, its acknowledgment and the releases may each wait for timeouts of 5 s, one
 * after the other.
 */
const MAX_CLOSE_MS = 45_000;
/** The probability that an application operates on the queue while it sends jobs. */
const OPERATION_CHANCE = 0.4;
/**
 * On the healed cluster, transactions are delayed by up to this much, so that reads overtake them and return outdated
 * lists.
 */
const TXN_JITTER_MS = 150;

/** One run of the application's process, from its start until it is killed or restarted. */
interface Incarnation {
  /** Every timer and response of the process passes through this gate, which holds it back during a pause and drops it after a kill. */
  readonly gate: EventGate;
  readonly client: Client;
  readonly store: Store;
  /** These timers pause with the process. */
  readonly timers: Timers;
  isClosed: boolean;
  /** The number of calls that have neither resolved nor rejected. */
  openCalls: number;
}

/**
 * Runs one script through any number of incarnations, and reports every grant and increment to the `CoordinationLog`. After the
 * faults, application-shutdown.ts drives it through the other public methods.
 */
export class Application {
  readonly #name: string;
  readonly #index: number;
  readonly #world: World;
  readonly #history: ApiHistory;
  readonly #log: CoordinationLog;
  readonly #random: Random;
  readonly #script: ApplicationScript;
  readonly #queue: ApplicationQueue;
  readonly #incarnations: Incarnation[] = [];
  /**
   * The most recently acquired lock, slot or job, until a lock or slot is released. `proof` is the key, or the prefix of the wait
   * queue, by which the checker finds its true owner.
   */
  #holding: { readonly proof: string; readonly held: Claim } | undefined;
  /** Set while the last write before a pause or crash is sent, so that this write arrives seconds later. */
  #delaysNextCall = false;
  #leaseCount = 0;
  #valueCount = 0;
  #closesInFlight = 0;
  /** The healed members, once the liveness phase has ended. */
  #core: readonly Machine[] | undefined;

  constructor(index: number, world: World, history: ApiHistory, log: CoordinationLog, script: ApplicationScript) {
    this.#name = `p${index + 1}`;
    this.#index = index;
    this.#world = world;
    this.#history = history;
    this.#log = log;
    this.#script = script;
    this.#random = seededRandom(script.seed);
    this.#queue = new ApplicationQueue(this.#random, log);
  }

  run(): void {
    this.#startIncarnation();
    void this.#runScript();
  }

  /** Makes all other members unreachable for this application, and lets the queue drain. */
  pinTo(core: readonly Machine[]): void {
    this.#core = core;
    this.#track(this.#queue.restore(this.#current));
  }

  get closesWhenFull(): boolean {
    return this.#script.closesWhenFull;
  }

  /** Whether a call to `close` is still pending. */
  get isClosing(): boolean {
    return this.#closesInFlight > 0;
  }

  /** The number of calls that a living process still waits for. */
  get openCalls(): number {
    return this.#incarnations.reduce((sum, { gate, openCalls }) => sum + (gate.isDead ? 0 : openCalls), 0);
  }

  /** Three callers contend for the lock, and a third party deletes their keys. */
  breakLock(): void {
    this.#start({ thinkMs: 0, what: 'lock', count: 3, intrusion: 'delete-lock', forMs: 2000 });
  }

  /**
   * Sends short jobs for all but one of the worker's slots, so that it looks for more jobs while its claims are in flight.
   */
  sendWave(): void {
    for (let i = 1; i < this.#script.concurrency; i++) this.#track(this.#send(this.#current, SHORT_JOB));
  }

  /** Sends one job that is due at once and one that is delayed. */
  sendLastJobs(delayMs: number): void {
    for (const ms of [0, delayMs]) this.#track(this.#send(this.#current, 'last', ms));
  }

  /** Closes the current store, which must succeed in bounded time whatever the state of the cluster. */
  end(): void {
    const incarnation = this.#current;
    incarnation.isClosed = true;
    this.#closesInFlight++;
    const deadline = incarnation.timers.after(MAX_CLOSE_MS, () => this.#violate(`close did not return within ${MAX_CLOSE_MS / 1000} s`));
    incarnation.store.close().then(
      () => {
        deadline.cancel();
        this.#closesInFlight--;
      },
      (error: unknown) => this.#violate(`close failed with ${String(error)}`),
    );
  }

  /** Kills every incarnation, so that none of their callbacks runs again. */
  kill(): void {
    for (const { gate } of this.#incarnations) gate.kill();
  }

  get #current(): Incarnation {
    return this.#incarnations.at(-1) as Incarnation;
  }

  #startIncarnation(): void {
    const gate = new EventGate();
    const caller: Caller = {
      name: this.#name,
      world: this.#world,
      history: this.#history,
      gate,
      extraDelayMs: (call) => this.#extraDelayMs(call),
      newLease: () => this.#newLease(),
      canReach: (machine) => this.#core?.includes(machine) !== false,
    };
    const { client, env } = connectApplication(caller, this.#random.uint32());
    const store = checkedStore(client, env, (what) => this.#violate(what));
    const incarnation = { gate, client, store, timers: env.timers, isClosed: false, openCalls: 0 };
    this.#incarnations.push(incarnation);
    if (this.#script.concurrency > 0) this.#startWorker(incarnation);
  }

  #startWorker(incarnation: Incarnation): void {
    const onJob = (job: Job): (() => Promise<number>) => {
      const proof = `${QUEUE}/busy/${job.id}`;
      this.#recordGrant(proof, job);
      return () => this.#write(incarnation.store, proof, job);
    };
    // No simulated fault is permanent, so only `close` may end the worker.
    this.#queue.work(incarnation, this.#script.concurrency, onJob).ended.then(
      () => incarnation.isClosed || this.#violate('the worker stopped while its store was open'),
      (error: unknown) => this.#violate(`the worker failed with ${String(error)}`),
    );
  }

  #newLease(): bigint {
    const id = FIRST_LEASE + BigInt(this.#index * 100_000 + ++this.#leaseCount);
    this.#log.leaseOwners.set(id, this.#name);
    return id;
  }

  #extraDelayMs({ kind }: Call): number {
    const { late, lateMs } = this.#script;
    if (this.#delaysNextCall) return lateMs * (0.5 + 0.5 * this.#random.float());
    if (this.#core) return kind === 'txn' ? TXN_JITTER_MS * this.#random.float() : 0;
    return this.#random.chance(late) ? lateMs * this.#random.float() : 0;
  }

  async #runScript(): Promise<void> {
    const { time } = this.#world;
    for (const action of this.#script.moves) {
      await time.timers.sleep(action.thinkMs);
      if (this.#world.isHealing) return;
      const { gate } = this.#current;
      this.#start(action);
      if (action.what === 'pause' || action.what === 'die') await this.#sendDelayedWrite();
      if (action.what === 'pause') {
        gate.pause();
        await time.timers.sleep(action.forMs);
        gate.resume();
      } else if (action.what === 'die') {
        gate.kill();
        this.#startIncarnation();
      } else if (action.what === 'restart') {
        this.end();
        this.#startIncarnation();
      }
    }
  }

  /** Starts the calls of an action, and its intrusion if it has one. */
  #start(action: ApplicationAction): void {
    if (this.#script.usesTtls)
      this.#track(this.#current.store.set(`session/${this.#random.below(3)}`, `${this.#name}.${++this.#valueCount}`, { ttl: TTL }));
    this.#track(this.#increment(this.#current));
    if (action.intrusion !== undefined) void this.#intrude(this.#current, action.intrusion, action.forMs);
    if ((action.what === 'send' || action.what === 'burst') && this.#random.chance(OPERATION_CHANCE))
      this.#track(this.#queue.operate(this.#current, action.forMs));
    for (let i = 0; i < action.count; i++) this.#track(this.#perform(this.#current, action));
  }

  /**
   * Uses the low-level client, so the store on top of it is as unaware of the intrusion as if another process had
   * caused it.
   */
  async #intrude({ client, timers }: Incarnation, intrusion: Intrusion, withinMs: number): Promise<void> {
    await timers.sleep((withinMs / 2) * this.#random.float());
    this.#world.trace.note(this.#name, `acts as a third party: ${intrusion}`);
    try {
      await intrude(client, intrusion, this.#random, this.#log);
    } catch (error) {
      if (!(error instanceof ClientError)) this.#fail(error);
    }
  }

  async #increment({ store }: Incarnation): Promise<void> {
    const { increments } = this.#log;
    const key = `${COUNTERS}${increments.size}`;
    increments.set(key, 'unknown');
    try {
      increments.set(key, await store.increment(key));
    } catch (error) {
      if (error instanceof KvError && error.retryable) increments.set(key, 'rejected');
      throw error;
    }
  }

  /** Sends a guarded write that arrives seconds later, by when the process may have lost what it held. */
  async #sendDelayedWrite(): Promise<void> {
    if (!this.#holding) return;
    const { proof, held } = this.#holding;
    this.#delaysNextCall = true;
    this.#track(this.#write(this.#current.store, proof, held));
    await this.#world.time.timers.sleep(0);
    this.#delaysNextCall = false;
  }

  #send(incarnation: Incarnation, kind: string, delayMs = 0): Promise<void> {
    return this.#queue.send(incarnation, `${kind} ${this.#name}.${++this.#valueCount}`, delayMs);
  }

  async #perform(incarnation: Incarnation, { what, forMs }: ApplicationAction): Promise<void> {
    if (what === 'send' || what === 'burst') return this.#send(incarnation, what === 'burst' ? SHORT_JOB : 'long');
    const { store, timers } = incarnation;
    const options = { ttl: TTL, wait: WAIT } as const;
    const deadline = timers.after(MAX_ACQUIRE_MS, () =>
      this.#world.reportViolation(new Violation('held', `${this.#name} is stuck waiting for a ${what}`)),
    );
    const acquiring = what === 'lock' ? store.lock(LOCK, options) : store.semaphore(SEMAPHORE, SLOTS, options);
    const held = await acquiring.finally(() => deadline.cancel());
    const slot = 'slot' in held ? (held.slot as number) : undefined;
    if (slot !== undefined && slot >= SLOTS)
      this.#world.reportViolation(new Violation('held', `${this.#name} acquired slot ${slot}, but the semaphore has only ${SLOTS}`));
    const proof = slot === undefined ? `${LOCK}/` : `${SEMAPHORE}/slot/${slot}`;
    this.#recordGrant(proof, held);
    try {
      for (let writes = 0; writes < 3; writes++) {
        await this.#write(store, proof, held);
        await timers.sleep(forMs / 2);
      }
    } finally {
      this.#holding = undefined;
      await held.release();
    }
  }

  /** Records a grant, and checks that the same fencing token is never granted twice. */
  #recordGrant(proof: string, held: Claim): void {
    const grant = grantId(proof, held.fence);
    this.#holding = { proof, held };
    if (this.#log.granted.has(grant))
      this.#world.reportViolation(new Violation('held', `${grant} was granted a second time, to ${this.#name}`));
    this.#log.granted.set(grant, this.#name);
  }

  #write(store: Store, proof: string, held: Claim): Promise<number> {
    return store.set(`${GUARDED}${this.#random.below(2)}`, grantId(proof, held.fence), { holding: held });
  }

  /** Counts a call as open until it settles, and reports an unexpected error. */
  #track(call: Promise<unknown>): void {
    const incarnation = this.#current;
    incarnation.openCalls++;
    void call.catch((error: unknown) => this.#fail(error)).then(() => incarnation.openCalls--);
  }

  #violate(what: string): void {
    this.#world.reportViolation(new Violation('held', `${this.#name}: ${what}`));
  }

  /** A `KvError` is expected under faults. Any other error is a violation. */
  #fail(error: unknown): void {
    if (!(error instanceof KvError))
      this.#world.reportViolation(new Violation('held', `${this.#name} got an unexpected error: ${String(error)}`));
  }
}
