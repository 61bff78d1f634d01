// Reconstructs a simulated cluster's committed log by observing the entries that members send and store.
//
// The log shows which indeterminate operations took effect and in what order, so the checkers do not have to search for
// that. etcd's robustness tests read the log for the same reason. The entries are decoded according to
// packages/mvcc/FORMAT.md, independently of the code that encoded them.
import { VarintReader, fromUtf8 } from '@distrokv/base';
import { KEY_EXPIRY_LEASE, keyspb, etcdserverpb as pb, quotapb } from '@distrokv/proto';
import type { Entry, Message, RaftStatus } from '@distrokv/raft';
import type { Storage } from '@distrokv/server';
import type { Call } from './calls.ts';

/** Advances the store's lease clock from `fromMs` to `toMs`. */
export interface Tick {
  readonly kind: 'tick';
  readonly fromMs: number;
  readonly toMs: number;
}

/** Expires the listed leases, provided that their TTL and expiry time are still as listed. */
export interface LeaseExpiry {
  readonly kind: 'end';
  readonly leases: readonly { readonly id: bigint; readonly ttl: number; readonly endsMs: number }[];
}

/** A write of the Keys service, with the times that its proposer added. `isTouch` marks a `touch` command. */
export type TimedWrite = Call & { readonly kind: 'write'; readonly isTouch?: boolean } & Omit<keyspb.WriteCommand, 'request'>;

/** Advances the running clock, and deletes the listed keys if their deadlines are still as listed. */
export type KeyExpiry = { readonly kind: 'expire' } & keyspb.ExpireCommand;

/** A change to users or roles. `method` is its number in the log format. */
export interface AuthChange {
  readonly kind: 'auth';
  readonly method: number;
}

type Command = Call | TimedWrite | Tick | LeaseExpiry | KeyExpiry | Alarm | AuthChange;

/** Raises or clears an alarm, such as NOSPACE. */
export interface Alarm {
  readonly kind: 'alarm';
  readonly request: pb.AlarmRequest;
}

export interface CommittedCommand {
  /** Undefined for commands that the model ignores, such as changes to the cluster itself. */
  readonly command: Command | undefined;
  /** The byte that identifies its kind in the log. */
  readonly tag?: number | undefined;
  /** The auth revision at which the caller was authorized, if the command has a caller. */
  readonly authRevision?: number;
  readonly user?: string;
  /** The number of a write or, without a `command`, the number that is being resolved. */
  readonly writeId?: keyspb.WriteId;
  /** When the command was first seen to be applied, in history order (`seenOrder`) and in simulated time (`seenMs`). */
  readonly seenOrder: number;
  readonly seenMs: number;
}

export interface CommittedLogOptions {
  /** Returns the next sequence number in the history. */
  readonly order: () => number;
  readonly nowMs: () => number;
}

interface Sighting {
  readonly order: number;
  readonly ms: number;
}

/** The first byte of a command, which identifies its kind (packages/mvcc/FORMAT.md). */
const TAG = {
  put: 1,
  deleteRange: 2,
  txn: 3,
  compact: 5,
  leaseGrant: 6,
  leaseRevoke: 7,
  leaseKeepAlive: 8,
  leaseTick: 9,
  alarm: 10,
  auth: 11,
  withCaller: 12,
  leaseExpiry: 14,
  write: 16,
  keyExpiry: 17,
  quota: 19,
  touch: 20,
  numberedWrite: 22,
  resolveWrite: 24,
  rateLimit: 31,
} as const;

/** Collects the entries that leaders send, and decodes each one into `commands` once some member is seen to have applied it. */
export class CommittedLog {
  readonly #options: CommittedLogOptions;
  /**
   * Entries that leaders have sent, by index and term, each with the term of its predecessor. They are kept until the
   * index is committed.
   */
  readonly #sentEntries = new Map<number, Map<number, { readonly entry: Entry; readonly previousTerm: number }>>();
  readonly commands: CommittedCommand[] = [];
  #last = 0;
  /**
   * The highest index that any member was seen to apply. `#seen` holds the times for applied entries whose contents are
   * not known yet, which happens when a faulty disk cannot return them.
   */
  #applied = 0;
  readonly #seen = new Map<number, Sighting>();

  constructor(options: CommittedLogOptions) {
    this.#options = options;
  }

  /** The index of the last entry whose contents are known. */
  get last(): number {
    return this.#last;
  }

  onSend(message: Message): void {
    if (message.kind !== 'append-entries') return;
    let previousTerm = message.prevLogTerm;
    for (const entry of message.entries) {
      if (entry.index > this.#last) {
        const byTerm = this.#sentEntries.get(entry.index) ?? new Map();
        this.#sentEntries.set(entry.index, byTerm.set(entry.term, { entry, previousTerm }));
      }
      previousTerm = entry.term;
    }
  }

  /**
   * Returns the term of a committed entry, even if it was truncated from `log`. Taking the highest term sent for that
   * index would be wrong, because an entry from an earlier term can be committed instead (Figure 8 of the Raft paper).
   * This method therefore follows the sent entries backward from the start of the log.
   */
  #termAt(log: Storage['log'], index: number): number | undefined {
    let at = Math.max(index, log.firstIndex() - 1);
    let term: number | undefined = log.termAt(at as Entry['index']);
    for (; at > index && term !== undefined; at--) term = this.#sentEntries.get(at)?.get(term)?.previousTerm;
    return term;
  }

  /**
   * Records a member's progress. `leadMs` is how far its process has run ahead of simulated time (see `Machine`). It is
   * added to the time of the observation, as it is for every message that the process sends.
   */
  observe({ applied: reported }: RaftStatus, { log, store }: Storage, leadMs: number = 0): void {
    const { order, nowMs } = this.#options;
    // A cluster that automatic membership founds starts from a snapshot of the empty store.
    if (this.#applied === 0) this.#last = this.#applied = log.firstIndex() - 1;
    // The store can be ahead of Raft's applied index by the entries of the current event-loop iteration. A partially
    // applied entry counts too, because its first revisions are already readable.
    const applied = Math.max(reported, store.state.appliedIndex + (store.isMidEntry ? 1 : 0));
    for (; this.#applied < applied; this.#applied++) this.#seen.set(this.#applied + 1, { order: order(), ms: nowMs() + leadMs });
    // An entry that was applied ahead of this member's log is recorded once some log has it.
    while (this.#last < Math.min(applied, log.lastIndex())) {
      const index = (this.#last + 1) as Entry['index'];
      const sentByTerm = this.#sentEntries.get(index);
      const term = this.#termAt(log, index) ?? Math.max(0, ...(sentByTerm?.keys() ?? []));
      const entry = sentByTerm?.get(term)?.entry ?? (log.termAt(index) === undefined ? undefined : readFrom(log, index));
      if (!entry) return; // Another member will supply the entry.
      this.#sentEntries.delete(index);
      this.#last = index;
      const seen = this.#seen.get(index);
      this.#seen.delete(index);
      if (entry.kind === 'command' && seen) this.#add(entry.data, seen);
    }
  }

  #add(data: Uint8Array, { order, ms }: Sighting): void {
    for (const bytes of commandsIn(data)) this.commands.push({ ...withCaller(bytes), seenOrder: order, seenMs: ms });
  }
}

/** Returns undefined if a disk fault makes the entry unreadable. */
function readFrom(log: Storage['log'], index: Entry['index']): Entry | undefined {
  try {
    return log.entries(index, (index + 1) as Entry['index'], 1)[0];
  } catch {
    return undefined;
  }
}

/**
 * Splits an entry into its length-prefixed commands, which follow the origin (8 bytes), the session (4 bytes) and the
 * sequence number (varint).
 */
function commandsIn(data: Uint8Array): Uint8Array[] {
  const reader = new VarintReader(data);
  reader.take(12);
  reader.varint();
  const commands: Uint8Array[] = [];
  while (!reader.done && reader.ok) commands.push(reader.take(reader.varint()));
  return commands;
}

/** Decodes a command, which may be wrapped first in its caller and then in the number of an exactly-once write. */
function withCaller(bytes: Uint8Array): Pick<CommittedCommand, 'command' | 'tag' | 'authRevision' | 'user' | 'writeId'> {
  if (bytes[0] !== TAG.withCaller) return withWriteId(bytes);
  const reader = new VarintReader(bytes, 1);
  const authRevision = reader.varint();
  const user = fromUtf8(reader.take(reader.varint()));
  return { ...withWriteId(bytes.subarray(reader.at)), authRevision, user };
}

function withWriteId(bytes: Uint8Array): Pick<CommittedCommand, 'command' | 'tag' | 'writeId'> {
  if (bytes[0] === TAG.resolveWrite) return { command: undefined, tag: bytes[0], writeId: keyspb.WriteId.decode(bytes.subarray(1)) };
  if (bytes[0] !== TAG.numberedWrite) return { command: commandOf(bytes), tag: bytes[0] };
  const reader = new VarintReader(bytes, 1);
  const writeId = { session: reader.varint(), slot: reader.varint(), sequence: reader.varint() };
  return { command: commandOf(bytes.subarray(reader.at)), tag: bytes[reader.at], writeId };
}

/** A put with the reserved lease is logged as a nested transaction. The model must judge the put that the client sent. */
function txnOrReservedLeasePut(request: pb.TxnRequest): Call {
  const nested = request.success[0]?.request;
  const isReservedLeasePut = nested?.case === 'requestTxn' && nested.value.compare[0]?.targetUnion?.value === KEY_EXPIRY_LEASE;
  const put = isReservedLeasePut ? nested.value.success[0]?.request : undefined;
  if (put?.case !== 'requestPut') return { kind: 'txn', request };
  return { kind: 'put', request: { ...put.value, lease: KEY_EXPIRY_LEASE, ignoreLease: false } };
}

function commandOf(bytes: Uint8Array): Command | undefined {
  const body = bytes.subarray(1);
  switch (bytes[0]) {
    case TAG.put:
      return { kind: 'put', request: pb.PutRequest.decode(body) };
    case TAG.deleteRange:
      return { kind: 'delete-range', request: pb.DeleteRangeRequest.decode(body) };
    case TAG.txn:
      return txnOrReservedLeasePut(pb.TxnRequest.decode(body));
    case TAG.compact:
      return { kind: 'compact', request: pb.CompactionRequest.decode(body) };
    case TAG.leaseGrant:
      return { kind: 'lease-grant', request: pb.LeaseGrantRequest.decode(body) };
    case TAG.leaseRevoke:
      return { kind: 'lease-revoke', request: pb.LeaseRevokeRequest.decode(body) };
    case TAG.leaseKeepAlive:
      return { kind: 'lease-keep-alive', request: pb.LeaseKeepAliveRequest.decode(body) };
    case TAG.leaseTick: {
      const reader = new VarintReader(body);
      return { kind: 'tick', fromMs: reader.varint(), toMs: reader.varint() };
    }
    case TAG.alarm:
      return { kind: 'alarm', request: pb.AlarmRequest.decode(body) };
    case TAG.auth:
      return { kind: 'auth', method: body[0] ?? 0 };
    case TAG.leaseExpiry: {
      const reader = new VarintReader(body);
      const leases: LeaseExpiry['leases'][number][] = [];
      while (!reader.done && reader.ok)
        leases.push({ id: Buffer.from(reader.take(8)).readBigInt64BE(), ttl: reader.varint(), endsMs: reader.varint() });
      return { kind: 'end', leases };
    }
    case TAG.write:
    case TAG.touch: {
      const { request = keyspb.WriteRequest.create(), ...times } = keyspb.WriteCommand.decode(body);
      return { kind: 'write', request, ...times, isTouch: bytes[0] === TAG.touch };
    }
    case TAG.keyExpiry:
      return { kind: 'expire', ...keyspb.ExpireCommand.decode(body) };
    case TAG.quota:
      return { kind: 'quota', request: quotapb.QuotaCommand.decode(body) };
    case TAG.rateLimit:
      return { kind: 'quota', request: { change: { case: 'setRateLimit', value: quotapb.RateLimit.decode(body) }, countKeys: 0 } };
    default:
      return undefined;
  }
}
