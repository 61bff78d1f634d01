// Turns commands into log commands that every member understands. The member's own commands and those of administrators
// are proposed from here. Those of other clients first pass admission (`admission/client-writes.ts`).
import { ApiError, type Caller, type CommandResult, LogCommand, type Unguarded, Unfinished, definitionOf } from '@distrokv/mvcc';
import { runInSlices } from '../../common/scheduling/time-slices.ts';
import { MemberNotConnected } from './errors.ts';
import type { FeatureLevels } from './feature-levels.ts';
import { IndexCheck } from './index-check.ts';
import type { ReplicaOptions } from './options.ts';
import type { Proposals } from './proposals.ts';
import { WritePipelines } from './write-pipelines.ts';

/** How long the first administrative command of a feature level waits for members that are not connected. */
const CONNECT_TIMEOUT_MS = 3000;
const CONNECT_POLL_MS = 100;

export interface ProposerOptions extends Pick<ReplicaOptions, 'env' | 'maxCommandBytes' | 'store'> {
  readonly levels: FeatureLevels;
  readonly proposals: Pick<Proposals, 'openSequence'>;
  readonly submit: Proposer['submit'];
}

export class Proposer {
  readonly levels: FeatureLevels;
  /**
   * Adds a command to the log, and resolves once it is applied. The result may be `Unfinished`: the slow parts of the response,
   * such as the long ranges of a transaction, are then left for the caller to fill in.
   */
  readonly submit: (command: LogCommand) => Promise<CommandResult>;
  readonly #options: ProposerOptions;

  constructor(options: ProposerOptions) {
    this.#options = options;
    this.levels = options.levels;
    const { proposals, store } = options;
    // A command passes up to two stages on its way to the log. `WritePipelines` keeps pipelined writes, which have a `place`, in
    // the order in which their client sent them. `IndexCheck` then refuses any write that bypasses an index.
    const { submit } = new IndexCheck(options);
    const pipelines = new WritePipelines({
      submit,
      openProposal: () => proposals.openSequence,
      isSoleMember: () => store.members.length === 1,
    });
    this.submit = (command) => (command.place === undefined ? submit(command) : pipelines.submit(command, command.place));
  }

  /** Returns the error `request-too-large` instead of a command that exceeds the limit. */
  encode(command: Unguarded, author: Caller | undefined): LogCommand | ApiError {
    const logged = new LogCommand(author === undefined ? command : { kind: 'guarded', by: author, request: command });
    const isTooLarge = logged.byteLength - logged.writeIdBytes > this.#options.maxCommandBytes;
    return isTooLarge && definitionOf(command.kind).lane !== 'internal' ? new ApiError('request-too-large') : logged;
  }

  /**
   * Checks that the cluster supports the feature level of the command, submits it, and resolves with its complete result. With
   * `waitsOutOutage`, the command keeps waiting through an outage until its deadline.
   */
  async propose(command: Unguarded, author: Caller | undefined, waitsOutOutage: boolean): Promise<CommandResult> {
    const { env, store } = this.#options;
    const { level, lane, scope } = definitionOf(command.kind);
    // Scripts add users and set quotas as soon as a cluster starts, before its members have connected to each other.
    for (let error = this.levels.check(level), waitedMs = 0; error !== undefined; error = this.levels.check(level)) {
      if (lane !== 'admin' || !(error instanceof MemberNotConnected) || waitedMs >= CONNECT_TIMEOUT_MS) throw error;
      await env.timers.sleep(CONNECT_POLL_MS);
      waitedMs += CONNECT_POLL_MS;
    }
    const logged = this.encode(command, author);
    if (logged instanceof ApiError) throw logged;
    if (waitsOutOutage) logged.outageWait = 'always';
    // A large delete finishes in the background. If this command were applied meanwhile and named one of its keys, it would hold up
    // the log until the delete has finished, so it waits here instead.
    const deletions = store.deletions.pending.length === 0 ? [] : store.deletions.affecting(scope(command.request), 0);
    if (deletions.length > 0) {
      logged.keep(); // The request may be borrowed, and must survive the wait.
      await Promise.all(deletions.map(({ ended }) => ended));
    }
    const result: unknown = await this.submit(logged);
    if (!(result instanceof Unfinished)) return result as CommandResult;
    using remainder = result.remainder;
    await runInSlices(env, remainder.steps(), undefined);
    return result.result as CommandResult;
  }
}
