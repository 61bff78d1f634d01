// `npm run lab -- TRACK`: prepares the reader's file, and checks its stages in order.
import type { WriteLab } from '../labs/lab.ts';
import type { Track } from '../labs/track.ts';
import { TRACKS } from '../labs/tracks.ts';
import { readSource } from '../repository.ts';
import { checkLab } from './check.ts';
import { UsageError } from './errors.ts';
import { commandFor, describeFailure, failuresOf, tableOf, unwrittenFunction } from './report.ts';
import { Workspace } from './workspace.ts';

export interface TrackCommand {
  readonly track: Track;
  /** The name of the track, or of one stage. */
  readonly name: string;
  readonly action: string;
  readonly seed: number | undefined;
}

export const INVITATION: string = [
  'From a blank file:',
  ...TRACKS.map(({ lab, chapter }) => `  ${lab.title}: read ${chapter}, then run ${commandFor(lab)}`),
].join('\n');

const print = (text: string): void => void process.stdout.write(`${text}\n`);
const headingOf = ({ stages }: Track, stage: WriteLab): string => `Stage ${stages.indexOf(stage) + 1}, ${stage.title}`;

/** Returns the exit status. */
export async function runTrack({ track, name, action, seed }: TrackCommand): Promise<number> {
  const { lab, chapter } = track;
  if (!['check', 'task', 'reset'].includes(action))
    throw new UsageError(`${name} has no --${action}, because the design is yours; ${chapter} lists the usual mistakes`);
  const workspace = new Workspace(lab);
  if (action === 'reset' && workspace.status !== 'new') print(`Your earlier work is now in ${workspace.setAside()}\n`);
  const isNew = workspace.status === 'new';
  if (isNew) workspace.prepare();
  if (isNew || action === 'task') print(`${taskOf(track, workspace)}\n`);
  if (action !== 'check') return 0;

  const stages = track.stages.filter((stage) => name === lab.name || name === stage.name);
  for (const stage of stages) if (!(await checkStage(track, stage, workspace, seed))) return 1;
  if (seed !== undefined) print('These runs passed.');
  else if (name === lab.name) print(`All stages passed. Compare your design with ${track.realFile}.`);
  else print(`Passed. To check all stages in order: ${commandFor(lab)}`);
  return 0;
}

function taskOf(track: Track, workspace: Workspace): string {
  const { lab, stages, chapter, interfaceFile } = track;
  return [
    `${lab.title} (${chapter})`,
    lab.task.trim(),
    ...stages.map((stage) => `${headingOf(track, stage)} (${commandFor(stage)}):\n${stage.task}`),
    `The interface, from ${interfaceFile}:`,
    readSource(interfaceFile)
      .replace(/^\/\/.*/, '')
      .trim(),
    `Write your code in ${workspace.copyOf(lab.file)}`,
  ].join('\n\n');
}

/** Each stage has a process of its own, and so its own limit of CPU time. Returns whether it passed. */
async function checkStage(track: Track, stage: WriteLab, workspace: Workspace, seed: number | undefined): Promise<boolean> {
  const { lab } = track;
  const result = await checkLab(stage, workspace.read(), { seed, stopsAtFailure: true, showPath: (path) => workspace.copyOf(path) });
  if (result.kind === 'invalid') {
    print(result.problem);
    return false;
  }
  const [first] = failuresOf(result.verdicts);
  if (first !== undefined && unwrittenFunction(first) !== undefined) {
    print(`${unwrittenFunction(first)} is not written yet. Edit ${workspace.copyOf(lab.file)}, and run this command again.`);
    return false;
  }
  print(`${headingOf(track, stage)}\n${tableOf(result.verdicts)}\n`);
  const trace = workspace.leave('trace.txt', first && `${describeFailure(first, true)}\n`);
  if (first === undefined) return true;
  // A shrunk history needs all of its steps, so its summary is not cut short as that of a lab is.
  const steps = (first.failure.steps ?? []).filter(({ isRoutine }) => seed !== undefined || !isRoutine);
  print(`${describeFailure({ ...first, failure: { ...first.failure, steps } }, true)}\n`);
  if (seed === undefined) print(`Run only this seed:  ${commandFor(stage, `--seed ${first.failure.seed}`)}`);
  print(`This report:         ${trace}`);
  print(`The task:            ${commandFor(lab, '--task')}`);
  return false;
}
