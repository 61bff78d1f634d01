// Checks that each key is a linearizable register. This checker looks only at values and ignores revisions, so it is
// independent of the revision order checker and the two cannot share a mistake.
import type { HistoryEntry } from '../history.ts';
import { Violation } from '../violation.ts';
import { type SequentialModel, type TimedOperation, checkLinearizable } from './linearizability.ts';

/** The state of a register whose key does not exist. */
export const ABSENT = '\u0000';

export interface RegisterOperation {
  /**
   * The value that the result shows the register held, or undefined if it does not show one. `observedAny` means that
   * the result shows that some value was present.
   */
  readonly observed: string | undefined;
  readonly observedAny: boolean;
  /** For a compare-and-swap, the expected value. */
  readonly guard: string | undefined;
  /** Whether the result shows that the comparison failed. */
  readonly failed: boolean;
  readonly writes: string | undefined;
}

/** `step` returns the next value of the register, or undefined if the operation's result is impossible with the value `state`. */
export const registerModel: SequentialModel<string, RegisterOperation> = {
  initial: ABSENT,
  step(state, { observed, observedAny, guard, failed, writes }) {
    if (observed !== undefined && observed !== state) return undefined;
    if (observedAny && state === ABSENT) return undefined;
    // A comparison must fail exactly if the register differs from the expected value.
    if (guard !== undefined && (guard === state) === failed) return undefined;
    return failed ? state : (writes ?? state);
  },
  isReadOnly: ({ failed, writes }) => failed || writes === undefined,
  effect: (state, { guard, writes }) => (guard !== undefined && guard !== state ? state : (writes ?? state)),
};

/**
 * Throws a Violation if any register's history is not linearizable. Returns the number of keys, how many of them
 * were undecided, and the number of answered operations on the others.
 */
export function checkRegisters(
  operations: readonly HistoryEntry[],
  isRegister: (key: string) => boolean = (key) => key.startsWith('r'),
): { readonly keys: number; readonly undecided: number; readonly judged: number } {
  const byKey = new Map<string, TimedOperation<RegisterOperation>[]>();
  for (const entry of operations) {
    const key = keyOf(entry, isRegister);
    const timed = key === undefined ? undefined : timedOf(entry);
    if (key === undefined || timed === undefined) continue;
    const list = byKey.get(key) ?? [];
    byKey.set(key, list);
    list.push(timed);
  }
  let [undecided, judged] = [0, 0];
  for (const [key, list] of byKey) {
    const verdict = checkLinearizable(registerModel, withoutUnobservedWrites(list));
    if (verdict === 'undecided') undecided++;
    else judged += list.filter(({ end }) => end !== Infinity).length;
    if (verdict === 'not linearizable')
      throw new Violation('linearizability', `the history of ${key} is not linearizable (${list.length} operations)`);
  }
  return { keys: byKey.size, undecided, judged };
}

/** Returns the register key that an operation accesses, or undefined unless it accesses exactly one register. */
function keyOf({ operation }: HistoryEntry, isRegister: (key: string) => boolean): string | undefined {
  const steps = operation.kind === 'step' ? [operation.step] : [...operation.success, ...operation.failure];
  const [first] = steps;
  return first !== undefined &&
    isRegister(first.key) &&
    steps.every(({ key, ...step }) => key === first.key && !('end' in step && step.end !== undefined))
    ? first.key
    : undefined;
}

/**
 * Converts a history entry to what it has observed and written. An indeterminate write gets no end, because it may take effect at
 * any later time. Returns undefined for operations that do not constrain the history: reads without a response, serializable
 * reads, and definite failures.
 */
function timedOf({ operation, outcome, startOrder, endOrder }: HistoryEntry): TimedOperation<RegisterOperation> | undefined {
  if (outcome?.kind === 'refused') return undefined;
  const result = outcome?.kind === 'answered' ? outcome.answer : undefined;
  const start = startOrder;
  const end = result ? endOrder : Infinity;
  const firstStep = result?.steps[0];
  const noop = { observed: undefined, observedAny: false, guard: undefined, failed: false, writes: undefined };
  const seen = firstStep?.kind === 'range' ? (firstStep.keys[0]?.value ?? ABSENT) : undefined;
  // A transaction on a register is a compare-and-swap: a put if the guard holds, and otherwise a get.
  if (operation.kind === 'txn') {
    const [put] = operation.success;
    const guard = operation.guards[0]?.value ?? ABSENT;
    const failed = result?.succeeded === false;
    const observed = failed ? seen : firstStep?.kind === 'put' && firstStep.previous ? firstStep.previous.value : undefined;
    return { start, end, op: { ...noop, guard, failed, observed, writes: put?.kind === 'put' ? put.value : undefined } };
  }
  const { step, serializable } = operation;
  if (step.kind === 'range') return result && !serializable ? { start, end, op: { ...noop, observed: seen } } : undefined;
  if (step.kind === 'put') {
    const observed = firstStep?.kind === 'put' && step.wantsPrevious ? (firstStep.previous?.value ?? ABSENT) : undefined;
    return { start, end, op: { ...noop, observed, writes: step.value } };
  }
  const deleted = firstStep?.kind === 'delete' ? firstStep : undefined;
  const observed = deleted?.deleted === 0 ? ABSENT : deleted?.previous[0]?.value;
  return { start, end, op: { ...noop, observed, observedAny: deleted?.deleted === 1, writes: ABSENT } };
}

/**
 * Removes indeterminate writes whose value was never observed, which shrinks the search. Values are unique, so such a
 * write can be assumed not to have happened. Nothing is removed if any operation observed that a value was present
 * without seeing which.
 */
function withoutUnobservedWrites(operations: readonly TimedOperation<RegisterOperation>[]): readonly TimedOperation<RegisterOperation>[] {
  if (operations.some(({ op: { observedAny, observed } }) => observedAny && observed === undefined)) return operations;
  const seen = new Set(operations.flatMap(({ op: { observed, guard } }) => [observed, guard]));
  return operations.filter(({ end, op: { writes } }) => end !== Infinity || writes === undefined || writes === ABSENT || seen.has(writes));
}
