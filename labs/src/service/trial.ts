// Runs one plan, and turns a failure into a short history.
import type { Story } from '../checks/property.ts';
import { show } from '../design/data.ts';
import { shrink } from '../design/shrink.ts';
import type { Exchange } from './clients.ts';
import { Journal } from './journal.ts';
import { sorted } from './memory-store.ts';
import { explainOrder, unorderedCalls } from './ordering.ts';
import { type Rule, Violation } from './rules.ts';
import { DEADLINE_MS, Run, type RunOptions, type Step } from './steps.ts';

export interface Trial extends Omit<RunOptions, 'deadlineMs'> {
  readonly steps: readonly Step[];
}

export interface Outcome {
  readonly run: Run;
  /** A broken rule, or the calls on one key that cannot be ordered. */
  readonly failure: Violation | Exchange[] | undefined;
  /** The steps up to the failure. */
  readonly steps: readonly Step[];
}

/** Shrinking can afford many more attempts if it gives up early on a call. */
const IMPATIENT_MS = 4500;
/** These rules are about a whole plan, so a part of it proves nothing, and its events explain little. */
const MEASURED: ReadonlySet<Rule | undefined> = new Set(['Data in the Store', 'Bounded State'] as const);
const [MEASURED_LINES, MAX_LINES] = [8, 80];

/** Both rules of ordering count as one, so that shrinking can find that a failure needs no retry. */
const classOf = ({ failure }: Outcome): Rule | undefined =>
  failure instanceof Violation && failure.rule !== 'Exactly Once' ? failure.rule : failure && 'Linearizability';

export function runTrial(trial: Trial, deadlineMs: number = DEADLINE_MS, journal?: Journal): Outcome {
  const run = new Run({ ...trial, deadlineMs }, journal);
  let count = 0;
  try {
    run.start();
    for (const step of trial.steps) {
      count++;
      run.step(step);
    }
    return { run, failure: unorderedCalls(run.clients.history), steps: trial.steps };
  } catch (error) {
    if (!(error instanceof Violation)) throw error;
    return { run, failure: error, steps: trial.steps.slice(0, count) };
  }
}

/** Throws the violation, if there is one, after it has told the shortest history that it found for it. */
export function checkTrial(trial: Trial, story: Story): void {
  const first = runTrial(trial);
  const rule = classOf(first);
  if (rule === undefined) return;
  const shorter = MEASURED.has(rule)
    ? first.steps
    : shrink(first.steps, (steps) => {
        const outcome = runTrial({ ...trial, steps }, IMPATIENT_MS);
        return { calls: outcome.run.cluster.calls, kept: classOf(outcome) === rule ? outcome.steps : undefined };
      });
  // In its impatience, shrinking may have taken a slow run for a stall.
  for (const steps of [shorter, first.steps]) {
    const journal = new Journal();
    const outcome = runTrial({ ...trial, steps }, DEADLINE_MS, journal);
    if (outcome.failure === undefined || classOf(outcome) !== rule) continue;
    tell(outcome.run, journal.lines(), MEASURED.has(rule) ? MEASURED_LINES : MAX_LINES, story);
    if (rule === 'Linearizability' && steps === shorter && steps.some(({ kind }) => kind === 'crash'))
      story.tell('(A crash is part of this. Compare what the store held at the restart with the point from which Raft applied again.)');
    throw outcome.failure instanceof Violation ? outcome.failure : explainOrder(outcome.failure);
  }
  throw new Violation(
    'Determinism',
    'the same steps failed only once; look for a variable outside the service, Math.random, or a real clock',
  );
}

function tell({ cluster }: Run, lines: readonly string[], limit: number, story: Story): void {
  if (lines.length > limit) story.tell(`(Only the last ${limit} of ${lines.length} events are shown, unless you give --seed.)`);
  for (const [i, line] of lines.entries()) story.tell(line, i < lines.length - limit);
  story.state = () =>
    cluster.nodes.map(
      ({ id, isLeader, term, applied, pairs }) =>
        `n${id}: ${isLeader ? 'leader of ' : ''}term ${term}, applied ${applied}, store ${show(new Map(sorted(pairs)))}`,
    );
}

/** Runs the same steps twice. The second time, an unrelated cluster runs between them. */
export function checkIsolation(trial: Trial, unrelated: Trial, story: Story): void {
  const [alone, beside] = [new Journal(), new Journal()];
  runTrial(trial, IMPATIENT_MS, alone);
  const [run, other] = [new Run({ ...trial, deadlineMs: IMPATIENT_MS }, beside), new Run({ ...unrelated, deadlineMs: IMPATIENT_MS })];
  // The later properties report violations, with a better history.
  const survives = (work: () => void): boolean => {
    try {
      work();
      return true;
    } catch (error) {
      if (error instanceof Violation) return false;
      throw error;
    }
  };
  survives(() => {
    run.start();
    let isRunning = survives(() => other.start());
    for (const [i, step] of trial.steps.entries()) {
      isRunning &&= survives(() => other.step(unrelated.steps[i] ?? step));
      run.step(step);
    }
  });
  const [first, second] = [alone.lines(), beside.lines()];
  const at = first.findIndex((line, i) => line !== second[i]);
  if (at < 0) return;
  for (const line of first.slice(Math.max(0, at - 5), at)) story.tell(line);
  story.tell(`in the first run:  ${first[at]}`);
  story.tell(`in the second run: ${second[at] ?? 'the run had ended'}`);
  throw new Violation(
    'Determinism',
    'the same steps had different effects; look for a variable outside the service, Math.random, or a real clock',
  );
}
