// What a row of the command table (table.ts) must state, and the parts of the store that it may use.
import type { IndexedLookup, Summarizer } from '@distrokv/proto';
import type { CommandWrites } from '../apply/command-writes.ts';
import type { Deletions, Scope } from '../apply/deletions.ts';
import type { IndexGuard } from '../apply/index-guard.ts';
import type { KeyDeletes } from '../apply/key-deletes.ts';
import type { Remainder } from '../apply/remainder.ts';
import type { CallerCheck } from '../auth/check-caller.ts';
import type { Reads } from '../read/reads.ts';
import type { StateParts } from '../state/replicated-state.ts';
import type { Work } from '../steps.ts';
import type { Prefetch } from '../storage/prefetch.ts';
import type { StoreCounts } from '../store-counts.ts';

/** Members of all versions must apply a command alike, so a released row may change only its `lane`, `scope` and `prefetch`. */
export interface CommandDefinition<Request, Result> {
  /** The first byte of the command in the log. Tags are never reused. */
  readonly tag: number;
  /** The encoding of the rest, which is usually a protobuf message type. `encode` leaves a byte free for the tag. */
  readonly codec: {
    encode(request: Request, headroom: 1): Uint8Array;
    decode(body: Uint8Array): Request;
  };
  /** The feature level that every member must support before the command is proposed. */
  readonly level: number;
  /**
   * How the command reaches the log. `fair` waits for its client's turn, and the others go ahead of that queue: `urgent`
   * as it is, `admin` after a brief wait for members whose level is unknown, and `internal` without a size limit.
   */
  readonly lane: 'fair' | 'urgent' | 'admin' | 'internal';
  /** Runs before `apply` while authentication is enabled. With `proposer-only`, the check on arrival is enough. */
  readonly authorize: 'proposer-only' | ((check: CallerCheck, request: Request) => Work<void>);
  /** Estimates the space that the command takes. Unless that is 0, it is rejected when there is none, and under any alarm. */
  readonly addedBytes: (request: Request) => number;
  /** For a command that writes a client's keys, returns the names of the indexed spaces that it bypasses (apply/index-guard.ts). */
  readonly bypasses?: (request: Request, lookUp: IndexedLookup) => readonly Uint8Array[];
  /** Whether the command is rejected under a CORRUPT alarm. */
  readonly ifCorrupt: 'reject' | 'apply';
  /** The keys that it depends on, apart from those of leases. It waits for the deletions that affect them (apply/deletions.ts). */
  readonly scope: (request: Request) => Scope;
  /**
   * Loads what `apply` and the entry's commit read synchronously, while the disk is slow. It must change nothing, because
   * it also runs ahead of earlier commands and of authorization.
   */
  readonly prefetch?: (context: ApplyContext, request: Request) => Iterable<Prefetch>;
  /** Must be deterministic, and may throw `ApiError` only before it changes anything. Its key changes form one revision. */
  readonly apply: (context: ApplyContext, request: Request, options: ApplyOptions) => Work<Result>;
  /** What a write session remembers. Without this, the command is rejected if it has a number. */
  readonly outcome?: Pick<Summarizer<Request, Result>, 'summarize'> & { mayChangeWithoutRevision?(request: Request): boolean };
}

export interface ApplyContext extends StateParts {
  /** The store's live state, which is updated in place. */
  readonly state: StateParts['keys']['state'];
  readonly reads: Reads;
  readonly writes: CommandWrites;
  readonly deletes: KeyDeletes;
  readonly deletions: Deletions;
  readonly indexGuard: IndexGuard;
  readonly counts: StoreCounts;
  /** Leaves a part of the response to be filled in after the command has ended. */
  readonly addToRemainder: Remainder['add'];
  /** Makes the key changes so far visible, before the command ends. */
  readonly endRevision: () => void;
  /** Loads what the commit of a history compaction reads. */
  readonly prefetchCompaction: (revision: number) => Prefetch;
  /** Called after each lease tick that was not ignored. */
  readonly onTick: () => void;
}

export interface ApplyOptions {
  /** Whether a step may yield a promise instead of blocking on disk I/O. The engine's API calls this `patient`. */
  readonly nonBlocking: boolean;
  /** Whether a client is waiting for the response. If not, reads that only serve the response are skipped. */
  readonly isAwaited: boolean;
}

export const noKeys = (): Scope => [];
export const everything = (): Scope => 'everything';
