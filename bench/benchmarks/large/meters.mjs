// What `large` measures in a member and in an application alike. No meter keeps memory in proportion to the calls.
import { repeatUntil, secondsSince } from '../../lib/async.mjs';
import { memoryMiB } from '../../lib/procfs.mjs';

const SAMPLE_MS = 100;

/** Returns the seconds that a call takes. @param {() => Promise<unknown>} call */
export async function secondsOf(call) {
  const startMs = performance.now();
  await call();
  return secondsSince(startMs);
}

/**
 * Returns how many calls end per second. It reads the clock, because calls that never yield would starve a timer.
 *
 * @param {{ callers: number, seconds: number }} load
 * @param {() => Promise<unknown>} call
 */
export async function rateOf({ callers, seconds }, call) {
  const [startMs, end] = [performance.now(), new AbortController()];
  let calls = 0;
  await repeatUntil(end.signal, callers, async () => {
    await call();
    calls++;
    if (secondsSince(startMs) >= seconds) end.abort();
  });
  return calls / secondsSince(startMs);
}

/** Samples the anonymous memory of a process until disposal. @param {number} pid */
export function watchMemory(pid) {
  let peakMiB = 0;
  const sample = () => (peakMiB = Math.max(peakMiB, memoryMiB(pid).anonymous));
  const timer = setInterval(sample, SAMPLE_MS);
  return { peakMiB: sample, [Symbol.dispose]: () => clearInterval(timer) };
}
