// Grades one stage of one submission, and prints the outcome as JSON.
//
// The check has a process of its own already. This one keeps the grader from parsing a student's file, which can crash
// the native parser, and from reading a report of any size.
import { basename } from 'node:path';
import { defined, messageOf } from '@distrokv/base';
import { trackOf } from '../labs/tracks.ts';
import { checkLab } from '../runner/check.ts';
import { commandFor, failuresOf, withRule } from '../runner/report.ts';
import type { Outcome, StageRequest } from './grade.ts';
import { readSubmitted } from './submissions.ts';

const WALL_LIMIT_MS = 300_000;
const MAX_PROBLEM_LENGTH = 500;

const failed = (problem: string): Outcome => ({ result: 'fail', problem: problem.slice(0, MAX_PROBLEM_LENGTH) });

async function outcomeOf({ stage: name, files, check }: StageRequest): Promise<Outcome> {
  const stage = defined(
    trackOf(name)?.stages.find((each) => each.name === name),
    'the stage',
  );
  const sources = new Map(Object.entries(files).map(([blank, path]) => [blank, readSubmitted(blank, path)]));
  const result = await checkLab(stage, sources, { wallLimitMs: WALL_LIMIT_MS, ...check, stopsAtFailure: true, showPath: basename });
  // The lines after the first draw the place of a syntax error.
  if (result.kind === 'invalid') return { ...failed(result.problem.replace(/\n[^]*/, '')), replay: commandFor(stage) };
  const [first] = failuresOf(result.verdicts.map(withRule));
  if (first === undefined) return { result: 'pass' };
  const { rule, problem, seed } = first.failure;
  return { ...failed(rule === undefined ? problem : `${rule.name}: ${problem}`), replay: commandFor(stage, `--seed ${seed}`) };
}

const request = JSON.parse(defined(process.argv[2], 'the request')) as StageRequest;
process.stdout.write(JSON.stringify(await outcomeOf(request).catch((error: unknown) => failed(messageOf(error)))));
