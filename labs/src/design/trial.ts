// Runs one case, and turns a failure into a short history.
//
// A case is a disturbed part, from the adversary or a plot, and then a script on a fair network. If safety breaks, the
// steps of both parts are shrunk together. If the script does not reach its goal, only the disturbed part is shrunk,
// and the script runs after each attempt, because a cluster whose messages are removed would always fail to make
// progress. The short history then gets a diagnosis, which may find a rule that broke earlier.
import { seededRandom } from '@distrokv/base';
import type { Story } from '../checks/property.ts';
import { Adversary, type Powers } from './adversary.ts';
import { Cluster, LONGEST_TIMER_TICKS, type Node, type Setup, type Step } from './cluster.ts';
import { show } from './data.ts';
import { type Diagnosis, diagnose, findingAt } from './diagnosis.ts';
import { Director } from './director.ts';
import type { Line } from './line.ts';
import { Network, type Patience } from './network.ts';
import type { Plot } from './plots.ts';
import { type Rule, Violation } from './safety.ts';
import { type Attempt, shrink } from './shrink.ts';
import { Timeline } from './timeline.ts';

export interface Trial extends Setup {
  /** The disturbed part is a random search with these powers, or a plot, or empty. */
  readonly powers?: Powers | undefined;
  readonly plot?: Plot | undefined;
  readonly script?: ((network: Network) => void) | undefined;
  readonly patience?: Patience;
}

export interface Outcome {
  readonly cluster: Cluster;
  readonly violation: Violation | undefined;
  /** The number of recorded steps before the script began. */
  readonly disturbed: number;
}

/** The rules that a script checks. */
const GOALS: ReadonlySet<Rule> = new Set(['Progress', 'Timers', 'Stable Leader', 'Bounded Traffic', 'Bounded State']);
const STALLS: ReadonlySet<Rule> = new Set(['Progress', 'Bounded Traffic']);
/** Shrinking can afford many more attempts if it gives up early on a cluster that stalls. */
const IMPATIENT: Patience = { deadlineMs: 5000, maxMessages: 2000 };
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
    trial.script?.(new Network(cluster, trial.seed, trial.patience));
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
  const all = withTimers(first.cluster.record.slice(0, needsScript ? first.disturbed : Infinity));
  const short = explain(trial, shrink(all, withSymptom(trial, first.violation.rule)));
  // Shrinking can remove the commands that probes need, and in its impatience can take a slow run for a stall.
  const long = short?.diagnosis.at === undefined ? explain(trial, all) : undefined;
  const best = long?.isCause ? long : (short ?? long);
  if (best !== undefined) tell(best, story);
  story.tell('The same steps did not fail again. Look for state outside the member, Math.random, or a real clock.');
  throw first.violation;
}

interface Explanation {
  readonly trial: Trial;
  readonly steps: readonly Step[];
  readonly symptom: Violation;
  readonly diagnosis: Diagnosis;
  /** Whether the steps were shrunk to those that break an earlier rule than the symptom's. */
  readonly isCause: boolean;
}

function explain(trial: Trial, steps: readonly Step[]): Explanation | undefined {
  const { cluster, violation: symptom } = runTrial(trial, steps);
  if (symptom === undefined) return undefined;
  const diagnosis = diagnose(new Timeline(trial, cluster.record), symptom);
  const plain = { trial, steps, symptom, diagnosis, isCause: false };
  if (diagnosis.at === undefined) return plain;
  const bare = { ...trial, script: undefined };
  const attempt = withFinding(bare, diagnosis.violation.rule);
  const { kept } = attempt(withTimers(cluster.record.slice(0, diagnosis.at + 1)));
  if (kept === undefined) return plain;
  const cause = shrink(kept, attempt);
  const again = diagnose(new Timeline(bare, cause), symptom);
  return again.at === undefined ? plain : { trial: bare, steps: cause, symptom, diagnosis: again, isCause: true };
}

function tell({ trial, steps, diagnosis, symptom }: Explanation, story: Story): never {
  const { violation, at = Infinity, logs } = diagnosis;
  const history: Line[] = [];
  const { cluster } = runTrial(trial, steps, history);
  for (const line of history) if (logs.has(line.at ?? -1)) line.effects.push(`log ${logs.get(line.at ?? -1)}`);
  history.length = history.findIndex((line) => line.at === at) + 1 || history.length;
  const scriptAt = history.findIndex(({ kind }) => kind === 'note');
  const script = scriptAt < 0 ? [] : history.splice(scriptAt);
  story.tell(`A cluster of ${trial.size} starts.`);
  tellSteps(
    history.filter(({ kind, isRoutine }) => !isRoutine || kind !== 'start'),
    cluster.record,
    story,
  );
  tellScript(script, diagnosis, story);
  if (violation.rule !== symptom.rule) story.tell(`(In a longer run, this led to a failure of ${symptom.message}.)`);
  // The last run ends where the history does, so that the state and the output of the reader's code do too.
  const { nodes } = at === Infinity ? cluster : runTrial({ ...trial, script: undefined }, cluster.record.slice(0, at + 1)).cluster;
  story.state = () =>
    nodes.map(
      ({ id, term, isLeader, applied, saved }) =>
        `n${id}: ${isLeader ? 'leader of ' : ''}term ${Math.max(0, term)}, applied ${applied}${saved === undefined ? '' : `, saved ${show(saved)}`}`,
    );
  throw violation;
}

/** Of many proposals in a row to one member, the summary has only the first and the last few. */
function tellSteps(lines: readonly Line[], record: readonly Step[], story: Story): void {
  const proposers = lines.map(({ at = -1 }) => (record[at]?.action.kind === 'propose' ? record[at].member : undefined));
  const isFolded = proposers.map((id, i) => id !== undefined && [-3, -2, -1, 1, 2, 3].every((offset) => proposers[i + offset] === id));
  for (const [i, { text }] of lines.entries()) {
    if (isFolded[i] && !isFolded[i - 1]) story.tell('(More commands follow.)');
    story.tell(text, isFolded[i]);
  }
}

/** A script cannot be shrunk. Its summary has the last faults and changes of state, and then the last messages. */
function tellScript(history: readonly Line[], { link }: Diagnosis, story: Story): void {
  const lines = history.filter(({ kind, isRoutine }) => !isRoutine || kind !== 'time');
  const summary = new Set([lines[0], ...lines.filter(({ isRoutine }) => !isRoutine).slice(-SCRIPT_SUMMARY), ...lines.slice(-SCRIPT_TAIL)]);
  const onLink = ({ at = 0, members }: Line): boolean =>
    link !== undefined && at > link.since && link.members.every((id) => members.includes(id));
  for (const line of lines.filter(onLink).slice(0, SCRIPT_TAIL)) summary.add(line);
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

function withSymptom(trial: Trial, rule: Rule): Attempt<Step> {
  const isStall = STALLS.has(rule);
  return (steps) => {
    const { cluster, violation, disturbed } = runTrial(isStall ? { ...trial, patience: IMPATIENT } : trial, steps);
    const isSame = violation !== undefined && (violation.rule === rule || (isStall && STALLS.has(violation.rule)));
    const fails = isSame && (trial.script === undefined || disturbed < Infinity);
    return { calls: cluster.calls, kept: fails ? cluster.record.slice(0, disturbed) : undefined };
  };
}

function withFinding(trial: Trial, rule: Rule): Attempt<Step> {
  return (steps) => {
    const timeline = new Timeline(trial, steps);
    const last = timeline.moments.at(-1);
    const fails = last !== undefined && findingAt(timeline, last)?.violation.rule === rule;
    return { calls: timeline.calls + timeline.cluster.calls, kept: fails ? timeline.cluster.record.slice(0, last.at + 1) : undefined };
  };
}
