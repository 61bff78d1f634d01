// The captions, which say how the rows of a table were measured.
import { parseOptions } from '../../lib/options.mjs';

const NOTABLE_STOLEN_SHARE = 0.02;

const LINE_LENGTH = 120;

/** Returns a paragraph for each set of conditions. It names the rows of each run, unless they all come from one. */
export function describeRuns(rows, benchmark) {
  const runs = Map.groupBy(Object.keys(rows), (name) => sourceOf(rows[name], benchmark));
  const namesOf = (names) => (names.length > Object.keys(rows).length / 2 ? 'most rows' : names.map((name) => `\`${name}\``).join(', '));
  const sentenceOf = ([source, names]) => `The figures ${runs.size === 1 ? '' : `for ${namesOf(names)} `}are ${source}.`;
  const groups = Map.groupBy(runs, ([, [name]]) => conditionsOf(rows[name], benchmark));
  return [...groups].map(([conditions, each]) => wrap([conditions, ...each.map(sentenceOf)].join(' '))).join('\n\n');
}

/** Returns the caption of a table whose rows link to the details. */
export function summarizeRuns(runs) {
  // A run that has measured only DistroKV again names no version of etcd.
  const versions = listOf(runs.flatMap((run) => run.versions.etcd ?? []));
  const commits = listOf(runs.map((run) => run.commit));
  return wrap(
    `Three members of DistroKV (measured on ${commits}) are compared with three of etcd ${versions}. ` +
      'The better result is bold, and each link leads to the conditions and the command.',
  );
}

const listOf = (texts) => new Intl.ListFormat('en-GB').format(new Set(texts));

/** The conditions follow from the options of the saved command, so they stay true for a run that changes the defaults. */
function conditionsOf({ run: { command } }, { options, conditions }) {
  const words = command.match(/'[^']*'|\S+/g).map((word) => word.replace(/^'(.*)'$/, '$1'));
  return conditions(parseOptions(options, words.slice(words.indexOf('--') + 2)));
}

function sourceOf({ run: { command, commit, isDirty, date }, rounds }, { averages = 'medians' }) {
  const source = rounds.length === 1 ? 'from one round' : `${averages} of ${rounds.length} rounds`;
  const state = `${commit}${isDirty ? ' with uncommitted changes' : ''}`;
  return `${source} of \`${publicCommand(command)}\`, at commit ${state} on ${date.slice(0, 10)}`;
}

/** Where the logs went does not affect a result. Any other path gets the manual's placeholder. */
const publicCommand = (command) => command.replace(/ --logs[ =]\S+/, '').replaceAll('/path/to/', 'DIRECTORY/');

/** Returns one paragraph about the machines and the programs of all runs. */
export function describeMachines(runs) {
  const distinct = (texts) => [...new Set(texts)];
  const machines = distinct(
    runs.map(({ hardware: { system, cores, cpu, memoryGiB } }) => `${system} with ${cores} cores (${cpu}) and ${memoryGiB} GiB of memory`),
  );
  const programs = listOf(runs.flatMap(({ versions }) => Object.entries(versions).map((entry) => entry.join(' '))));
  const stolenShare = Math.max(...runs.map((run) => run.stolenShare ?? 0));
  return wrap(
    `The benchmarks ran on ${machines.join(', and on ')}. They used ${programs}.` +
      (stolenShare >= NOTABLE_STOLEN_SHARE ? ` Other virtual machines took up to ${Math.round(100 * stolenShare)}% of the CPU time.` : ''),
  );
}

/** Breaks lines before a letter or a backtick, where no Markdown block can start, and never within code. */
function wrap(text) {
  const lines = [];
  for (const [word] of text.matchAll(/(?:`[^`]*`|[^ `]| (?![a-zA-Z`]))+/g)) {
    if (lines.length > 0 && lines.at(-1).length + word.trim().length < LINE_LENGTH) lines[lines.length - 1] += ` ${word}`;
    else lines.push(word);
  }
  return lines.join('\n');
}
