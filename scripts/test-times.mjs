// The time that test files take: what a run measured (test-meter.mjs), and what test-budgets.json expects.
//
// The budgets decide which files start first, and which get a warning. They never fail a run, because machines differ.
// A time is `{ cpu, wall }` in seconds, and includes the processes that the test starts.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const BUDGETS = 'scripts/test-budgets.json';
/** The budget of a file that is not listed. */
const SMALL = { cpu: 3, wall: 6 };
/** A file is far above its budget if it takes this many times as much CPU time. */
const FAR_ABOVE = 2.5;

const readAllBudgets = (root) => JSON.parse(readFileSync(join(root, BUDGETS), 'utf8'));

/** Returns a map from the source path of each expensive file to its budget in a tier. */
export function readBudgets(root, tier) {
  const budgets = readAllBudgets(root);
  return new Map(Object.entries(budgets[tier] ?? budgets.all));
}

/** Turns the log of test-meter.mjs, which has running totals for each process, into the time of each file. */
export function parseMeterLog(text) {
  const previous = new Map();
  const times = [];
  for (const line of text.split('\n').filter((each) => each !== '')) {
    const { pid, file, cpu, wall } = JSON.parse(line);
    const before = previous.get(pid) ?? { cpu: 0, wall: 0 };
    times.push({ file, cpu: cpu - before.cpu, wall: wall - before.wall });
    previous.set(pid, { cpu, wall });
  }
  return times;
}

const byCpu = (times) => times.toSorted((a, b) => b.cpu - a.cpu);

/** Returns the lines of a table of the `count` most expensive files, and of the total. */
export function formatTimes(times, count) {
  const column = (seconds) => seconds.toFixed(1).padStart(8);
  const total = times.reduce((sum, { cpu }) => sum + cpu, 0);
  return [
    '   CPU s  wall s  file',
    ...byCpu(times)
      .slice(0, count)
      .map(({ file, cpu, wall }) => `${column(cpu)}${column(wall)}  ${file}`),
    `${column(total)}          total of ${times.length} files`,
  ];
}

export function budgetWarnings(times, budgets) {
  const budgetOf = (file) => (budgets.get(file) ?? SMALL).cpu;
  return byCpu(times)
    .filter(({ file, cpu }) => cpu > FAR_ABOVE * budgetOf(file))
    .map(({ file, cpu }) => `warning: ${file} took ${cpu.toFixed(0)} CPU seconds, and its budget in ${BUDGETS} is ${budgetOf(file)}`);
}

/** Saves the times of a run, and returns the path of the file. */
export function saveTimes(root, name, times) {
  const path = `.cache/test-times-${name}.txt`;
  mkdirSync(join(root, '.cache'), { recursive: true });
  writeFileSync(join(root, path), `${formatTimes(times, Infinity).join('\n')}\n`);
  return path;
}

/** Makes the measured times the budgets of their files in a tier. */
export function updateBudgets(root, tier, times) {
  const all = readAllBudgets(root);
  const budgets = new Map(Object.entries(all[tier] ?? {}));
  for (const { file, cpu, wall } of times) {
    if (cpu > SMALL.cpu || wall > SMALL.wall) budgets.set(file, { cpu: Math.ceil(cpu), wall: Math.ceil(wall) });
    else budgets.delete(file);
  }
  all[tier] = Object.fromEntries([...budgets].sort(([a], [b]) => (a < b ? -1 : 1)));
  const text = JSON.stringify(all, undefined, 2).replace(/\{\s+("cpu": \d+),\s+("wall": \d+)\s+\}/g, '{ $1, $2 }');
  writeFileSync(join(root, BUDGETS), `${text}\n`);
}
