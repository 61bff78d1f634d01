// Measures test files from inside their process. A batch (test-batches.mjs) imports this module after each of its files,
// with that file's name in the query. When the file's tests have ended, it appends the totals of the process to a log.
import { appendFileSync, readFileSync } from 'node:fs';
import { before, describe } from 'node:test';

const { file, log, isLast } = Object.fromEntries(new URL(import.meta.url).searchParams);
const CLOCK_TICKS_PER_SECOND = 100;

/** Returns the CPU time of the child processes that have ended. Only Linux reports it (cutime and cstime in proc(5)). */
function childCpuSeconds() {
  if (process.platform !== 'linux') return 0;
  const fieldsAfterName = readFileSync('/proc/self/stat', 'utf8').split(') ').at(-1).split(' ');
  return (Number(fieldsAfterName[13]) + Number(fieldsAfterName[14])) / CLOCK_TICKS_PER_SECOND;
}

function record() {
  const { user, system } = process.cpuUsage();
  const totals = { cpu: (user + system) / 1e6 + childCpuSeconds(), wall: process.uptime() };
  appendFileSync(log, `${JSON.stringify({ pid: process.pid, file, ...totals })}\n`);
}

// Tests run in the order in which they were declared, so an empty suite marks the end of a file.
if (isLast !== 'true') describe(`end of ${file}`, () => before(record));
// `process.exit` emits no `beforeExit`. The runner then misses this record, and knows that tests may not have run.
else process.once('beforeExit', () => process.on('exit', record));
