// Proposes history compactions according to `ServerConfig.autoCompaction`.
//
// In the `periodic` and `revision` modes, which are etcd's, the leader proposes. Every member samples revisions, because
// it may be the leader when a compaction is due.
//
// The `low-space` mode keeps all history until the store is nearly out of space, and then discards the oldest. Any
// member proposes, because the one with the smallest volume is the first to reject writes. LSM compaction frees the
// space only gradually, so a step that seems to have freed nothing is no reason for another one. The next step waits
// until the store has grown. A tenant runs out of its share of the space (`admission/history-shares.ts`) long before the
// store is full, so that also causes a compaction. Neither ever discards history within the retention period.
import type { Timer } from '@distrokv/env';
import { ApiError } from '@distrokv/mvcc';
import { etcdserverpb as pb } from '@distrokv/proto';
import type { ServiceContext } from '../handlers/context.ts';
import { usedFraction } from '../../data-dir/storage/storage-quota.ts';
import { RevisionTimes } from './revision-times.ts';

const REVISION_PERIOD_MS = 5 * 60_000;
/** In periodic mode, compaction runs once per retention period, but at least this often. */
const MAX_PERIOD_MS = 60 * 60_000;
/** The number of times that the revision is sampled per period. The retained history is accurate to one sample. */
const SAMPLES_PER_PERIOD = 10;
/** A retention of many days is sampled less often, to keep about this many samples. */
const MAX_SAMPLES = 1000;
const CHECK_MS = 5000;
const CATCH_UP_RETRY_MS = 1000;

/** From this fraction of the capacity, each step discards the older half of the revisions that may be discarded. */
const FIRST_STEP_FRACTION = 0.8;
/** The growth between two steps, as a fraction of the capacity. */
const STEP_FRACTION = 0.05;
/** From this fraction of the capacity, only the retention period is kept. */
const LAST_STEP_FRACTION = 0.9;

export class AutoCompactor {
  readonly #context: ServiceContext;
  readonly #times: RevisionTimes;
  #timer: Timer | undefined;
  /** The time between samples. It is undefined until the member has replayed its log, and sampling has begun. */
  #sampleMs: number | undefined;
  #starting: Promise<void> | undefined;
  #proposing: Promise<void> | undefined;
  #isStopped = false;
  #lastPeriodicMs = -Infinity;
  /** The compaction revision at the last check, and the lowest used fraction since it changed. */
  #seenCompactRevision: number;
  #lowestFraction = 0;

  constructor(context: ServiceContext) {
    this.#context = context;
    this.#times = new RevisionTimes(context);
    this.#seenCompactRevision = context.store.state.compactRevision;
  }

  /** Loads the samples of earlier runs. Call it before `start`. */
  async load(): Promise<void> {
    const auto = this.#context.config.autoCompaction;
    if (auto !== undefined && auto.mode !== 'revision') await this.#times.load();
  }

  start(): void {
    const { env, config, store } = this.#context;
    const auto = config.autoCompaction;
    if (auto === undefined) return;
    if (auto.mode !== 'revision') return void (this.#starting = this.#startSampling(auto.mode, auto.retentionMs));
    this.#timer = env.timers.every(REVISION_PERIOD_MS, () => {
      if (this.#isLeader) this.#propose(store.skipped.countBack(store.state.revision, auto.retention));
    });
  }

  /** Resolves when the history that expired while the member was down has been compacted, if this member does that. */
  async started(): Promise<void> {
    await this.#starting;
    await this.#proposing;
  }

  /** Resolves when this task no longer writes to the data directory. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#timer?.cancel();
    if (this.#sampleMs !== undefined) await this.#times.recordLast(this.#context.store.state.revision, this.#sampleMs);
  }

  get #isLeader(): boolean {
    const { replica } = this.#context;
    return replica.leader === replica.id;
  }

  async #startSampling(mode: 'periodic' | 'low-space', retentionMs: number): Promise<void> {
    const { env, replica, store } = this.#context;
    const periodMs = Math.min(retentionMs, MAX_PERIOD_MS);
    const sampleMs = Math.max(1, periodMs / SAMPLES_PER_PERIOD, retentionMs / MAX_SAMPLES);
    const check = (): void => {
      this.#times.record(store.state.revision, sampleMs);
      const expired = this.#times.expire(retentionMs);
      if (mode === 'periodic') this.#compactPeriodically(expired, periodMs);
      else this.#compactForSpace(expired);
    };
    const hasCaughtUp = await replica.linearize().then(
      () => true,
      () => false,
    );
    if (this.#isStopped) return;
    if (!hasCaughtUp) {
      this.#timer = env.timers.after(CATCH_UP_RETRY_MS, () => void this.#startSampling(mode, retentionMs));
      return;
    }
    this.#sampleMs = sampleMs;
    // The first check runs at once, because an embedded store may be open for only a moment.
    check();
    this.#timer = env.timers.every(Math.min(sampleMs, CHECK_MS), check);
  }

  #compactPeriodically(expired: number, periodMs: number): void {
    const nowMs = this.#context.env.clock.monotonicMs();
    if (this.#isLeader && nowMs - this.#lastPeriodicMs >= periodMs && this.#propose(expired)) this.#lastPeriodicMs = nowMs;
  }

  #compactForSpace(expired: number): void {
    const { logger, admission, store } = this.#context;
    const user = admission.shares.waitingFor(expired);
    if (user !== undefined && this.#propose(expired))
      logger.warn('a user has nearly used up its share of the space: compacting the oldest history', { revision: expired, user });
    const { compactRevision } = store.state;
    const fraction = usedFraction(this.#context);
    // A compaction by another member or by a client also counts as a step.
    this.#lowestFraction = compactRevision === this.#seenCompactRevision ? Math.min(this.#lowestFraction, fraction) : fraction;
    this.#seenCompactRevision = compactRevision;
    const isLastStep = fraction >= LAST_STEP_FRACTION;
    if (!isLastStep && fraction < Math.max(FIRST_STEP_FRACTION, this.#lowestFraction + STEP_FRACTION)) return;
    const revision = isLastStep ? expired : Math.ceil((compactRevision + expired) / 2);
    if (this.#propose(revision))
      logger.warn('the store is nearly out of space: compacting its oldest history; set --auto-compaction-retention to control this', {
        revision,
        usedPercent: Math.floor(100 * fraction),
      });
  }

  /** Returns false if there is nothing to discard before `revision`, or if an earlier proposal is still in flight. */
  #propose(revision: number): boolean {
    const { replica, store, logger } = this.#context;
    if (this.#proposing !== undefined || revision <= Math.max(1, store.state.compactRevision)) return false;
    this.#proposing = replica
      .propose({ kind: 'compact', request: pb.CompactionRequest.create({ revision }) })
      .then(
        () => logger.info('completed auto-compaction', { revision }),
        (error: unknown) => {
          if (!(error instanceof ApiError) && !this.#isStopped) logger.warn('auto-compaction failed', { revision, error });
        },
      )
      .finally(() => (this.#proposing = undefined));
    return true;
  }
}
