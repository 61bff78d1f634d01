// Measures calls, in the time that passes or in CPU time.
import fs from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { serverTotals } from '../../lib/procfs.mjs';
import { repeat } from './records.mjs';

/** @import { Job, Timer } from './types.js' */

const MS_PER_TICK = 10;
/** V8 optimizes a function only after thousands of calls, and a write takes about half a millisecond. */
const WARM_UP_FACTOR = 4;
/** A store that uses less CPU time than this between two samples has no work left. */
const IDLE_MS = 30;

/** @type {(job: Job) => Timer} */
export function createTimer({ cpu, ms, server }) {
  /** Of this process, of the commands that it has run, and of the server. */
  function cpuMs() {
    const { user, system } = process.cpuUsage();
    const [childrenUser, childrenSystem] = fs.readFileSync('/proc/self/stat', 'utf8').split(') ')[1].split(' ').slice(13, 15).map(Number);
    const serverUs = server === undefined ? 0 : serverTotals({ members: [server] }).cpuUs;
    return (user + system + serverUs) / 1000 + MS_PER_TICK * (childrenUser + childrenSystem);
  }
  const now = cpu ? cpuMs : () => performance.now();

  /** @type {Timer['once']} */
  async function once(work) {
    const start = now();
    await work();
    return now() - start;
  }

  return {
    once,
    /** Returns the time per call in the first pass that is long enough, and follows a long enough warm-up. */
    async each(call, callers = 1) {
      const warmUpMs = WARM_UP_FACTOR * ms;
      for (let [calls, earlierMs] = [callers, 0]; ;) {
        const passMs = await once(() => repeat(calls, callers, call));
        // A single call that outlasts the warm-up has warmed itself up.
        if (earlierMs >= warmUpMs ? passMs >= ms : calls === callers && passMs >= warmUpMs) return passMs / calls;
        earlierMs += passMs;
        if (passMs < ms) calls *= 2;
      }
    },
    /** Waits for background work, which would otherwise count toward the next row. */
    async settle(sampleMs) {
      for (let before = -Infinity; cpuMs() - before > IDLE_MS; await sleep(sampleMs)) before = cpuMs();
    },
  };
}
