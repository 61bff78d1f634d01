// Checks that the calls of a run can be ordered, and finds the few that cannot.
import { type SequentialModel, type TimedOperation, checkLinearizable } from '../../../packages/sim/dist/checkers/linearizability.js';
import { show } from '../design/data.ts';
import { type Exchange, describeCall } from './clients.ts';
import type { Call } from './interface.ts';
import { nameOf } from './node.ts';
import { Violation } from './rules.ts';

/** The search is exponential in the number of calls whose outcome is unknown, so only a short history is explained. */
const MAX_EXPLAINED = 12;

/** The checker needs states that are strings. */
const stateOf = (value: string | null | undefined): string => (typeof value === 'string' ? `=${value}` : '');

function after(state: string, call: Call): string {
  if (call.kind === 'get' || (call.kind === 'cas' && state !== stateOf(call.expected))) return state;
  return call.kind === 'delete' ? '' : stateOf(call.value);
}

/** One key. */
const REGISTER: SequentialModel<string, Exchange> = {
  initial: '',
  step: (state, { call, result }) => (state === stateOf(result) ? after(state, call) : undefined),
  effect: (state, { call }) => after(state, call),
  isReadOnly: ({ call, result }) => after(stateOf(result), call) === stateOf(result),
};

/** Each of the `optional` calls may take effect at any time after its start, with any result, or never. */
function canOrder(calls: readonly Exchange[], optional: readonly Exchange[] = []): boolean {
  const timed = (op: Exchange, end = op.end): TimedOperation<Exchange> => ({ op, start: op.start, end });
  return (
    checkLinearizable(REGISTER, [...calls.map((each) => timed(each)), ...optional.map((each) => timed(each, Infinity))]) !==
    'not linearizable'
  );
}

/** Returns the calls on one key, if there is a key whose calls cannot be ordered. */
export function unorderedCalls(history: readonly Exchange[]): Exchange[] | undefined {
  const byKey = new Map<string, Exchange[]>();
  for (const each of history) byKey.set(each.call.key, [...(byKey.get(each.call.key) ?? []), each]);
  return [...byKey.values()].find((calls) => !canOrder(calls));
}

/** Names the rule that such calls break, and lists those that show it. */
export function explainOrder(calls: readonly Exchange[]): Violation {
  const key = show(calls[0]?.call.key);
  const repeated = calls.find((each) => each.call.kind !== 'get' && each.deliveries.length > 1 && canOrder(calls, [each, each]));
  if (repeated !== undefined)
    return new Violation(
      'Exactly Once',
      `these calls fit only if ${nameOf(repeated.call)} took effect more than once:${list(fewest(calls, repeated))}`,
    );
  return new Violation(
    'Linearizability',
    `no order of these calls explains their results, given that ${key} had no value at first:${list(fewest(calls))}`,
  );
}

/** Leaves out every call whose result and end make no difference, unless another call has seen its value. */
function fewest(calls: readonly Exchange[], ...kept: Exchange[]): readonly Exchange[] {
  if (calls.length > MAX_EXPLAINED) return calls;
  let needed = calls;
  for (const candidate of calls.toReversed()) {
    const rest = needed.filter((each) => each !== candidate);
    const others = calls.filter((each) => !rest.includes(each));
    if (!canOrder(rest, others)) needed = rest;
  }
  const isSeen = ({ call }: Exchange): boolean => 'value' in call && needed.some(({ result }) => result === call.value);
  return calls.filter((each) => needed.includes(each) || kept.includes(each) || isSeen(each));
}

/** Shows each call as a bar from its start to its response, so that those which overlap stand out. */
function list(calls: readonly Exchange[]): string {
  const times = calls.flatMap(({ start, end }) => (end === Infinity ? [start] : [start, end])).sort((a, b) => a - b);
  const row = ({ call, start, end, result }: Exchange): string => {
    const [from, to] = [2 * times.indexOf(start), 2 * (end === Infinity ? times.length : times.indexOf(end))];
    const bar = `${' '.repeat(from)}[${'-'.repeat(to - from - 1)}${end === Infinity ? '>' : ']'}`.padEnd(2 * times.length + 1);
    return `\n  ${bar} ${describeCall(call)} ${end === Infinity ? 'has no response yet' : `returned ${show(result)}`}`;
  };
  return calls.map(row).join('');
}
