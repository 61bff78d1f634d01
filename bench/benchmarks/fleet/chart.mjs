// Draws the latency of both servers through the phases of the `fleet` benchmark, on a logarithmic scale.
//
// The background is transparent, and every color has enough contrast on both white and black, because an image cannot
// tell the theme of the page that embeds it.
import { medianOf } from '../../lib/statistics.mjs';
import { PHASES, SLOT_MS, hasBothServers } from './phases.mjs';

const [WIDTH, HEIGHT] = [880, 360];
export const PLOT = { left: 58, right: WIDTH - 4, top: 46, bottom: HEIGHT - 44 };
const PHASE_GAP = 8;
const TICKS = { 1: '1 ms', 10: '10 ms', 100: '100 ms', 1000: '1 s', 10000: '10 s' };
/** Requests time out at 10 s. */
const [LOWEST_MS, HIGHEST_MS] = [1, 14_000];
const GRAY = '#78818c';
/** DistroKV is drawn last, on top. */
export const SERIES = [
  { server: 'etcd', label: 'etcd', color: '#d9730d', width: 1.5 },
  { server: 'distrokv', label: 'DistroKV', color: '#2f81f7', width: 2.25 },
];

export const round = (coordinate) => Math.round(10 * coordinate) / 10;

function yOf(ms) {
  const share = Math.log(Math.min(Math.max(ms, LOWEST_MS), HIGHEST_MS) / LOWEST_MS) / Math.log(HIGHEST_MS / LOWEST_MS);
  return round(PLOT.bottom - share * (PLOT.bottom - PLOT.top));
}

export const text = (x, y, content, attributes = '') => `<text x="${round(x)}" y="${y}"${attributes && ` ${attributes}`}>${content}</text>`;

export const stroke = ({ color, width }) => `fill="none" stroke="${color}" stroke-width="${width}" stroke-linejoin="round"`;

/** Returns the SVG, or undefined if there is nothing to compare. */
export function renderChart(rows) {
  const phases = Object.keys(PHASES).filter((phase) => PHASES[phase] !== undefined && hasBothServers(rows[phase]));
  if (phases.length === 0) return undefined;
  const step = (PLOT.right - PLOT.left + PHASE_GAP) / phases.length;
  const title = `Slowest request in each ${SLOT_MS} ms (logarithmic scale; lower is better)`;
  return frame(title, [
    ...Object.entries(TICKS).flatMap(([ms, label]) => drawTick(yOf(Number(ms)), label)),
    ...phases.flatMap((phase, i) => drawPhase(phase, rows[phase], PLOT.left + i * step, step - PHASE_GAP)),
  ]);
}

/** Returns an SVG with a title, the legend of both servers, and `elements`. */
export function frame(title, elements) {
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${HEIGHT}" viewBox="0 0 ${WIDTH} ${HEIGHT}" role="img">`,
    `<title>${title}</title>`,
    `<g font-family="system-ui, sans-serif" font-size="13" fill="${GRAY}">`,
    text(PLOT.left, 24, title, 'font-size="15" font-weight="600"'),
    ...SERIES.toReversed().flatMap((series, i) => drawLegend(series, PLOT.right - 190 + 120 * i)),
    ...elements,
    '</g>',
    '</svg>\n',
  ].join('\n');
}

const drawLegend = (series, x) => [
  `<path d="M${x} 19h22" ${stroke(series)}/>`,
  text(x + 28, 24, series.label, `fill="${series.color}" font-size="15" font-weight="600"`),
];

export const drawTick = (y, label) => [
  `<path d="M${PLOT.left} ${y}H${PLOT.right}" stroke="${GRAY}" stroke-opacity="0.3"/>`,
  text(PLOT.left - 8, round(y + 4), label, 'text-anchor="end"'),
];

function drawPhase(phase, rounds, left, width) {
  const lines = SERIES.map((series) => {
    const slots = rounds[0][series.server].slowest.map((_, slot) => medianOf(rounds, (each) => each[series.server].slowest[slot]));
    // A slot in which no request was due holds 0.
    const points = slots.flatMap((ms, slot) => (ms > 0 ? [`${round(left + ((slot + 0.5) * width) / slots.length)},${yOf(ms)}`] : []));
    return `<polyline points="${points.join(' ')}" ${stroke(series)}/>`;
  });
  return [
    `<rect x="${round(left)}" y="${PLOT.top}" width="${round(width)}" height="${PLOT.bottom - PLOT.top}" fill-opacity="0.09"/>`,
    ...lines,
    ...PHASES[phase].map((line, i) => text(left + width / 2, PLOT.bottom + 19 + 16 * i, line, 'text-anchor="middle"')),
  ];
}
