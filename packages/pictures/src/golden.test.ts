// Compares each picture with its golden SVG file in testdata/. Set UPDATE_GOLDEN=1 to regenerate the files, and view
// them in a browser before committing.
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import {
  entryCell,
  type EntryState,
  fillBar,
  type LevelRow,
  type WriteTiming,
  waterfallAxis,
  waterfallRow,
  levelRows,
  lineChart,
  paletteCss,
  picture,
  leaderHistory,
  ribbon,
  ribbonRuler,
  type Role,
  roleMark,
  type TableBar,
  tail,
  timeline,
} from './index.ts';
import { type Shape, shape, shapeToString } from './shape.ts';

const scale = { width: 880, newest: 50_000, committed: 49_996 };
const at = (behind: readonly [number, number, number, number]) => {
  const [last = 0, onDisk = 0, commit = 0, applied = 0] = behind.map((entries) => scale.newest - entries);
  return { last, onDisk, commit, applied };
};
const moved = (x: number, ...children: Shape[]): Shape => shape('g', { transform: `translate(${x} 4)` }, ...children);
const wave = Array.from({ length: 181 }, (_, i) => (i > 100 && i < 104 ? undefined : 1_500 + 300 * Math.sin(i / 9)));

/** Two level 0 tables above a level that has a hot key range in the middle. */
const tree: readonly TableBar[] = [
  [0, 9, 'a1', 'k0', 30, true],
  [0, 8, 'a0', 'k1', 32, false],
  [6, 0, 'a0', 'c0', 32, false],
  [6, 0, 'c1', 'j9', 32, false],
  [6, 0, 'k0', 'k2', 12, false],
].map(([level, run, from, to, megabytes, isCompacting], i) => {
  const bytes = Number(megabytes) * 1e6;
  const position = { level: Number(level), run: Number(run), bytes, from: String(from), to: String(to) };
  return { ...position, isMerging: isCompacting === true, isMostlyDeleted: i === 4, description: `${from} to ${to}` };
});
const old = {
  log: { last: 8, onDisk: 8, commit: 5, applied: 5 },
  terms: [
    [1, 1],
    [7, 2],
  ],
} as const;

const write: WriteTiming = { entry: 1, onDisk: new Map(), committedMs: 1.1, appliedMs: 1.4, lengthMs: 3.5 };

const pictures: Readonly<Record<string, Shape>> = {
  timeline: timeline(
    {
      fromMs: 100,
      toMs: 200,
      rows: [
        [{ fromMs: 0, toMs: 200, state: 'follower' }],
        [
          { fromMs: 90, toMs: 150, state: 'candidate' },
          { fromMs: 150, toMs: 200, state: 'leader' },
        ],
        [{ fromMs: 0, toMs: 200, state: 'none' }],
      ],
      clients: 1,
      strokes: [
        { from: 1, to: 0, atMs: 110, arrivesMs: 120, kind: 'vote' },
        { from: 0, to: 1, atMs: 130, arrivesMs: 150, kind: 'vote', isChosen: true },
        { from: 1, to: 2, atMs: 150, arrivesMs: 170, lostMs: 160, kind: 'entries' },
        { from: 1, to: 0, atMs: 190, arrivesMs: 210, kind: 'entries' },
      ],
      bars: [{ row: 0, fromMs: 140, toMs: undefined, text: 'put <a> → n2', outcome: undefined }],
      cuts: [
        { atMs: 150, text: 'term 2: n2 leads' },
        { atMs: 151, text: 'kill n3', isFault: true },
      ],
    },
    880,
    'Messages exchanged by three members',
  ),
  tail: tail(
    old,
    {
      newest: 9,
      cells: 9,
      leader: {
        log: { last: 9, onDisk: 9, commit: 6, applied: 6 },
        terms: [
          [1, 1],
          [7, 3],
        ],
      },
    },
    'n1: two entries will be overwritten',
  ),
  'ribbon-follower': ribbon(at([1, 4, 6, 7]), scale, 'n1, follower, 0.6 ms behind'),
  'ribbon-silent': ribbon(at([49_360, 49_360, 49_360, 49_360]), scale, 'n2, silent'),
  'ribbon-unknown': ribbon('no status received', scale, 'n1, leader, no lag'),
  'ribbon-new': ribbon({ last: 3, onDisk: 2, commit: 1, applied: 1 }, { width: 400, newest: 3, committed: 2 }, 'n1, leader'),
  'ribbon-ruler': ribbonRuler(scale, '2 of 3 disks'),
  roles: picture(
    { width: 130, height: 26, label: 'Leader, follower, candidate, learner, silent' },
    ...(['leader', 'follower', 'candidate', 'learner', 'silent'] as const satisfies Role[]).map((role, i) =>
      moved(4 + i * 25, roleMark(role)),
    ),
  ),
  entries: picture(
    { width: 130, height: 38, label: 'Proposed, on disk, committed, applied, to be overwritten' },
    ...(['proposed', 'disk', 'majority', 'applied'] as const satisfies EntryState[]).map((state, i) =>
      entryCell({ x: 4 + i * 25, y: 4, state, text: '7' }),
    ),
    entryCell({ x: 104, y: 4, state: 'disk', isCrossedOut: true }),
  ),
  chart: lineChart({ lines: [wave, wave.map((v) => v && v / 2)], top: 2_000, topLabel: '2 000', marks: [0.57] }, 880, 'Writes: 1 842 /s'),
  'levels-0': (levelRows(tree, 60)[0] as LevelRow).draw(880),
  'levels-6': (levelRows(tree, 60)[1] as LevelRow).draw(880),
  'levels-memory': fillBar(0.4, 880, 'memtable: 12 MB'),
  'waterfall-waited': waterfallRow(write, 1, 880, 'n1: on disk after 1.0 ms'),
  'waterfall-late': waterfallRow(write, 3.2, 880, 'n3: on disk after 3.2 ms'),
  'waterfall-axis': waterfallAxis(write, 880),
  reigns: leaderHistory(
    [
      { name: 'n1', term: 7, from: 0, to: 0.598 },
      { name: 'n2', term: 8, from: 0.602, to: 1 },
    ],
    [{ at: 0.6, label: '1.3 s without a leader' }],
    880,
    'n2 has been the leader for 6 min',
  ),
};

for (const [name, drawn] of Object.entries(pictures)) {
  test(`${name} matches its golden file`, () => {
    const file = new URL(`../testdata/${name}.svg`, import.meta.url);
    const style = shape('style', {}, `${paletteCss}\nsvg{background:var(--paper);font-family:system-ui}`);
    // One element per line keeps diffs readable.
    const text = `${shapeToString({ ...drawn, children: [style, ...drawn.children] }, true).replaceAll('><', '>\n<')}\n`;
    if (process.env['UPDATE_GOLDEN'] === '1') writeFileSync(file, text);
    else assert.equal(text, readFileSync(file, 'utf8'));
  });
}
