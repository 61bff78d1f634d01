// Decides whether a cell is worse than etcd's, or only differs by chance.
//
// A round counts against a server if one of its figures exceeds the other server's highest in any round by more than the
// tolerance. A cell is worse if at least half of its rounds count against DistroKV. The benchmark repeats a failure for
// as long as that holds, so one unlucky round is outvoted, and one unlucky round of etcd's shows what chance can do.
import { EVENT_INTERVAL_MS, TICK_MS } from './schedule.mjs';

/** @typedef {Partial<Record<'distrokv' | 'etcd', import('./trial.mjs').Outcome>>} Round */

/**
 * Elections and reconnections take a random time, so a count may exceed the control's by a tenth, and by what one
 * second adds to it. Where the control has lost nothing, there is no tolerance.
 */
const oneSecondOf = (intervalMs) => (control) => (control === 0 ? 0 : control / 10 + 1000 / intervalMs);

/** The figures that are judged. Patroni and the client with large values make about one call per second. */
const tolerances = (cell) => ({
  failedCalls: oneSecondOf(/^(patroni|go-1mb)/.test(cell) ? 1000 : TICK_MS),
  missedEvents: oneSecondOf(EVENT_INTERVAL_MS),
  lostLeases: () => 0,
  demotions: () => 0,
});

function faresWorse(rounds, cell, server, control) {
  return Object.entries(tolerances(cell)).some(([figure, tolerance]) => {
    const highest = Math.max(...rounds.map((round) => round[control][cell][figure]));
    return 2 * rounds.filter((round) => round[server][cell][figure] > highest + tolerance(highest)).length >= rounds.length;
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
