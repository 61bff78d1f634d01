// Decides when a member may serve clients.
//
// After a start, a join, a snapshot installation or a repair, the store is empty or reflects some past state, possibly
// from before authentication was enabled or a permission was revoked. Each of these events creates a new Replica, and
// so a new Readiness:
//
//   starting ──► catching-up ──► caught-up
//      └──► stale ──┘
//
// - `starting`, `catching-up`: the member serves nothing. Requests wait, and eventually fail with UNAVAILABLE.
// - `caught-up`: the member has applied everything that was committed when it started. It never leaves this state.
// - `stale`: the member has found no leader since it started, and its disk holds the state that it served before. It
//   serves local reads, so that an operator can inspect and back up the survivor of a lost quorum, and it proposes
//   nothing.
//
// The rule is enforced for every request in `api/handlers/context.ts`. To spare requests the wait, the member also holds
// back new connections until it is ready and has published its name, as etcd does, so that clients stay with the other
// members. Only a member without a leader accepts them, because its clients may have no better one, and it can tell
// them what is wrong.
import { type LogIndex, logIndex } from '@distrokv/base';
import { type Store, commandKindOf } from '@distrokv/mvcc';
import type { Entry, RaftStatus } from '@distrokv/raft';
import type { RaftLog } from '../raft-log/raft-log.ts';
import { ProposalReader } from './proposal-codec.ts';

/** How much of the log one tick searches for auth changes. */
const SCAN_BYTES = 1 << 20;

/**
 * New connections are held back until no leader has been heard for this many election timeouts. A leader makes contact within one,
 * but a member that has just started must connect first.
 */
const HOLD_ELECTIONS = 2;
/** A starting member without a leader accepts connections after this long at the latest, so that it can say what is wrong. */
const MAX_STARTING_HOLD_MS = 5000;

type State = 'starting' | 'stale' | 'catching-up' | 'caught-up';

export class Readiness {
  readonly #store: Pick<Store, 'auth' | 'members'>;
  readonly #log: Pick<RaftLog, 'entries'>;
  readonly #isPublished: () => boolean;
  readonly #listeners: ((isReady: boolean) => void)[] = [];
  #state: State = 'starting';
  /** The unapplied entries up to this index contain no auth change. */
  #scannedIndex: LogIndex = logIndex(0);
  /** The checksum of the auth state at the last call of `hasAuthChanged`. */
  #authSum: number;
  #isAccepting = false;
  #onAcceptingChange: (isAccepting: boolean) => void = () => {};

  constructor(store: Pick<Store, 'auth' | 'members'>, log: Pick<RaftLog, 'entries'>, isPublished: () => boolean = () => true) {
    this.#isPublished = isPublished;
    this.#store = store;
    this.#log = log;
    this.#authSum = store.auth.sum;
  }

  get isReady(): boolean {
    return this.#state === 'caught-up' || this.#state === 'stale';
  }

  get isStale(): boolean {
    return this.#state === 'stale';
  }

  /** A member accepts new connections while it is ready or has no leader. It does not at first. */
  onAcceptingChange(listener: (isAccepting: boolean) => void): void {
    this.#onAcceptingChange = listener;
  }

  /** Decides whether to accept new connections, given how long no leader has been heard. */
  tick(leaderSilentMs: number, electionMs: number): void {
    const holdMs = Math.min(HOLD_ELECTIONS * electionMs, this.#state === 'starting' ? MAX_STARTING_HOLD_MS : Infinity);
    this.#setAccepting(this.#isServing || leaderSilentMs >= holdMs);
  }

  /**
   * Called after entries have been applied, one of which may have published this member's name. `isCurrent` is true if this is the
   * only member of its cluster and it has applied its whole log.
   */
  applied(isCurrent: boolean): void {
    if (isCurrent) this.caughtUp();
    else this.#acceptIfServing();
  }

  #acceptIfServing(): void {
    if (!this.#isAccepting && this.#isServing) this.#setAccepting(true);
  }

  get #isServing(): boolean {
    return this.isStale || (this.isReady && this.#isPublished());
  }

  #setAccepting(isAccepting: boolean): void {
    if (isAccepting !== this.#isAccepting) this.#onAcceptingChange((this.#isAccepting = isAccepting));
  }

  onChange(listener: (isReady: boolean) => void): void {
    this.#listeners.push(listener);
  }

  /** From now on the store passes through states that this member has never served. */
  leaderFound(): void {
    if (this.#state !== 'caught-up') this.#enter('catching-up');
  }

  /**
   * A read index that was requested after the start is applied, or the only member of a cluster has applied its log.
   */
  caughtUp(): void {
    this.#enter('caught-up');
  }

  /**
   * Returns whether users or roles have changed, or authentication was turned on or off, since the last call. The caller must then
   * persist the commit index, or the member could not become `stale` after a crash.
   */
  hasAuthChanged(): boolean {
    const previous = this.#authSum;
    this.#authSum = this.#store.auth.sum;
    return this.#authSum !== previous;
  }

  /** Called on every tick while there has been no leader for several election timeouts. */
  leaderless({ id, applied, commit, lastIndex }: RaftStatus): void {
    if (this.#state !== 'starting' || applied < commit) return;
    // A member publishes its name through the log once it runs, so a store without that name predates the member's
    // first start.
    if (!this.#store.members.some((member) => member.id === id && member.name !== '')) return;
    // The commit index on disk lags, so the rest of the log may hold an auth change that was in force before a crash.
    const from = logIndex(Math.max(applied, this.#scannedIndex) + 1);
    for (const entry of this.#log.entries(from, logIndex(lastIndex + 1), SCAN_BYTES)) {
      if (changesAuth(entry)) return this.#enter('catching-up');
      this.#scannedIndex = entry.index;
    }
    if (Math.max(applied, this.#scannedIndex) === lastIndex) this.#enter('stale');
  }

  #enter(state: State): void {
    const wasReady = this.isReady;
    this.#state = state;
    this.#acceptIfServing();
    if (this.isReady !== wasReady) for (const listener of this.#listeners) listener(this.isReady);
  }
}

/**
 * Whether an entry must be on this member's disk before it is applied. A member that restarts without a leader has only
 * its disk to tell it which cluster it belongs to, who the members are, and which access rules it has enforced.
 */
export function mustBeDurableToApply(entry: Entry): boolean {
  return entry.index === 1 || entry.kind === 'config' || changesAuth(entry);
}

function changesAuth({ kind, data }: Entry): boolean {
  if (kind !== 'command') return false;
  for (const proposal = new ProposalReader(data); proposal.next();) {
    if (commandKindOf(data, proposal.start, proposal.end) === 'auth') return true;
  }
  return false;
}
