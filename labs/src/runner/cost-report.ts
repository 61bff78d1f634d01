// Measures the costs of a reader's file, and shows them beside the model's.
import type { Sources } from '../labs/lab.ts';
import type { Costs } from '../labs/track.ts';
import { checkLab } from './check.ts';
import { failuresOf } from './report.ts';

const NUMBER_COLUMNS = 9;

/** The stages alone decide the verdict, so a measurement that fails is only mentioned. */
export async function costReportOf({ lab, ofModel }: Costs, sources: Sources): Promise<string> {
  const [result, model] = await Promise.all([checkLab(lab, sources), ofModel()]);
  const problem = result.kind === 'invalid' ? result.problem : failuresOf(result.verdicts)[0]?.failure.problem;
  if (result.kind === 'invalid' || problem !== undefined) return `The costs of ${lab.task} could not be measured: ${problem}`;
  const width = Math.max(...model.map(({ name }) => name.length));
  const row = (name: string, ...cells: string[]): string =>
    `  ${name.padEnd(width)}${cells.map((cell) => cell.padStart(NUMBER_COLUMNS)).join('')}`;
  const rows = result.figures.flatMap(({ group, name, value }, i, all) => [
    ...(group === all[i - 1]?.group ? [] : [group]),
    row(name, value.toFixed(2), model[i]?.value.toFixed(2) ?? ''),
  ]);
  return [`Costs of ${lab.task}`, row('', 'yours', 'model'), ...rows].join('\n');
}
