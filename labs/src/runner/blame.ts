// Finds the labs that make a run of the reader's store fail, by repeating the run with the real code in place of the others.
import { STORE } from '../labs/catalog.ts';
import type { Lab } from '../labs/lab.ts';
import { checkFiles } from './check.ts';
import { failuresOf } from './report.ts';
import { type Answer, assemble } from './store.ts';

/** Returns as few labs as still fail the property with this seed. There are none if the real code fails too. */
export async function labsAtFault(answers: readonly Answer[], claim: string, seed: number | undefined): Promise<Lab[]> {
  // Loading the simulator would slow down every other command.
  const { shrinkList } = await import('../../../packages/sim/dist/shrink.js');
  let suspects = answers;
  await shrinkList(answers, async (remaining) => {
    const result = await checkFiles(STORE.name, assemble(remaining).files, { claim, seed });
    const fails = result.kind === 'checked' && failuresOf(result.verdicts).length > 0;
    if (fails) suspects = remaining;
    return fails;
  });
  return suspects.map(({ lab }) => lab);
}

export function describeBlame(labs: readonly Lab[]): string {
  const names = labs.map(({ name }) => name).join(' and ');
  if (labs.length === 0) return 'No lab is at fault: this run fails with the real code too. Please report it as a bug of DistroKV.';
  if (labs.length === 1)
    return `The lab at fault is ${names}: this run fails with your code of that lab alone, and passes with the real code.`;
  return `The labs at fault are ${names}: this run needs your code of all of them to fail. One may have the bug, and the rest only change the timing.`;
}
