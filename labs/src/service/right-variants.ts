// Services that differ from the model in ways that chapter 16 allows. Every one must pass all stages.
import { loadEdited } from '../design/edits.ts';
import type { Replacement } from '../labs/lab.ts';
import type { CreateService } from './interface.ts';

export const MODEL_SERVICE = 'labs/src/model/service.ts';
export const RESUMING_SERVICE = 'labs/src/service/resuming-service.ts';

export interface Variant {
  /** The file to edit, if it is not the model. */
  readonly file?: string;
  readonly edits: readonly Replacement[];
}

export const loadService = async ({ file = MODEL_SERVICE, edits }: Variant): Promise<CreateService> =>
  (await loadEdited<{ createService: CreateService }>(file, edits)).createService;

export const REQUEST = 'const { client, sequence } = call;';
export const PROPOSE = 'this.#host.propose(JSON.stringify(call));';
export const APPLY = 'if (command !== null) this.#applyCall(JSON.parse(command) as Call);';
export const SNAPSHOT_IS_DUE = 'index - this.#snapshotIndex >= this.#host.snapshotInterval';

/** Adds members to the model's class. */
export const adding = (members: string): Replacement => ['constructor(host: Host) {', `${members}\nconstructor(host: Host) {`];

/** The gets of one tick share an entry that does nothing, and are answered from the store once that is applied. */
export const SHARED_BARRIERS: readonly Replacement[] = [
  adding(`#reads = [];
    #barriers = new Map();
    tick() {
      if (this.#reads.length === 0) return;
      const barrier = 'barrier ' + this.#host.random();
      this.#barriers.set(barrier, this.#reads.splice(0));
      this.#host.propose(barrier);
    }`),
  [REQUEST, `if (call.kind === 'get') return void this.#reads.push(() => respond(this.#execute(call))); ${REQUEST}`],
  [
    APPLY,
    `if (command?.startsWith('barrier ')) {
      for (const read of this.#barriers.get(command) ?? []) read();
      this.#barriers.delete(command);
    } else ${APPLY}`,
  ],
];

export const RIGHT_SERVICES: Readonly<Record<string, Variant>> = {
  'shared barriers for gets': { edits: SHARED_BARRIERS },
  'everything in the store, from which it resumes': { file: RESUMING_SERVICE, edits: [] },
  'sessions for gets, and a snapshot after every entry': {
    edits: [
      ["call.kind === 'get' ? this.#execute(call) : this.#executeOnce(call)", 'this.#executeOnce(call)'],
      [SNAPSHOT_IS_DUE, 'true'],
    ],
  },
  'batches, a store that is emptied at the start, and waiters that a new term drops': {
    edits: [
      adding(`#batch = [];
        #term = 0;
        tick() {
          if (this.#batch.length > 0) this.#host.propose(JSON.stringify(this.#batch.splice(0)));
        }`),
      [REQUEST, `const { term } = this.#host.status(); if (term !== this.#term) this.#waiters.clear(); this.#term = term; ${REQUEST}`],
      [PROPOSE, 'this.#batch.push(call);'],
      [APPLY, "for (const call of JSON.parse(command ?? '[]')) this.#applyCall(call);"],
      ['if (index === 1) this.#replaceData([]);', ''],
      ['this.#host = host;', 'this.#host = host; this.#replaceData([]);'],
    ],
  },
};
