// Records, on the leader, how a new entry and its neighbors are replicated to the members, for playback in the
// dashboard. A recording typically covers a few milliseconds, and is made only on request.
import type { LogIndex, MemberId } from '@distrokv/base';
import type { RaftStatus } from '@distrokv/raft';

export interface ReplicationFrame extends Pick<RaftStatus, 'applied' | 'commit' | 'durableIndex' | 'lastIndex' | 'match'> {
  /** The time since the recording started. */
  readonly ms: number;
}

export interface ReplicationRecording {
  /** The index of the entry whose replication was recorded. */
  readonly first: LogIndex;
  readonly frames: readonly ReplicationFrame[];
}

const MAX_FRAMES = 40;
/** A follower that has not responded by then is assumed to be down, and the recording ends without it. */
const MAX_DURATION_MS = 200;
/**
 * The recording also does not wait for a follower that starts out more than this many entries behind, or with no
 * entries.
 */
const MAX_LAG_ENTRIES = 100;
/** The weight of the newest sample in the moving average of a follower's delay. */
const EWMA_WEIGHT = 0.3;

export class ReplicationRecorder {
  readonly #now: () => number;
  readonly #delays = new Map<MemberId, number>();
  #recording: ReplicationRecording | undefined;
  #first: LogIndex | undefined;
  #frames: ReplicationFrame[] = [];
  #startMs = 0;
  #isRequested = false;

  constructor(now: () => number) {
    this.#now = now;
  }

  /**
   * Returns the last recording and requests a new one. `delays` holds, where known, the average time in milliseconds
   * until each follower has persisted an entry.
   */
  poll(): { readonly recording: ReplicationRecording | undefined; readonly delays: ReadonlyMap<MemberId, number> } {
    this.#isRequested = true;
    return { recording: this.#recording, delays: this.#delays };
  }

  /** Whether the caller should call `begin` with the next entries that this leader appends. */
  get isArmed(): boolean {
    return this.#isRequested && this.#first === undefined;
  }

  /** Whether the caller should call `sample` whenever the Raft status may have changed. */
  get isRecording(): boolean {
    return this.#first !== undefined;
  }

  begin(first: LogIndex): void {
    this.#isRequested = false;
    this.#first = first;
    this.#startMs = this.#now();
    this.#frames = [];
  }

  /** Adds a frame if the status has changed. Ends the recording once the entry is applied and the followers have it, or at a limit. */
  sample({ applied, commit, durableIndex, lastIndex, match }: RaftStatus): void {
    const first = this.#first;
    if (first === undefined) return;
    const ms = this.#now() - this.#startMs;
    const previous = this.#frames.at(-1);
    const frame: ReplicationFrame = { ms, applied, commit, durableIndex, lastIndex, match };
    if (previous === undefined || !isSame(previous, frame)) this.#frames.push(frame);
    this.#updateDelays(first, previous, frame);
    const followers = [...(this.#frames[0]?.match ?? match)].filter(([, index]) => index > 0 && index + MAX_LAG_ENTRIES >= first);
    const isReplicated = applied >= first && followers.every(([id]) => (match.get(id) ?? first) >= first);
    if (!isReplicated && this.#frames.length < MAX_FRAMES && ms < MAX_DURATION_MS) return;
    this.#recording = { first, frames: this.#frames };
    this.#first = undefined;
  }

  /** Updates the average delay of each follower that has acknowledged the entry `first` since the previous frame. */
  #updateDelays(first: LogIndex, previous: ReplicationFrame | undefined, { ms, match }: ReplicationFrame): void {
    for (const id of this.#delays.keys()) if (!match.has(id)) this.#delays.delete(id);
    for (const [id, index] of match) {
      if (index < first || (previous?.match.get(id) ?? 0) >= first) continue;
      this.#delays.set(id, ms * EWMA_WEIGHT + (this.#delays.get(id) ?? ms) * (1 - EWMA_WEIGHT));
    }
  }

  /** Discards all data. Called when this member stops being the leader. */
  clear(): void {
    this.#first = undefined;
    this.#recording = undefined;
    this.#delays.clear();
  }
}

function isSame(a: ReplicationFrame, b: ReplicationFrame): boolean {
  if (a.applied !== b.applied || a.commit !== b.commit || a.durableIndex !== b.durableIndex || a.lastIndex !== b.lastIndex) return false;
  for (const [id, index] of b.match) if (a.match.get(id) !== index) return false;
  return true;
}
