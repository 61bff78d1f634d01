// A loop that runs background work one step at a time. Once woken, it runs until nothing is due. It retries transient
// failures, such as a full disk, with exponential backoff. Any other failure is fatal to the engine.
import { Backoff, messageOf } from '@distrokv/base';
import { type Env, type FsError, type Logger, interruptibleSleep } from '@distrokv/env';
import { isTransient } from '@distrokv/log-file';
import type { LsmError } from '../errors.ts';
import { type Health } from '../fail-stop.ts';

const INITIAL_BACKOFF_MS = 100;
const MAX_BACKOFF_MS = 10_000;

export interface WorkLoopOptions {
  /** The name of the work in log messages, such as "memtable flush". */
  readonly name: string;
  /** Does one step of work, or returns false if nothing is due. */
  readonly step: () => Promise<boolean>;
  /** Called when a step has failed and the loop starts to back off. */
  readonly onBackoff?: (error: FsError | LsmError) => void;
  /** The work needs much more disk space than other writes, so its `no-space` errors do not mark the disk as full. */
  readonly needsMuchSpace?: true;
  readonly env: Env;
  readonly logger: Logger;
  readonly health: Health;
}

export class WorkLoop {
  readonly #options: WorkLoopOptions;
  #running: Promise<void> | undefined;
  #woken = false;
  readonly #backoff = new Backoff({ firstMs: INITIAL_BACKOFF_MS, maxMs: MAX_BACKOFF_MS });
  #cancelBackoff: (() => void) | undefined;

  constructor(options: WorkLoopOptions) {
    this.#options = options;
  }

  /** Whether the last step failed and has not yet been retried successfully. */
  get isBackingOff(): boolean {
    return this.#backoff.failures > 0;
  }

  /** Starts the loop, or makes a running loop check for work once more. */
  wake(): void {
    this.#woken = true;
    this.#running ??= this.#run().finally(() => {
      this.#running = undefined;
      // `wake` may have been called after the loop's last check.
      if (this.#woken && this.#options.health.isWritable) this.wake();
    });
  }

  /** Like `wake`, but also cuts the current backoff short because conditions have changed. */
  retry(): void {
    this.#cancelBackoff?.();
    this.wake();
  }

  /** Resolves when nothing is due, or when the engine has failed or closed. */
  async idle(): Promise<void> {
    while (this.#running !== undefined) await this.#running;
  }

  /** Cuts the current backoff short and waits for the loop to end. Called when the engine closes. */
  async stop(): Promise<void> {
    this.#cancelBackoff?.();
    await this.idle();
  }

  async #run(): Promise<void> {
    const { step, health } = this.#options;
    while (this.#woken && health.isWritable) {
      this.#woken = false;
      try {
        while (health.isWritable && (await step())) this.#backoff.reset();
        this.#backoff.reset();
      } catch (error) {
        await this.#handleFailure(error);
      }
    }
  }

  async #handleFailure(error: unknown): Promise<void> {
    const { name, env, logger, health, needsMuchSpace = false } = this.#options;
    // Work that was canceled because the engine is closing has not failed.
    if (!health.isWritable) return;
    if (!isTransient(error)) {
      logger.fatal(`${name} failed; the storage engine no longer accepts writes`, { error });
      health.fail(error);
      return;
    }
    if (!needsMuchSpace || error.code !== 'no-space') health.noteTransient(error);
    const delayMs = this.#backoff.nextMs();
    logger.warn(`${name} failed; retrying in ${delayMs} ms`, { error: messageOf(error), attempt: this.#backoff.failures });
    this.#woken = true;
    this.#options.onBackoff?.(error);
    await interruptibleSleep(env.timers, delayMs, (interrupt) => (this.#cancelBackoff = interrupt));
    this.#cancelBackoff = undefined;
  }
}
