// `npm run lab -- raft`: prepares the reader's file, and checks its stages in order.
import type { WriteLab } from '../labs/lab.ts';
import { readSource } from '../repository.ts';
import { checkLab } from '../runner/check.ts';
import { UsageError } from '../runner/errors.ts';
import { commandFor, describeFailure, failuresOf, tableOf, unwrittenFunction } from '../runner/report.ts';
import { Workspace } from '../runner/workspace.ts';
import { CHAPTER, INTERFACE, STAGES, TRACK } from './stages.ts';

export interface DesignCommand {
  /** The name of the track, or of one stage. */
  readonly design: string;
  readonly action: string;
  readonly seed: number | undefined;
}

export const isDesign = (name: string): boolean => [TRACK, ...STAGES].some((each) => each.name === name);

export const INVITATION: string = `To write Raft from a blank file, read ${CHAPTER}, then run ${commandFor(TRACK)}`;

const print = (text: string): void => void process.stdout.write(`${text}\n`);
const headingOf = (stage: WriteLab): string => `Stage ${STAGES.indexOf(stage) + 1}, ${stage.title}`;

/** Returns the exit status. */
export async function runDesign({ design, action, seed }: DesignCommand): Promise<number> {
  if (!['check', 'task', 'reset'].includes(action))
    throw new UsageError(`${design} has no --${action}, because the design is yours; ${CHAPTER} lists the usual mistakes`);
  const workspace = new Workspace(TRACK);
  if (action === 'reset' && workspace.status !== 'new') print(`Your earlier work is now in ${workspace.setAside()}\n`);
  const isNew = workspace.status === 'new';
  if (isNew) workspace.prepare();
  if (isNew || action === 'task') print(`${taskOf(workspace)}\n`);
  if (action !== 'check') return 0;

  const stages = STAGES.filter(({ name }) => design === TRACK.name || design === name);
  for (const stage of stages) if (!(await checkStage(stage, workspace, seed))) return 1;
  if (seed !== undefined) print('These runs passed.');
  else if (design === TRACK.name) print('All four stages passed. Compare your design with packages/raft/src/raft.ts.');
  else print(`Passed. To check all stages in order: ${commandFor(TRACK)}`);
  return 0;
}

function taskOf(workspace: Workspace): string {
  return [
    `${TRACK.title} (${CHAPTER})`,
    TRACK.task.trim(),
    ...STAGES.map((stage) => `${headingOf(stage)} (${commandFor(stage)}):\n${stage.task}`),
    `The interface, from ${INTERFACE}:`,
    readSource(INTERFACE)
      .replace(/^\/\/.*/, '')
      .trim(),
    `Write your code in ${workspace.copyOf(TRACK.file)}`,
  ].join('\n\n');
}

/** Each stage has a process of its own, and so its own limit of CPU time. Returns whether it passed. */
async function checkStage(stage: WriteLab, workspace: Workspace, seed: number | undefined): Promise<boolean> {
  const result = await checkLab(stage, workspace.read(), { seed, stopsAtFailure: true, showPath: (path) => workspace.copyOf(path) });
  if (result.kind === 'invalid') {
    print(result.problem);
    return false;
  }
  const [first] = failuresOf(result.verdicts);
  if (first !== undefined && unwrittenFunction(first) !== undefined) {
    print(`${unwrittenFunction(first)} is not written yet. Edit ${workspace.copyOf(TRACK.file)}, and run this command again.`);
    return false;
  }
  print(`${headingOf(stage)}\n${tableOf(result.verdicts)}\n`);
  const trace = workspace.leave('trace.txt', first && `${describeFailure(first, true)}\n`);
  if (first === undefined) return true;
  // A shrunk history needs all of its steps, so its summary is not cut short as that of a lab is.
  const steps = (first.failure.steps ?? []).filter(({ isRoutine }) => seed !== undefined || !isRoutine);
  print(`${describeFailure({ ...first, failure: { ...first.failure, steps } }, true)}\n`);
  if (seed === undefined) print(`Run only this seed:  ${commandFor(stage, `--seed ${first.failure.seed}`)}`);
  print(`This report:         ${trace}`);
  print(`The task:            ${commandFor(TRACK, '--task')}`);
  return false;
}
