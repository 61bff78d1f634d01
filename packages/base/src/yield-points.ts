// Forced yields for deterministic simulation.
//
// Production code suspends only when its time slice is used up, a block is not cached or a buffer is full. A simulation
// with little data and no CPU time never meets those conditions, so it would miss bugs where state is checked before a
// yield and used after it. Every point that may suspend therefore also calls `isYieldForced`, which returns false
// unless a simulation has installed a policy.
//
// The policy is per thread rather than part of `Env`, because most of these points are in code that has no `Env`
// (decisions/0016-forced-yields.md).

/**
 * - `step`: a long operation ends one of its steps.
 * - `slice`: the time slice is used up, so the next step runs in a later iteration of the event loop.
 * - `disk-read`: a non-blocking read has to wait for the disk.
 * - `admission`: a request has to wait for its share of memory or CPU time.
 * - `backpressure`: a producer has to wait for its consumer.
 */
export type YieldPoint = 'step' | 'slice' | 'disk-read' | 'admission' | 'backpressure';

export type YieldPolicy = (point: YieldPoint) => boolean;

let policy: YieldPolicy | undefined;

/**
 * Whether the caller must take its slow path although it does not need to. The result of the operation must be the same
 * either way.
 */
export function isYieldForced(point: YieldPoint): boolean {
  return policy !== undefined && policy(point);
}

/**
 * Installs a policy for this thread; `undefined` removes it. A policy must return false now and then, or some loops
 * never end.
 */
export function forceYields(next: YieldPolicy | undefined): void {
  policy = next;
}
