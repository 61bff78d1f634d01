// Formats the list of labs, the task of a lab and the result of a check.
import { NOT_WRITTEN } from '../checks/property.ts';
import { CHAPTERS, LABS, STORE, chapterOf } from '../labs/catalog.ts';
import { type Lab, filesOf } from '../labs/lab.ts';
import { SourceFile, lineAt } from '../source/declarations.ts';
import type { Verdict } from './check.ts';
import { Workspace } from './workspace.ts';

const SUMMARY_STEPS = 24;
const KINDS = { write: 'write it', bug: 'find the bug' };

/** The rule that a check breaks if its process has to be stopped. */
const TERMINATION = { name: 'Termination', demand: 'your code returns, within the limits of time and memory' };

/** Names the rule of a fatal failure, as a track does for every other one. */
export const withRule = ({ failure, ...verdict }: Verdict): Verdict =>
  failure === undefined ? verdict : { ...verdict, failure: failure.isFatal ? { ...failure, rule: TERMINATION } : failure };

export const commandFor = (lab: Pick<Lab, 'name'>, flags = ''): string => `npm run lab -- ${lab.name} ${flags}`.trimEnd();

/** For a pipe, each lab is one line of tab-separated fields: name, kind, status, chapter and title. */
export function listOfLabs(isTerminal: boolean): string {
  const statusOf = (lab: Lab): string => new Workspace(lab).status;
  if (!isTerminal) return LABS.map((lab) => [lab.name, lab.kind, statusOf(lab), chapterOf(lab), lab.title].join('\t')).join('\n');
  const row = (lab: Lab): string =>
    `  ${statusOf(lab).replace('new', '-').padEnd(9)}${lab.name.padEnd(17)}${KINDS[lab.kind].padEnd(14)}${lab.title}`;
  const passed = LABS.filter((lab) => statusOf(lab) === 'passed').length;
  return [
    ...CHAPTERS.flatMap(({ path, labs }) => [path, ...labs.map(row)]),
    '',
    `${passed} of ${LABS.length} passed. ${nextStep()}`,
    `To run a cluster on the labs that have passed: ${commandFor(STORE)}`,
  ].join('\n');
}

/** Names the first lab that has not passed, looking first at those that follow `after`. */
export function nextStep(after?: Lab): string {
  const next = [...LABS.slice(after ? LABS.indexOf(after) : 0), ...LABS].find((lab) => new Workspace(lab).status !== 'passed');
  if (next === undefined) return `You have solved every lab. Read docs/course/13-your-store.md, then run ${commandFor(STORE)}`;
  // A reader who came for Raft has skipped the first chapters, and must still find the last one.
  if (after === LABS.at(-1)) return `Next: read docs/course/13-your-store.md, then run ${commandFor(STORE)}`;
  const isSameChapter = after !== undefined && chapterOf(after) === chapterOf(next);
  return `Next: ${isSameChapter ? '' : `read ${chapterOf(next)}, then run `}${commandFor(next)}`;
}

export function taskOf(lab: Lab, workspace: Workspace): string {
  const places = (): string[] => {
    if (lab.kind === 'bug')
      return [
        `The bug is in ${lab.files.length > 1 ? 'one of these copies' : 'this copy'}. Repair it there, and keep all that the code does right:`,
        ...filesOf(lab).map((path) => `  ${workspace.copyOf(path)}`),
      ];
    const file = new SourceFile(lab.file, workspace.read().get(lab.file) ?? '');
    const place = (name: string): string => `${workspace.copyOf(lab.file)}:${lineAt(file.text, file.find(name)?.body?.start ?? 0)}`;
    return ['Write your code in this copy, where it says YOUR CODE:', ...lab.functions.map((name) => `  ${place(name)}  ${name}`)];
  };
  return [`${lab.title} (${KINDS[lab.kind]}; ${chapterOf(lab)})`, '', lab.task.trim(), '', ...places()].join('\n');
}

type FailedVerdict = Verdict & Required<Pick<Verdict, 'failure'>>;

export const failuresOf = (verdicts: readonly Verdict[]): FailedVerdict[] =>
  verdicts.filter((verdict): verdict is FailedVerdict => verdict.failure !== undefined);

/** Returns the name of the function whose missing body caused a failure, if that was the cause. */
export const unwrittenFunction = ({ failure }: FailedVerdict): string | undefined =>
  new RegExp(`([\\w.#]+) ${NOT_WRITTEN}`).exec(failure.problem)?.[1];

/** Only the first failure is described below the table, so a later one that ended the check is explained in it. */
export function tableOf(verdicts: readonly Verdict[]): string {
  const [first] = failuresOf(verdicts);
  const row = ({ outcome, claim, failure }: Verdict): string =>
    `${outcome === 'fail' ? 'FAIL' : outcome}  ${claim}${failure?.rule ? `: breaks ${failure.rule.name}` : ''}${failure?.isFatal && failure !== first?.failure ? `\n      ${failure.problem}` : ''}`;
  return verdicts.map(row).join('\n');
}

/** With `isWhole`, no step is left out. */
export function describeFailure({ claim, failure }: FailedVerdict, isWhole: boolean): string {
  const { rule, given, problem, thrownAt, steps = [], state = [], output = [] } = failure;
  const notable = steps.filter(({ isRoutine }, i) => !isRoutine || i === steps.length - 1);
  const shown = isWhole ? steps : notable.slice(-SUMMARY_STEPS);
  const section = (title: string, lines: readonly string[]): string[] =>
    lines.length === 0 ? [] : ['', title, ...lines.map((line) => `  ${line}`)];
  return [
    `Broken:  ${rule === undefined ? claim : [rule.name, rule.demand ?? []].flat().join(': ')}`,
    `Given:   ${rule === undefined ? given : `${claim}; ${given}`}`,
    `Problem: ${problem}`,
    ...(thrownAt === undefined ? [] : [`At:      ${thrownAt}`]),
    ...section(
      shown.length < steps.length ? 'The last steps:' : 'What happened:',
      shown.map(({ text }) => text),
    ),
    ...section('The state at that moment:', state),
    ...section('Your code printed, in this case:', output),
  ].join('\n');
}
