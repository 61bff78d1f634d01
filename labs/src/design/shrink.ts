// Shortens the steps of a failed run.

/** Runs some steps. If they fail in the same way, `kept` has those of them that were run. */
export type Attempt<Step> = (steps: readonly Step[]) => { readonly calls: number; readonly kept: readonly Step[] | undefined };

/** Shrinking ends after this many calls to the reader's code, so that its result does not depend on the machine. */
const MAX_CALLS = 400_000;

/** Removes ever smaller runs of steps for as long as the failure stays. */
export function shrink<Step>(all: readonly Step[], attempt: Attempt<Step>): readonly Step[] {
  let [steps, spent] = [all, 0];
  const accept = (candidate: readonly Step[]): boolean => {
    const { calls, kept } = attempt(candidate);
    spent += calls;
    steps = kept ?? steps;
    return kept !== undefined;
  };
  if (accept([])) return steps;
  for (let before = Infinity; steps.length < before;) {
    before = steps.length;
    for (let size = Math.ceil(before / 2); size >= 1; size = size > 6 ? Math.ceil(size / 2) : size - 1) {
      for (let end = steps.length; end > 0 && spent < MAX_CALLS; end = Math.min(steps.length, end - (size > 6 ? size : 1)))
        accept(steps.toSpliced(Math.max(0, end - size), Math.min(size, end)));
    }
  }
  return steps;
}
