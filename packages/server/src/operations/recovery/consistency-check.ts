// The periodic consistency check, similar to etcd's corruption check. It finds members whose state has diverged because
// of a bug, or because of corruption that checksums cannot detect.
//
// The leader asks every member to hash its keys and their history at one revision, and for the digest of its state at
// one log index. A member that disagrees with a majority stops serving and restarts with a peer's data. Only one member
// is replaced per round. Members at a different feature level are skipped, because they may hash differently.
//
// The digest also covers state that has no revisions, such as leases and users, so the code calls it the "unversioned" hash.
import { type MemberId, hexId, messageOf } from '@distrokv/base';
import type { Env, Logger, Timer } from '@distrokv/env';
import { GrpcError } from '@distrokv/grpc';
import { OWN_LEVEL, type Steps, type Store } from '@distrokv/mvcc';
import { DamageError } from '../../common/errors.ts';
import type { Replica } from '../../consensus/replica/replica.ts';
import type { Comparison, PeerTransport, StateHash } from '../../consensus/peers/transport.ts';
import { SLICE_MS } from '../../common/scheduling/time-slices.ts';
import { damagedPart } from '../../common/files/corruption.ts';
import { unversionedHashDiffers, findMajority, findUnversionedMajority } from './hash-majority.ts';

/** Hashing is throttled: each time slice of work is followed by a pause. */
const SLICE_PAUSE_MS = 20;
/** The check is abandoned if hashing takes longer, for example because the store is huge or is compacted repeatedly. */
const HASH_TIMEOUT_MS = 600_000;
/** How long a member waits to catch up with the leader's revision. */
const CATCH_UP_TIMEOUT_MS = 10_000;
const POLL_MS = 100;

export interface ConsistencyCheckOptions {
  readonly env: Env;
  readonly logger: Logger;
  readonly store: Store;
  readonly replica: Pick<Replica, 'id' | 'leader' | 'status'>;
  readonly peers: Pick<PeerTransport, 'compare' | 'levelOf'>;
  /** The interval between rounds, or 0 to disable the check. */
  readonly periodMs: number;
  /** Called when this member's state differs from the majority's. */
  readonly onDivergence: (error: DamageError) => void;
  /** Called when hashing hits a corrupt file. */
  readonly onCorruptRead: (error: unknown) => void;
}

export class ConsistencyCheck {
  readonly #options: ConsistencyCheckOptions;
  #timer: Timer | undefined;
  #isRunning = false;
  #stopped = false;
  /** Reports a mismatch in the last round that no majority could resolve. */
  problems: readonly string[] = [];

  constructor(options: ConsistencyCheckOptions) {
    this.#options = options;
  }

  start(): void {
    const { env, periodMs } = this.#options;
    if (periodMs > 0) this.#timer = env.timers.every(periodMs, () => void this.#round());
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  /**
   * Returns this member's hash to the leader. If the request carries the majority's hash and it differs, also calls
   * `onDivergence`. Rejects with `GrpcError` or `ApiError`.
   */
  async handleComparison({ revision, level, majority, unversionedIndex }: Comparison): Promise<StateHash> {
    const { env, store, onDivergence } = this.#options;
    if (level !== OWN_LEVEL) throw new GrpcError('failed-precondition', 'cannot compare hashes between members of different versions');
    const deadlineMs = env.clock.monotonicMs() + CATCH_UP_TIMEOUT_MS;
    const isBehind = (): boolean => store.state.revision < revision || store.state.appliedIndex < unversionedIndex;
    while (isBehind() && !this.#stopped && env.clock.monotonicMs() < deadlineMs) await env.timers.sleep(POLL_MS);
    const local = await this.#hash(revision, unversionedIndex);
    if (majority === undefined) return local;
    const keysDiffer = majority.compactRevision === local.compactRevision && majority.hash !== local.hash;
    if (keysDiffer || unversionedHashDiffers(local, majority)) onDivergence(divergenceError(revision));
    return local;
  }

  async #round(): Promise<void> {
    const { replica, logger } = this.#options;
    if (this.#isRunning || this.#stopped || replica.leader !== replica.id) return;
    this.#isRunning = true;
    try {
      await this.#compare();
    } catch (error) {
      if (!this.#stopped) logger.debug('consistency check failed to complete', { reason: messageOf(error) });
    } finally {
      this.#isRunning = false;
    }
  }

  /** Collects the hashes, and tells the first member that differs from the majority to replace its store. */
  async #compare(): Promise<void> {
    const { store, replica, peers, logger, onDivergence } = this.#options;
    const members = [...replica.status.configuration.addresses.keys()];
    if (members.length < 2 || !peers.compare) return;
    const { revision } = store.state;
    const request = { revision, level: OWN_LEVEL, majority: undefined, unversionedIndex: store.state.appliedIndex };
    const hashes = new Map<MemberId, StateHash>([[replica.id, await this.#hash(revision, request.unversionedIndex)]]);
    for (const member of members) {
      if (member === replica.id || peers.levelOf?.(member) !== OWN_LEVEL) continue;
      try {
        hashes.set(member, await peers.compare(member, request));
      } catch (error) {
        logger.debug('consistency check skipped a member', { peer: hexId(member), reason: messageOf(error) });
      }
    }
    const result = findMajority(members.length, hashes);
    const { majority, divergent } = result.divergent.length > 0 ? result : findUnversionedMajority(members.length, hashes);
    this.problems =
      divergent.length > 0 && majority === undefined ? [`${divergent.map(hexId).join(' and ')} ${NO_MAJORITY} ${revision}`] : [];
    for (const problem of this.problems) logger.error(problem);
    const [first] = divergent;
    if (majority === undefined || first === undefined || this.#stopped) return;
    logger.error('data inconsistency detected: a member differs from the majority, and its store will be replaced', {
      member: hexId(first),
      revision,
    });
    if (first === replica.id) onDivergence(divergenceError(revision));
    else await peers.compare(first, { ...request, majority });
  }

  async #hash(revision: number, unversionedIndex: number): Promise<StateHash> {
    const { env, store, onCorruptRead } = this.#options;
    const unversionedHash = store.digests.at(unversionedIndex);
    try {
      const { hash, compactRevision } = await this.#runThrottled(store.reads.hash(revision), env.clock.monotonicMs() + HASH_TIMEOUT_MS);
      return { hash, compactRevision: Math.max(0, compactRevision), unversionedHash };
    } catch (error) {
      if (damagedPart(error) === undefined) throw error;
      onCorruptRead(error);
      throw new GrpcError('unavailable', `this member has a corrupt file: ${messageOf(error)}`, { cause: error });
    }
  }

  async #runThrottled<T>(steps: Steps<T>, deadlineMs: number): Promise<T> {
    const { clock, timers } = this.#options.env;
    for (let sinceMs = clock.monotonicMs(); ;) {
      const step = steps.next();
      if (step.done === true) return step.value;
      await step.value;
      const nowMs = clock.monotonicMs();
      if (this.#stopped || nowMs > deadlineMs) {
        steps.return(undefined as never);
        throw new GrpcError('unavailable', this.#stopped ? 'this member is shutting down' : 'timed out while hashing the store');
      }
      if (nowMs - sinceMs < SLICE_MS) continue;
      await timers.sleep(SLICE_PAUSE_MS);
      sinceMs = clock.monotonicMs();
    }
  }
}

const NO_MAJORITY =
  'have inconsistent data, and there is no majority: restore from a snapshot or backup, or remove the incorrect members; they differ at revision';

function divergenceError(revision: number): DamageError {
  return new DamageError('db', `data inconsistency: this member's data at revision ${revision} differs from the majority's`);
}
