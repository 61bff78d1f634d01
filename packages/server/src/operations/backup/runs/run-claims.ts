// The fence between the runs of a store that restores itself. Each start begins a run, and claims the target with an empty
// object, `runs/NUMBER-ID`. Only the run with the highest claim may acknowledge writes:
//
//   a run:          uploads a segment, then lists the claims, and only then applies the entries
//   its successor:  writes a higher claim, and only then lists the segments
//
// Listings show every completed write, so either the run finds the higher claim, or the successor finds the segment. That
// needs neither a conditional write nor a clock. A run that has been replaced may still have uploads on their way. They are
// harmless, because each run has its own timeline, and a restore takes that of the highest run.
//
// It would be cheaper for the successor to remove the old claim, and for a run to read its own. But a client repeats a request
// whose response is late, and the first attempt could then bring a removed claim back.
import { EMPTY, hex } from '@distrokv/base';
import type { Env } from '@distrokv/env';
import { REFUSAL_MARKERS } from '@distrokv/proto';
import { ServerError } from '../../../common/errors.ts';
import { type Archive, MissingObjectError } from '../target/archive.ts';
import { forEachConcurrently } from '../target/prefetch.ts';
import { type Timeline, listTimelines } from '../target/timelines.ts';

/** A run is named NUMBER-ID: 16 decimal digits, then 8 hexadecimal digits for its series, and 8 random ones. */
const CLAIM_NAME = /^runs\/(\d{16}-[0-9a-f]{16})$/;
const RETRY_FOR_MS = 30_000;
const RETRY_MS = 1000;

/** The first half of a run's ID, which all runs of one target share. Only within a series does a higher run have the later writes. */
export const seriesOf = (run: string): string => run.slice(17, 25);

/** A later run has claimed the target. */
export class ReplacedError extends ServerError {
  constructor({ title }: Archive) {
    super('replaced', `${REFUSAL_MARKERS.replaced} from ${title}, so this process has stopped using it`);
  }
}

/** Returns the runs that have a claim, from the lowest to the highest. */
export async function listClaims(archive: Archive): Promise<string[]> {
  return (await archive.list('runs/')).flatMap(({ name }) => CLAIM_NAME.exec(name)?.[1] ?? []);
}

/**
 * Begins a run, and returns its name. From then on, no earlier run acknowledges a write. `timelines` are those of the target,
 * whose runs count too, because a copy of a backup may lack the claims. So does `previous`, the last run of the data directory, which
 * may have used another target. Throws `ReplacedError` if another start has overtaken this one.
 */
export async function claimRun(env: Env, archive: Archive, timelines: readonly Timeline[], previous = '0'): Promise<string> {
  const highest = [...(await listClaims(archive)), ...timelines.flatMap(({ head }) => head?.run ?? [])].sort().at(-1);
  const number = Math.max(parseInt(highest ?? '0', 10), parseInt(previous, 10)) + 1;
  const series = highest === undefined ? hex(env.random.bytes(4)) : seriesOf(highest);
  const run = `${String(number).padStart(16, '0')}-${series}${hex(env.random.bytes(4))}`;
  await archive.write(`runs/${run}`, EMPTY);
  await retryAfterClaim(env, () => holdsClaim(archive, run));
  return run;
}

/**
 * Runs a step of a start that has its claim. The predecessor is fenced by then, so giving up leaves nobody to serve. Errors of the
 * target are therefore retried for a while. A `ServerError` is a verdict on what the target holds, and is not.
 */
export async function retryAfterClaim<T>({ clock, timers }: Env, step: () => Promise<T>): Promise<T> {
  for (let deadlineMs: number | undefined; ; await timers.sleep(RETRY_MS))
    try {
      return await step();
    } catch (error) {
      deadlineMs ??= clock.monotonicMs() + RETRY_FOR_MS;
      if (error instanceof ServerError || clock.monotonicMs() >= deadlineMs) throw error;
    }
}

/** Resolves to true if `run` has the highest claim, and to false if the target has lost all claims. Throws `ReplacedError`. */
export async function holdsClaim(archive: Archive, run: string): Promise<boolean> {
  const highest = (await listClaims(archive)).at(-1);
  // A lower one belongs to a new store, which has found the target emptied.
  if (highest !== undefined && highest !== run) throw new ReplacedError(archive);
  return highest !== undefined;
}

/** Writes the claim of `run` again if the target has lost it, and resolves to whether it had. Throws `ReplacedError`. */
export async function renewClaim(archive: Archive, run: string): Promise<boolean> {
  if (await holdsClaim(archive, run)) return false;
  if ((await listTimelines(archive)).some(({ head }) => (head?.run ?? '') > run)) throw new ReplacedError(archive);
  await archive.write(`runs/${run}`, EMPTY);
  return true;
}

/** A run calls this before it serves. An idle predecessor learns that it has been replaced when its claim disappears. */
export async function removeEarlierClaims(archive: Archive, run: string): Promise<void> {
  const earlier = (await listClaims(archive)).filter((each) => each < run);
  await forEachConcurrently(earlier, archive.concurrency, (each) => archive.remove(`runs/${each}`));
}

/**
 * A cheap check for an idle run: reading one object costs a twelfth of a listing. A claim that still exists does not prove that
 * there is no successor.
 */
export async function isClaimGone(archive: Archive, run: string): Promise<boolean> {
  try {
    await archive.get(`runs/${run}`);
    return false;
  } catch (error) {
    if (error instanceof MissingObjectError) return true;
    throw error;
  }
}
