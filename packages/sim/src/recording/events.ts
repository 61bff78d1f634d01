// The events of a recorded run. They are plain data, so that they can be posted to another thread.

/** Determines how a message is drawn: entries thick, votes dashed and heartbeats faint. */
export type MessageCategory = 'entries' | 'vote' | 'heartbeat' | 'snapshot' | 'other';

/** The observable state of a machine and of the member that runs on it. */
export interface MemberView {
  /** `not-joined`: the machine has not been added to the cluster yet. `retired`: it will never run a member again. */
  readonly state: 'not-joined' | 'down' | 'starting' | 'up' | 'paused' | 'retired';
  readonly role: 'leader' | 'follower' | 'pre-candidate' | 'candidate' | 'learner';
  readonly term: number;
  /** The member's ID, which changes when it rejoins. Recording files of earlier releases lack this field and the next two. */
  readonly id?: string;
  /** The IDs of the voters that the member knows. During a change of membership, a second list has the old voters. */
  readonly voters?: readonly (readonly string[])[];
  /** Whether the member has applied a NOSPACE alarm, which makes it reject puts. */
  readonly hasSpaceAlarm?: boolean;
  /** Whether the disk was wiped, and the member has not rejoined yet. */
  readonly isWiped?: boolean;
  /** Log indexes: the last entry, the last one that is on disk, the last committed one and the last applied one. */
  readonly last: number;
  readonly onDisk: number;
  readonly commit: number;
  readonly applied: number;
  /** The tail of the log, as `[first index, term]` for each run of entries with the same term. */
  readonly terms: readonly (readonly [from: number, term: number])[];
  readonly disk: 'healthy' | 'slow' | 'full';
  /** The size of the memtable, which is flushed to an SSTable when it reaches `memtableLimitBytes`. */
  readonly memtableBytes: number;
  readonly memtableLimitBytes: number;
  readonly tables: readonly TableView[];
}

export interface TableView {
  readonly number: number;
  readonly level: number;
  readonly run: number;
  readonly bytes: number;
  readonly entries: number;
  /** The first and last key (`from` and `to`), in hexadecimal. */
  readonly from: string;
  readonly to: string;
  readonly isCompacting: boolean;
}

export type RecordingEvent =
  | {
      readonly kind: 'message';
      readonly atMs: number;
      readonly number: number;
      readonly from: number;
      readonly to: number;
      /** Undefined if the message is dropped when it is sent. */
      readonly arrivesMs: number | undefined;
      readonly category: MessageCategory;
      readonly description: string;
      /** Whether it only tests the link, as members without a leader do. */
      readonly isProbe?: boolean;
      /** If it is dropped, the first machine from the sender toward the receiver to which the sender's link is cut. */
      readonly lostBefore?: number;
    }
  /** A message was in flight when its link was cut. */
  | { readonly kind: 'lost'; readonly atMs: number; readonly number: number; readonly lostBefore?: number }
  /** One direction of a link was cut, or is open again. */
  | { readonly kind: 'link'; readonly atMs: number; readonly from: number; readonly to: number; readonly isCut: boolean }
  /** A fault adds this latency to one direction of a link. It is 0 once the link is healed. */
  | { readonly kind: 'delay'; readonly atMs: number; readonly from: number; readonly to: number; readonly byMs: number }
  | { readonly kind: 'member'; readonly atMs: number; readonly member: number; readonly view: MemberView }
  | {
      readonly kind: 'invoke';
      readonly atMs: number;
      readonly number: number;
      readonly client: number;
      readonly machine: number | undefined;
      /** Marks a long-lived operation, such as a watch, that lasts until it is interrupted. */
      readonly isStream?: boolean;
      readonly text: string;
    }
  | {
      readonly kind: 'complete';
      readonly atMs: number;
      readonly number: number;
      readonly outcome: 'answered' | 'refused' | 'unknown';
      readonly text: string;
    }
  | { readonly kind: 'note'; readonly atMs: number; readonly source: string; readonly text: string };
