// Triggers garbage collection of the buffers that a worker thread discards.
//
// Buffers live outside V8's heap. On a thread that allocates little else, V8 lets 64 MiB of them accumulate before it
// collects, which is half the memory budget of a small member.
import { clearInterval, setInterval } from 'node:timers';

const CHECK_INTERVAL_MS = 10;
/** Less growth than this does not justify a collection. */
const GC_THRESHOLD_BYTES = 4 << 20;

/** The lowest buffer usage of this thread since the last full collection. */
let baselineBytes = Infinity;

/**
 * Runs `work` on the calling thread, which should be a worker, and periodically collects the buffers that it discards.
 * Collection requires the process to expose `gc`, as `distrokv server` does.
 */
export async function withBufferGc<T>(work: () => T | Promise<T>): Promise<T> {
  const { gc } = globalThis;
  if (gc === undefined) return work();
  const timer = setInterval(() => collectIfNeeded(gc), CHECK_INTERVAL_MS);
  collectIfNeeded(gc);
  try {
    return await work();
  } finally {
    clearInterval(timer);
  }
}

function collectIfNeeded(gc: NonNullable<typeof globalThis.gc>): void {
  if (!isOverThreshold()) return;
  // The second collection waits until the buffers found by the first have been swept.
  for (let i = 0; i < 2; i++) gc({ type: 'minor' });
  if (!isOverThreshold()) return;
  gc();
  gc({ type: 'minor' });
  baselineBytes = bufferBytes();
}

function isOverThreshold(): boolean {
  const bytes = bufferBytes();
  baselineBytes = Math.min(baselineBytes, bytes);
  return bytes - baselineBytes >= GC_THRESHOLD_BYTES;
}

function bufferBytes(): number {
  return process.getBuiltinModule('node:v8').getHeapStatistics().external_memory;
}
