// Write stalls and write throttling: backpressure on writers that outrun flushes or compactions.
//
// A memtable accepts writes much faster than the disk can absorb them, so an LSM tree has to push back. There are two
// hard limits. Writers stop while `MAX_FROZEN` memtables await their flush (`Flusher.stallIfFull`), which bounds
// memory. Flushes stop while level 0 has too many runs (`Compactor.stallIfBehind`), which bounds read amplification and
// in turn stops writers. Such a *write stall* lasts as long as a whole flush or compaction, and shows up as a latency
// spike.
//
// The write controller avoids stalls by spreading the wait over many writes. It computes a *pressure* between 0 and 1
// as the greater of two measures: how much of the memory between "one memtable is frozen" and "writers stall" is used,
// and the compaction backlog. Each write is then delayed by
//
//   (the time that recent flushes took for as many bytes) × pressure² / (1 − pressure)
//
// At a pressure of 0.62, the inverse of the golden ratio, writers go exactly as fast as the disk, so a sustained load
// settles below the hard limit. A writer that is slower than the disk is hardly delayed, even if a flush is running
// half of the time.
//
// `EngineStats.writeDelays` counts these delays, and `EngineStats.writeStalls` counts the hard stalls.
import { isYieldForced } from '@distrokv/base';
import type { Clock, Timers } from '@distrokv/env';
import type { Memtables } from '../memtable/memtable-list.ts';
import { MAX_FROZEN } from '../options.ts';

/** Delays below the timer resolution accumulate until they reach it. */
const MIN_DELAY_MS = 1;
/** The longest delay of a single write. If that is not enough, writers reach the hard stall. */
const MAX_DELAY_MS = 50;
const MAX_PRESSURE = 0.98;
/** The assumed flush rate in bytes per millisecond, until a flush has been measured. */
const INITIAL_FLUSH_RATE = 128 << 10;
/** The weight that earlier measurements keep after each new flush. */
const FLUSH_RATE_DECAY = 0.5;

export interface WriteControllerOptions {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly memtables: Memtables;
  /** Returns how far compaction is behind, from 0 (not at all) to 1 (flushes stall). */
  readonly compactionBacklog: () => number;
}

export class WriteController {
  readonly #options: WriteControllerOptions;
  #flushedBytes: number = INITIAL_FLUSH_RATE;
  #flushedMs = 1;
  #pendingDelayMs = 0;
  #waiting: PromiseWithResolvers<void> | undefined;
  /** The number of delays so far, and their total duration. */
  delays = 0;
  delayedMs = 0;

  constructor(options: WriteControllerOptions) {
    this.#options = options;
  }

  /**
   * Admits a write of `bytes` if it needs no delay. Otherwise returns false and charges nothing; use `admit` to wait.
   */
  tryAdmit(bytes: number): boolean {
    const pendingDelayMs = this.#pendingDelayWith(bytes);
    if (pendingDelayMs >= MIN_DELAY_MS) return false;
    this.#pendingDelayMs = pendingDelayMs;
    return true;
  }

  /** Returns undefined if a write of `bytes` may proceed at once, or else a promise that resolves when it may. */
  admit(bytes: number): Promise<void> | undefined {
    if (this.tryAdmit(bytes)) return isYieldForced('backpressure') ? this.#options.timers.yield() : undefined;
    this.#pendingDelayMs = this.#pendingDelayWith(bytes);
    return this.#delay(Math.min(this.#pendingDelayMs, MAX_DELAY_MS));
  }

  /** Updates the estimated flush rate with a completed flush, and wakes delayed writers. */
  recordFlush(bytes: number, ms: number): void {
    this.#flushedBytes = this.#flushedBytes * FLUSH_RATE_DECAY + bytes;
    this.#flushedMs = this.#flushedMs * FLUSH_RATE_DECAY + ms;
    this.wakeWriters();
  }

  /** Ends the current delay early, because the pressure has dropped or waiting has become pointless. */
  wakeWriters(): void {
    this.#waiting?.resolve();
  }

  #pendingDelayWith(bytes: number): number {
    const pressure = this.#pressure();
    if (pressure <= 0) return 0;
    return this.#pendingDelayMs + ((bytes * this.#flushedMs) / this.#flushedBytes) * ((pressure * pressure) / (1 - pressure));
  }

  #pressure(): number {
    const { memtables, compactionBacklog } = this.#options;
    let bytes = memtables.active.byteLength;
    for (const { memtable } of memtables.frozen) bytes += memtable.byteLength;
    const memory = (bytes / memtables.limitBytes - 1) / (MAX_FROZEN - 1);
    return Math.min(MAX_PRESSURE, Math.max(memtables.frozen.length > 0 ? memory : 0, compactionBacklog()));
  }

  async #delay(delayMs: number): Promise<void> {
    const { timers, clock } = this.#options;
    const startMs = clock.monotonicMs();
    this.#waiting ??= Promise.withResolvers();
    const waiting = this.#waiting;
    const timer = timers.after(delayMs, () => waiting.resolve());
    await waiting.promise;
    timer.cancel();
    if (this.#waiting === waiting) this.#waiting = undefined;
    const elapsedMs = clock.monotonicMs() - startMs;
    this.delays++;
    this.delayedMs += elapsedMs;
    // The delay is paid. If the timer fired late, as it does under load, the excess is credited to the next writes.
    this.#pendingDelayMs = Math.max(-MAX_DELAY_MS, Math.min(0, this.#pendingDelayMs - elapsedMs));
  }
}
