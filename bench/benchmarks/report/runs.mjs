// The captions, which say how the rows of a table were measured.
import { parseOptions } from '../../lib/options.mjs';
import { recordedReleases } from '../../lib/releases.mjs';

const NOTABLE_STOLEN_SHARE = 0.02;

const LINE_LENGTH = 120;

/**
 * Returns a paragraph for each set of conditions. It names the rows of each run, unless they all come from one. If the
 * benchmark has `tableOf`, a run of exactly one table is named by that table's title.
 */
export function describeRuns(rows, benchmark) {
  const runs = Map.groupBy(Object.keys(rows), (name) => sourceOf(rows[name], benchmark));
  const tables = [...Map.groupBy(Object.keys(rows), (name) => benchmark.tableOf?.(name))];
  const namesOf = (names) => {
    const title = tables.find(([, all]) => all.join() === names.join())?.[0];
    if (title !== undefined) return `"${title}"`;
    return names.length > Object.keys(rows).length / 2 ? 'most rows' : names.map((name) => `\`${name}\``).join(', ');
  };
  const sentenceOf = ([source, names]) => `The figures ${runs.size === 1 ? '' : `for ${namesOf(names)} `}are ${source}.`;
  const groups = Map.groupBy(runs, ([, [name]]) => conditionsOf(rows[name], benchmark));
  return [...groups].map(([conditions, each]) => wrap([conditions, ...each.map(sentenceOf)].join(' '))).join('\n\n');
}

/**
 * Names the builds that were measured. A run counts as one of a release only if it was on that release's commit, without
 * changes. Any other run is placed after the last release that its checkout had recorded.
 */
export function describeBuilds(runs) {
  const releases = recordedReleases();
  const releaseOf = ({ commit, isDirty }) =>
    isDirty ? undefined : releases.find(({ commits }) => commits.some((each) => commit.startsWith(each)))?.version;
  const others = runs.filter((run) => releaseOf(run) === undefined);
  const after = others.flatMap(({ lastRelease }) => lastRelease ?? []).sort(new Intl.Collator('en', { numeric: true }).compare);
  const builds = new Set(others.map(({ commit }) => commit)).size === 1 ? 'a development build' : 'development builds';
  return listOf([
    ...runs.flatMap((run) => releaseOf(run) ?? []).map((version) => `version ${version}`),
    ...(others.length === 0 ? [] : [after.length === others.length ? `${builds} after ${listOf(after)}` : builds]),
  ]);
}

export const listOf = (texts) => new Intl.ListFormat('en-GB').format(new Set(texts));

/** The conditions follow from the options of the saved command, so they stay true for a run that changes the defaults. */
function conditionsOf({ run: { command } }, { options, conditions }) {
  const words = command.match(/'[^']*'|\S+/g).map((word) => word.replace(/^'(.*)'$/, '$1'));
  return conditions(parseOptions(options, words.slice(words.indexOf('--') + 2)));
}

function sourceOf({ run, rounds }, { averages = 'medians' }) {
  const source = rounds.length === 1 ? 'from one round' : `${averages} of ${rounds.length} rounds`;
  const build = `${describeBuilds([run])}${run.isDirty ? ' with uncommitted changes' : ''}`;
  return `${source} of \`${publicCommand(run.command)}\`, with ${build} (${run.hardware.cpu})`;
}

/** Where the logs went does not affect a result. Any other path gets the manual's placeholder. */
const publicCommand = (command) => command.replace(/ --logs[ =]\S+/, '').replaceAll('/path/to/', 'DIRECTORY/');

/** Returns one paragraph about the machines and the programs of all runs. */
export function describeMachines(runs) {
  const distinct = (texts) => [...new Set(texts)];
  const machines = distinct(
    runs.map(({ hardware: { system, cores, memoryGiB } }) => `${system} with ${cores} cores and ${memoryGiB} GiB of memory`),
  );
  const used = Map.groupBy(
    runs.flatMap(({ versions }) => Object.entries(versions)),
    ([name]) => name.replace(/^previous /, ''),
  );
  const programs = listOf(
    [...used].map(([name, entries]) => `${name} ${[...new Set(entries.map(([, version]) => version))].join(' or ')}`),
  );
  const stolenShare = Math.max(...runs.map((run) => run.stolenShare ?? 0));
  return wrap(
    `The benchmarks ran on ${machines.join(', and on ')}. They used ${programs}.` +
      (stolenShare >= NOTABLE_STOLEN_SHARE ? ` Other virtual machines took up to ${Math.round(100 * stolenShare)}% of the CPU time.` : ''),
  );
}

/** Breaks lines before a letter or a backtick, where no Markdown block can start, and never within code. */
export function wrap(text) {
  const lines = [];
  for (const [word] of text.matchAll(/(?:`[^`]*`|[^ `]| (?![a-zA-Z`]))+/g)) {
    if (lines.length > 0 && lines.at(-1).length + word.trim().length < LINE_LENGTH) lines[lines.length - 1] += ` ${word}`;
    else lines.push(word);
  }
  return lines.join('\n');
}
