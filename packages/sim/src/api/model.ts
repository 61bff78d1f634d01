// A sequential, in-memory model of the etcd API. It defines the reply to every call and the state that results.
//
// The model was written from etcd's "API guarantees", the comments in rpc.proto and etcd's behavior, and uses nothing
// from this repository's store. Wherever the two disagree, one of them has a bug.
//
// It favors simplicity over speed: it keeps a full copy of the keyspace for every revision. It has no notion of time,
// so a lease or a key expires only when the caller calls `expire` or `expireKeys`.
//
// etcd versions differ in two places. `keys_only` responses include leases, as they do up to 3.6. A transaction with
// several errors reports the first in operation order, as it does since 3.6.
import { quote } from '@distrokv/base';
import { KEY_EXPIRY_LEASE, keyspb, etcdserverpb as pb, type mvccpb, quotapb } from '@distrokv/proto';
import { type Call, type Reply, type Response, bytesOf, textOf } from './calls.ts';
import { ModelQuotas } from './model-quotas.ts';
import { validateCall } from './model-validation.ts';
import { type Keys, keysInRange, rangeOf } from './model-range.ts';

interface Lease {
  readonly ttl: number;
  /** The user toward whose limit the lease counts. */
  readonly owner: string | undefined;
}

/** Thrown inside the model to reject a request. `apply` converts it to an error reply. */
class RequestError extends Error {}

const reject = (text: string): never => {
  throw new RequestError(`etcdserver: ${text}`);
};

const isSafe = (value: bigint): boolean => value > -(2n ** 53n) && value < 2n ** 53n;

const header = (revision: number): pb.ResponseHeader => pb.ResponseHeader.create({ revision });

export class ApiModel {
  #revision = 1;
  #compactRevision = -1;
  /** The keyspace at each revision that has not been compacted. */
  readonly #states = new Map<number, Keys>([[1, new Map()]]);
  /** The keyspace that the current call is building. */
  #next = new Map<string, mvccpb.KeyValue>();
  #events: mvccpb.Event[] = [];
  readonly #leases = new Map<bigint, Lease>();
  readonly #quotas = new ModelQuotas();
  readonly #rateLimits = new Map<string, quotapb.RateLimit>();
  /** The events of each revision, in order and with previous values, as a watcher of all keys would see them. */
  readonly history: Map<number, readonly mvccpb.Event[]> = new Map();

  /** The current revision, which is 1 for a new store. */
  get revision(): number {
    return this.#revision;
  }

  /** The revision of the last compaction, or -1 if there has been none. */
  get compactRevision(): number {
    return this.#compactRevision;
  }

  /** Returns a lease's granted TTL in seconds, or undefined if the lease does not exist. */
  ttlOf(lease: bigint): number | undefined {
    return this.#leases.get(lease)?.ttl;
  }

  get leases(): bigint[] {
    return [...this.#leases.keys()].sort((a, b) => (a < b ? -1 : 1));
  }

  /** A tenant does not see the leases that count toward another's limit. */
  #leasesVisibleTo(tenant: string | undefined): bigint[] {
    return this.leases.filter((id) => tenant === undefined || (this.#leases.get(id)?.owner ?? tenant) === tenant);
  }

  get quotas(): quotapb.Quota[] {
    return this.#quotas.list(this.#state);
  }

  /** Executes a call of `user` and returns its reply. A `lease-grant` must carry the ID and the TTL that the server chose. */
  apply(call: Call, user?: string): Reply {
    const validationError = validateCall(call);
    if (validationError !== undefined) return { kind: 'error', why: validationError };
    this.#next = new Map(this.#state);
    this.#events = [];
    try {
      const response = this.#run(call, user);
      const overQuota = this.#events.length > 0 ? this.#quotas.errorOf(this.#state, this.#next) : undefined;
      if (overQuota !== undefined) reject(overQuota);
      this.#commit();
      return { kind: 'response', response: { ...response, header: header(this.#revision) } };
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      return { kind: 'error', why: error.message };
    }
  }

  /**
   * Evaluates a transaction if the branches that its compares select contain only ranges, and returns undefined
   * otherwise. Never modifies the model.
   */
  peek(call: Call & { kind: 'txn' }): Reply | undefined {
    const onlyReads = ({ ops }: ResolvedTxn): boolean =>
      ops.every((op) => op.case === 'requestRange' || (op.case === 'nested' && onlyReads(op.value)));
    return onlyReads(this.#resolve(call.request)) ? this.apply(call) : undefined;
  }

  /** Expires a lease and deletes its keys in one revision. A lease without keys creates no revision. */
  expire(lease: bigint): void {
    this.#next = new Map(this.#state);
    this.#events = [];
    this.#endLease(lease);
    this.#commit();
  }

  /** Whether the key exists and has an expiry of its own. */
  hasExpiry(name: string): boolean {
    return this.#state.get(name)?.lease === KEY_EXPIRY_LEASE;
  }

  /** Deletes keys that have an expiry, in this order and in one revision. */
  expireKeys(names: readonly string[]): void {
    this.#next = new Map(this.#state);
    this.#events = [];
    this.#deleteAll(names.map((name) => this.#next.get(name) as mvccpb.KeyValue));
    this.#commit();
  }

  /** Whether the key exists. */
  has(name: string): boolean {
    return this.#state.has(name);
  }

  #run(call: Call, user: string | undefined): Response {
    switch (call.kind) {
      case 'range':
        return this.#range(call.request);
      case 'put':
        this.#checkPut(call.request);
        return this.#put(call.request);
      case 'delete-range':
        return this.#delete(call.request);
      case 'txn':
        return this.#txn(call.request);
      case 'write':
        return this.#write(call.request);
      case 'quota':
        return this.#quota(call.request);
      case 'quota-list':
        return quotapb.ListQuotasResponse.create({
          quotas: this.quotas,
          rateLimits: [...this.#rateLimits.values()].sort((a, b) => (a.user < b.user ? -1 : 1)),
        });
      case 'compact':
        return this.#compact(call.request);
      case 'lease-grant':
        return this.#grant(call.request, user);
      case 'lease-revoke':
        if (!this.#leases.has(call.request.id)) reject('requested lease not found');
        this.#endLease(call.request.id);
        return pb.LeaseRevokeResponse.create();
      case 'lease-keep-alive':
        return pb.LeaseKeepAliveResponse.create({ id: call.request.id, ttl: this.#leases.get(call.request.id)?.ttl ?? 0 });
      case 'lease-time-to-live':
        return this.#timeToLive(call.request);
      case 'lease-leases':
        return pb.LeaseLeasesResponse.create({ leases: this.#leasesVisibleTo(user).map((id) => ({ id })) });
    }
  }

  // --- Revisions. ---

  get #state(): Keys {
    return this.#states.get(this.#revision) as Keys;
  }

  /** The revision that the current call creates if it changes anything. */
  get #nextRevision(): number {
    return this.#revision + 1;
  }

  #commit(): void {
    if (this.#events.length === 0) return;
    this.#revision++;
    this.#states.set(this.#revision, this.#next);
    this.history.set(this.#revision, this.#events);
  }

  #checkRevision(requested: number): void {
    if (requested > this.#revision) reject('mvcc: required revision is a future revision');
    if (requested > 0 && requested < this.#compactRevision) reject('mvcc: required revision has been compacted');
  }

  #compact({ revision }: pb.CompactionRequest): pb.CompactionResponse {
    if (revision <= this.#compactRevision) reject('mvcc: required revision has been compacted');
    if (revision > this.#revision) reject('mvcc: required revision is a future revision');
    for (const each of [...this.#states.keys()]) if (each < revision) this.#states.delete(each);
    this.#compactRevision = revision;
    return pb.CompactionResponse.create();
  }

  // --- Keys. ---

  /** The revision that an operation inside a transaction sees, which includes the transaction's earlier writes. */
  get #visibleRevision(): number {
    return this.#events.length > 0 ? this.#nextRevision : this.#revision;
  }

  #range(request: pb.RangeRequest): pb.RangeResponse {
    this.#checkRevision(request.revision);
    const keys = request.revision > 0 ? (this.#states.get(request.revision) as Keys) : this.#next;
    return pb.RangeResponse.create({ header: header(this.#visibleRevision), ...rangeOf(keys, request) });
  }

  #checkPut({ key, lease, ignoreValue, ignoreLease }: pb.PutRequest): void {
    // A key with an expiry of its own can be written back with the lease that it reports, and keeps that expiry.
    const isKnown = lease === KEY_EXPIRY_LEASE ? this.hasExpiry(textOf(key)) : this.#leases.has(lease);
    if (lease !== 0n && !isKnown) reject('requested lease not found');
    if ((ignoreValue || ignoreLease) && !this.#state.has(textOf(key))) reject('key not found');
  }

  #put({ key, value, lease, prevKv, ignoreValue, ignoreLease }: pb.PutRequest): pb.PutResponse {
    const name = textOf(key);
    const before = this.#next.get(name);
    const kv: mvccpb.KeyValue = {
      key,
      createRevision: before?.createRevision ?? this.#nextRevision,
      modRevision: this.#nextRevision,
      version: (before?.version ?? 0) + 1,
      value: ignoreValue && before ? before.value : value,
      lease: ignoreLease && before ? before.lease : lease,
    };
    this.#next.set(name, kv);
    this.#events.push({ type: 0, kv, prevKv: before });
    return pb.PutResponse.create({ header: header(this.#nextRevision), prevKv: prevKv ? before : undefined });
  }

  #delete({ key, rangeEnd, prevKv }: pb.DeleteRangeRequest): pb.DeleteRangeResponse {
    const found = keysInRange(this.#next, key, rangeEnd);
    this.#deleteAll(found);
    return pb.DeleteRangeResponse.create({ header: header(this.#visibleRevision), deleted: found.length, prevKvs: prevKv ? found : [] });
  }

  #deleteAll(kvs: readonly mvccpb.KeyValue[]): void {
    for (const kv of kvs) {
      const name = textOf(kv.key);
      this.#next.delete(name);
      const tombstone = { key: kv.key, createRevision: 0, modRevision: this.#nextRevision, version: 0, value: bytesOf(''), lease: 0n };
      this.#events.push({ type: 1, kv: tombstone, prevKv: kv });
    }
  }

  // --- Transactions: evaluate all compares, validate all operations, then execute them. ---

  #txn(request: pb.TxnRequest): pb.TxnResponse {
    const resolved = this.#resolve(request);
    this.#checkAll(resolved);
    return this.#runAll(resolved);
  }

  #resolve({ compare, success, failure }: pb.TxnRequest): ResolvedTxn {
    const succeeded = compare.every((each) => this.#holds(each));
    const ops = (succeeded ? success : failure).map(({ request }): Op =>
      request?.case === 'requestTxn' ? { case: 'nested', value: this.#resolve(request.value) } : (request as LeafOp),
    );
    return { succeeded, ops };
  }

  /** A compare must hold for every key in its range. An empty range behaves like a single missing key. */
  #holds(compare: pb.Compare): boolean {
    const found = keysInRange(this.#state, compare.key, compare.rangeEnd);
    if (found.length > 0) return found.every((kv) => evaluateCompare(compare, kv));
    return compare.target !== pb.CompareTarget.VALUE && evaluateCompare(compare, undefined);
  }

  #checkAll({ ops }: ResolvedTxn): void {
    for (const op of ops) {
      if (op.case === 'requestRange') this.#checkRevision(op.value.revision);
      if (op.case === 'requestPut') this.#checkPut(op.value);
      if (op.case === 'nested') this.#checkAll(op.value);
    }
  }

  #runAll({ succeeded, ops }: ResolvedTxn): pb.TxnResponse {
    return pb.TxnResponse.create({ succeeded, responses: ops.map((op) => ({ response: this.#runOp(op) })) });
  }

  #runOp(op: Op): NonNullable<pb.ResponseOp['response']> {
    switch (op.case) {
      case 'requestRange':
        return { case: 'responseRange', value: this.#range(op.value) };
      case 'requestPut':
        return { case: 'responsePut', value: this.#put(op.value) };
      case 'requestDeleteRange':
        return { case: 'responseDeleteRange', value: this.#delete(op.value) };
      case 'nested':
        return { case: 'responseTxn', value: this.#runAll(op.value) };
    }
  }

  // --- Counters and per-key expiry, as keys.proto describes them. ---

  #write({ txn = pb.TxnRequest.create(), changes }: keyspb.WriteRequest): keyspb.WriteResponse {
    const { succeeded, responses } = this.#txn(txn);
    return keyspb.WriteResponse.create({ succeeded, responses, results: succeeded ? changes.map((change) => this.#change(change)) : [] });
  }

  /** Reports 1 ms for any remaining time. */
  #change({ kind, key, value, by, ttlMs, expiresAtMs }: keyspb.KeyChange): keyspb.KeyChangeResult {
    const before = this.#next.get(textOf(key));
    const lease = ttlMs + expiresAtMs > 0 ? KEY_EXPIRY_LEASE : 0n;
    if (kind === keyspb.KeyChangeKind.PUT) {
      this.#put(pb.PutRequest.create({ key, value, lease }));
      return keyspb.KeyChangeResult.create();
    }
    if (kind === keyspb.KeyChangeKind.TOUCH) {
      if (before && before.lease !== lease) this.#put(pb.PutRequest.create({ key, lease, ignoreValue: true }));
      return keyspb.KeyChangeResult.create({ found: before !== undefined });
    }
    const text = before ? textOf(before.value) : '0';
    if (!/^(0|-?[1-9]\d*)$/.test(text) || !isSafe(BigInt(text))) reject(`value is not an integer: ${quote(key)}`);
    const sum = BigInt(text) + BigInt(by);
    if (!isSafe(sum)) reject(`increment would overflow: ${quote(key)}`);
    const newLease = before?.lease ?? lease;
    this.#put(pb.PutRequest.create({ key, value: bytesOf(`${sum}`), lease: newLease }));
    return keyspb.KeyChangeResult.create({ value: Number(sum), remainingMs: newLease === KEY_EXPIRY_LEASE ? 1 : 0 });
  }

  // --- Quotas. ---

  #quota({ change, countKeys }: quotapb.QuotaCommand): quotapb.SetQuotaResponse {
    if (change?.case === 'setRateLimit') this.#rateLimits.set(change.value.user, change.value);
    if (change === undefined) this.#quotas.count(this.#state, countKeys);
    if (change?.case === 'removeQuota' && !this.#quotas.remove(change.value.prefix))
      reject(`quota not found: prefix ${quote(change.value.prefix)}`);
    return { header: undefined, quota: change?.case === 'setQuota' ? this.#quotas.set(change.value, this.#state, countKeys) : undefined };
  }

  // --- Leases. ---

  #grant({ id, ttl }: pb.LeaseGrantRequest, user: string | undefined): pb.LeaseGrantResponse {
    const max = this.#rateLimits.get(user ?? '')?.limits?.maxLeases ?? 0;
    if (max > 0 && [...this.#leases.values()].filter(({ owner }) => owner === user).length >= max)
      reject(`quota exceeded: user "${user}" is limited to ${max} leases; revoke or share leases, or raise its limit`);
    if (this.#leases.has(id)) reject('lease already exists');
    this.#leases.set(id, { ttl, owner: max > 0 ? user : undefined });
    return pb.LeaseGrantResponse.create({ id, ttl });
  }

  #keysOf(lease: bigint): string[] {
    return [...this.#next].flatMap(([name, kv]) => (kv.lease === lease ? [name] : [])).sort();
  }

  #endLease(id: bigint): void {
    this.#deleteAll(this.#keysOf(id).map((name) => this.#next.get(name) as mvccpb.KeyValue));
    this.#leases.delete(id);
  }

  /**
   * Always reports a remaining TTL of 0 for a live lease. The lease checker verifies the actual value against simulated
   * time.
   */
  #timeToLive({ id, keys }: pb.LeaseTimeToLiveRequest): pb.LeaseTimeToLiveResponse {
    const lease = this.#leases.get(id);
    if (!lease) return pb.LeaseTimeToLiveResponse.create({ id, ttl: -1 });
    return pb.LeaseTimeToLiveResponse.create({ id, ttl: 0, grantedTTL: lease.ttl, keys: keys ? this.#keysOf(id).map(bytesOf) : [] });
  }
}

type LeafOp = Exclude<NonNullable<pb.RequestOp['request']>, { case: 'requestTxn' }>;
type Op = LeafOp | { readonly case: 'nested'; readonly value: ResolvedTxn };

/** A transaction whose compares, including nested ones, have been evaluated. */
interface ResolvedTxn {
  readonly succeeded: boolean;
  readonly ops: readonly Op[];
}

/** All fields of a missing key compare as 0. */
function evaluateCompare(compare: pb.Compare, kv: mvccpb.KeyValue | undefined): boolean {
  const order = orderOf(compare, kv);
  switch (compare.result) {
    case pb.CompareResult.EQUAL:
      return order === 0;
    case pb.CompareResult.NOT_EQUAL:
      return order !== 0;
    case pb.CompareResult.GREATER:
      return order > 0;
    default:
      return order < 0;
  }
}

function orderOf({ target, targetUnion: operand }: pb.Compare, kv: mvccpb.KeyValue | undefined): number {
  const cmp = <T>(a: T, b: T): number => (a < b ? -1 : a > b ? 1 : 0);
  switch (target) {
    case pb.CompareTarget.VERSION:
      return cmp(kv?.version ?? 0, operand?.case === 'version' ? operand.value : 0);
    case pb.CompareTarget.CREATE:
      return cmp(kv?.createRevision ?? 0, operand?.case === 'createRevision' ? operand.value : 0);
    case pb.CompareTarget.MOD:
      return cmp(kv?.modRevision ?? 0, operand?.case === 'modRevision' ? operand.value : 0);
    case pb.CompareTarget.LEASE:
      return cmp(kv?.lease ?? 0n, operand?.case === 'lease' ? operand.value : 0n);
    default:
      return cmp(textOf(kv?.value ?? bytesOf('')), operand?.case === 'value' ? textOf(operand.value) : '');
  }
}
