// What a migration needs from the etcd that it follows. None of these calls changes etcd.
import { CodedError } from '@distrokv/base';
import type { etcdserverpb as pb, mvccpb } from '@distrokv/proto';

/** The state of etcd, read linearizably and in the order of these fields. */
export interface EtcdStatus {
  /**
   * Whether etcd lists the fence: the alarm that `distrokv migrate --fence` raises, which should freeze its keys, history and
   * leases. `testFence` shows that it does.
   */
  readonly isFenced: boolean;
  readonly auth: { readonly enabled: boolean; readonly authRevision: number };
  readonly revision: number;
}

/** A connection to etcd. */
export interface EtcdSource {
  readonly clusterId: bigint;
  /** Whether a watch may omit the deletions of the compaction revision, as it does before etcd 3.5.16. */
  readonly mayDropDeletions: boolean;
  status(): Promise<EtcdStatus>;
  /** Rejects with a temporary error if `testFence` could not reach every member. */
  reachMembers(): Promise<unknown>;
  /**
   * Sends a write that changes nothing to every member, and resolves to the revision of each by its name. Rejects with a
   * temporary error unless the fence has made all of them refuse it.
   */
  testFence(): Promise<ReadonlyMap<string, number>>;
  snapshot(): AsyncIterable<pb.SnapshotResponse>;
  /** Yields the events of whole revisions after `revision`. It ends if they are compacted, or if the signal aborts. */
  changesAfter(revision: number, signal: AbortSignal): AsyncIterator<readonly mvccpb.Event[], void>;
  /** Resolves to undefined if the revision is compacted. */
  range(request: Pick<pb.RangeRequest, 'key' | 'rangeEnd' | 'revision' | 'limit'>): Promise<readonly mvccpb.KeyValue[] | undefined>;
  /** Lists the leases, reflecting every grant and revocation that was acknowledged before the call. */
  leaseIds(): Promise<bigint[]>;
  /** Resolves to the granted TTL in seconds, or to 0 if the lease does not exist. */
  leaseTtl(id: bigint): Promise<number>;
  isTemporary(error: unknown): boolean;
}

/**
 * The reason why a migration ended without a cutover: the copy `differs` from etcd, a client has `modified` etcd during
 * the cutover, or the migration was `interrupted`.
 */
export class MigrationError extends CodedError<'differs' | 'modified' | 'interrupted'> {}

export function differs(difference: string): MigrationError {
  return new MigrationError(
    'differs',
    `the copy differs from etcd: ${difference}; check "etcdctl endpoint hashkv --cluster", and migrate into a new directory`,
  );
}
