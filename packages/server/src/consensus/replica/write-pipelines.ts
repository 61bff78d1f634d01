// Keeps the writes of a pipeline in their order. A client that writes one key several times without waiting sends each write as a
// call of its own, with the ID of the pipeline and a position in it (decisions/0033-order-of-writes.md).
//
// Much can reorder those calls before they get here: a proxy, a wait at a barrier, or a repeat after a change of permissions. After
// this point, a proposal can be lost on its way to the leader, and be submitted again behind later ones.
//
// Invariants:
// 1. A write is accepted at most once, and only directly after its predecessor. The client sends a refused one again.
// 2. The writes of a pipeline that may still be applied are in one proposal. Later ones wait until that has been applied, and then
//    share the next. A sole member forwards nothing, so its proposals keep their order, and no write waits.
import type { CommandResult, LogCommand } from '@distrokv/mvcc';
import type { PipelinePlace } from '@distrokv/proto';
import { outOfOrder } from './errors.ts';

/** A pipeline has no end that the member could see, so the oldest is forgotten. Its further writes are then refused. */
const MAX_PIPELINES = 4096;

interface Pipeline {
  /** The position that is accepted next. It is undefined after a failure, whose write may still be applied. */
  next: number | undefined;
  /** The last write that was submitted, until it has a result. */
  last: { readonly proposal: number } | undefined;
  readonly waiting: { readonly command: LogCommand; readonly resolve: (result: Promise<CommandResult>) => void }[];
}

export interface WritePipelinesOptions {
  readonly submit: (command: LogCommand) => Promise<CommandResult>;
  /** Returns the number of the proposal that a command would join if it were submitted now. */
  readonly openProposal: () => number;
  readonly isSoleMember: () => boolean;
}

export class WritePipelines {
  readonly #options: WritePipelinesOptions;
  readonly #byId = new Map<number, Pipeline>();

  constructor(options: WritePipelinesOptions) {
    this.#options = options;
  }

  /** The command may be borrowed. */
  submit(command: LogCommand, { pipeline: id, position }: PipelinePlace): Promise<CommandResult> {
    const pipeline = this.#byId.get(id) ?? (position === 0 ? this.#begin(id) : undefined);
    if (pipeline?.next !== position) return Promise.reject(outOfOrder());
    pipeline.next++;
    if (pipeline.last === undefined && this.#options.isSoleMember()) return this.#options.submit(command);
    if (pipeline.waiting.length === 0 && this.#maySubmit(pipeline)) return this.#submit(pipeline, command);
    return new Promise((resolve) => pipeline.waiting.push({ command: command.keep(), resolve }));
  }

  #begin(id: number): Pipeline {
    if (this.#byId.size === MAX_PIPELINES) this.#byId.delete(this.#byId.keys().next().value as number);
    const pipeline = { next: 0, last: undefined, waiting: [] };
    this.#byId.set(id, pipeline);
    return pipeline;
  }

  #maySubmit({ last }: Pipeline): boolean {
    return last === undefined || last.proposal === this.#options.openProposal();
  }

  #submit(pipeline: Pipeline, command: LogCommand): Promise<CommandResult> {
    const write = (pipeline.last = { proposal: this.#options.openProposal() });
    const result = this.#options.submit(command);
    result.then(
      () => pipeline.last === write && this.#continue(pipeline),
      () => pipeline.last === write && this.#abort(pipeline),
    );
    return result;
  }

  #continue(pipeline: Pipeline): void {
    pipeline.last = undefined;
    let count = 0;
    for (const { command, resolve } of pipeline.waiting) {
      if (!this.#maySubmit(pipeline)) break;
      resolve(this.#submit(pipeline, command));
      count++;
    }
    pipeline.waiting.splice(0, count);
  }

  #abort(pipeline: Pipeline): void {
    pipeline.next = undefined;
    for (const { resolve } of pipeline.waiting.splice(0)) resolve(Promise.reject(outOfOrder()));
  }
}
