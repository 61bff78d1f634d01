// Reports this member's state, both to its own dashboard and to peers that call Observe. A report has four parts:
//
// - the member's Raft status, and its recent sync latency;
// - on the leader, each follower's progress, and a recording of the log's indexes over a few milliseconds, which the
//   dashboard plays in slow motion;
// - the request statistics of the latest interval, or of all retained intervals for a dashboard that has just opened;
// - the problems that the member sees.
//
// It does no work between calls.
import { EMPTY } from '@distrokv/base';
import type { peer as pb } from '@distrokv/proto';
import type { Sample } from '@distrokv/pictures';
import type { ServiceContext } from '../../api/handlers/context.ts';
import { problemsOf, unreachablePeers } from '../../api/handlers/maintenance/problems.ts';
import type { Replica } from '../../consensus/replica/replica.ts';
import { encodeActivity } from './merge-samples.ts';

/** The minimum period over which sync latency is averaged. */
const SYNC_WINDOW_MS = 2_000;
const MICROS_PER_MS = 1_000;
/** A follower's lag is sent as an int32. */
const MAX_INT32 = 2 ** 31 - 1;
const NO_RECORDING: ReturnType<Replica['recorder']['poll']> = { recording: undefined, delays: new Map() };

export class StatusReporter {
  readonly #context: ServiceContext;
  readonly #syncs: RecentSyncs;
  /** This member's recent samples. Empty if its dashboard is disabled. */
  samples: readonly Sample[] = [];

  constructor(context: ServiceContext) {
    this.#context = context;
    this.#syncs = new RecentSyncs(context.replica.logMetrics);
  }

  observe({ withAllActivity }: Pick<pb.ObserveRequest, 'withAllActivity'>): pb.ObserveResponse {
    const { env, replica } = this.#context;
    const { leader, role, term, lastIndex, durableIndex, commit, applied, match } = replica.status;
    const { recording, delays } = role === 'leader' ? replica.recorder.poll() : NO_RECORDING;
    const nowMs = env.clock.wallMs();
    return {
      leader: leader ?? 0n,
      term,
      isCandidate: role === 'candidate' || role === 'pre-candidate',
      ...{ lastIndex, durableIndex, commit, applied },
      syncMicros: Math.round(this.#syncs.at(env.clock.monotonicMs()) * 1_000 * MICROS_PER_MS),
      followers: [...match].map(([memberId, index]) => ({
        memberId,
        match: index,
        delayMicros: Math.round((delays.get(memberId) ?? 0) * MICROS_PER_MS),
      })),
      recording: (recording?.frames ?? []).map(({ ms, match: matchIndexes, ...frame }) => ({
        micros: Math.round(ms * MICROS_PER_MS),
        ...{ lastIndex: frame.lastIndex, durableIndex: frame.durableIndex, commit: frame.commit, applied: frame.applied },
        followerLags: [...match.keys()].map((id) => Math.min(MAX_INT32, frame.lastIndex - (matchIndexes.get(id) ?? 0))),
      })),
      activity: this.samples.slice(withAllActivity ? 0 : -1).map((sample) => encodeActivity(sample, nowMs)),
      traffic: EMPTY,
      health: {
        problems: problemsOf(this.#context),
        unreachablePeers: unreachablePeers(this.#context),
        hasSlowDisk: replica.fitness.verdict.hasSlowDisk,
      },
    };
  }
}

/** The mean duration of the log's recent syncs, in seconds. */
export class RecentSyncs {
  readonly #log: Replica['logMetrics'];
  #atMs = -Infinity;
  #count = 0;
  #sum = 0;
  #mean = 0;

  constructor(log: Replica['logMetrics']) {
    this.#log = log;
  }

  at(nowMs: number): number {
    // A stalled disk completes no sync, so the mean would go on describing the time before.
    if (this.#log.pendingMs >= SYNC_WINDOW_MS) return this.#log.pendingMs / 1000;
    if (nowMs - this.#atMs < SYNC_WINDOW_MS) return this.#mean;
    const { sum, counts } = this.#log.syncs;
    const count = counts.reduce((total, each) => total + each, 0);
    // Without new observations, the previous mean remains the best estimate.
    if (count > this.#count) this.#mean = (sum - this.#sum) / (count - this.#count);
    this.#atMs = nowMs;
    this.#count = count;
    this.#sum = sum;
    return this.#mean;
  }
}
