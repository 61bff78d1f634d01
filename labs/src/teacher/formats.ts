// Formats grades. Names and problems come from students, so neither a terminal nor a spreadsheet may interpret them.
import { TRACKS } from '../labs/tracks.ts';
import type { Grade } from './grade.ts';

export interface Grades {
  readonly seed: number;
  /** The names of the stages that were graded. */
  readonly stages: readonly string[];
  readonly submissions: readonly Grade[];
}

/** Escapes control characters, line breaks and the marks that reverse the direction of text, as JSON would. */
export const printable = (text: string): string =>
  text.replace(/[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`);

const problemsOf = ({ stages }: Grade): string[] =>
  Object.entries(stages).flatMap(([stage, { problem, replay }]) =>
    problem === undefined ? [] : `${stage}: ${problem}${replay === undefined ? '' : ` (${replay})`}`,
  );

/** For a pipe, each submission is one line of tab-separated fields. */
export function asTable({ stages, submissions }: Grades, isTerminal: boolean): string {
  const tracks = TRACKS.filter((track) => track.stages.some(({ name }) => stages.includes(name)));
  const scoresOf = (grade: Grade): string[] =>
    tracks.map((track) => {
      const results = track.stages.flatMap(({ name }) => grade.stages[name]?.result ?? []);
      return results.includes('missing') ? 'missing' : `${results.filter((result) => result === 'pass').length}/${results.length}`;
    });
  const rows = [
    ['name', ...tracks.map(({ lab }) => lab.name), 'passed'],
    ...submissions.map((grade) => [printable(grade.name), ...scoresOf(grade), `${grade.passed}/${stages.length}`]),
  ];
  const problems = submissions.map((grade) => problemsOf(grade).map(printable));
  if (!isTerminal) return rows.map((row, i) => `${[...row, problems[i - 1]?.join('; ') ?? 'problems'].join('\t')}\n`).join('');
  const widthOf = (column: number): number => Math.max(...rows.map((row) => row[column]?.length ?? 0));
  const lines = rows.map((row) => row.map((cell, column) => cell.padEnd(widthOf(column))).join('  '));
  const details = submissions.flatMap(({ name }, i) => problems[i]?.map((problem) => `\n${printable(name)}, ${problem}`) ?? []);
  return [...lines, ...details].map((line) => `${line.trimEnd()}\n`).join('');
}

export const asJson = (grades: Grades): string => `${JSON.stringify(grades, undefined, 2).replace(/[^\n]+/g, printable)}\n`;

/** What a spreadsheet could take for a formula, a number, a truth value or a date, even within quotes. */
const CONVERTIBLE = /^(\P{L}|(true|false)$|(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*\W*\d)/iu;

/** Excel needs the byte order mark to read UTF-8. */
export function asCsv({ seed, stages, submissions }: Grades): string {
  const text = (value: string): string => `"${CONVERTIBLE.test(value) ? "'" : ''}${printable(value).replaceAll('"', '""')}"`;
  const rows = submissions.map((grade) => [
    text(grade.name),
    grade.passed,
    ...stages.map((stage) => grade.stages[stage]?.result),
    seed,
    text(problemsOf(grade).join('; ')),
  ]);
  return `\uFEFF${[['name', 'passed', ...stages, 'seed', 'problems'], ...rows].map((row) => `${row.join(',')}\r\n`).join('')}`;
}
