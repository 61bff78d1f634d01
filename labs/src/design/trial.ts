// Runs one case, and turns a failure into a short history.
//
// A case is a disturbed part, from the adversary or a plot, and then a script on a fair network. If safety breaks, the
// steps of both parts are shrunk together. If the script does not reach its goal, only the disturbed part is shrunk,
// and the script runs after each attempt, because a cluster whose messages are removed would always fail to make
// progress.
import { seededRandom } from '@distrokv/base';
import type { Story } from '../checks/property.ts';
import { Adversary, type Powers } from './adversary.ts';
import { Cluster, LONGEST_TIMER_TICKS, type Line, type Node, type Setup, type Step } from './cluster.ts';
import { show } from './data.ts';
import { Director } from './director.ts';
import { Network } from './network.ts';
import type { Plot } from './plots.ts';
import { type Rule, Violation } from './safety.ts';

export interface Trial extends Setup {
  /** The disturbed part is a random search with these powers, or a plot, or empty. */
  readonly powers?: Powers | undefined;
  readonly plot?: Plot | undefined;
  readonly script?: ((network: Network) => void) | undefined;
}

export interface Outcome {
  readonly cluster: Cluster;
  readonly violation: Violation | undefined;
  /** The number of recorded steps before the script began. */
  readonly disturbed: number;
}

/** The rules that a script checks. */
const GOALS: ReadonlySet<Rule> = new Set(['Progress', 'Stable Leader', 'Bounded Traffic', 'Bounded State']);
/** Shrinking ends after this many calls to members, so that its result does not depend on the machine. */
const SHRINK_CALLS = 400_000;
/** Of a script's steps, the history keeps this many from the start and from the end. */
const [SCRIPT_HEAD, SCRIPT_TAIL] = [300, 8];
const SCRIPT_SUMMARY = 20;

/** With `steps`, they are the disturbed part. */
export function runTrial(trial: Trial, steps?: readonly Step[], history?: Line[]): Outcome {
  const cluster = new Cluster(trial, history);
  let disturbed = Infinity;
  try {
    cluster.start();
    if (steps !== undefined) for (const step of steps) cluster.run(step);
    else if (trial.powers !== undefined) new Adversary(cluster, seededRandom(-trial.seed), trial.powers).run();
    else trial.plot?.(new Director(cluster), ...(cluster.nodes as [Node, Node, Node, Node, Node]));
    disturbed = cluster.record.length;
    trial.script?.(new Network(cluster, trial.seed));
    return { cluster, violation: undefined, disturbed };
  } catch (error) {
    if (error instanceof Violation) return { cluster, violation: error, disturbed };
    throw error;
  }
}

/** Throws the violation, if there is one, after it has told the shortest history that it found for it. */
export function checkTrial(whole: Trial, story: Story): void {
  const first = runTrial(whole);
  if (first.violation === undefined) return;
  const needsScript = GOALS.has(first.violation.rule) && first.disturbed < Infinity;
  const trial = needsScript ? whole : { ...whole, script: undefined };
  const steps = shrink(trial, withTimers(first.cluster.record.slice(0, needsScript ? first.disturbed : Infinity)), first.violation.rule);
  const history: Line[] = [];
  const { cluster, violation } = runTrial(trial, steps, history);
  if (violation === undefined) {
    story.tell('The same steps did not fail again. Look for state outside the member, Math.random, or a real clock.');
    throw first.violation;
  }
  const scriptAt = needsScript ? trial.size + steps.length : history.length;
  story.tell(`A cluster of ${trial.size} starts.`);
  for (const { text, isRoutine } of history.slice(0, scriptAt)) if (!isRoutine || !text.endsWith(' starts')) story.tell(text);
  tellScript(history.slice(scriptAt), story);
  story.state = () =>
    cluster.nodes.map(
      ({ id, term, isLeader, applied, saved }) =>
        `n${id}: ${isLeader ? 'leader of ' : ''}term ${Math.max(0, term)}, applied ${applied}${saved === undefined ? '' : `, saved ${show(saved)}`}`,
    );
  throw violation;
}

/** A script cannot be shrunk. Its summary has the last faults and changes of state, and then the last messages. */
function tellScript(history: readonly Line[], story: Story): void {
  const lines = history.filter(({ text, isRoutine }) => !isRoutine || !text.includes(' ms pass on '));
  const summary = new Set([lines[0], ...lines.filter(({ isRoutine }) => !isRoutine).slice(-SCRIPT_SUMMARY), ...lines.slice(-SCRIPT_TAIL)]);
  for (const [i, line] of lines.entries()) {
    const isShown = summary.has(line);
    if (isShown || i < SCRIPT_HEAD) story.tell(line.text.replace(/^\d+ ms pass on/, 'a timer expires on'), !isShown);
    if (i === 0 && summary.size < lines.length) story.tell('(Some of the steps from here on are left out.)');
  }
}

/**
 * Joins the consecutive ticks of each member. Ticks that end in an effect become "until the next timer expires", which
 * still means the same after other steps are removed.
 */
function withTimers(record: readonly Step[]): Step[] {
  const steps: Step[] = [];
  const quiet = new Map<number, { readonly step: Step; readonly ticks: number }>();
  for (const step of record) {
    const before = quiet.get(step.member);
    quiet.delete(step.member);
    if (step.action.kind === 'time') {
      const ticks = step.action.ticks + (before?.ticks ?? 0);
      if (step.isQuiet) quiet.set(step.member, { step, ticks });
      else steps.push({ ...step, action: { kind: 'time', ticks: Math.max(ticks, LONGEST_TIMER_TICKS) } });
    } else {
      if (before !== undefined) steps.push({ ...before.step, action: { kind: 'time', ticks: before.ticks } });
      steps.push(step);
    }
  }
  return [...steps, ...[...quiet.values()].map(({ step, ticks }): Step => ({ ...step, action: { kind: 'time', ticks } }))];
}

/** Removes ever smaller runs of steps for as long as the same rule breaks. */
function shrink(trial: Trial, all: readonly Step[], rule: Rule): readonly Step[] {
  let [steps, calls] = [all, 0];
  const accept = (candidate: readonly Step[]): boolean => {
    const { cluster, violation, disturbed } = runTrial(trial, candidate);
    calls += cluster.calls;
    if (violation?.rule !== rule || (trial.script !== undefined && disturbed === Infinity)) return false;
    steps = cluster.record.slice(0, disturbed);
    return true;
  };
  if (accept([])) return steps;
  for (let before = Infinity; steps.length < before;) {
    before = steps.length;
    for (let size = Math.ceil(before / 2); size >= 1; size = size > 6 ? Math.ceil(size / 2) : size - 1) {
      for (let end = steps.length; end > 0 && calls < SHRINK_CALLS; end = Math.min(steps.length, end - (size > 6 ? size : 1)))
        accept(steps.toSpliced(Math.max(0, end - size), Math.min(size, end)));
    }
  }
  return steps;
}
