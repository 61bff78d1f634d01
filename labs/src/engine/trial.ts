// Runs one case, and turns a failure into a short history with its I/O.
import type { Story } from '../checks/property.ts';
import { Violation } from './rules.ts';
import { Run, type Subject, type Told } from './run.ts';
import { shrink } from './shrink.ts';
import { count, wrapped } from './steps.ts';

/** Plays steps on a run, and may check bounds between them. */
export type Script = (run: Run) => Promise<void>;

/** Of a longer history, the summary has only the steps that concern the key, and the last ones. */
const WHOLE_HISTORY_STEPS = 20;
const [KEY_STEPS, LAST_STEPS] = [6, 4];
const SHOWN_FILES = 30;

/** Returns the violation that ends the script, if there is one. */
export async function violationOf(run: Run, script: Script): Promise<Violation | undefined> {
  try {
    await script(run);
    return undefined;
  } catch (error) {
    if (error instanceof Violation) return error;
    throw error;
  }
}

/** Throws the violation, if there is one, after it has told the shortest history that it found for it. */
export async function checkTrial(subject: Subject, script: Script, story: Story): Promise<void> {
  const first = new Run(subject);
  const violation = await violationOf(first, script);
  if (violation === undefined) return;
  const failed = first.branch ?? first;
  if (violation.evidence !== undefined) {
    for (const line of violation.evidence) story.tell(line);
    if (failed.steps.length > 0) story.state = () => filesOf(failed);
    throw violation;
  }
  // The shorter history may break another rule. For example, a wrong merge is no matter of durability if it shows
  // without the crash.
  const steps = await shrink(failed.steps, violation.key, async (candidate) => {
    const run = new Run(subject);
    const fails = (await violationOf(run, () => run.playAll(candidate))) !== undefined;
    return { failing: fails ? run.steps : undefined, work: run.work };
  });
  const history: Told[] = [];
  const last = new Run(subject, history);
  const shrunk = await violationOf(last, () => last.playAll(steps));
  if (shrunk === undefined) {
    story.tell('The same steps did not fail again. Look for state outside the engine, Math.random, or a real clock.');
    throw violation;
  }
  tellHistory(history, shrunk.key, story);
  story.state = () => filesOf(last);
  throw shrunk;
}

function tellHistory(history: readonly Told[], key: string | undefined, story: Story): void {
  const ofKey = history.filter(({ step }) => 'key' in step && step.key === key);
  const summary = new Set(history.length <= WHOLE_HISTORY_STEPS ? history : [...ofKey.slice(-KEY_STEPS), ...history.slice(-LAST_STEPS)]);
  if (summary.size < history.length)
    story.tell(`(Of ${count(history.length)} steps, the summary has the last ones and those with the same key. --seed shows all.)`);
  for (const told of history) for (const line of told.lines) story.tell(line, !summary.has(told));
}

function filesOf({ disk }: Run): string[] {
  const files = disk.sizes.map(([name, size]) => `${name} (${size} B)`);
  if (files.length > SHOWN_FILES) files.splice(SHOWN_FILES / 2, files.length - SHOWN_FILES, `${files.length - SHOWN_FILES} more`);
  return files.length === 0 ? ['The disk has no files.'] : wrapped(files.with(0, `The disk has ${files[0]}`));
}
