// Ends a member whose command is gone, or whose code does not return. It is a thread, so a loop cannot block it.
import { writeSync } from 'node:fs';
import { workerData } from 'node:worker_threads';

export interface WatchdogData {
  readonly parentPid: number;
  /** Counts the calls of the replica. */
  readonly steps: Int32Array;
}

const POLL_MS = 200;
/** This is CPU time, so neither a busy machine nor a slow disk reaches it. */
const STEP_LIMIT_MS = 10_000;

const { parentPid, steps } = workerData as WatchdogData;
let last = { step: 0, usedMs: 0 };

setInterval(() => {
  if (process.ppid !== parentPid) process.kill(process.pid, 'SIGKILL');
  const now = { step: Atomics.load(steps, 0), usedMs: process.cpuUsage().user / 1000 };
  if (now.step !== last.step) last = now;
  if (now.usedMs - last.usedMs < STEP_LIMIT_MS) return;
  try {
    writeSync(2, `one call has used ${STEP_LIMIT_MS / 1000} s of CPU time; look for a loop that never ends\n`);
  } finally {
    process.kill(process.pid, 'SIGKILL');
  }
}, POLL_MS);
