// `npm run lab -- handout` and `npm run lab -- grade`. docs/course/teaching.md describes them.
import { randomInt } from 'node:crypto';
import { join, resolve } from 'node:path';
import { messageOf } from '@distrokv/base';
import type { WriteLab } from '../labs/lab.ts';
import { TRACKS, trackOf } from '../labs/tracks.ts';
import { UsageError } from '../runner/errors.ts';
import { type Grades, asCsv, asJson, asTable, printable } from './formats.ts';
import { gradeOf } from './grade.ts';
import { writeHandout } from './handout.ts';
import { listSubmissions, warningAbout } from './submissions.ts';

export interface TeacherCommand {
  readonly teacher: 'handout' | 'grade';
  readonly directories: readonly string[];
  readonly flags: { readonly seed?: string; readonly only?: string; readonly format?: string };
}

/** The seeds that follow this one still fit a student's `--seed`. */
const MAX_SEED = 999_000_000;
/** Students see none of the seeds from here on. */
const MIN_DRAWN_SEED = 1000;

const FORMATS = new Map<string, (grades: Grades, isTerminal: boolean) => string>([
  ['table', asTable],
  ['json', asJson],
  ['csv', asCsv],
]);

const note = (text: string): void => void process.stderr.write(`${printable(text)}\n`);

export async function runTeacher({ teacher: name, directories: [given, ...more], flags }: TeacherCommand): Promise<void> {
  if (!given || more.length > 0) throw new UsageError(`name one directory, as in: npm run lab -- ${name} DIR`);
  const other = Object.keys(flags).find((flag) => name === 'handout' || !['seed', 'only', 'format'].includes(flag));
  if (other !== undefined) throw new UsageError(`${name} has no --${other}; see npm run lab -- --help`);
  // npm runs a script in the root of the checkout, wherever the command was typed.
  const directory = resolve(process.env['INIT_CWD'] ?? '', given);
  try {
    if (name === 'grade') return grade(directory, flags);
    await writeHandout(directory);
    process.stdout.write(`The handout is in ${directory}\nTo try it, copy it, and run there: npm install && npm run lab\n`);
  } catch (error) {
    throw error instanceof Error && 'syscall' in error ? new UsageError(`${messageOf(error)}; check that path and its permissions`) : error;
  }
}

function grade(directory: string, { seed: given, only, format = 'table' }: TeacherCommand['flags']): void {
  const render = FORMATS.get(format);
  if (render === undefined) throw new UsageError(`--format must be table, json or csv, not "${format}"`);
  const seed = given === undefined ? randomInt(MIN_DRAWN_SEED, MAX_SEED) : Number(given);
  if (!/^\d+$/.test(given ?? '0') || seed < 1 || seed > MAX_SEED)
    throw new UsageError(`--seed must be a whole number from 1 to ${MAX_SEED}, not "${given}"`);
  const chosen = only?.split(',').flatMap(stagesNamed);
  const stages = TRACKS.flatMap((track) => track.stages).filter((stage) => chosen?.includes(stage) ?? true);
  const tracks = TRACKS.filter((track) => track.stages.some((stage) => stages.includes(stage)));
  const { names, strays } = listSubmissions(directory);

  note('This is no sandbox: the submissions run with your permissions.');
  for (const stray of strays) note(`warning: ${stray} is not graded, because it is not a directory`);
  note(`Grading with --seed ${seed}`);
  const submissions = names.map((name, i) => {
    note(`[${i + 1}/${names.length}] ${name}`);
    for (const warning of tracks.flatMap((track) => warningAbout(join(directory, name), track) ?? [])) note(`warning: ${warning}`);
    return gradeOf(join(directory, name), stages, { firstSeed: seed });
  });
  process.stdout.write(render({ seed, stages: stages.map(({ name }) => name), submissions }, process.stdout.isTTY));
}

function stagesNamed(name: string): readonly WriteLab[] {
  const track = trackOf(name);
  if (track === undefined) throw new UsageError(`there is no track or stage "${name}"; name them as in: --only engine,raft-elections`);
  return track.stages.filter((stage) => name === track.lab.name || name === stage.name);
}
