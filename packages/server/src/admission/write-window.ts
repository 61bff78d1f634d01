// Decides how much each flow may have in the write pipeline.
//
// From the Raft log to the store, writes are served in FIFO order, so a write waits for everything ahead of it. The
// pipeline must hold enough to fill its batches and to cover the latency of disks and links, and anything beyond that
// only adds delay. How much is enough differs a thousandfold between clusters, so the window is found as in delay-based
// congestion control (TCP Vegas, BBR):
//
// - One write at a time is timed. Its completion ends a round.
// - The baseline is the latency while no flow has more than one write in flight. The target is a small multiple of it,
//   but at least a fixed delay.
// - After each round, the window is scaled by how far the queuing delay was from the target.
// - Under sustained load the pipeline never empties, so an occasional probe closes the window to measure the baseline.
//
// The window is measured in cost units (`costOf`).
import { type LogCommand, definitionOf, unguarded } from '@distrokv/mvcc';

/** A command takes about as much CPU time as this many bytes of its payload. */
const COMMAND_COST = 1024;
/** The same for each further key or range that it names, and for each key that it deletes from a range. */
export const KEY_COST = 256;
/** Every flow may have this much in flight, which is more than most clients ever use. */
const MIN_WINDOW = 128 << 10;
const INITIAL_WINDOW = 1 << 20;
/** A shorter delay would make batches small, which costs more CPU time per write. */
const MIN_TARGET_MS = 60;
/** A write may wait for the fsync before its own, so even an idle pipeline can take twice the baseline. */
const TARGET_FACTOR = 3;
const [MIN_SCALE, MAX_SCALE] = [0.25, 2];
/** The baseline is the lowest of this many samples, so that a garbage collection does not raise it. */
const BASELINE_SAMPLES = 4;
const ROUNDS_BETWEEN_PROBES = 48;
/** If the target is missed for this long, the disk may have become slow, so probe sooner. */
const STUCK_MS = 2000;

/** Estimates how long a command holds up the log. */
export function costOf({ byteLength, command }: LogCommand): number {
  const inner = command && unguarded(command);
  const scope = inner && definitionOf(inner.kind).scope(inner.request);
  return COMMAND_COST + byteLength + (typeof scope === 'object' ? KEY_COST * Math.max(0, scope.length - 1) : 0);
}

export class WriteWindow {
  #size = INITIAL_WINDOW;
  /** The most that a flow with several writes had in flight during this round. */
  #peak = 0;
  /** Whether the window has delayed a write during this round. */
  #isLimiting = false;
  #isProbing = false;
  readonly #samplesMs: number[] = [];
  #baselineMs = Infinity;
  #roundsSinceBaseline = Infinity;
  #stuckMs = 0;

  /** Returns whether a flow that has writes in flight may raise their cost to `cost`, and records the demand. */
  admits(cost: number): boolean {
    const fits = cost <= this.#size && !this.#isProbing;
    if (!fits) this.#isLimiting = true;
    else if (cost > this.#peak) this.#peak = cost;
    return fits;
  }

  /** Call when the timed write has been applied. `wasShallow` says that no flow had several writes in flight when it began. */
  endRound(latencyMs: number, wasShallow: boolean): void {
    if (wasShallow && this.#peak === 0) this.#addBaseline(latencyMs);
    else if (!this.#isProbing) this.#resize(latencyMs);
    this.#peak = 0;
    this.#isLimiting = false;
  }

  /** Call when a write may have been lost. If it is the timed one, a probe would not end until it times out. */
  cancelProbe(): void {
    this.#isProbing = false;
  }

  #addBaseline(sampleMs: number): void {
    if (this.#samplesMs.push(sampleMs) > BASELINE_SAMPLES) this.#samplesMs.shift();
    this.#baselineMs = Math.min(...this.#samplesMs);
    // A probe takes at least two samples, because other members may still be busy during the first. It continues while
    // its samples contradict the baseline.
    this.#isProbing &&= this.#roundsSinceBaseline > 0 || sampleMs > 2 * this.#baselineMs;
    this.#roundsSinceBaseline = this.#stuckMs = 0;
  }

  #resize(latencyMs: number): void {
    const baselineMs = Math.min(latencyMs, this.#baselineMs);
    const targetMs = Math.max(MIN_TARGET_MS, TARGET_FACTOR * baselineMs);
    const scale = Math.min(MAX_SCALE, Math.max(MIN_SCALE, (targetMs - baselineMs) / (latencyMs - baselineMs)));
    this.#roundsSinceBaseline++;
    this.#stuckMs = scale < 1 ? this.#stuckMs + latencyMs : 0;
    const isBaselineUsed = latencyMs > MIN_TARGET_MS && (this.#isLimiting || this.#peak > MIN_WINDOW);
    this.#isProbing = isBaselineUsed && (this.#roundsSinceBaseline >= ROUNDS_BETWEEN_PROBES || this.#stuckMs >= STUCK_MS);
    // The latency says nothing about a window that no flow has filled, so such a window does not grow, and it shrinks
    // from what was used.
    if (this.#isLimiting) this.#size = Math.max(MIN_WINDOW, Math.floor(this.#size * scale));
    else if (scale < 1) this.#size = Math.max(MIN_WINDOW, Math.floor(this.#peak * scale));
  }
}
