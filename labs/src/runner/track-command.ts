// `npm run lab -- TRACK`: prepares the reader's file, and checks its stages in order.
import type { Sources, WriteLab } from '../labs/lab.ts';
import type { Track } from '../labs/track.ts';
import { TRACKS } from '../labs/tracks.ts';
import { IS_HANDOUT, readSource } from '../repository.ts';
import { checkLab } from './check.ts';
import { costReportOf } from './cost-report.ts';
import { UsageError } from './errors.ts';
import { foundationOf, ownFileOf } from './own-file.ts';
import { commandFor, describeFailure, failuresOf, tableOf, unwrittenFunction, withRule } from './report.ts';
import { Workspace } from './workspace.ts';
import { wrapReport } from './wrap.ts';

export interface TrackCommand {
  readonly track: Track;
  /** The name of the track, or of one stage. */
  readonly name: string;
  readonly action: string;
  readonly seed: number | undefined;
}

/** The files that a check runs: the track's own, and the reader's file that it builds on, if that is used. */
interface Files {
  readonly sources: Sources;
  readonly showPath: (path: string) => string;
}

/** A case that is repeated after it was stopped gets less time, so that the whole check stays within 20 s. */
const RERUN_LIMIT_MS = 4000;

export const INVITATION: string = [
  'From a blank file:',
  ...TRACKS.map(({ lab, chapter }) => `  ${lab.title}: read ${chapter}, then run ${commandFor(lab)}`),
  `  Run the three as a cluster: ${IS_HANDOUT ? '' : 'read docs/course/17-small-store.md, then run '}npm run lab -- cluster`,
].join('\n');

const print = (text: string): void => void process.stdout.write(`${text}\n`);
const headingOf = ({ stages }: Track, stage: WriteLab): string => `Stage ${stages.indexOf(stage) + 1}, ${stage.title}`;

export const comparisonOf = ({ lab, realFile }: Track): string =>
  `Compare your design with the model, labs/src/model/${lab.name}.ts, and then with ${realFile}.`;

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
  const files = await filesOf(track, workspace, workspace.read());
  let isPass = true;
  for (const stage of stages) isPass &&= await checkStage(track, stage, workspace, files, seed);
  if (seed === undefined && (name === lab.name || !isPass)) workspace.recordVerdict(files.sources, isPass);
  if (!isPass) return 1;
  if (seed === undefined && name === lab.name && track.costs !== undefined) print(`${await costReportOf(track.costs, files.sources)}\n`);
  if (seed !== undefined) print('These runs passed.');
  else if (name === lab.name) print(`All stages passed.${IS_HANDOUT ? '' : ` ${comparisonOf(track)}`}`);
  else print(`Passed. To check all stages in order: ${commandFor(lab)}`);
  return 0;
}

/** Says which file the track runs on, if it builds on another. */
async function filesOf(track: Track, workspace: Workspace, own: Sources): Promise<Files> {
  const alone: Files = { sources: own, showPath: (path) => workspace.copyOf(path) };
  const foundation = foundationOf(track);
  if (foundation === undefined) return alone;
  const file = await ownFileOf(foundation, (path) => print(`Checking ${path}, to see whether it can be built on.`));
  if (!file.isUsable) {
    if (IS_HANDOUT)
      throw new UsageError(`your Raft ${file.reason}, and this handout has no other; finish it first: ${commandFor(foundation.lab)}`);
    print(`Running on the model's Raft, because yours ${file.reason} (${commandFor(foundation.lab)}).\n`);
    return alone;
  }
  print(`Running on your Raft, ${file.path}.\n`);
  return { sources: new Map([...own, ...file.sources]), showPath: (path) => (file.sources.has(path) ? file.path : alone.showPath(path)) };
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
async function checkStage(track: Track, stage: WriteLab, workspace: Workspace, files: Files, seed: number | undefined): Promise<boolean> {
  const { lab } = track;
  const result = await checkLab(stage, files.sources, { seed, stopsAtFailure: true, showPath: files.showPath });
  if (result.kind === 'invalid') {
    print(result.problem);
    return false;
  }
  const verdicts = result.verdicts.map(withRule);
  const [first] = failuresOf(verdicts);
  if (first !== undefined && unwrittenFunction(first) !== undefined) {
    print(`${unwrittenFunction(first)} is not written yet. Edit ${workspace.copyOf(lab.file)}, and run this command again.`);
    return false;
  }
  print(`${headingOf(track, stage)}\n${tableOf(verdicts)}\n`);
  const trace = workspace.leave('trace.txt', first && `${wrapReport(describeFailure(first, true))}\n`);
  if (first === undefined) return true;
  // A shrunk history needs all of its steps, so its summary is not cut short as that of a lab is.
  const steps = (first.failure.steps ?? []).filter(({ isRoutine }) => seed !== undefined || !isRoutine);
  print(`${wrapReport(describeFailure({ ...first, failure: { ...first.failure, steps } }, true))}\n`);
  if (first.failure.isFatal && files.sources.size > 1 && !IS_HANDOUT)
    print(await blameOfFatal(stage, files, first.claim, first.failure.seed));
  if (seed === undefined) print(`Run only this seed:  ${commandFor(stage, `--seed ${first.failure.seed}`)}`);
  print(`This report:         ${trace}`);
  print(`The task:            ${commandFor(lab, '--task')}`);
  return false;
}

/** A process that was stopped cannot say whose code was running, so the case is repeated without the other file. */
async function blameOfFatal(stage: WriteLab, { sources }: Files, claim: string, seed: number | undefined): Promise<string> {
  const result = await checkLab(stage, new Map([...sources].filter(([path]) => path === stage.file)), {
    claim,
    seed,
    caseLimitMs: RERUN_LIMIT_MS,
  });
  return result.kind === 'checked' && failuresOf(result.verdicts).some(({ failure }) => failure.isFatal)
    ? "This case does not end on the model's Raft either, so look at your service.\n"
    : "This case ends on the model's Raft, so the cause is probably in your Raft, and not in your service.\n";
}
