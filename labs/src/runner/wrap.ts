// Breaks the long lines of a report, whose length depends on the reader's messages, commands and stored data.

export const REPORT_COLUMNS = 120;
const [HANGING_COLUMNS, MAX_INDENT_COLUMNS] = [4, 24];

/** The rest of a long line is indented. Nothing is left out but the spaces at which it breaks. */
export const wrapReport = (report: string): string => report.split('\n').flatMap(wrapLine).join('\n');

function wrapLine(line: string): string[] {
  // After a label such as `Problem:`, the text keeps its column.
  const columns = /^\w+: +/.exec(line)?.[0].length ?? line.length - line.trimStart().length + HANGING_COLUMNS;
  const indent = ' '.repeat(Math.min(MAX_INDENT_COLUMNS, columns));
  const lines: string[] = [];
  let rest = line;
  while (rest.length > REPORT_COLUMNS) {
    const end = breakOf(rest);
    lines.push(rest.slice(0, end));
    rest = indent + rest.slice(end).trimStart();
  }
  return [...lines, rest];
}

/** Prefers a space, and then a comma, because a command in JSON has no spaces. */
function breakOf(line: string): number {
  const ends = [line.lastIndexOf(' ', REPORT_COLUMNS), line.lastIndexOf(',', REPORT_COLUMNS - 1) + 1];
  const isInSurrogatePair = (line.codePointAt(REPORT_COLUMNS - 1) ?? 0) > 0xffff;
  return ends.find((end) => end > REPORT_COLUMNS / 2) ?? REPORT_COLUMNS - Number(isInSurrogatePair);
}
