// The cells of the sweep that fail at a limit which the manual states. Whether such a cell fails depends on the seed, so
// without this list the soak would pass or fail by chance. Any other violation in the same cell still fails the sweep.
import type { CellResult } from './sweep.ts';

export interface KnownFailure {
  /** The start of the cells' names. The rest is the request at which the failure strikes, which changes with the code. */
  readonly cells: string;
  readonly isExpected: (violation: string) => boolean;
  /** Why it is not fixed. */
  readonly reason: string;
  /** A seed with which one of the cells fails. sweep.test.ts fails once none does, so that the list cannot go stale. */
  readonly seed: number;
}

/** Two request timeouts, and the slack of checks.ts. */
const TWO_TIMEOUTS_MS = 11_500;

export const KNOWN_FAILURES: readonly KnownFailure[] = [
  {
    // See "Retries and exactly-once writes" in docs/guides/typescript.md.
    cells: 'indexed.clear on DistroKV, 100 at once, dead connection to one of three members at request ',
    isExpected: (violation) => /rejected with unknown-outcome: \S+ no response within /.test(violation),
    reason:
      'A write on a dead connection that was replaced times out. The client cannot tell it from a slow upload, which would fail if it were sent again sooner.',
    seed: 3,
  },
  {
    // See "A write rejects with `unknown-outcome` in a healthy cluster" in docs/reference/known-issues.md.
    cells: 'kv.set with a TTL on etcd, 100 at once, no leader at request ',
    isExpected: (violation) => Number(/ended (\d+) ms after the failure/.exec(violation)?.[1]) <= TWO_TIMEOUTS_MS,
    reason: 'A queued write waits a second timeout for its lease. A shorter wait would reject writes that succeed in earlier releases.',
    seed: 190_880_857,
  },
];

export function knownFailureOf({ name, violation }: Pick<CellResult, 'name' | 'violation'>): KnownFailure | undefined {
  return KNOWN_FAILURES.find(({ cells, isExpected }) => violation !== undefined && name.startsWith(cells) && isExpected(violation));
}
