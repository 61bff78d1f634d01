// The reasons, other than a failure, for which a run of a handler with steps ends early. They travel from `steps.ts` to
// `job-runner.ts`, and the handler never sees them.
import { type etcdserverpb } from '@distrokv/proto';

/** The job continues at `dueMs`. See `JobOutcomes.suspend` for the fields. */
export class Suspension extends Error {
  readonly dueMs: number;
  readonly changes: readonly etcdserverpb.RequestOp[];
  readonly messageKeys: readonly Uint8Array[];

  constructor(dueMs: number, changes: readonly etcdserverpb.RequestOp[], messageKeys: readonly Uint8Array[] = []) {
    super('the job is suspended');
    this.dueMs = dueMs;
    this.changes = changes;
    this.messageKeys = messageKeys;
  }
}

/** The job continues at once under a new claim, in the same attempt. */
export class Restart extends Error {}

/** The step that is next has used up its attempts, and the last one has crashed. */
export class NoAttemptsLeft extends Error {}

/** The job has stored a step that this handler lacks, so it must be left to a worker of the release that has it. */
export class UnknownStep extends Error {}
