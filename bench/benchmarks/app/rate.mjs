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
