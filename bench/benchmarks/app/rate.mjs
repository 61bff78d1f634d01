// Measures the throughput of one kind of call.

/** Returns the calls per second, after a warm-up of the same length. Each caller has one call in flight. */
export async function rate(seconds, callers, call) {
  const pass = async () => {
    const startMs = performance.now();
    let calls = 0;
    const caller = async () => {
      for (; performance.now() < startMs + 1000 * seconds; calls++) await call();
    };
    await Promise.all(Array.from({ length: callers }, caller));
    return (1000 * calls) / (performance.now() - startMs);
  };
  await pass();
  return pass();
}

/**
 * Starts each call from an event of its own, as a web server does. Callers in a plain loop resume together, which lets a
 * client send their calls as one.
 */
export const inOwnEvent = (call) => () => new Promise(setImmediate).then(call);
