// Grades one submission by the rules of the student's own command, with other seeds.
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import type { WriteLab } from '../labs/lab.ts';
import type { Track } from '../labs/track.ts';
import { TRACKS } from '../labs/tracks.ts';
import type { CheckOptions } from '../runner/check.ts';
import { foundationOf } from '../runner/own-file.ts';
import { findFile } from './submissions.ts';

export interface Outcome {
  /** A stage is skipped if an earlier one of its track failed. */
  readonly result: 'pass' | 'fail' | 'skip' | 'missing';
  readonly problem?: string;
  /** The command that shows the student the whole report. */
  readonly replay?: string;
}

export interface Grade {
  readonly name: string;
  readonly passed: number;
  readonly stages: Readonly<Record<string, Outcome>>;
}

export interface StageRequest {
  readonly stage: string;
  /** The paths of the submitted files, by the blank file that each replaces. */
  readonly files: Readonly<Record<string, string>>;
  readonly check: Pick<CheckOptions, 'firstSeed' | 'caseLimitMs' | 'wallLimitMs'>;
}

export function gradeOf(submission: string, assigned: readonly WriteLab[], check: StageRequest['check']): Grade {
  const known = new Map<WriteLab, Outcome>();

  function outcomesOf(track: Track, stages: readonly WriteLab[]): [string, Outcome][] {
    const path = findFile(submission, track);
    let hasFailed = false;
    return stages.map((stage) => {
      if (path === undefined || hasFailed) return [stage.name, { result: hasFailed ? 'skip' : 'missing' }];
      const outcome = known.get(stage) ?? runStage({ stage: stage.name, files: { [stage.file]: path, ...filesUnder(track) }, check });
      known.set(stage, outcome);
      hasFailed = outcome.result === 'fail';
      return [stage.name, outcome];
    });
  }

  /** The model stands in for a foundation that fails, so that one mistake does not cost two tracks. */
  function filesUnder(track: Track): StageRequest['files'] {
    const foundation = foundationOf(track);
    const path = foundation && findFile(submission, foundation);
    if (foundation === undefined || path === undefined) return {};
    return outcomesOf(foundation, foundation.stages).every(isPass) ? { [foundation.lab.file]: path } : {};
  }

  const assignedOf = (track: Track): WriteLab[] => track.stages.filter((stage) => assigned.includes(stage));
  const outcomes = TRACKS.flatMap((track) => outcomesOf(track, assignedOf(track)));
  return { name: basename(submission), passed: outcomes.filter(isPass).length, stages: Object.fromEntries(outcomes) };
}

const isPass = ([, { result }]: [string, Outcome]): boolean => result === 'pass';

function runStage(request: StageRequest): Outcome {
  // A debug log that a student forgot must not land in the teacher's checkout.
  const cwd = mkdtempSync(join(tmpdir(), 'distrokv-grade-'));
  const args = [join(import.meta.dirname, 'stage-process.js'), JSON.stringify(request)];
  const { error, status, signal, stdout } = spawnSync(process.execPath, args, {
    cwd,
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  rmSync(cwd, { recursive: true, force: true });
  if (error !== undefined) throw error;
  if (status === 0) return JSON.parse(stdout) as Outcome;
  return { result: 'fail', problem: `the process that compiles and checks the file ended with ${signal ?? `status ${status}`}` };
}
