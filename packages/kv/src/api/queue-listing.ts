// The public options of the calls that count and list the jobs of a queue.
import type { Call } from './call.ts';

/** Options for {@link Queue.counts}. */
export interface JobCountOptions extends Call {
  /**
   * Considers only the jobs that were sent with this `group`. Groups have no index, so the call takes time in proportion to
   * the number of jobs in all groups, and to the number of dead jobs.
   *
   * @defaultValue all jobs
   */
  readonly group?: string | undefined;
}

/** Options for {@link Queue.list}. */
export interface JobListOptions extends JobCountOptions {
  /**
   * The maximum number of results, and the size of a page.
   *
   * @defaultValue no limit
   */
  readonly limit?: number | undefined;
}
