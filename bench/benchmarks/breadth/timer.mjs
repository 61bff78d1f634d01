// Measures calls, in the time that passes or in CPU time.
import fs from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { serverTotals } from '../../lib/procfs.mjs';
import { repeat } from './records.mjs';

/** @import { Job, Timer } from './types.js' */

const MS_PER_TICK = 10;
/** V8 optimizes a function only after thousands of calls, so a warm-up is measured in calls. */
const WARM_UP_CALLS = 5000;
/** The shortest and the longest warm-up, as multiples of the time for which a call is then measured. */
const WARM_UP_FACTOR = { least: 4, most: 20 };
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
      const earlier = { calls: 0, ms: 0 };
      const leastMs = WARM_UP_FACTOR.least * ms;
      for (let calls = callers; ;) {
        const passMs = await once(() => repeat(calls, callers, call));
        // A call that takes long enough to be measured alone does its work in a loop, and so needs no thousands of repetitions.
        const hasRunOften = earlier.calls >= WARM_UP_CALLS || calls === callers;
        const isWarm = earlier.ms >= (hasRunOften ? leastMs : WARM_UP_FACTOR.most * ms);
        // A single call that outlasts the warm-up has warmed itself up.
        if (isWarm ? passMs >= ms : calls === callers && passMs >= leastMs) return passMs / calls;
        earlier.calls += calls;
        earlier.ms += passMs;
        if (passMs < ms) calls *= 2;
      }
    },
    /** Waits for background work, which would otherwise count toward the next row. */
    async settle(sampleMs) {
      for (let before = -Infinity; cpuMs() - before > IDLE_MS; await sleep(sampleMs)) before = cpuMs();
    },
  };
}
