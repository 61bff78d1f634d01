// Lets a watch notice that its store was replaced by an old copy, which has since taken different writes. Neither the store's ID nor
// its revision shows that: the copy has the same ID, and may have passed the watch's revision.
//
// An epoch is a run of revisions that one Raft term has created, with an ID that tells it from a copy's epoch of the same term. A
// member lists its epochs when it creates a watch, and again when one is added. Two stores have the same history up to a revision if
// that revision lies in the same epoch in both.
import type { etcdserverpb as pb } from '@distrokv/proto';

/** The term that a member gives to all epochs that it no longer lists. */
const FORGOTTEN = 0;

let lastList: readonly pb.Epoch[] = [];

/** Returns an equal list, so that the many watches of one store do not each keep a copy. */
export function sharedList(epochs: readonly pb.Epoch[]): readonly pb.Epoch[] {
  const isEqual = epochs.length === lastList.length && epochs.every((epoch, i) => isSameEpoch(epoch, lastList[i]));
  return isEqual ? lastList : (lastList = epochs);
}

/** The epochs of a store, as far as a watch has followed it. One instance may serve consecutive watches. */
export class SeenHistory {
  /** The revision up to which the watch relies on the history. */
  revision = 0;
  #epochs: readonly pb.Epoch[] = [];
  readonly #onOtherHistory: (() => void) | undefined;

  constructor(onOtherHistory?: () => void) {
    this.#onOtherHistory = onOtherHistory;
  }

  /**
   * Records that a member with these epochs is at `revision`. Returns false if its history differs from the one seen so far, or if it
   * no longer lists the epoch that would tell. From then on, its history counts as the one that was seen.
   */
  continuesWith(epochs: readonly pb.Epoch[], revision: number): boolean {
    const isSame = epochs === this.#epochs || agreeAt(this.#epochs, epochs, Math.min(revision, this.revision));
    // A member that lags has yet to show that it has the rest of the history, so the epochs that were seen earlier are kept.
    if (isSame && revision < this.revision && this.#epochs.length > 0) return true;
    this.#epochs = epochs;
    this.revision = revision;
    if (!isSame) this.#onOtherHistory?.();
    return isSame;
  }
}

/** A revision that etcd or an older version has created is in no epoch, and contradicts nothing. */
function agreeAt(seen: readonly pb.Epoch[], listed: readonly pb.Epoch[], revision: number): boolean {
  const [before, now] = [seen, listed].map((epochs) => epochs.findLast(({ firstRevision }) => firstRevision <= revision));
  return before === undefined || now === undefined || before.term === FORGOTTEN || isSameEpoch(before, now);
}

function isSameEpoch(a: pb.Epoch, b: pb.Epoch | undefined): boolean {
  return a.firstRevision === b?.firstRevision && a.term === b.term && a.id === b.id;
}
