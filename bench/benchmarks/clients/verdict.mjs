// Decides whether a cell is worse than etcd's, or only differs by chance.
//
// A round counts against a server if one of its figures exceeds the other server's highest in any round by more than the
// tolerance. A cell is worse if at least half of its rounds count against DistroKV. The benchmark repeats a failure for
// as long as that holds, so one unlucky round is outvoted, and one unlucky round of etcd's shows what chance can do.
import { FAILURE_MS, WINDOW_MS } from './schedule.mjs';

/** @typedef {Partial<Record<'distrokv' | 'etcd', import('./trial.mjs').Outcome>>} Round */

/** A client makes its calls evenly over the window. */
const callsPerSecond = ({ calls }) => calls / (WINDOW_MS / 1000);

/** The figures that are judged, and by how much each may exceed the control's. */
const CRITERIA = [
  {
    read: ({ failedCalls }) => failedCalls,
    // Elections and reconnections take a random time. Where the control fails no call, chance is no excuse.
    tolerance: (highest, figures) => (highest === 0 ? 0 : highest / 10 + Math.max(1, callsPerSecond(figures))),
  },
  // A watch that has ended misses every later event. When it ended only decides how many of those the window holds.
  { read: ({ missedEvents, hasLostWatch }) => (hasLostWatch ? Infinity : missedEvents) },
  { read: ({ lostLeases }) => lostLeases },
  { read: ({ demotions }) => demotions },
];

function faresWorse(rounds, cell, server, control) {
  return CRITERIA.some(({ read, tolerance = () => 0 }) => {
    const highest = Math.max(...rounds.map((round) => read(round[control][cell])));
    const exceeds = (figures) => read(figures) > highest + tolerance(highest, figures);
    return 2 * rounds.filter((round) => exceeds(round[server][cell])).length >= rounds.length;
  });
}

/**
 * @param {Round[]} rounds
 * @param {string} cell
 * @returns {'worse' | 'better' | 'same' | undefined} Undefined unless both servers ran.
 */
export function verdictOf(rounds, cell) {
  if (rounds[0].distrokv === undefined || rounds[0].etcd === undefined) return undefined;
  if (faresWorse(rounds, cell, 'distrokv', 'etcd')) return 'worse';
  return faresWorse(rounds, cell, 'etcd', 'distrokv') ? 'better' : 'same';
}

/** @param {Round[]} rounds */
export const cellNames = (rounds) => Object.keys(Object.values(rounds[0])[0]);

/** @param {Round[]} rounds */
export const worseCells = (rounds) => cellNames(rounds).filter((cell) => verdictOf(rounds, cell) === 'worse');

/**
 * The exceptions under "Clients during a failure" in docs/reference/etcd-compatibility.md. A test looks for each `subject`
 * there. If a round's figures are within the bound, `excused` replaces them. The bound also gets those of all rounds.
 */
export const EXCUSES = [
  {
    subject: 'Patroni',
    failures: /^cut-leader$/,
    cells: /^patroni-.*:1$/,
    // It stops its primary once, and begins at most one cycle in each second of the failure.
    isWithinBound: ({ demotions, failedCalls }) => demotions <= 1 && failedCalls <= FAILURE_MS / 1000,
    excused: { failedCalls: 0, demotions: 0 },
  },
  {
    subject: 'nginx',
    failures: /^cut-follower$/,
    cells: /^nginx:3$/,
    isWithinBound: ({ calls, failedCalls }) => failedCalls <= calls / 3,
    excused: { failedCalls: 0 },
  },
  {
    subject: 'jetcd',
    failures: /^kill-/,
    cells: /^jetcd:/,
    // The watch must survive some round, and must not miss an event while it is open.
    isWithinBound: ({ hasLostWatch }, all) => hasLostWatch && all.some((figures) => !figures.hasLostWatch),
    excused: { missedEvents: 0, hasLostWatch: false },
  },
];

/**
 * Returns the cells that are still worse without the figures that the manual lists as worse.
 *
 * @param {string} failure
 * @param {Round[]} rounds
 */
export function undocumentedCells(failure, rounds) {
  return worseCells(rounds).filter((cell) => {
    const excuse = EXCUSES.find(({ failures, cells }) => failures.test(failure) && cells.test(cell));
    const all = rounds.map((round) => round.distrokv[cell]);
    const excused = all.map((figures, i) => ({
      ...rounds[i],
      distrokv: { [cell]: excuse?.isWithinBound(figures, all) ? { ...figures, ...excuse.excused } : figures },
    }));
    return verdictOf(excused, cell) === 'worse';
  });
}
