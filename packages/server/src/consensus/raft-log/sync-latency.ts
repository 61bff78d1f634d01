// Estimates how slow the disk of the Raft log is. A sync's measured duration includes any wait for the event loop, and
// healthy disks have outliers too, so the estimate is the fastest of the recent syncs.

const SAMPLES = 8;

export class SyncLatency {
  readonly #samplesMs = new Float64Array(SAMPLES);
  #count = 0;

  record(tookMs: number): void {
    this.#samplesMs[this.#count++ % SAMPLES] = tookMs;
  }

  /** A positive number of whole milliseconds, or 0 while there are too few samples. */
  get estimateMs(): number {
    return this.#count < SAMPLES ? 0 : Math.max(1, Math.round(Math.min(...this.#samplesMs)));
  }
}
