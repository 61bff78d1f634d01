// Shrinks a history that fails: it removes steps and crashes, and simplifies those that remain.
//
// An engine flushes after some number of bytes, so removing steps moves its flushes and hides most failures. Where that
// happens, one put of the same size takes the place of the steps.
import { type Crash, PLAIN_CRASH, SCAN_ALL, type Step, isRead, sizeOf } from './steps.ts';
import { MAX_LENGTH, isUnusual } from './workload.ts';

/** Plays the steps, and returns those up to the failure, if there is one. */
export type Attempt = (steps: readonly Step[]) => Promise<{ readonly failing: readonly Step[] | undefined; readonly work: number }>;

/** Shrinking ends after this much work, so that its result does not depend on the machine. */
const SHRINK_WORK = 150e6;
/** The work that is then left for making keys and values plain. */
const PLAIN_WORK = 30e6;
const LONG_HISTORY = 30;

/** `key` is the one that was read wrongly, if any. */
export async function shrink(all: readonly Step[], key: string | undefined, attempt: Attempt): Promise<readonly Step[]> {
  let [steps, work] = [all, 0];
  const accept = async (candidate: readonly Step[]): Promise<boolean> => {
    if (work > SHRINK_WORK) return false;
    const outcome = await attempt(candidate);
    work += outcome.work;
    steps = outcome.failing ?? steps;
    return outcome.failing !== undefined;
  };
  // The first step opens the engine, and the last one fails, so both stay.
  const removeRuns = async (size: number): Promise<void> => {
    for (let end = steps.length - 1; end > 1 && work <= SHRINK_WORK; end = Math.min(steps.length - 1, end - size)) {
      const start = Math.max(1, end - size);
      const filler = fillerFor(steps.slice(start, end));
      if (!(await accept(steps.toSpliced(start, end - start))) && filler !== undefined)
        await accept(steps.toSpliced(start, end - start, filler));
    }
  };

  await accept([...steps.map((step) => ({ ...step, crash: undefined })), SCAN_ALL]);
  // A wrong result may be read long after its cause. This ends the history at the write that spoils the key.
  if (key !== undefined) await accept(steps.flatMap((step) => (isRead(step) ? [step] : [step, { kind: 'get', key }])));
  await accept(steps.filter((step, i) => !isRead(step) || step.crash !== undefined || i === steps.length - 1));
  for (const length of [MAX_LENGTH, MAX_LENGTH / 4]) if (steps.length > LONG_HISTORY) await accept(coarser(steps, key, length));
  for (let before: readonly Step[] = []; steps !== before && work <= SHRINK_WORK;) {
    before = steps;
    for (let size = Math.ceil(steps.length / 2); size >= 1; size = size > 3 ? Math.ceil(size / 2) : size - 1) await removeRuns(size);
    for (let i = 0; i < steps.length && work <= SHRINK_WORK; i++)
      for (const simpler of simplerThan(steps[i] as Step)) if (await accept(steps.toSpliced(i, 1, ...simpler))) break;
  }
  // A reader takes a key such as `__proto__` for the cause, so it stays only if the failure needs it.
  work = Math.min(work, SHRINK_WORK - PLAIN_WORK);
  if (keysOf(steps).some(isUnusual)) await accept(withPlainKeys(steps, keysOf(steps)));
  for (const each of keysOf(steps).filter(isUnusual)) await accept(withPlainKeys(steps, [each]));
  for (let i = 0; i < steps.length; i++) {
    const step = steps[i];
    if (step?.kind === 'put' && isUnusual(step.value)) await accept(steps.with(i, { ...step, value: `w${i}` }));
  }
  return steps;
}

const keysOf = (steps: readonly Step[]): string[] => [...new Set(steps.flatMap((step) => ('key' in step ? [step.key] : [])))].sort();

/** Gives `keys` new names, which are in the same order. */
function withPlainKeys(steps: readonly Step[], keys: readonly string[]): Step[] {
  const all = keysOf(steps);
  const taken = all.filter((key) => !keys.includes(key));
  const names = [...'abcdefghijklmnopqrstuvwxyz'.split(''), ...all.map((_, i) => `z${100 + i}`)].filter((name) => !taken.includes(name));
  const plain = (key: string): string => names[keys.indexOf(key)] ?? key;
  return steps.map((step) => {
    if (step.kind !== 'scan') return 'key' in step ? { ...step, key: plain(step.key) } : step;
    return { ...step, start: step.start && plain(step.start), end: step.end && plain(step.end) };
  });
}

/** An engine need not take a longer value, so a failure with one would prove nothing. */
const dots = (length: number): string => '.'.repeat(Math.min(MAX_LENGTH, length));

const lengthOf = (steps: readonly Step[]): number => steps.reduce((sum, step) => sum + (step.kind === 'put' ? sizeOf(step) : 0), 0);

/** Joins the writes of other keys than `key` into puts of about `length`. It takes one attempt, however long the history is. */
function coarser(steps: readonly Step[], key: string | undefined, length: number): Step[] {
  const result: Step[] = [];
  let pending: (Step & { key: string })[] = [];
  for (const [i, step] of steps.entries()) {
    const isOther = 'key' in step && step.key !== key && step.crash === undefined && i < steps.length - 1;
    if (isOther) pending.push(step);
    if (isOther && lengthOf(pending) < length) continue;
    if (pending[0] !== undefined) result.push({ kind: 'put', key: pending[0].key, value: dots(lengthOf(pending)) });
    if (!isOther) result.push(step);
    pending = [];
  }
  return result;
}

function fillerFor(steps: readonly Step[]): Step | undefined {
  const length = lengthOf(steps);
  if (steps.length < 2 || length < 100) return undefined;
  return { kind: 'put', key: 'filler', value: dots(length) };
}

/** Yields replacements for a step. Each is simpler in a way that cannot be undone, so shrinking comes to an end. */
function* simplerThan(step: Step): Generator<Step[]> {
  if (step.crash !== undefined) {
    yield [{ ...step, crash: undefined }];
    yield [{ ...step, crash: undefined }, SCAN_ALL];
    for (const crash of simplerCrashes(step.crash)) yield [{ ...step, crash }];
  }
  // A key that a short scan leaves out may turn up later in a full one, which points at another mistake.
  if (step.kind === 'scan' && (step.limit !== undefined || step.end !== undefined)) yield [{ ...SCAN_ALL, crash: step.crash }];
  if (step.kind === 'put' && step.value.length > 12) yield [{ ...step, value: step.value.slice(0, 4) }];
}

function* simplerCrashes(crash: Crash): Generator<Crash> {
  const { moment, damage, again } = crash;
  if (again !== undefined) yield { ...crash, again: again.again };
  if (moment !== PLAIN_CRASH.moment) yield { ...crash, moment: PLAIN_CRASH.moment };
  for (const part of ['files', 'names'] as const) {
    if (damage[part] === 'lost') continue;
    yield { ...crash, damage: { ...damage, [part]: 'lost' } };
    if (damage[part] !== 'kept') yield { ...crash, damage: { ...damage, [part]: 'kept' } };
  }
  if (again !== undefined) for (const simpler of simplerCrashes(again)) yield { ...crash, again: simpler };
}
