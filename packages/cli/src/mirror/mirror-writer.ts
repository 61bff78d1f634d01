// Batches a mirror's changes into transactions for the destination. Changes are written in order, and one source
// revision is split across transactions only if it does not fit in one.
import { hex } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/client';
import { BatchedGroups } from '@distrokv/queue-store';

export interface Change {
  readonly key: Uint8Array;
  /** Undefined if the key was deleted. */
  readonly value: Uint8Array | undefined;
  /** The source's create revision, if the key must keep its position in creation order (see mirror-order.ts). */
  readonly createRevision?: number | undefined;
}

/** The default limit on operations per transaction, in both etcd and DistroKV. */
export const MAX_OPERATIONS = 128;

/** The target size of a transaction, well below the servers' default request limit. */
const MAX_BYTES = 512 * 1024;

export class MirrorWriter {
  /** The number of changes written so far. */
  written = 0;
  readonly #write: (operations: readonly pb.RequestOp[]) => Promise<unknown>;
  readonly #maxOperations: number;
  #operations: pb.RequestOp[] = [];
  #bytes = 0;
  /** The keys in the pending transaction, which must not write a key twice. */
  readonly #keys = new Set<string>();
  /** Keys with different create revisions never share a transaction, which would give them the same create revision. */
  #createRevision: number | undefined;
  /**
   * The queue jobs in the pending transaction. Jobs of one group that share a revision run in key order, so a job with a smaller key
   * has to wait for the next transaction.
   */
  readonly #groups = new BatchedGroups();

  /** `write` sends one transaction. */
  constructor(write: (operations: readonly pb.RequestOp[]) => Promise<unknown>, maxOperations: number) {
    this.#write = write;
    this.#maxOperations = maxOperations;
  }

  /** Adds the changes of one revision. Some may stay buffered until `flush` is called. */
  async add(revision: readonly Change[]): Promise<void> {
    const bytes = revision.reduce((sum, change) => sum + sizeOf(change), 0);
    const isFull = this.#operations.length + revision.length > this.#maxOperations || this.#bytes + bytes > MAX_BYTES;
    const reordersGroup = revision.some(({ key, value }) => value !== undefined && this.#groups.wouldOvertake(key));
    if (isFull || reordersGroup || revision.some((change) => this.#conflicts(change))) await this.flush();
    for (const change of revision) {
      if (this.#operations.length === this.#maxOperations || this.#conflicts(change)) await this.flush();
      this.#createRevision ??= change.createRevision;
      this.#operations.push(operationOf(change));
      this.#keys.add(hex(change.key));
      if (change.value !== undefined) this.#groups.add(change.key);
      this.#bytes += sizeOf(change);
    }
  }

  async flush(): Promise<void> {
    if (this.#operations.length === 0) return;
    await this.#write(this.#operations);
    this.written += this.#operations.length;
    this.#operations = [];
    this.#keys.clear();
    this.#groups.clear();
    this.#bytes = 0;
    this.#createRevision = undefined;
  }

  #conflicts({ key, createRevision }: Change): boolean {
    if (this.#keys.has(hex(key))) return true;
    return createRevision !== undefined && this.#createRevision !== undefined && createRevision !== this.#createRevision;
  }
}

const sizeOf = ({ key, value }: Change): number => key.length + (value?.length ?? 0);

function operationOf({ key, value }: Change): pb.RequestOp {
  if (value === undefined) return { request: { case: 'requestDeleteRange', value: pb.DeleteRangeRequest.create({ key }) } };
  return { request: { case: 'requestPut', value: pb.PutRequest.create({ key, value }) } };
}
