// Reads the part of the Raft log that the start of a member with peers has left unread.
//
// Most of a log is usually flushed already, and is kept only for followers that lag (`log-truncator.ts`). The member does
// not need it to vote or to serve, so it verifies those segments a little later, or as soon as a follower needs them.
// Corruption in them has the same consequence as at a start: the member restarts and recovers from its peers.
import type { Env, Timer } from '@distrokv/env';
import type { RaftLog } from '../../consensus/raft-log/raft-log.ts';

/** Right after a start, a member is busy replaying its log and compiling its code. */
const DELAY_MS = 5000;

export interface DeferredLogOptions {
  readonly env: Env;
  readonly log: Pick<RaftLog, 'hasUnread' | 'readUnread'>;
  readonly onFatal: (error: unknown) => void;
}

export class DeferredLog {
  readonly #options: DeferredLogOptions;
  #timer: Timer | undefined;
  #reading: Promise<void> | undefined;
  #isPending = false;

  constructor(options: DeferredLogOptions) {
    this.#options = options;
  }

  /** Whether the log will reach further back once `read` has finished. */
  get isPending(): boolean {
    return this.#isPending;
  }

  start(): void {
    const { env, log } = this.#options;
    this.#isPending = log.hasUnread;
    if (this.#isPending) this.#timer = env.timers.after(DELAY_MS, () => void this.read());
  }

  stop(): void {
    this.#isPending = false;
    this.#timer?.cancel();
  }

  /** Reads the segments now, unless that has begun already. It never rejects, and reports a failure to `onFatal`. */
  read(): Promise<void> {
    const { log, onFatal } = this.#options;
    return (this.#reading ??= log
      .readUnread()
      .catch((error: unknown) => {
        if (this.#isPending) onFatal(error);
      })
      .finally(() => this.stop()));
  }
}
