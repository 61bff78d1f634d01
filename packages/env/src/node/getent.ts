// Looks a name up with the system's resolver, but in another process, and so without one of libuv's threads.
import type { LookupAddress, LookupAllOptions } from 'node:dns';
import { getBuiltinModule } from 'node:process';
import { promisify } from 'node:util';

/** Limits how many processes the retries for a silent name accumulate. */
const TIMEOUT_MS = 10_000;

/** Rejects if the name has no address, or if `getent` cannot be run, as on macOS and Windows. */
export async function getent(name: string, { family }: LookupAllOptions, signal: AbortSignal): Promise<LookupAddress[]> {
  // Deno would ask for a permission.
  if ('Deno' in globalThis || !/^\w[\w.-]*$/.test(name)) throw new Error(`getent is not used for ${name}`);
  const { execFile } = getBuiltinModule('node:child_process');
  const { stdout } = await promisify(execFile)('getent', ['ahosts', name], { signal, timeout: TIMEOUT_MS });
  const all = [...stdout.matchAll(/^(\S+)\s+STREAM/gm)].map(([, address = '']) => ({ address, family: address.includes(':') ? 6 : 4 }));
  const found = all.filter((each) => !family || String(family).endsWith(String(each.family)));
  if (found.length === 0) throw new Error(`getent has no address for ${name}`);
  return found;
}
