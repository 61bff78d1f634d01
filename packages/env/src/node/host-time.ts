// Captures the host's real clocks and timers when this module loads.
//
// A test framework may install fake timers later. Those are meant for the application under test, and a store that used
// them would wait forever.
const { Date: HostDate } = globalThis;
/** `hrtime` is as precise and as fast as `performance.now`, which would load ten more Node modules. */
const { hrtime } = process;

export const setTimeout: typeof globalThis.setTimeout = globalThis.setTimeout;
export const clearTimeout: typeof globalThis.clearTimeout = globalThis.clearTimeout;
export const setInterval: typeof globalThis.setInterval = globalThis.setInterval;
export const clearInterval: typeof globalThis.clearInterval = globalThis.clearInterval;
export const setImmediate: typeof globalThis.setImmediate = globalThis.setImmediate;
export const nextTick: typeof process.nextTick = process.nextTick.bind(process);

export function monotonicMs(): number {
  const [seconds, nanoseconds] = hrtime();
  return seconds * 1e3 + nanoseconds / 1e6;
}

export function wallMs(): number {
  return HostDate.now();
}

export function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}
