// The frame of a chart that compares both servers: its title, its legend and the ticks of its vertical axis.
//
// The background is transparent, and every color has enough contrast on both white and black, because an image cannot
// tell the theme of the page that embeds it.

const [WIDTH, HEIGHT] = [880, 360];
export const PLOT = { left: 58, right: WIDTH - 4, top: 46, bottom: HEIGHT - 44 };
const GRAY = '#78818c';
/** @typedef {(typeof SERIES)[number]} Series */
/** DistroKV is drawn last, on top. */
export const SERIES = [
  { server: 'etcd', label: 'etcd', color: '#d9730d', width: 1.5 },
  { server: 'distrokv', label: 'DistroKV', color: '#2f81f7', width: 2.25 },
];

/** @param {number} coordinate */
export const round = (coordinate) => Math.round(10 * coordinate) / 10;

/** @type {(x: number, y: number, content: string | number, attributes?: string) => string} */
export const text = (x, y, content, attributes = '') => `<text x="${round(x)}" y="${y}"${attributes && ` ${attributes}`}>${content}</text>`;

/** @param {Series} series */
export const stroke = ({ color, width }) => `fill="none" stroke="${color}" stroke-width="${width}" stroke-linejoin="round"`;

/**
 * Returns an SVG with a title, the legend of both servers, and `elements`.
 *
 * @param {string} title
 * @param {string[]} elements
 */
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

/** @type {(series: Series, x: number) => string[]} */
const drawLegend = (series, x) => [
  `<path d="M${x} 19h22" ${stroke(series)}/>`,
  text(x + 28, 24, series.label, `fill="${series.color}" font-size="15" font-weight="600"`),
];

/** @type {(y: number, label: string | number) => string[]} */
export const drawTick = (y, label) => [
  `<path d="M${PLOT.left} ${y}H${PLOT.right}" stroke="${GRAY}" stroke-opacity="0.3"/>`,
  text(PLOT.left - 8, round(y + 4), label, 'text-anchor="end"'),
];
