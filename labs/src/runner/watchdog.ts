// A thread that ends the process of a check when the reader's code does not return. It counts CPU time, so a busy
// machine does not change a verdict.
import { writeSync } from 'node:fs';
import { workerData } from 'node:worker_threads';
import { type CheckEvent, EVENTS_FD, OUT_OF_MEMORY } from './protocol.ts';

export interface WatchdogData {
  readonly casesStarted: Int32Array;
  readonly caseLimitMs: number;
}

const TOTAL_LIMIT_MS = 32_000;
/** The limit on the heap does not cover typed arrays. */
const MEMORY_LIMIT_BYTES = 2 ** 30;
const POLL_MS = 200;
/** The process is asleep if it uses less than this between two polls. A check never sleeps, but a reader's timer can. */
const ASLEEP_MS = 1;
/** Only uninterrupted sleep counts, because a process that waits for a CPU also seems to sleep now and then. */
const SLEEP_LIMIT_MS = 20_000;

const { casesStarted, caseLimitMs } = workerData as WatchdogData;
let [usedMs, sleptMs, caseBeganMs, cases] = [0, 0, 0, 0];

setInterval(() => {
  const { user, system } = process.cpuUsage();
  const spentMs = (user + system) / 1000 - usedMs;
  usedMs += spentMs;
  sleptMs = spentMs < ASLEEP_MS ? sleptMs + POLL_MS : 0;
  if (cases !== Atomics.load(casesStarted, 0)) [cases, caseBeganMs] = [Atomics.load(casesStarted, 0), usedMs];
  if (cases > 0 && usedMs - caseBeganMs > caseLimitMs)
    stop(`the code was stopped after ${caseLimitMs / 1000} s of CPU time; look for a loop that never ends`);
  if (usedMs > TOTAL_LIMIT_MS)
    stop(`the whole check took more than ${TOTAL_LIMIT_MS / 1000} s of CPU time; look for code that is very slow`);
  if (sleptMs > SLEEP_LIMIT_MS) stop('the code waits for something that does not happen; a check has no real timers');
  if (process.memoryUsage.rss() > MEMORY_LIMIT_BYTES) stop(OUT_OF_MEMORY);
}, POLL_MS);

function stop(problem: string): void {
  const event: CheckEvent = { kind: 'stopped', problem };
  try {
    writeSync(EVENTS_FD, `\n${JSON.stringify(event)}\n`);
  } finally {
    process.kill(process.pid, 'SIGKILL');
  }
}
