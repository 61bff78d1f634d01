// The read barrier, which makes reads linearizable with the read index protocol (ReadIndex; Raft dissertation §6.4).
//
// A member cannot simply read its own store: a follower may lag, and a leader may have been deposed without knowing it.
// Sending reads through the log would be correct, but would cost a disk write. With read index, the member asks the
// leader for its commit index. The leader confirms that it still leads, with a round of heartbeats to a quorum or with
// its lease, and returns the index. Once the member has applied that index, its store contains every write that had
// completed when the read arrived.
//
// Reads are batched. The reads that arrive while a read index request (a round) is in flight share the next one. A read
// must not join a round in flight, whose index may predate the read. On a fast network, one round at a time costs the
// least. Across a long round trip, that would make a read wait for up to two, so rounds overlap there.
//
// The request or its response can be lost, so another round starts after `retryMs` and whenever the leader changes. No
// round is abandoned. Its response counts however late it is, and so does the response to any later round, which also
// began after its reads.
import { type LogIndex, type Random } from '@distrokv/base';
import type { ReadIndexResult } from '@distrokv/raft';
import { timedOut } from './errors.ts';

/** A new round need not wait for one that has been in flight for this long. */
const OVERLAP_AFTER_MS = 5;

/** The reads that arrived in one event-loop iteration. They share a promise and a deadline. */
interface ReaderGroup extends PromiseWithResolvers<void> {
  readonly waitsOutOutage: boolean;
  readonly expiresMs: number;
  count: number;
}

interface ReadIndexRound {
  readonly context: number;
  readonly readers: ReaderGroup[];
  readonly requestedMs: number;
}

export interface ReadBarrierOptions {
  readonly random: Random;
  readonly timeoutMs: number;
  /** How long the newest round may go unanswered before the request is repeated. */
  readonly retryMs: number;
  readonly now: () => number;
  readonly readIndex: (context: number) => ReadIndexResult;
  /** Called when the read index of a round has been applied, before the round's readers continue. */
  readonly onServed: () => void;
}

export class ReadBarrier {
  /** The number of reads that failed. */
  failed = 0;
  /** The number of read index requests that were retried after a timeout. */
  slow = 0;
  readonly #options: ReadBarrierOptions;
  #queued: ReaderGroup[] = [];
  /** The last group in `#queued`, while new reads may still join it. */
  #openGroup: ReaderGroup | undefined;
  /** The rounds in flight, oldest first. */
  #rounds: ReadIndexRound[] = [];
  /** Rounds that have their read index and wait for it to be applied, in order of arrival. */
  #awaitingApply: { readonly index: LogIndex; readonly readers: readonly ReaderGroup[] }[] = [];
  #applied: LogIndex;
  /**
   * The ID of the latest round. It starts at a random value, so that a response meant for an earlier run of this
   * process matches no round of this one.
   */
  #context: number;

  constructor(options: ReadBarrierOptions, applied: LogIndex) {
    this.#options = options;
    this.#applied = applied;
    this.#context = options.random.below(1 << 20) * 0x1_0000_0000;
  }

  /**
   * Resolves once a read of the local store is linearizable as of this call. The caller must schedule a `flush` in this
   * event-loop iteration.
   */
  wait(waitsOutOutage = false): Promise<void> {
    if (this.#openGroup?.waitsOutOutage !== waitsOutOutage) this.#openGroup = this.#newGroup(waitsOutOutage);
    this.#openGroup.count++;
    return this.#openGroup.promise;
  }

  #newGroup(waitsOutOutage: boolean): ReaderGroup {
    const { now, timeoutMs } = this.#options;
    const readers: ReaderGroup = Object.assign(Promise.withResolvers<void>(), { waitsOutOutage, expiresMs: now() + timeoutMs, count: 0 });
    this.#queued.push(readers);
    return readers;
  }

  /** Starts a round for the queued reads, unless one has just started. */
  flush(): void {
    this.#openGroup = undefined;
    if (this.#queued.length > 0 && this.#newestRoundAgeMs >= OVERLAP_AFTER_MS) this.#startRound();
  }

  get #newestRoundAgeMs(): number {
    const newest = this.#rounds.at(-1);
    return newest === undefined ? Infinity : this.#options.now() - newest.requestedMs;
  }

  /** Returns false if there is no leader to ask. */
  #startRound(): boolean {
    const context = ++this.#context;
    if (this.#options.readIndex(context) === 'no-leader') return false;
    this.#rounds.push({ context, readers: this.#queued, requestedMs: this.#options.now() });
    this.#queued = [];
    return true;
  }

  /** Handles the response to a read index request. It also answers the earlier rounds. */
  onReadIndex(context: number, index: LogIndex): void {
    const count = this.#rounds.findIndex((round) => round.context === context) + 1;
    if (count === 0) return;
    const readers = this.#rounds.splice(0, count).flatMap((round) => round.readers);
    if (index <= this.#applied) this.#serve(readers);
    else this.#awaitingApply.push({ index, readers });
    this.flush();
  }

  applied(index: LogIndex): void {
    this.#applied = index;
    if (this.#awaitingApply.length === 0) return;
    const waiting = this.#awaitingApply;
    this.#awaitingApply = [];
    for (const round of waiting) {
      if (round.index > index) this.#awaitingApply.push(round);
      else this.#serve(round.readers);
    }
  }

  #serve(readers: readonly ReaderGroup[]): void {
    this.#options.onServed();
    for (const group of readers) group.resolve();
  }

  /** Asks again for all reads that have no read index, because the leader has changed. */
  retry(): void {
    this.#openGroup = undefined;
    if (this.#rounds.length > 0 || this.#queued.length > 0) this.#startRound();
  }

  /** Called on every tick. Repeats an overdue request, and fails the reads that have passed their deadline. */
  tick(): void {
    const now = this.#options.now();
    this.flush();
    if (this.#rounds.length > 0 && this.#newestRoundAgeMs >= this.#options.retryMs && this.#startRound()) this.slow++;
    const keepUnlessExpired = (readers: ReaderGroup): boolean => {
      if (readers.expiresMs > now) return true;
      this.failed += readers.count;
      readers.reject(timedOut());
      return false;
    };
    this.#queued = this.#queued.filter(keepUnlessExpired);
    this.#rounds = this.#rounds.map((round) => ({ ...round, readers: round.readers.filter(keepUnlessExpired) }));
    while (this.#rounds[0]?.readers.length === 0) this.#rounds.shift();
    this.#awaitingApply = this.#awaitingApply.map((round) => ({ ...round, readers: round.readers.filter(keepUnlessExpired) }));
  }

  /**
   * Fails the reads that have no read index yet and do not wait out outages. Called when no leader is expected soon. Reads
   * that only wait for their index to be applied keep waiting.
   */
  failUnconfirmed(error: Error): void {
    this.#failUnconfirmed(error, ({ waitsOutOutage }) => !waitsOutOutage);
  }

  #failUnconfirmed(error: Error, fails: (readers: ReaderGroup) => boolean): void {
    const unconfirmed = [...this.#rounds.flatMap((round) => round.readers), ...this.#queued];
    for (const readers of unconfirmed.filter(fails)) {
      this.failed += readers.count;
      readers.reject(error);
    }
    this.#queued = unconfirmed.filter((readers) => !fails(readers));
    this.#openGroup = undefined;
    this.#rounds = [];
  }

  failAll(error: Error): void {
    this.#failUnconfirmed(error, () => true);
    for (const reader of this.#awaitingApply.flatMap((r) => r.readers)) reader.reject(error);
    this.#awaitingApply = [];
  }
}
