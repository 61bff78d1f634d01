// `npm run lab -- store`: builds a member from the reader's solved labs, simulates it, and runs three of them.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { LABS, STORE } from '../labs/catalog.ts';
import { ROOT } from '../repository.ts';
import { describeBlame, labsAtFault } from './blame.ts';
import { checkFiles, checkLab, hasPassed } from './check.ts';
import { openRecording, recordingFileOf } from './recording.ts';
import { commandFor, describeFailure, failuresOf, tableOf } from './report.ts';
import { buildProgram, commandOf, servePlayground } from './store-build.ts';
import { type Answer, type Store, assemble, describeStore } from './store.ts';
import { STORE_DIRECTORY, Workspace, leaveIn, shown } from './workspace.ts';

export interface StoreCommand {
  /** `check` and `playground` end after the simulator, and `playground` then opens the run that failed. */
  readonly action: 'run' | 'check' | 'playground';
  readonly seed: number | undefined;
  readonly port: string | undefined;
  readonly basePort: string | undefined;
}

const print = (text: string): void => void process.stdout.write(`${text}\n`);

/** Returns undefined if a lab was edited after it passed, and now fails. */
async function solvedLabs(): Promise<Answer[] | undefined> {
  const answers: Answer[] = [];
  for (const lab of LABS) {
    const workspace = new Workspace(lab);
    if (workspace.status !== 'passed') continue;
    const answer = { lab, sources: workspace.read(), isOutdated: workspace.isOutdated, showPath: (path: string) => workspace.copyOf(path) };
    if (!workspace.wasChecked(answer.sources)) {
      print(`Checking ${lab.name} again, because it has changed since it passed.`);
      const isPass = hasPassed(await checkLab(lab, answer.sources, { stopsAtFailure: true }));
      workspace.recordVerdict(answer.sources, isPass);
      if (!isPass) {
        print(`It fails now, and no longer counts as solved. To see why: ${commandFor(lab)}`);
        return undefined;
      }
    }
    answers.push(answer);
  }
  return answers;
}

/** Returns the exit status. */
async function simulate(answers: readonly Answer[], { files, lines }: Store, { action, seed, port }: StoreCommand): Promise<number> {
  const result = await checkFiles(STORE.name, files, { seed, stopsAtFailure: true });
  if (result.kind === 'invalid') {
    print(result.problem);
    return 1;
  }
  print(`${tableOf(result.verdicts)}\n`);
  const [failed] = failuresOf(result.verdicts);
  const { failure } = failed ?? {};
  const trace = leaveIn(STORE_DIRECTORY, 'trace.txt', failed && `${describeFailure(failed, true)}\n`);
  const recording = leaveIn(STORE_DIRECTORY, 'recording.json', failure?.recording && JSON.stringify(recordingFileOf(STORE, failure)));
  if (failed === undefined) {
    print(action === 'playground' ? 'No run failed, so there is none to show.' : 'These runs passed.');
    return 0;
  }
  print(`${describeFailure(failed, false)}\n\nEvery step:          ${trace}`);
  if (recording !== undefined && action === 'playground') return openRecording(recording, port);
  if (recording !== undefined) print(`Watch the cluster:   ${commandFor(STORE, `--playground --seed ${failure?.seed}`)}`);
  if (action === 'playground') {
    print('The playground shows only runs of whole members, and this check is not one. Its steps are in the file above.');
    return 1;
  }
  print('\nRepeating this run with fewer of your labs, to find the one at fault.');
  const included = answers.filter(({ lab }) => lines.has(lab));
  print(describeBlame(await labsAtFault(included, failed.claim, failed.failure.seed)));
  return 1;
}

/** Runs the members until they are stopped, and returns the exit status. */
async function serve({ files }: Store, { port, basePort }: StoreCommand): Promise<number> {
  const program = await buildProgram(files, STORE_DIRECTORY);
  // By default the port is any free one, so that the playground with the real code can run beside this one.
  const url = await servePlayground(files, STORE_DIRECTORY, Number(port ?? 0));
  print(`\nYour program:    ${commandOf(program)}`);
  print(`Your playground: ${url}\n`);
  const args = [
    'cluster',
    '--data-dir',
    shown(join(STORE_DIRECTORY, 'data')),
    ...(basePort === undefined ? [] : ['--base-port', basePort]),
  ];
  // The cluster stops when the IPC channel closes, so it does not outlive this process.
  const cluster = spawn(process.execPath, [program, ...args], { cwd: ROOT, stdio: ['inherit', 'inherit', 'inherit', 'ipc'] });
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => cluster.connected && cluster.disconnect());
  const [status] = (await once(cluster, 'exit')) as [number | null];
  return status ?? 1;
}

/** Returns the exit status. */
export async function runStore(command: StoreCommand): Promise<number> {
  const answers = await solvedLabs();
  if (answers === undefined) return 1;
  const store = assemble(answers);
  print(`${describeStore(store)}\n`);
  const [error] = store.files.flatMap(({ errors }) => errors);
  if (error !== undefined) {
    print(`Your labs do not compile together: ${error}`);
    return 1;
  }
  const status = await simulate(answers, store, command);
  return status === 0 && command.action === 'run' ? serve(store, command) : status;
}
