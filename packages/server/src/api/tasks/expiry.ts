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
// Invariant: a request waits only for the keys that it could observe, and that wait is limited by progress rather than by time.
// decisions/0041-mass-expiry.md says why it does not skip them instead.
//
// One small batch is in the log at a time, so writes pass between batches. In a cluster, a rest follows each unless a request is
// waiting, so that slower followers keep up with applying them. A batch takes the keys that requests name, the keys of the ranges
// that requests read (`range-sweeps.ts`), those that have become due since the previous batch, and the oldest due keys.
import { GrpcError } from '@distrokv/grpc';
import { type ClockReadings, type DueKeys, type KeyRange, MAX_DUE_KEYS, MAX_TICK_MS, type Steps, latin1, msUntil } from '@distrokv/mvcc';
import type { keyspb } from '@distrokv/proto';
import { type Cancellable, runInSlices, schedulerOf } from '../../common/scheduling/time-slices.ts';
import { NotReady, expiryBacklog } from '../../consensus/replica/errors.ts';
import type { ServiceContext } from '../handlers/context.ts';
import { ClockDriver } from './clock-driver.ts';
import { leaseDeadlines } from './lease-deadlines.ts';
import { type OnProgress, RangeSweeps, runWhile } from './range-sweeps.ts';
import { type Sweep, type SweepContext, Sweeper, isLeading } from './sweeper.ts';
import { type Wanted, WantedKeys, weightOf } from './wanted-keys.ts';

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
/** How many of the keys that have just become due a batch takes out of turn. */
const KEYS_OUT_OF_TURN = 400;
/** A request is handed back to its client only after this many keys have been swept, which tells a backlog from a slow disk. */
const MIN_PROGRESS_KEYS = 2 * MAX_DUE_KEYS;
/** `isBehind` looks up at most this many keys. */
const MAX_LOOKUPS = 16;

const SOME_DUE: DueKeys = { keys: [], isComplete: false };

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
  /** Single keys have a queue of their own, so that they never wait behind the batches of a range. */
  readonly #wantedByKey = new WantedKeys();
  readonly #wantedByRange = new WantedKeys();
  readonly #rangeSweeps: RangeSweeps;
  #waitingRequests = 0;
  /** The number of keys that batches have dealt with. */
  #sweptKeys = 0;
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
    this.#rangeSweeps = new RangeSweeps(env, store.expiries, {
      backlog: () => this.#backlog(),
      readClocks: () => this.#readClocks(),
      delete: ({ keys, isComplete }, flow, onBacklog) => this.#untilDeleted(this.#wantedByRange.add(flow, keys, !isComplete), onBacklog),
    });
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
    this.#rangeSweeps.stop();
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
   *
   * If a backlog is still shrinking after `patienceMs`, this rejects with `EXPIRY_BACKLOG`. The deletion goes on, and the same
   * request takes it up again.
   */
  async catchUp(ranges: readonly KeyRange[], caller: Cancellable, flow: string, patienceMs: number): Promise<void> {
    const { env } = this.#context;
    const startMs = env.clock.monotonicMs();
    const enoughKeys = this.#sweptKeys + MIN_PROGRESS_KEYS;
    const onProgress: OnProgress = () => {
      if (caller.signal.aborted) throw new GrpcError('cancelled', 'context canceled', { isAnswer: true });
      if (this.#sweptKeys >= enoughKeys && env.clock.monotonicMs() - startMs >= patienceMs) throw expiryBacklog();
    };

    const singles = ranges.filter(({ single }) => single);
    this.#waitingRequests++;
    try {
      await Promise.all([
        singles.length > 0 && schedulerOf(env).runAsync(runWhile(this.#backlog(), this.#deleteSingles(singles, flow)), caller, () => flow),
        ...ranges.filter(({ single }) => !single).map((range) => this.#rangeSweeps.clear(range, flow, onProgress)),
      ]);
    } finally {
      this.#waitingRequests--;
    }
  }

  /**
   * Like `catchUp`, for a serializable read, which has passed no barrier. It needs the cluster only if `ranges` have a key
   * that is overdue by this member's own clocks.
   */
  async catchUpIfOverdue(ranges: readonly KeyRange[], caller: Cancellable, flow: string, patienceMs: number): Promise<void> {
    const { env, replica } = this.#context;
    if (!(await schedulerOf(env).runAsync(this.#hasOverdue(ranges), caller, () => flow))) return;
    await replica.linearize().catch(() => {
      throw new NotReady('the read would see expired keys, which only a quorum can delete; read other keys, or name a revision');
    });
    await this.catchUp(ranges, caller, flow, patienceMs);
  }

  *#hasOverdue(ranges: readonly KeyRange[]): Steps<boolean> {
    for (const range of ranges) {
      if ((yield* this.#context.store.expiries.dueIn(range, this.now, 1)).keys.length > 0) return true;
      yield;
    }
    return false;
  }

  /** The overdue keys of a request share their batches. */
  *#deleteSingles(singles: readonly KeyRange[], flow: string): Steps<void> {
    const now = yield* this.#readClocks();
    let keys: keyspb.DueKey[] = [];
    let weight = 0;
    for (const [i, single] of singles.entries()) {
      const due = yield* this.#context.store.expiries.dueIn(single, now);
      keys.push(...due.keys);
      weight += weightOf(due.keys);
      if (weight >= MAX_DUE_KEYS || (weight > 0 && i === singles.length - 1)) {
        yield* this.#untilDeleted(this.#wantedByKey.add(flow, keys, false));
        keys = [];
        weight = 0;
      }
      yield;
    }
  }

  /** Throws if a batch fails or is stuck. */
  *#untilDeleted(wanted: Wanted, onBacklog?: () => void): Steps<void> {
    const isWaiting = (): boolean => wanted.state === 'waiting';
    while (isWaiting()) {
      yield this.#sweepers.keys.nextBatch().then((hasSucceeded) => hasSucceeded || cannotExpire());
      if (isWaiting()) onBacklog?.();
    }
    if (wanted.state === 'failed') cannotExpire();
    if (wanted.isFull) onBacklog?.();
  }

  /** Returns a check that stays true until a sweep has deleted all the keys that are overdue now. */
  #backlog(): () => boolean {
    const instant = this.#instant;
    return () => !this.#isSweptAt(instant);
  }

  /** Only the leader's clocks decide whether a key is due. */
  *#readClocks(): Steps<ClockReadings> {
    let { now } = this;
    if (!isLeading(this.#context)) yield this.#readLeaderClocks().then((readings) => (now = readings));
    return now;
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
    if (!this.#wantedByKey.isEmpty || !this.#wantedByRange.isEmpty) return false;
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
    const dueOnLeader = async (isFull: boolean): Promise<DueKeys> => {
      const { now } = this;
      const { keys: oldest, isComplete } = isFull ? SOME_DUE : await runInSlices(env, store.expiries.due(now), undefined);
      const newest = isComplete ? [] : await runInSlices(env, store.expiries.dueSince(previous ?? now, now, KEYS_OUT_OF_TURN), undefined);
      previous = now;
      return { keys: withoutRepeats(oldest, newest), isComplete };
    };
    /** Adds the single keys that requests wait for to `wanted`. */
    const deleteBatch = async (wanted: Wanted[], isLeader: boolean): Promise<DueKeys> => {
      // The oldest keys would often be the same as those of a range that fills the batch.
      const isFull = wanted.some((one) => one.isFull);
      const { keys: due, isComplete } = isLeader
        ? await dueOnLeader(isFull)
        : { keys: [], isComplete: wanted.length === 0 && (await this.#hasLeaderKeptUp()) };
      wanted.push(...this.#wantedByKey.take());
      const requested = wanted.flatMap((one) => one.keys);
      const earlier = isLeader || isFull ? due : await this.#dueNoLaterThan(requested);
      // An earlier batch may have deleted a wanted key, which must not enter the log again after a purge.
      const awaited = requested.filter(({ key }) => store.expiries.peek(key) !== undefined);
      const keys = withoutRepeats(earlier, awaited);
      if (keys.length > 0) await replica.propose({ kind: 'expire', request: { fromMs: 0, toMs: 0, keys } });
      for (const one of wanted) one.state = 'deleted';
      this.#sweptKeys += Math.max(keys.length, requested.length);
      return { keys, isComplete };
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
        const wanted = this.#wantedByRange.take();
        const { keys, isComplete } = await deleteBatch(wanted, isLeader).catch((error: unknown) => {
          for (const one of wanted) one.state = 'failed';
          throw error;
        });
        if (isComplete) {
          if (mayProve) this.#swept = instant;
          this.#rangeSweeps.dropIdle();
        } else if (!isLeader && keys.length + wanted.length === 0) await env.timers.sleep(MAX_REST_MS);
        else if (!replica.isCurrent && this.#waitingRequests === 0)
          await env.timers.sleep(Math.min(MAX_REST_MS, env.clock.monotonicMs() - instant.monotonicMs));
        return isComplete;
      },
    };
  }
}

/** Appends `more` to `keys`, and keeps one of the elements that have the same key and deadline. */
function withoutRepeats(keys: readonly keyspb.DueKey[], more: readonly keyspb.DueKey[]): readonly keyspb.DueKey[] {
  if (keys.length === 0 || more.length === 0) return keys.length === 0 ? more : keys;
  return [...new Map([...keys, ...more].map((due) => [`${due.atMs}:${latin1(due.key)}`, due])).values()];
}

function cannotExpire(): never {
  throw new NotReady(
    'the call would see expired keys, which cannot be deleted now; retry, and if this lasts, check the alarms and the disks',
  );
}
