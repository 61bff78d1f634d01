// Expires leases and keys. `mvcc/src/leases/` describes the replicated side.
//
// The store has two clocks that only log commands advance: the lease clock, whose ticks also expire the leases that are
// due, and the running clock for the TTLs of keys. Due keys are swept ten times a second. That is not enough after a
// start, after a stall of the process, or when very many keys are due at once. Requests therefore check `isBehind`, and
// wait for `catchUp` rather than see a key long after its time.
//
// A follower's sweep only checks that the leader has kept up, and deletes nothing unless its own requests wait for a key. It
// trusts neither its own clock nor its own state for that: it reads the leader's clock, and passes the read barrier.
//
// A new leader may still be applying the log, as after a crash. Its sweeps prove nothing until it has reached its own term.
//
// Invariant: as long as the due keys fit in one batch, none is deleted before a key with an earlier deadline on its clock.
//
// One client's mass expiry must not delay the others. One small batch is in the log at a time, so writes pass between
// batches. In a cluster, a rest follows each unless a request is waiting, so that slower followers keep up with applying
// them. Besides the oldest due keys, a batch takes those that requests are waiting for, round-robin by flow, and those
// that have become due since the previous batch.
import { FairQueue } from '@distrokv/base';
import { type ClockReadings, type DueKeys, type KeyRange, MAX_TICK_MS, type Steps, latin1, msUntil } from '@distrokv/mvcc';
import type { keyspb } from '@distrokv/proto';
import { type Cancellable, runInSlices, schedulerOf } from '../../common/time-slices.ts';
import { NotReady } from '../../consensus/replica/errors.ts';
import type { ServiceContext } from '../handlers/context.ts';
import { ClockDriver } from './clock-driver.ts';
import { leaseDeadlines } from './lease-deadlines.ts';
import { type Sweep, type SweepContext, Sweeper, isLeading } from './sweeper.ts';

const LEASE_TICK_PERIOD_MS = 500;
const SWEEP_PERIOD_MS = 100;
/** A follower's sweep costs two requests to the leader. */
const FOLLOWER_PERIOD_MS = 200;
/**
 * The periods of sweeps and ticks start here and grow with the uptime, so that time also passes for an application
 * that runs only briefly and exits without closing its store.
 */
const MIN_PERIOD_MS = 5;
/** A sweep also proposes a tick once this much time has passed. */
const TICK_PERIOD_MS = 250;
/** A request waits if the latest complete sweep is older than this. */
const MAX_SWEEP_AGE_MS = 400;
/** A follower expects the leader to have deleted a key this long after its deadline. */
const MAX_LEADER_DELAY_MS = 300;
/** The only member of a cluster needs no such limit, so its TTLs are exact even if the process stalls. */
const MAX_RUNNING_TICK_MS = 700;
/** The rest between two batches lasts as long as the first of them took, up to this. */
const MAX_REST_MS = 20;
/** How many keys a batch takes out of turn, from requests and again from those that have just become due. */
const KEYS_OUT_OF_TURN = 400;
/** A request that can observe more overdue keys than this is part of the mass expiry, and waits for its end. */
const MAX_KEYS_PER_REQUEST = 5000;
/** `isBehind` looks up at most this many keys. */
const MAX_LOOKUPS = 16;

/** Overdue keys that a request is waiting for. */
interface Wanted {
  readonly keys: readonly keyspb.DueKey[];
  isDeleted: boolean;
}

/** The time as of which no key was due. The wall clock is kept too, because it runs while the machine sleeps. */
interface Instant {
  readonly monotonicMs: number;
  readonly wallMs: number;
}

interface ExpiryContext extends SweepContext {
  readonly config: { readonly electionMs: number };
  readonly peers: Pick<ServiceContext['peers'], 'wallMs'>;
}

export class ExpiryTask {
  readonly #context: ExpiryContext;
  readonly #leaseClock: ClockDriver<{ readonly more: boolean }>;
  readonly #runningClock: ClockDriver<unknown>;
  readonly #sweepers: Readonly<Record<'leaseTicks' | 'leases' | 'keys', Sweeper>>;
  readonly #wanted = new FairQueue<Wanted>();
  #waitingRequests = 0;
  #swept: Instant = { monotonicMs: -Infinity, wallMs: -Infinity };
  /** A follower has applied everything that was committed at this monotonic time. */
  #currentAtMs = -Infinity;

  constructor(context: ExpiryContext) {
    const { config, env, replica, store } = context;
    this.#context = context;
    this.#leaseClock = new ClockDriver(env.clock, {
      read: () => ({ valueMs: store.state.leaseClockMs, isRunning: true }),
      maxTickMs: () => MAX_TICK_MS,
      propose: (tick) => replica.propose({ kind: 'lease-tick', request: tick }),
    });
    this.#runningClock = new ClockDriver(env.clock, {
      read: () => ({ valueMs: store.expiries.runningMs, isRunning: store.expiries.isClockRunning }),
      maxTickMs: () => (replica.isCurrent ? Infinity : MAX_RUNNING_TICK_MS),
      propose: (tick) => replica.propose({ kind: 'expire', request: { ...tick, keys: [] } }),
    });
    const dueLeases = leaseDeadlines(context, () => this.#sweepers.leases.schedule());
    this.#sweepers = {
      leaseTicks: new Sweeper(context, this.#leaseTicks(config.electionMs)),
      leases: new Sweeper(context, dueLeases),
      keys: new Sweeper(context, this.#dueKeys()),
    };
    store.onTick(() => this.#leaseClock.update());
    store.expiries.onChange(() => {
      this.#runningClock.update();
      this.#sweepers.keys.schedule();
    });
  }

  start(): void {
    for (const sweeper of Object.values(this.#sweepers)) sweeper.start();
  }

  stop(): void {
    for (const sweeper of Object.values(this.#sweepers)) sweeper.stop();
  }

  /** Tries to record the time since the last ticks, before the member stops. */
  async lastTick(): Promise<void> {
    // The grace period counts, or leases would never expire in a store that is only ever open briefly.
    this.#leaseClock.pausedUntilMs = -Infinity;
    const clocks = this.#context.store.leases.size > 0 ? [this.#leaseClock, this.#runningClock] : [this.#runningClock];
    await Promise.allSettled(clocks.filter(({ elapsedMs }) => elapsedMs > 0).map((clock) => clock.tick()));
  }

  /** This member's estimate of the lease clock. */
  get leaseNowMs(): number {
    return this.#leaseClock.nowMs;
  }

  get now(): ClockReadings {
    return { wallMs: Math.max(0, Math.floor(this.#context.env.clock.wallMs())), runningMs: this.#runningClock.nowMs };
  }

  /** The times that a write command carries. The added millisecond makes up for rounding down. */
  get writeTimes(): Omit<keyspb.WriteCommand, 'request'> {
    const { wallMs, runningMs } = this.now;
    return { wallMs, runningMs: runningMs + 1, marginMs: this.#context.replica.isCurrent ? 0 : MAX_RUNNING_TICK_MS };
  }

  /** Whether this member may lag so far that keys have expired which it does not know yet, and which `isBehind` would miss. */
  get mayLackKeys(): boolean {
    const { env, store } = this.#context;
    return store.expiries.size > 0 && !this.#leadsWithAllKeys && env.clock.monotonicMs() - this.#currentAtMs > MAX_SWEEP_AGE_MS;
  }

  get #leadsWithAllKeys(): boolean {
    const { replica, store } = this.#context;
    return isLeading(this.#context) && store.state.appliedTerm === replica.term;
  }

  /** Returns whether a request might see an overdue key in `ranges`, or in the whole store. */
  isBehind(ranges?: readonly KeyRange[]): boolean {
    const { store } = this.#context;
    if (store.expiries.size === 0 || this.#isSweptAt(this.#instant)) return false;
    if (ranges === undefined || ranges.length > MAX_LOOKUPS) return true;
    return ranges.some(({ single, from }) => {
      if (!single || store.expiries.prefetch(from) !== undefined) return true;
      const deadline = store.expiries.get(from);
      return deadline !== undefined && (!isLeading(this.#context) || msUntil(deadline, this.now) <= 0);
    });
  }

  /**
   * Resolves when the keys in `ranges` that were overdue at the call are deleted, and rejects if they cannot be.
   * The caller must have passed the read barrier. The search for those keys runs in the time slices of `flow`.
   */
  catchUp(ranges: readonly KeyRange[], caller: Cancellable, flow: string): Promise<void> {
    const instant = this.#instant;
    const steps = this.#deleteOverdue(ranges, flow);
    const isNeeded = (): boolean => !this.#isSweptAt(instant);
    this.#waitingRequests++;
    const catchingUp = schedulerOf(this.#context.env).runAsync(runWhile(isNeeded, steps), caller, () => flow);
    return catchingUp.finally(() => this.#waitingRequests--);
  }

  /**
   * Like `catchUp`, for a serializable read, which has passed no barrier. It needs the cluster only if `ranges` have a key
   * that is overdue by this member's own clocks.
   */
  async catchUpIfOverdue(ranges: readonly KeyRange[], caller: Cancellable, flow: string): Promise<void> {
    const { env, replica } = this.#context;
    if (!(await schedulerOf(env).runAsync(this.#hasOverdue(ranges), caller, () => flow))) return;
    await replica.linearize().catch(() => {
      throw new NotReady('the read would see expired keys, which only a quorum can delete; read other keys, or name a revision');
    });
    await this.catchUp(ranges, caller, flow);
  }

  *#hasOverdue(ranges: readonly KeyRange[]): Steps<boolean> {
    for (const range of ranges) {
      if ((yield* this.#context.store.expiries.dueIn(range, this.now, 1)).keys.length > 0) return true;
      yield;
    }
    return false;
  }

  *#deleteOverdue(ranges: readonly KeyRange[], flow: string): Steps<void> {
    let { now } = this;
    if (!isLeading(this.#context)) yield this.#readLeaderClocks().then((readings) => (now = readings));
    let count = 0;
    for (let range of ranges) {
      for (let isComplete = false; !isComplete;) {
        if (count >= MAX_KEYS_PER_REQUEST) return yield* this.#sweepUntil(() => false);
        const due = yield* this.#context.store.expiries.dueIn(range, now, KEYS_OUT_OF_TURN);
        const last = due.keys.at(-1);
        if (last === undefined) break;
        const wanted: Wanted = { keys: due.keys, isDeleted: false };
        this.#wanted.push(flow, wanted);
        yield* this.#sweepUntil(() => wanted.isDeleted);
        count += due.keys.length;
        isComplete = due.isComplete || range.single;
        range = { ...range, from: Buffer.concat([last.key, Uint8Array.of(0)]) };
      }
      yield;
    }
  }

  /** Throws if a batch fails or is stuck. */
  *#sweepUntil(isDone: () => boolean): Steps<void> {
    while (!isDone()) yield this.#sweepers.keys.nextBatch().then((hasSucceeded) => hasSucceeded || cannotExpire());
  }

  /** The running clock is that of the last applied tick, which is never ahead of the leader's. */
  async #readLeaderClocks(): Promise<ClockReadings> {
    const { peers, replica, store } = this.#context;
    const wallMs = await peers.wallMs(replica.leader ?? cannotExpire()).catch(cannotExpire);
    return { wallMs, runningMs: store.expiries.runningMs };
  }

  async #hasLeaderKeptUp(): Promise<boolean> {
    const { env, replica, store } = this.#context;
    // A request has already found an overdue key.
    if (this.#wanted.size > 0) return false;
    const startMs = env.clock.monotonicMs();
    const [{ wallMs }] = await Promise.all([this.#readLeaderClocks(), replica.linearize()]);
    this.#currentAtMs = startMs;
    const earlier = { wallMs: wallMs - MAX_LEADER_DELAY_MS, runningMs: store.expiries.runningMs - MAX_LEADER_DELAY_MS };
    return (await runInSlices(env, store.expiries.due(earlier, 1), undefined)).keys.length === 0;
  }

  /** Returns the keys that must not outlast `keys`, or none in a mass expiry, where the leader is deleting them already. */
  async #dueNoLaterThan(keys: readonly keyspb.DueKey[]): Promise<readonly keyspb.DueKey[]> {
    if (keys.length === 0) return [];
    const { env, store } = this.#context;
    const latestMs = (isWall: boolean): number =>
      Math.max(0, ...keys.filter(({ wallClock }) => wallClock === isWall).map(({ atMs }) => atMs));
    const due = await runInSlices(env, store.expiries.due({ wallMs: latestMs(true), runningMs: latestMs(false) }), undefined);
    return due.isComplete ? due.keys : [];
  }

  #takeWanted(): Wanted[] {
    const taken: Wanted[] = [];
    for (let count = 0; count < KEYS_OUT_OF_TURN;) {
      const wanted = this.#wanted.next();
      if (wanted === undefined) break;
      taken.push(wanted);
      // Long keys count as several, which bounds the size of the command.
      for (const { key } of wanted.keys) count += 1 + (key.length >>> 10);
    }
    return taken;
  }

  get #instant(): Instant {
    const { clock } = this.#context.env;
    return { monotonicMs: clock.monotonicMs(), wallMs: clock.wallMs() };
  }

  /** The second condition ends a wait during which the wall clock was set back. */
  #isSweptAt({ monotonicMs, wallMs }: Instant): boolean {
    const ageMs = monotonicMs - this.#swept.monotonicMs;
    return Math.max(ageMs, wallMs - this.#swept.wallMs) <= MAX_SWEEP_AGE_MS || ageMs <= 0;
  }

  /** A new leader pauses the lease clock for `graceMs`, so that clients have time to find it and renew their leases. */
  #leaseTicks(graceMs: number): Sweep {
    const { env, store } = this.#context;
    let wasLeader = false;
    return {
      delayMs: () => LEASE_TICK_PERIOD_MS,
      wake: (isLeader) => {
        if (isLeader && !wasLeader) this.#leaseClock.pausedUntilMs = env.clock.monotonicMs() + graceMs;
        wasLeader = isLeader;
        return isLeader && store.leases.size > 0 && env.clock.monotonicMs() >= this.#leaseClock.pausedUntilMs;
      },
      batch: async () => !(await this.#leaseClock.tick()).more,
    };
  }

  #dueKeys(): Sweep {
    const { env, logger, replica, store } = this.#context;
    const startMs = env.clock.monotonicMs();
    let previous: ClockReadings | undefined;
    const periodMs = (maxMs: number): number => Math.min(maxMs, (env.clock.monotonicMs() - startMs) / 4);
    const dueOnLeader = async (): Promise<DueKeys> => {
      const { now } = this;
      const { keys: oldest, isComplete } = await runInSlices(env, store.expiries.due(now), undefined);
      const newest = isComplete ? [] : await runInSlices(env, store.expiries.dueSince(previous ?? now, now, KEYS_OUT_OF_TURN), undefined);
      previous = now;
      return { keys: withoutRepeats(oldest, newest), isComplete };
    };
    return {
      delayMs: () => {
        if (store.expiries.size === 0) return Infinity;
        return isLeading(this.#context) ? Math.max(MIN_PERIOD_MS, periodMs(SWEEP_PERIOD_MS)) : FOLLOWER_PERIOD_MS;
      },
      wake: (isLeader) => {
        if (isLeader && this.#runningClock.elapsedMs > periodMs(TICK_PERIOD_MS))
          this.#runningClock.tick().catch((error: unknown) => logger.debug('failed to advance the running clock', { error }));
        return replica.leader !== undefined;
      },
      batch: async () => {
        const [instant, isLeader] = [this.#instant, isLeading(this.#context)];
        const mayProve = !isLeader || this.#leadsWithAllKeys;
        const { keys: due, isComplete } = isLeader ? await dueOnLeader() : { keys: [], isComplete: await this.#hasLeaderKeptUp() };
        const wanted = this.#takeWanted();
        const requested = wanted.flatMap((one) => one.keys);
        const earlier = isLeader ? due : await this.#dueNoLaterThan(requested);
        // An earlier batch may have deleted a wanted key, which must not enter the log again after a purge.
        const awaited = requested.filter(({ key }) => store.expiries.get(key) !== undefined);
        const keys = withoutRepeats(earlier, awaited);
        if (keys.length > 0) await replica.propose({ kind: 'expire', request: { fromMs: 0, toMs: 0, keys } });
        for (const one of wanted) one.isDeleted = true;
        if (isComplete) {
          if (mayProve) this.#swept = instant;
        } else if (!isLeader && keys.length === 0) await env.timers.sleep(MAX_REST_MS);
        else if (!replica.isCurrent && this.#waitingRequests === 0)
          await env.timers.sleep(Math.min(MAX_REST_MS, env.clock.monotonicMs() - instant.monotonicMs));
        return isComplete;
      },
    };
  }
}

/** Appends `more` to `keys`, and keeps one of the elements that have the same key and deadline. */
function withoutRepeats(keys: readonly keyspb.DueKey[], more: readonly keyspb.DueKey[]): readonly keyspb.DueKey[] {
  return more.length === 0 ? keys : [...new Map([...keys, ...more].map((due) => [`${due.atMs}:${latin1(due.key)}`, due])).values()];
}

function cannotExpire(): never {
  throw new NotReady(
    'the call would see expired keys, which cannot be deleted now; retry, and if this lasts, check the alarms and the disks',
  );
}

/** Runs `steps` until they end or are no longer needed. */
function* runWhile(isNeeded: () => boolean, steps: Steps<void>): Steps<void> {
  try {
    while (isNeeded()) {
      const step = steps.next();
      if (step.done === true) return;
      yield step.value;
    }
  } finally {
    steps.return();
  }
}
