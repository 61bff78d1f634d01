// The scrubber: continuously rereads all SSTables at a low rate to detect latent corruption. If a table is corrupt, the
// member keeps serving while it fetches a Raft snapshot from a peer, and then restarts on that snapshot, like a
// follower that has fallen far behind.
import { type LogIndex, messageOf } from '@distrokv/base';
import { type Env, FsError, type Logger, interruptibleSleep } from '@distrokv/env';
import { CorruptError, type Engine, type Fault } from '@distrokv/lsm';
import type { LentSnapshot, PeerAddress, SnapshotSource } from '../../consensus/peers/transport.ts';

/** This rate uses about 1% of a core, and 10 GB take 20 minutes. */
const BYTES_PER_SECOND = 8 << 20;
/**
 * The pause after a pass is about as long as the pass, and at least this long on average. A small store is scrubbed
 * about every half minute.
 */
const MIN_PAUSE_MS = 20_000;
const REPAIR_ADVICE = 'restore from a snapshot or backup, or stop this member and run "distrokv repair" on its data directory';
/** The first pass is delayed, because a member is busy right after startup. */
const INITIAL_DELAY_MS = 10_000;
/** The delay before trying again after no peer could supply a snapshot. */
const RETRY_MS = 10_000;

export interface ScrubberOptions {
  readonly env: Env;
  readonly logger: Logger;
  readonly engine: Engine;
  /** The upper limit on the pause between passes, before jitter, or 0 to disable scrubbing. */
  readonly periodMs: number;
  readonly others: () => readonly PeerAddress[];
  readonly borrow: (from: PeerAddress) => Promise<LentSnapshot>;
  /** Receives a snapshot. Resolves when it is on disk and about to replace the store. */
  readonly receive: (source: SnapshotSource) => Promise<LogIndex>;
}

type Corruption = Pick<Fault, 'file' | 'offset' | 'what'>;

function corruptionOf(error: unknown): Corruption {
  if (error instanceof FsError) return { file: error.path, offset: 0, what: messageOf(error) };
  if (!(error instanceof CorruptError)) return { file: 'the store', offset: 0, what: messageOf(error) };
  const { path: file, offset, what } = error;
  return { file, offset, what };
}

export class Scrubber {
  readonly #options: ScrubberOptions;
  readonly #stopping = new AbortController();
  #endPause: () => void = () => {};
  #running: Promise<void> | undefined;
  #replacing: Promise<void> | undefined;
  #corruption: Corruption | undefined;
  #lastFetchError = '';
  /** The reason why the last pass failed. Repeats of the same reason are not logged. */
  #lastPassError = '';

  constructor(options: ScrubberOptions) {
    this.#options = options;
  }

  start(): void {
    if (this.#options.periodMs > 0) this.#running = this.#run();
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    this.#endPause();
    await this.#running;
    await this.#replacing;
  }

  /**
   * Reports that a read hit corruption, and starts replacing the store. Returns whether there is a peer to fetch the
   * data from.
   */
  reportCorruption(error: unknown): boolean {
    this.#replacing ??= this.#replace(corruptionOf(error));
    return this.#options.others().length > 0;
  }

  get isCorrupt(): boolean {
    return this.#corruption !== undefined;
  }

  /** The problems to report in this member's status. */
  get problems(): string[] {
    if (this.#corruption === undefined) return [];
    const { file, offset, what } = this.#corruption;
    const fault = `${file} is corrupt at byte ${offset}: ${what}`;
    if (this.#options.others().length === 0) return [`${fault}; ${REPAIR_ADVICE}`];
    return [
      `${fault}; it will be replaced with a snapshot from a peer${this.#lastFetchError && `, but no peer has supplied one yet: ${this.#lastFetchError}`}`,
    ];
  }

  async #run(): Promise<void> {
    const { env, periodMs } = this.#options;
    const { signal } = this.#stopping;
    await this.#pause(Math.min(INITIAL_DELAY_MS, periodMs));
    while (!signal.aborted) {
      const startMs = env.clock.monotonicMs();
      const corruption = await this.#scrubOnce();
      if (corruption !== undefined) return await (this.#replacing ??= this.#replace(corruption));
      const tookMs = env.clock.monotonicMs() - startMs;
      // Jitter keeps members that started together from scrubbing in lockstep.
      await this.#pause(Math.min(periodMs, Math.max(MIN_PAUSE_MS, tookMs)) * (0.5 + env.random.float()));
    }
  }

  /**
   * Runs one pass. A pass can fail for unrelated reasons, such as running out of file descriptors. The next pass then
   * finds any corruption.
   */
  async #scrubOnce(): Promise<Corruption | undefined> {
    const { logger, engine } = this.#options;
    const { signal } = this.#stopping;
    try {
      const { faults } = await engine.verify({ signal, bytesPerSecond: BYTES_PER_SECOND, checksumsOnly: true });
      this.#lastPassError = '';
      return faults.find(({ kind }) => kind !== 'newer-format');
    } catch (error) {
      const reason = messageOf(error);
      if (!signal.aborted && reason !== this.#lastPassError) logger.warn('scrub failed and will be retried', { reason });
      this.#lastPassError = reason;
      return undefined;
    }
  }

  /** Retries until a peer supplies a snapshot or this member stops. */
  async #replace(corruption: Corruption): Promise<void> {
    const { logger, others, borrow, receive } = this.#options;
    this.#corruption = corruption;
    const { file, offset, what } = corruption;
    logger.error('detected a corrupt SSTable', {
      file,
      offset,
      what,
      remedy: others().length > 0 ? 'automatic recovery from a peer' : REPAIR_ADVICE,
    });
    for (; !this.#stopping.signal.aborted; await this.#pause(RETRY_MS)) {
      for (const other of others()) {
        try {
          const remote = await borrow(other);
          try {
            await receive(remote);
            return;
          } finally {
            await remote.close();
          }
        } catch (error) {
          this.#lastFetchError = messageOf(error);
          logger.warn('failed to fetch a snapshot from a peer', { at: other.targets.join(), reason: this.#lastFetchError });
        }
      }
    }
  }

  async #pause(ms: number): Promise<void> {
    if (this.#stopping.signal.aborted) return;
    await interruptibleSleep(this.#options.env.timers, ms, (interrupt) => (this.#endPause = interrupt));
  }
}
