// Ends the process even if a file operation is hung. `process.exit` joins libuv's threads, so it would wait for that
// operation forever, and no signal handler would run meanwhile.
import { setTimeout as sleep } from 'node:timers/promises';

const POLL_MS = 20;
const POLLS = 150;

/** Other runtimes than Node may lack the function. */
function hasFileRequests(): boolean {
  const { getActiveResourcesInfo } = process as { getActiveResourcesInfo?: () => string[] };
  return getActiveResourcesInfo?.().some((name) => /^(FSReq|CloseReq)/.test(name)) === true;
}

/** Exits with `code`. If file operations go on for 3 s, dies of a signal instead: SIGTERM, or SIGKILL after a failure. */
export async function endProcess(code: number): Promise<never> {
  for (let polls = 0; hasFileRequests(); polls++) {
    if (polls === POLLS) {
      process.removeAllListeners('SIGTERM');
      // The first process of a container ignores this, and has to wait for its runtime to kill it.
      process.kill(process.pid, code === 0 ? 'SIGTERM' : 'SIGKILL');
      break;
    }
    await sleep(POLL_MS);
  }
  process.exit(code);
}
