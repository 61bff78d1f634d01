// The epochs of the history. With them, a client that reconnects can tell whether it has reached the store that it knew, or an old copy
// of that store which has since received different writes.
//
// An epoch is a run of revisions that the commands of one Raft term create. A member that starts on an old copy needs a new
// term before it can write, so the two histories part where an epoch begins. Both may use the same term, however. An epoch
// is therefore named after its first write's proposer, whose session number is random for each process.
//
// Older versions record no epochs. If an epoch has begun while such a version ran, the stored record no longer fits the store's state,
// and the member discards it. The member then cannot name the current epoch as its peers do. So it publishes its name and client URLs
// again unchanged, which ends that epoch on every member. It does so only once all members record epochs, because one that missed the
// end would keep a wrong record.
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
  /** The revision with which the next epoch begins, 0 while the last one goes on, or undefined if that is not known. */
  #nextRevision: number | undefined;
  #endsWithEntry = false;

  /** `state` is updated in place. Throws `StoreError` with code `corrupt` on a malformed record. */
  constructor(spaces: StoreKeyspaces, state: StoreState) {
    this.#spaces = spaces;
    this.#state = state;
    const stored = spaces.meta.getSync(KEY);
    if (stored === undefined) return;
    const reader = new VarintReader(stored);
    const [term, nextRevision] = [reader.varint(), reader.varint()];
    const list: pb.Epoch[] = [];
    while (!reader.done) list.push({ firstRevision: reader.varint(), term: reader.varint(), id: reader.varint() });
    if (!reader.ok) throw new StoreError('corrupt', 'failed to decode the epochs of the history');
    // A record that does not fit the state has been left behind by an older version, and is ignored.
    if (term !== state.appliedTerm || (nextRevision !== 0 && nextRevision !== state.revision + 1)) return;
    this.list = list;
    this.#nextRevision = nextRevision;
  }

  /** False from an upgrade until the next term begins, or `endWithEntry` is called. */
  get isRecording(): boolean {
    return this.#nextRevision !== undefined;
  }

  /** Makes the current entry the last of its epoch. */
  endWithEntry(): void {
    this.#endsWithEntry = true;
  }

  /** Call it after an entry's commands, before it is committed. `session` is that of its proposal, if it is one. */
  record(term: Term, session = 0): void {
    const { appliedTerm, revision } = this.#state;
    const [firstRevision = 0, isNewTerm] = [this.#nextRevision, term > appliedTerm];
    // An epoch is listed only once its first revision exists.
    if (!isNewTerm && firstRevision !== 0 && revision >= firstRevision) {
      const list = [...this.list, { firstRevision, term, id: session }];
      this.list = list.length > MAX_EPOCHS ? [FORGOTTEN, ...list.slice(-MAX_EPOCHS)] : list;
      this.#setNext(term, 0);
      this.onAdded();
    }
    // The current epoch ends here, and the next revision will begin another.
    if (isNewTerm || this.#endsWithEntry) this.#setNext(term, revision + 1);
    this.#endsWithEntry = false;
  }

  #setNext(term: Term, nextRevision: number): void {
    this.#nextRevision = nextRevision;
    const fields = this.list.flatMap((epoch) => [epoch.firstRevision, epoch.term, epoch.id]);
    this.#spaces.writer.put(this.#spaces.meta, KEY, varints(term, nextRevision, ...fields));
  }
}
