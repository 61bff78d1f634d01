// The sweep of features in pairs. A feature that is right when it is tested alone can still break a call that nobody has
// tried with it, so every subject (`subjects.ts`) runs with sets of features (`features.ts`).
//
// The oracle is the call itself: with any features, and in any way, it must do what it does connected and without them.
// A *way* is connected, embedded or on etcd, and the *plain cell* is that run without features.
// `mayReject` has the documented exceptions, and `pair-cell.ts` checks what must hold in every cell.
import { hashOf } from '../../random-choice.ts';
import { FEATURE_NAMES, type FeatureName } from './features.ts';
import { type Outcome, type PairCell, type PairReport, runPairCell } from './pair-cell.ts';
import { type Subject, WAYS, type Way } from './subjects.ts';

export interface Combination {
  readonly way: Way;
  readonly features: readonly FeatureName[];
}

export interface PairResult extends Combination, PairReport {
  readonly name: string;
  readonly subject: Subject;
}

const OUTAGES: readonly FeatureName[] = ['no quorum', 'a crash'];
/** The features under which the cluster stays available. */
const STEADY = FEATURE_NAMES.filter((name) => !OUTAGES.includes(name));

/** Few cells in which a call still meets every feature, and runs in every way. */
export const COVERING: readonly Combination[] = [
  { way: 'connected', features: STEADY },
  { way: 'connected', features: [...STEADY, 'no quorum'] },
  { way: 'connected', features: [...STEADY, 'a crash'] },
  { way: 'embedded', features: [...STEADY, 'a crash'] },
];

/** In each way: no feature, each one alone, each two of them, and those of `COVERING`, in case that one hides another. */
export const ALL_COMBINATIONS: readonly Combination[] = WAYS.flatMap((way) =>
  [
    ...FEATURE_NAMES.flatMap((first, i) => [[first], ...FEATURE_NAMES.slice(i + 1).map((second) => [first, second])]),
    ...[[], ['no quorum'], ['a crash'], OUTAGES].map((outages) => [...STEADY, ...(outages as FeatureName[])]),
    ...(way === 'connected' ? [] : [[]]),
  ].map((features) => ({ way, features })),
);

export function cellName({ name }: Subject, { way, features }: Combination): string {
  return `${name}, ${way}, with ${features.join(' and ') || 'no feature'}`;
}

/** Yields the result of the subject's plain cell, and then those of the combinations that make sense for it. */
export async function* sweepPairs(subject: Subject, combinations: readonly Combination[], seed: number): AsyncGenerator<PairResult> {
  const run = async ({ way, features }: Combination, namedKeys: PairCell['namedKeys']): Promise<PairResult> => {
    const combination = { way, features: FEATURE_NAMES.filter((name) => features.includes(name) || name === subject.needs) };
    const name = cellName(subject, combination);
    return { name, subject, ...combination, ...(await runPairCell({ subject, ...combination, namedKeys, seed: hashOf(name, seed) })) };
  };
  const plain = await run({ way: 'connected', features: [] }, []);
  yield plain;
  if (plain.violation !== undefined) return;
  for (const wanted of combinations) {
    const combination = feasible(wanted, plain);
    if (combination === undefined) continue;
    const result = await run(combination, plain.namedKeys);
    yield { ...result, violation: result.violation ?? difference(result, plain) };
  }
}

/** Returns what is left of a combination for the subject of a plain cell, if anything. */
export function feasible({ way, features }: Combination, { subject, usesEarlierRequests }: PairResult): Combination | undefined {
  if (subject.row === undefined && way !== 'connected') return undefined;
  if (subject.isScript && features.includes('no quorum')) return undefined;
  // An embedded store dies with its member, and so does whatever it holds.
  const diesWithMember = way === 'embedded' && usesEarlierRequests;
  return { way, features: features.filter((name) => !(diesWithMember && name === 'a crash')) };
}

const describe = (outcome: Outcome | undefined): string =>
  outcome === undefined ? 'nothing' : 'result' in outcome ? `"${outcome.result}"` : `${outcome.rejection} (${outcome.message})`;

function difference(cell: PairResult, { outcome: wanted }: PairResult): string | undefined {
  const { outcome } = cell;
  const isSame =
    outcome !== undefined &&
    wanted !== undefined &&
    ('result' in outcome
      ? 'result' in wanted && outcome.result === wanted.result
      : ('rejection' in wanted && outcome.rejection === wanted.rejection) || mayReject(cell, outcome));
  return isSame ? undefined : `the call gave ${describe(outcome)}, but without a feature it gives ${describe(wanted)}`;
}

/** The rejections that the manual documents for a feature. */
function mayReject({ subject, way, features }: PairResult, { rejection, message }: Extract<Outcome, { rejection: string }>): boolean {
  if (way === 'on etcd' && subject.row?.needsDistroKv) return true;
  if (features.includes('an index') && subject.row === undefined && message.includes('write bypasses an index')) return true;
  if (!features.includes('no quorum')) return false;
  // The cell has checked a row's error against the guide's table.
  if (subject.row !== undefined) return true;
  // A member forgets its tokens in a crash, and a login needs a quorum.
  const needsLogin = features.includes('authentication') && features.includes('a crash');
  return (!subject.isSerializable || needsLogin) && ['unavailable', 'deadline-exceeded'].includes(rejection);
}
