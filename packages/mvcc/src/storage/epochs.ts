// The epochs of the history, by which a client tells the store that it knew from an old copy that has gone on differently.
//
// An epoch is the run of revisions that the commands of one Raft term create. A member that starts on an old copy needs a new
// term before it can write, so the two histories part where an epoch begins. Both may use the same term, however. An epoch
// is therefore named after its first write's proposer, whose session number is random for each process.
//
// Older versions record no epochs, so a member may know fewer than its peers. What it records is always true: it forgets all
// epochs if another version has begun one, and it gives no ID to an epoch whose beginning it may have missed.
import { type Term, VarintReader, utf8, varints } from '@distrokv/base';
import type { etcdserverpb as pb } from '@distrokv/proto';
import { StoreError } from '../errors.ts';
import type { StoreKeyspaces } from './keyspaces.ts';
import type { StoreState } from './state.ts';

const KEY = utf8('epochs');
/** A watch that has been disconnected while this many epochs began cannot resume. */
export const MAX_EPOCHS = 64;
/** Stands for all epochs before the last `MAX_EPOCHS`. */
const FORGOTTEN: pb.Epoch = { firstRevision: 0, term: 0, id: 0 };

export class Epochs {
  /** In ascending order. The last one includes the store's revision. */
  list: readonly pb.Epoch[] = [];
  /** Called when an epoch has been added, before watchers get its first revision. */
  onAdded: () => void = () => {};
  readonly #spaces: StoreKeyspaces;
  readonly #state: StoreState;
  /** The revision with which the next epoch begins, or 0 once the current term has created one. */
  #nextRevision: number;
  /** Whether the current term is known to have created no revision before `#nextRevision`. */
  #knowsBeginning = false;

  /** `state` is updated in place. Throws `StoreError` with code `corrupt` on a malformed record. */
  constructor(spaces: StoreKeyspaces, state: StoreState) {
    this.#spaces = spaces;
    this.#state = state;
    this.#nextRevision = state.revision + 1;
    const stored = spaces.meta.getSync(KEY);
    if (stored === undefined) return;
    const reader = new VarintReader(stored);
    const [term, nextRevision] = [reader.varint(), reader.varint()];
    const list: pb.Epoch[] = [];
    while (!reader.done) list.push({ firstRevision: reader.varint(), term: reader.varint(), id: reader.varint() });
    if (!reader.ok) throw new StoreError('corrupt', 'failed to decode the epochs of the history');
    if (term !== state.appliedTerm || (nextRevision !== 0 && nextRevision !== state.revision + 1)) return;
    this.list = list;
    this.#nextRevision = nextRevision;
    this.#knowsBeginning = true;
  }

  /** Call it after an entry's commands, before it is committed. `session` is that of its proposal, if it is one. */
  record(term: Term, session = 0): void {
    const { appliedTerm, revision } = this.#state;
    if (term > appliedTerm) {
      this.#nextRevision = revision + 1;
      this.#knowsBeginning = true;
      this.#write(term);
    } else if (this.#nextRevision !== 0 && revision >= this.#nextRevision) {
      const id = this.#knowsBeginning ? session || 1 : 0;
      const list = [...this.list, { firstRevision: this.#nextRevision, term, id }];
      this.list = list.length > MAX_EPOCHS ? [FORGOTTEN, ...list.slice(-MAX_EPOCHS)] : list;
      this.#nextRevision = 0;
      this.#write(term);
      this.onAdded();
    }
  }

  #write(term: Term): void {
    const fields = this.list.flatMap((epoch) => [epoch.firstRevision, epoch.term, epoch.id]);
    this.#spaces.writer.put(this.#spaces.meta, KEY, varints(term, this.#nextRevision, ...fields));
  }
}
