// Says how the rows of a table were measured.

const NOTABLE_STOLEN_SHARE = 0.02;

const LINE_LENGTH = 120;
/** A run with more rows than this, and more than all others together, does not list them. */
const MAX_NAMED_ROWS = 20;

/** Returns a paragraph for each run that the rows come from. It names the rows unless they all come from one. */
export function describeRuns(rows, { isTimeSeries = false } = {}) {
  const groups = Map.groupBy(Object.keys(rows), (name) => describe(rows[name].run, isTimeSeries ? 1 : rows[name].rounds.length));
  const isMain = (names) => names.length > Math.max(MAX_NAMED_ROWS, Object.keys(rows).length / 2);
  const listOf = (names) => (isMain(names) ? 'most rows' : names.map((name) => `\`${name}\``).join(', '));
  const prefixOf = (names) => (groups.size === 1 ? '' : `For ${listOf(names)}: `);
  return [...groups].map(([text, names]) => wrap(prefixOf(names) + text)).join('\n\n');
}

/** One line about a row, for a page that links to the details. */
export function summarizeRun({ run: { command, versions }, rounds }) {
  return `${countOf(rounds.length)} of \`${command}\`, beside etcd ${versions.etcd}.`;
}

const countOf = (rounds) => (rounds === 1 ? 'One round' : `Medians of ${rounds} rounds`);

function describe({ command, commit, isDirty, date, hardware, versions, stolenShare }, rounds) {
  const programs = Object.entries(versions).map(([program, version]) => `${program} ${version}`);
  return (
    `${countOf(rounds)} of \`${command}\`, ` +
    `at commit ${commit}${isDirty ? ' with uncommitted changes' : ''} on ${date.slice(0, 10)}. ` +
    `${hardware.system} with ${hardware.cores} cores (${hardware.cpu}) and ${hardware.memoryGiB} GiB of memory; ${programs.join(', ')}.` +
    (stolenShare >= NOTABLE_STOLEN_SHARE ? ` Other virtual machines took ${Math.round(100 * stolenShare)}% of the CPU time.` : '')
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
