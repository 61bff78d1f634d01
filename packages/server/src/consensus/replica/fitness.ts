// This member's fitness, as the rest of the server sees it. The Raft core makes the judgment
// (packages/raft/src/fitness.ts); this file announces it and puts it into words.
import type { Logger } from '@distrokv/env';
import { describeProblem } from '@distrokv/pictures';
import { FIT, type Problem, type Verdict } from '@distrokv/raft';

const DESCRIPTIONS: Readonly<Record<Problem, string>> = {
  isolated: describeProblem('isolated'),
  lagging: describeProblem('lagging'),
  starved: describeProblem('starved'),
  'stalled-disk': describeProblem('stalled-disk'),
  'stalled-quorum': describeProblem('stalled-quorum'),
};

export const PROBLEMS = Object.keys(DESCRIPTIONS) as readonly Problem[];

/** The verdict on a member that is kept from taking part in Raft, because it still waits to hear from its peers. */
export const NOT_PARTICIPATING: Verdict = { ...FIT, problem: 'isolated', stepsAside: true };

export class Fitness {
  verdict: Verdict = FIT;
  /** How often this member has stepped aside. */
  stepAsides = 0;
  readonly #logger: Logger;
  readonly #listeners = new Set<(verdict: Verdict) => void>();

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /** What is wrong and what to do, as a predicate that follows "this member". Undefined if the member is fit. */
  get problem(): string | undefined {
    const { problem, isRecovering } = this.verdict;
    if (problem === undefined) return undefined;
    return isRecovering
      ? `has had the same problem repeatedly, and waits for it to stay away: it ${DESCRIPTIONS[problem]}`
      : DESCRIPTIONS[problem];
  }

  /** Whether calls succeed here, however slowly. A member whose disk hangs applies ahead of it, until it lags. */
  get canServe(): boolean {
    const { problem, isRecovering } = this.verdict;
    return (problem !== 'isolated' && problem !== 'lagging') || isRecovering;
  }

  onChange(listener: (verdict: Verdict) => void): Disposable {
    this.#listeners.add(listener);
    return { [Symbol.dispose]: () => void this.#listeners.delete(listener) };
  }

  update(verdict: Verdict): void {
    const previous = this.verdict;
    if (verdict === previous) return;
    this.verdict = verdict;
    const { problem, stepsAside } = verdict;
    if (stepsAside && !previous.stepsAside) this.stepAsides++;
    if (problem !== previous.problem || stepsAside !== previous.stepsAside) {
      if (problem === undefined) this.#logger.info('this member is fit again', {});
      else this.#logger.warn(`this member ${DESCRIPTIONS[problem]}`, { redirectsClients: stepsAside });
    }
    for (const listener of this.#listeners) listener(verdict);
  }
}
