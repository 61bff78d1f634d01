// Generates the tables and the charts in the docs from the files in bench/results/.
import fs from 'node:fs';
import { flag } from '../lib/options.mjs';
import { logProgress } from '../lib/report.mjs';
import { readResults, roundsByRow } from '../lib/results.mjs';
import { renderReadyPods } from './control-plane/chart.mjs';
import { PARTS } from './manual.mjs';
import { applicationHeadline } from './report/application-headline.mjs';
import { etcdHeadline } from './report/etcd-headline.mjs';
import { describeMachines, describeRuns } from './report/runs.mjs';

const PAGES = ['README.md', 'docs/performance.md', 'bench/results/README.md'];
const CHARTS = {
  'control-plane': {
    block: 'control-plane-overview',
    file: 'docs/pictures/ready-pods.svg',
    image: "![Ready pods over time on DistroKV and on etcd, while a follower's disk hangs](pictures/ready-pods.svg)",
    render: renderReadyPods,
  },
};
/** The blocks that draw on several benchmarks, or on a part of one. */
const SUMMARIES = {
  'application-headline': applicationHeadline,
  'etcd-headline': etcdHeadline,
  'control-plane-overview': controlPlaneOverview,
  machines,
};
const BLOCK = /^<!-- begin: results of (\S+) -->\n[^]*?^<!-- end: results of \1 -->$/gm;

export const description = `Measures nothing. It fills each block between "<!-- begin: results of NAME -->" and "<!-- end: results of NAME -->" in
${PAGES.join(', ')} with what "NAME --save" has recorded,
and draws the charts. The block of a benchmark without results stays empty.`;

export const options = {
  check: flag('change nothing, and exit with code 1 if a file is stale'),
};

const urlOf = (file) => new URL(`../../${file}`, import.meta.url);
const read = (file) => (fs.existsSync(urlOf(file)) ? fs.readFileSync(urlOf(file), 'utf8') : undefined);

export async function run({ check }) {
  const files = {};
  for (const [name, { file, render }] of Object.entries(CHARTS)) files[file] = render(roundsByRow(readResults(name)));
  for (const page of PAGES) files[page] = await fillBlocks(read(page), files);
  for (const [file, text] of Object.entries(files)) {
    if (text === read(file)) continue;
    if (check) process.exitCode = 1;
    else if (text === undefined) fs.rmSync(urlOf(file));
    else fs.writeFileSync(urlOf(file), text);
    logProgress(check ? `${file} does not match bench/results/; run "npm run bench -- report"` : `updated ${file}`);
  }
}

async function fillBlocks(page, files) {
  const contents = {};
  for (const [, name] of page.matchAll(BLOCK)) contents[name] = await (SUMMARIES[name] ?? tablesOf)(name);
  for (const { block, file, image } of Object.values(CHARTS)) if (files[file] !== undefined) contents[block]?.splice(1, 0, image);
  return page.replace(BLOCK, (_, name) => {
    const paragraphs = contents[name].map((paragraph) => `\n${paragraph}\n`).join('');
    return `<!-- begin: results of ${name} -->\n${paragraphs && `${paragraphs}\n`}<!-- end: results of ${name} -->`;
  });
}

/** Returns the paragraphs of a benchmark's block: the caption, and then the tables. */
async function tablesOf(name, rows = readResults(name)) {
  if (Object.keys(rows).length === 0) return [];
  const benchmark = await import(`./${name}.mjs`);
  const { format, summarize = format } = benchmark;
  return [describeRuns(rows, benchmark), summarize(roundsByRow(rows))];
}

/** The first table, whose API server is connected to all members. */
async function controlPlaneOverview() {
  const rows = Object.entries(readResults('control-plane')).filter(([row]) => row.startsWith('all/'));
  const [caption, tables] = await tablesOf('control-plane', Object.fromEntries(rows));
  return caption === undefined ? [] : [caption, tables.split('\n\n')[0]];
}

function machines() {
  const runs = Object.keys(PARTS).flatMap((name) => Object.values(readResults(name)).map(({ run: each }) => each));
  return runs.length === 0 ? [] : [describeMachines(runs)];
}
