// The entry point of `npm run lab`.
import { parseArgs } from 'node:util';
import { messageOf } from '@distrokv/base';
import type { ClusterFlags } from '../cluster/command.ts';
import { LABS, STORE } from '../labs/catalog.ts';
import type { Lab } from '../labs/lab.ts';
import { trackOf } from '../labs/tracks.ts';
import { IS_HANDOUT } from '../repository.ts';
import type { TeacherCommand } from '../teacher/command.ts';
import { type Verdict, checkLab, hasPassed } from './check.ts';
import { UsageError } from './errors.ts';
import { solutionOf } from './handout.ts';
import { listing } from './list.ts';
import { openRecording, recordingFileOf } from './recording.ts';
import { commandFor, describeFailure, failuresOf, nextStep, tableOf, taskOf, unwrittenFunction } from './report.ts';
import type { StoreCommand } from './store-command.ts';
import { INVITATION, type TrackCommand, runTrack } from './track-command.ts';
import { Workspace } from './workspace.ts';

const TRACKS_HELP = `  npm run lab -- raft                 write Raft from a blank file; checks its four stages in order
  npm run lab -- raft-STAGE           check only elections, replication, persistence or snapshots;
                                      both take --task, --reset and --seed
  npm run lab -- engine[-STAGE]       the same for a storage engine: log, tables, compaction and reads
  npm run lab -- service[-STAGE]      the same for a key-value service: calls, retries, crashes and snapshots

  npm run lab -- cluster              run those three files as three processes${IS_HANDOUT ? '' : ', with the model for any that is not done'};
                                      takes --base-port, and --reset to set the data aside and start empty
  npm run lab -- cluster --member N   start only this member, after it was killed; takes --base-port
  npm run lab -- cluster --bench      print the cluster's throughput${IS_HANDOUT ? '' : ' beside that of DistroKV'}`;

const HELP = `The labs of the course in docs/course/. You edit copies of the real source in lab-work/.

Usage:
  npm run lab                         list the labs and your progress
  npm run lab -- NAME                 prepare the lab if it is new, and check your copy
  npm run lab -- NAME --task          show the task again
  npm run lab -- NAME --hint          show the next hint
  npm run lab -- NAME --solution      show the real code
  npm run lab -- NAME --reset         start over; your earlier work is kept beside the new copy
  npm run lab -- NAME --seed N        run only this seed, and print every step if it fails
  npm run lab -- NAME --playground    open a failed cluster run in the playground; takes --seed and --port

  npm run lab -- store                build a member from all your solved labs, simulate it, and start three;
                                      takes --base-port for the members, and --port for their playground
  npm run lab -- store --check        stop after the simulator; takes --seed and --playground as a lab does

${TRACKS_HELP}

  npm run lab -- handout DIR          for a teacher: write those three tasks and their checks, without solutions
  npm run lab -- grade DIR            grade each directory in DIR; takes --seed N, --only NAMES and --format json|csv.
                                      This is no sandbox: read docs/course/teaching.md first

Set DISTROKV_LAB_DIR to keep your work somewhere else.
Exit status: 0 on success, 1 if the check failed, 2 for invalid arguments.`;

const OPTIONS = {
  task: { type: 'boolean' },
  hint: { type: 'boolean' },
  solution: { type: 'boolean' },
  reset: { type: 'boolean' },
  playground: { type: 'boolean' },
  seed: { type: 'string' },
  port: { type: 'string' },
  check: { type: 'boolean' },
  'base-port': { type: 'string' },
  member: { type: 'string' },
  bench: { type: 'boolean' },
  only: { type: 'string' },
  format: { type: 'string' },
  help: { type: 'boolean' },
} as const;
const ACTIONS = ['task', 'hint', 'solution', 'reset', 'playground'] as const;

interface Command {
  readonly lab: Lab;
  readonly action: (typeof ACTIONS)[number] | 'check';
  readonly seed: number | undefined;
  readonly port: string | undefined;
}

const print = (text: string): void => void process.stdout.write(`${text}\n`);

function parse(): Command | StoreCommand | TrackCommand | TeacherCommand | { cluster: ClusterFlags } | 'help' | 'list' {
  let parsed;
  try {
    parsed = parseArgs({ options: OPTIONS, allowPositionals: true });
  } catch (error) {
    throw new UsageError(`${messageOf(error).split('. ')[0]}; see npm run lab -- --help`);
  }
  const { values, positionals } = parsed;
  if (values.help) return 'help';
  // Without "--", npm takes a flag for one of its own, and passes it on only in the environment.
  const swallowed = [...ACTIONS, 'seed', 'check', 'member', 'bench', 'format'].find(
    (flag) => process.env[`npm_config_${flag}`] !== undefined,
  );
  if (swallowed) throw new UsageError(`npm took --${swallowed} for itself; put "--" first, as in: npm run lab -- NAME --${swallowed}`);
  if (positionals.length === 0 && Object.keys(values).length === 0) return 'list';
  const [name = '', ...directories] = positionals;
  if (IS_HANDOUT && name !== 'cluster' && trackOf(name) === undefined)
    throw new UsageError(`this handout has no "${name}"; name raft, engine, service or cluster`);
  if (name === 'handout' || name === 'grade') return { teacher: name, directories, flags: values };
  if ((values.only ?? values.format) !== undefined) throw new UsageError('--only and --format are only for npm run lab -- grade DIR');
  if (positionals.length !== 1) throw new UsageError('name one lab, as in: npm run lab -- checksum');
  const actions = ACTIONS.filter((action) => values[action]);
  if (actions.length > 1) throw new UsageError(`use only one of ${actions.map((action) => `--${action}`).join(' and ')}`);
  const { seed, port, check, 'base-port': basePort } = values;
  if (seed !== undefined && !/^\d{1,9}$/.test(seed)) throw new UsageError(`--seed must be a whole number, not "${seed}"`);
  for (const [flag, value = '0'] of Object.entries({ port, 'base-port': basePort }))
    if (!/^\d{1,5}$/.test(value) || Number(value) > 65_535) throw new UsageError(`--${flag} must be a port number, not "${value}"`);
  const [action] = actions;
  if (name === 'cluster') return { cluster: values };
  if (values.member !== undefined || values.bench) throw new UsageError('--member and --bench are only for npm run lab -- cluster');
  const settings = { seed: seed === undefined ? undefined : Number(seed), port };
  if (name !== STORE.name) {
    if (basePort !== undefined) throw new UsageError(`--base-port is only for ${commandFor(STORE)} and npm run lab -- cluster`);
    const track = trackOf(name);
    if (track !== undefined) return { track, name, action: action ?? 'check', seed: settings.seed };
    return { lab: labNamed(name), action: action ?? 'check', ...settings };
  }
  if (action !== undefined && action !== 'playground')
    throw new UsageError(`--${action} needs the name of a lab; the store has no task of its own`);
  return { action: action ?? (check || seed !== undefined ? 'check' : 'run'), ...settings, basePort };
}

function labNamed(name: string): Lab {
  const lab = LABS.find((each) => each.name === name);
  if (lab !== undefined) return lab;
  const words = name.toLowerCase().match(/[a-z]{3,}/g) ?? [];
  const similar = LABS.map((each) => each.name).filter((each) => words.some((word) => each.includes(word)));
  const suggestion = similar.length > 0 ? ` Did you mean ${similar.join(' or ')}?` : '';
  throw new UsageError(`there is no lab "${name}".${suggestion} To list the labs, run: npm run lab`);
}

function showHint(lab: Lab, workspace: Workspace): void {
  const count = Math.min(lab.hints.length, (workspace.progress.hintsShown ?? 0) + 1);
  workspace.record({ hintsShown: count });
  for (const [i, hint] of lab.hints.slice(0, count).entries()) print(`Hint ${i + 1} of ${lab.hints.length}:\n${hint.trim()}\n`);
  print(count < lab.hints.length ? `Another hint: ${commandFor(lab, '--hint')}` : `The solution: ${commandFor(lab, '--solution')}`);
}

/** Returns the exit status. */
async function check({ lab, action, seed, port }: Command, workspace: Workspace): Promise<number> {
  const isClusterOnly = action === 'playground';
  const isComplete = seed === undefined && !isClusterOnly;
  const sources = workspace.read();
  const result = await checkLab(lab, sources, { seed, isClusterOnly, showPath: (path) => workspace.copyOf(path) });
  const isPass = hasPassed(result);
  if (isComplete) workspace.recordVerdict(sources, isPass);
  if (result.kind === 'checked' && result.verdicts.length === 0)
    throw new UsageError(
      `no check of ${lab.name} ${isClusterOnly ? 'runs a cluster; leave out --playground' : 'uses a seed; leave out --seed'}`,
    );
  const verdicts = result.kind === 'checked' ? result.verdicts : [];
  if (result.kind === 'invalid') print(result.problem);
  else if (!failuresOf(verdicts).some(unwrittenFunction)) print(`${tableOf(verdicts)}\n`);
  const recording = reportFailures(lab, workspace, verdicts, seed !== undefined && !isClusterOnly);
  if (isPass)
    print(isComplete ? `Passed. Compare with the real code: ${commandFor(lab, '--solution')}\n${nextStep(lab)}` : 'These runs passed.');
  else if (workspace.isOutdated)
    print(`\nThe real source has changed since your copy was made. To get a new copy and keep this one: ${commandFor(lab, '--reset')}`);
  if (action !== 'playground') return isPass ? 0 : 1;
  if (recording === undefined) {
    print('No run was recorded, so the playground has nothing to show.');
    return isPass ? 0 : 1;
  }
  return openRecording(recording, port);
}

/** Prints the first failure and what to do next. Returns the path of the recording, if a cluster run failed. */
function reportFailures(lab: Lab, workspace: Workspace, verdicts: readonly Verdict[], isWhole: boolean): string | undefined {
  const all = failuresOf(verdicts);
  const failures = all.filter((verdict) => unwrittenFunction(verdict) === undefined);
  const [first] = failures;
  const cluster = failures.find(({ failure }) => failure.recording !== undefined)?.failure;
  const recording = workspace.leave('recording.json', cluster && JSON.stringify(recordingFileOf(lab, cluster)));
  const trace = workspace.leave('trace.txt', first && `${failures.map((each) => describeFailure(each, true)).join('\n\n\n')}\n`);
  if (all[0] === undefined) return undefined;
  print(
    first
      ? `${describeFailure(first, isWhole)}\n`
      : `${unwrittenFunction(all[0])} is not written yet. Edit the copy, and run this command again.`,
  );
  if (first?.failure.seed !== undefined && !isWhole) print(`Run only this seed:  ${commandFor(lab, `--seed ${first.failure.seed}`)}`);
  if (cluster) print(`Watch the cluster:   ${commandFor(lab, `--playground --seed ${cluster.seed}`)}`);
  if (trace) print(`Every failure:       ${trace}`);
  print(`A hint:              ${commandFor(lab, '--hint')}`);
  return recording;
}

async function run(command: Command): Promise<number> {
  const { lab, action } = command;
  if (action === 'solution') {
    print(solutionOf(lab));
    return 0;
  }
  const workspace = new Workspace(lab);
  if (action === 'reset' && workspace.status !== 'new') print(`Your earlier work is now in ${workspace.setAside()}\n`);
  const isNew = workspace.status === 'new';
  if (isNew) workspace.prepare();
  if (isNew || action === 'task') print(`${taskOf(lab, workspace)}\n`);
  if (action === 'hint') showHint(lab, workspace);
  return action === 'check' || action === 'playground' ? check(command, workspace) : 0;
}

try {
  const command = parse();
  if (command === 'help') print(IS_HANDOUT ? `Usage:\n${TRACKS_HELP}` : HELP);
  else if (command === 'list' && IS_HANDOUT) print(INVITATION);
  else if (command === 'list') print(listing(process.stdout.isTTY));
  // Loading gRPC would slow down every other command.
  else if ('cluster' in command) process.exitCode = await (await import('../cluster/command.ts')).runCluster(command.cluster);
  else if ('track' in command) process.exitCode = await runTrack(command);
  else if ('lab' in command) process.exitCode = await run(command);
  // A handout does not have these two modules.
  else if ('teacher' in command) await (await import('../teacher/command.ts')).runTeacher(command);
  else process.exitCode = await (await import('./store-command.ts')).runStore(command);
} catch (error) {
  const isFileError = error instanceof Error && 'syscall' in error;
  if (!(error instanceof UsageError) && !isFileError) throw error;
  process.stderr.write(`error: ${messageOf(error)}${isFileError ? '; set DISTROKV_LAB_DIR to a directory that you can write to' : ''}\n`);
  process.exitCode = 2;
}
