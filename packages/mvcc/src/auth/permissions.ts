// Role-based access control (RBAC) for keys: the merged read and write permissions of one user.
import { prefixEnd } from '@distrokv/base';
import { authpb, keyspb, type etcdserverpb as pb } from '@distrokv/proto';
import { ApiError } from '../api-errors.ts';
import { BorrowedTxn } from '../fast-path/compare-and-swap.ts';
import { AllowedKeys, type Span } from './allowed-keys.ts';

const READS: readonly authpb.PermissionType[] = [authpb.PermissionType.READ, authpb.PermissionType.READWRITE];
const WRITES: readonly authpb.PermissionType[] = [authpb.PermissionType.WRITE, authpb.PermissionType.READWRITE];

/** The lowest key. As the end of a range, it means that there is no upper bound. */
const ZERO = Uint8Array.of(0);

type Range = Pick<pb.RangeRequest, 'key' | 'rangeEnd'>;

export class UserPermissions {
  /** Whether the user has the root role, which allows everything. */
  readonly isRoot: boolean;
  readonly #reads: AllowedKeys;
  readonly #writes: AllowedKeys;

  constructor(isRoot: boolean, permissions: readonly authpb.Permission[]) {
    this.isRoot = isRoot;
    this.#reads = new AllowedKeys(permissions.filter(({ permType }) => READS.includes(permType)));
    this.#writes = new AllowedKeys(permissions.filter(({ permType }) => WRITES.includes(permType)));
  }

  /** Returns whether the user may read every key that starts with `prefix`. */
  readsPrefix(prefix: Uint8Array): boolean {
    return this.isRoot || this.#reads.covers(prefix.length === 0 ? ZERO : prefix, prefixEnd(prefix) ?? ZERO);
  }

  reads({ key, rangeEnd }: Range): boolean {
    return this.isRoot || this.#reads.covers(key, rangeEnd);
  }

  writes(key: Uint8Array): boolean {
    return this.isRoot || this.#writes.has(key);
  }

  // Each check throws `ApiError` with code `permission-denied`.

  checkRead(range: Range): void {
    if (!this.reads(range)) throw new ApiError('permission-denied');
  }

  checkWrite({ key, rangeEnd }: Range): void {
    if (!this.isRoot && !this.#writes.covers(key, rangeEnd)) throw new ApiError('permission-denied');
  }

  checkPut({ key, prevKv }: Pick<pb.PutRequest, 'key' | 'prevKv'>): void {
    if (!this.writes(key)) throw new ApiError('permission-denied');
    if (prevKv && !this.isRoot && !this.#reads.has(key)) throw new ApiError('permission-denied');
  }

  checkDelete(request: pb.DeleteRangeRequest): void {
    this.checkWrite(request);
    if (request.prevKv) this.checkRead(request);
  }

  /** Checks every compare and both branches, whichever is taken, and recurses into nested transactions. */
  checkTxn(txn: pb.TxnRequest): void {
    if (this.isRoot) return;
    // A compare-and-swap reads and writes a single key.
    if (txn instanceof BorrowedTxn) return this.checkPut({ key: txn.put.key, prevKv: true });
    const { compare, success, failure } = txn;
    for (const each of compare) this.checkRead(each);
    for (const { request } of [...success, ...failure]) {
      if (request?.case === 'requestRange') this.checkRead(request.value);
      if (request?.case === 'requestPut') this.checkPut(request.value);
      if (request?.case === 'requestDeleteRange') this.checkDelete(request.value);
      if (request?.case === 'requestTxn') this.checkTxn(request.value);
    }
  }

  /** An increment returns the value, so it needs read permission too. */
  checkChanges({ txn, changes }: keyspb.WriteRequest): void {
    if (txn !== undefined) this.checkTxn(txn);
    for (const { kind, key } of changes) this.checkPut({ key, prevKv: kind === keyspb.KeyChangeKind.INCREMENT });
  }

  /** Returns the readable parts of a span, in key order. Throws `permission-denied` if there are none. */
  readable(span: Span): readonly Span[] {
    const parts = this.isRoot ? [span] : this.#reads.within(span);
    if (parts.length === 0) throw new ApiError('permission-denied');
    return parts;
  }

  /**
   * Returns the spans that the user may not read, or may not write. To use a lease, the user must have access to all of
   * its keys, so none may lie in these spans.
   */
  forbidden(access: 'read' | 'write'): readonly Span[] {
    if (this.isRoot) return [];
    return access === 'read' ? (this.#unreadable ??= this.#reads.gaps()) : (this.#unwritable ??= this.#writes.gaps());
  }

  #unreadable: readonly Span[] | undefined;
  #unwritable: readonly Span[] | undefined;
}
