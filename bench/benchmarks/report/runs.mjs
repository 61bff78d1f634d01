// Says how the rows of a table were measured.

const NOTABLE_STOLEN_SHARE = 0.02;

const LINE_LENGTH = 120;

/** Returns a paragraph for each run that the rows come from. It names the rows unless they all come from one. */
export function describeRuns(rows) {
  const groups = Map.groupBy(Object.keys(rows), (name) => describe(rows[name].run, rows[name].rounds.length));
  const listOf = (names) => (names.length > Object.keys(rows).length / 2 ? 'most rows' : names.map((name) => `\`${name}\``).join(', '));
  const prefixOf = (names) => (groups.size === 1 ? '' : `For ${listOf(names)}: `);
  return [...groups].map(([text, names]) => wrap(prefixOf(names) + text)).join('\n\n');
}

/** One line about all rows, for a page that links to the details. */
export function summarizeRuns(rows) {
  const counts = new Set(rows.map(({ rounds }) => rounds.length));
  const count = countOf(counts.size === 1 ? Math.max(...counts) : `${Math.min(...counts)} to ${Math.max(...counts)}`);
  return `${count}, beside etcd ${rows[0].run.versions.etcd}. Failed requests are totals.`;
}

const countOf = (rounds) => (rounds === 1 ? 'One round' : `Medians of ${rounds} rounds`);

function describe({ command, commit, isDirty, date }, rounds) {
  return `${countOf(rounds)} of \`${command}\`, at commit ${commit}${isDirty ? ' with uncommitted changes' : ''} on ${date.slice(0, 10)}.`;
}

/** Returns one paragraph about the machines and the programs of all runs. */
export function describeMachines(runs) {
  const distinct = (texts) => [...new Set(texts)];
  const machines = distinct(
    runs.map(({ hardware: { system, cores, cpu, memoryGiB } }) => `${system} with ${cores} cores (${cpu}) and ${memoryGiB} GiB of memory`),
  );
  const programs = distinct(runs.flatMap(({ versions }) => Object.entries(versions).map((entry) => entry.join(' '))));
  const stolenShare = Math.max(...runs.map((run) => run.stolenShare ?? 0));
  return wrap(
    `The benchmarks ran on ${machines.join(', and on ')}. They used ${programs.join(', ')}.` +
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
