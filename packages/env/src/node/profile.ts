// CPU and heap profiles from V8's sampling profilers, in the formats that Chrome DevTools opens.
import type { Session } from 'node:inspector';
import type { ProfileKind } from '../env.ts';

let isProfiling = false;

/**
 * Samples for `ms` or until `signal` aborts, and returns the profile as JSON. Rejects if another profile is in
 * progress.
 */
export async function profile(kind: ProfileKind, ms: number, signal: AbortSignal): Promise<string> {
  if (isProfiling) throw new Error('another profile is in progress');
  isProfiling = true;
  // Loaded lazily, because profiling is rare.
  const { Session: InspectorSession } = process.getBuiltinModule('node:inspector');
  const session: Session = new InspectorSession();
  session.connect();
  const post = (method: string): Promise<unknown> =>
    new Promise((resolve, reject) => session.post(method, (error, result) => (error === null ? resolve(result) : reject(error))));
  const [domain, start, stop] = kind === 'cpu' ? ['Profiler', 'start', 'stop'] : ['HeapProfiler', 'startSampling', 'stopSampling'];
  try {
    await post(`${domain}.enable`);
    await post(`${domain}.${start}`);
    await new Promise<void>((resolve) => {
      const timer = setTimeout(resolve, ms);
      signal.addEventListener(
        'abort',
        () => {
          clearTimeout(timer);
          resolve();
        },
        { once: true },
      );
    });
    const { profile: found } = (await post(`${domain}.${stop}`)) as { profile: unknown };
    return JSON.stringify(found);
  } finally {
    session.disconnect();
    isProfiling = false;
  }
}
