// Draws the ready pods over time while a follower's disk hangs, from each server's median round.
import { formatNumber } from '../../lib/report.mjs';
import { PLOT, SERIES, drawTick, frame, round, stroke, text } from './chart-frame.mjs';
import { rowOf } from './figures.mjs';

/** The space above the curves, for a line of text about each. */
const HEADROOM = 46;

/** @param {import('./figures.mjs').Round[]} rounds */
const medianRound = (rounds = []) => rounds.toSorted((a, b) => a.readySeconds - b.readySeconds)[rounds.length >> 1];

/** Returns the SVG, or undefined if there is nothing to compare. @param {import('./figures.mjs').Rows} rows */
export function renderReadyPods(rows) {
  const rounds = SERIES.map(({ server }) => medianRound(rows[rowOf('all', 'hung-follower', server)]));
  if (rounds.some((each) => each === undefined)) return undefined;
  const { nodes, pods, seconds } = rounds[0].load;
  const endSeconds = 1.1 * Math.max(seconds, ...rounds.map(({ readySeconds }) => readySeconds));
  /** @param {number} time */
  const xOf = (time) => round(PLOT.left + (time / endSeconds) * (PLOT.right - PLOT.left));
  /** @param {number} count */
  const yOf = (count) => round(PLOT.bottom - (count / pods) * (PLOT.bottom - PLOT.top - HEADROOM));
  const step = 10 * Math.ceil(endSeconds / 120);
  const times = Array.from({ length: Math.ceil((0.98 * endSeconds) / step) }, (_, i) => i * step);
  const curves = SERIES.flatMap((series, i) => {
    const { timeline, readySeconds, restarts } = rounds[i];
    const steps = timeline.map((time, pod) => `H${xOf(time)}V${yOf(pod + 1)}`).join('');
    const note = `${series.label}: ready after ${formatNumber(readySeconds)} s; Kubernetes components restarted: ${restarts}`;
    const anchor = readySeconds > endSeconds / 2 ? 'end' : 'start';
    return [
      `<path d="M${PLOT.left} ${PLOT.bottom}${steps}H${PLOT.right}" ${stroke(series)}/>`,
      text(xOf(readySeconds), yOf(pods) - 26 + 18 * i, note, `fill="${series.color}" text-anchor="${anchor}"`),
    ];
  });
  const caption = `Time since a Deployment was scaled to ${pods} pods on ${nodes} nodes. Syncs take 10 s in the shaded time.`;
  return frame("Ready pods while one of three members' disks hangs (sooner is better)", [
    `<path d="M${PLOT.left} ${yOf(pods)}H${xOf(seconds)}V${PLOT.bottom}H${PLOT.left}" fill-opacity="0.12"/>`,
    ...[0, pods >> 1, pods].flatMap((count) => drawTick(yOf(count), count)),
    ...times.map((time) => text(xOf(time), PLOT.bottom + 18, `${time} s`, 'text-anchor="middle"')),
    text(xOf(endSeconds / 2), PLOT.bottom + 38, caption, 'text-anchor="middle"'),
    ...curves,
  ]);
}
