// Ends the process even if a file operation, a thread or a DNS lookup is hung. `process.exit` joins all threads, so it
// would wait for them, and no signal handler would run meanwhile.
import { existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { isStalled } from './command-env.ts';
import { execve } from './runtime/runtime-flags.ts';

const POLL_MS = 20;
const MAX_POLLS = 150;
/** The names under which Node lists its pending file operations and DNS lookups. */
const FILE_REQUEST = /^(FSReq|CloseReq)/;
const DNS_REQUEST = /^GetAddrInfoReq/;

/** Whether a request of this kind is pending. Runtimes other than Node may be unable to tell. */
function hasRequests(kind: RegExp): boolean {
  const { getActiveResourcesInfo } = process as { getActiveResourcesInfo?: () => string[] };
  return getActiveResourcesInfo?.().some((name) => kind.test(name)) === true;
}

/** Exits with `code`. If file operations go on for 3 s, dies of a signal instead: SIGTERM, or SIGKILL after a failure. */
export async function endProcess(code: number): Promise<never> {
  for (let polls = 0; hasRequests(FILE_REQUEST) || isStalled(); polls++) {
    if (polls === MAX_POLLS) {
      process.stderr.write('Warning: ending with a signal, because a file operation or a thread has not returned: check the disks\n');
      process.removeAllListeners('SIGTERM');
      // The first process of a container ignores this, and has to wait for its runtime to kill it.
      process.kill(process.pid, code === 0 ? 'SIGTERM' : 'SIGKILL');
      break;
    }
    await sleep(POLL_MS);
  }
  if (hasRequests(DNS_REQUEST)) abandonLookups(code);
  process.exit(code);
}

/**
 * The lookup of a dead peer's name can take a minute, and a command that has succeeded must not die of a signal. Replacing
 * the process image ends all other threads, and keeps the exit code. Returns if that is not possible.
 */
function abandonLookups(code: number): void {
  // A failed execve aborts the process.
  if ('Bun' in globalThis || 'Deno' in globalThis || !existsSync(process.execPath)) return;
  try {
    // An ordinary exit makes the streams blocking again, but execve does not. The next program that writes to the same pipe would then
    // fail with EAGAIN.
    for (const stream of [process.stdout, process.stderr])
      (stream as { _handle?: { setBlocking?(is: boolean): void } })._handle?.setBlocking?.(true);
    execve?.(process.execPath, [process.execPath, '-e', `process.exit(${code})`], { ...process.env, NODE_OPTIONS: '' });
  } catch {
    // Node's permission model forbids it.
  }
}
