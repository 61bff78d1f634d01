// Takes a client's command through the checks and queues that lie before the Raft log. The command's row in the command table says
// which feature level and how much space it needs. The stages are:
//
//   definitions of indexes → feature level → space → the user's write rate → the tenant's share of space
//   → size → gate → fair queue → replica
//
// A sender is a user, or a connection while authentication is disabled, and a tenant is a user with a rate limit (sender.ts). The gate
// holds a command back while it would only wait in the log, as behind a large delete of its keys (write-gate.ts).
import { GrpcError } from '@distrokv/grpc';
import {
  ApiError,
  type Caller,
  type CommandResult,
  LEVEL,
  type LogCommand,
  type Store,
  type Unguarded,
  Unfinished,
  checkDefinitions,
  commands,
  definitionOf,
  isBorrowed,
  owned,
} from '@distrokv/mvcc';
import { keyspb, etcdserverpb as pb } from '@distrokv/proto';
import { type NumberedCall as Call, waitsOutOutage, outageWaitOfWrite } from '../common/network/clients.ts';
import type { Replica } from '../consensus/replica/replica.ts';
import type { HistoryShares } from './history-shares.ts';
import { asTxn, namesReservedLease, proposeWithReservedLease } from './reserved-lease.ts';
import type { Sender } from './sender.ts';
import type { Quota } from '../data-dir/storage/storage-quota.ts';
import type { WriteGate } from './write-gate.ts';

export interface ClientWritesOptions {
  readonly store: Pick<Store, 'alarms' | 'indexGuard' | 'reads'>;
  readonly replica: Pick<Replica, 'linearize' | 'proposer'>;
  readonly quota: Pick<Quota, 'admits'>;
  readonly shares: HistoryShares;
  readonly gate: WriteGate;
  /** Completes a response that the command has left unfinished. */
  readonly finish: (unfinished: Unfinished<CommandResult>, call: Call) => Promise<CommandResult>;
}

export class ClientWrites {
  readonly #options: ClientWritesOptions;

  constructor(options: ClientWritesOptions) {
    this.#options = options;
  }

  /** `author` is undefined while authentication is disabled. The request may be borrowed. */
  propose(command: Unguarded, author: Caller | undefined, call: Call, sender: Sender): Promise<CommandResult> {
    const refusal = checkDefinitions(command, this.#options.store.indexGuard.lookUp);
    if (refusal !== undefined) return Promise.reject(refusal);
    // A put that names the reserved lease of keys with a TTL is rewritten (reserved-lease.ts). A numbered write is not, because its
    // write session would then remember an outcome that does not fit the client's request.
    return call.writeId === undefined && namesReservedLease(command)
      ? proposeWithReservedLease(command, (rewritten) => this.#admit(rewritten, author, call, sender))
      : this.#admit(command, author, call, sender);
  }

  /** Checks that all members support the command, and that the store has space for it. */
  #admit(command: Unguarded, author: Caller | undefined, call: Call, sender: Sender): Promise<CommandResult> {
    const { quota, replica, shares, store } = this.#options;
    const { levels } = replica.proposer;
    const { level, addedBytes } = definitionOf(command.kind);
    const unsupported = levels.check(level);
    if (unsupported !== undefined) return Promise.reject(unsupported);
    if (call.writeId !== undefined && levels.check(LEVEL.sessions) !== undefined) return Promise.reject(new ApiError('session-not-found'));

    const bytes = addedBytes(command.request);
    if (bytes === 0) return this.#enqueue(command, author, call, sender);
    const fits = quota.admits(bytes);
    const isFull = !fits || store.alarms.has(pb.AlarmType.NOSPACE);
    const hasRoom = !isFull && !shares.isExceededBy(sender, bytes);
    // A write that only sets the TTLs of keys is proposed as a `touch`, which needs no space. An application's sessions can thus
    // outlive a full store, as leases can.
    if (!hasRoom && command.kind === 'write' && onlyTouches(command.request) && levels.check(commands.touch.level) === undefined)
      return this.#admit({ kind: 'touch', request: command.request }, author, call, sender);
    if (!isFull) return this.#enqueueWithinShare(command, bytes, author, call, sender);
    if (!fits) return Promise.reject(new ApiError('no-space'));
    // Only the NOSPACE alarm is in the way, and the cluster may already have disarmed it. So catch up and look again. A borrowed
    // request is valid only until the next one is parsed, and is copied for that wait.
    const kept = { kind: command.kind, request: owned(command.request) } as Unguarded;
    return replica.linearize(waitsOutOutage(call)).then(() => {
      if (store.alarms.has(pb.AlarmType.NOSPACE)) throw new ApiError('no-space');
      return this.#enqueueWithinShare(kept, bytes, author, call, sender);
    });
  }

  /** Charges the write to its user's write rate and, for a tenant, to its share of the free space. */
  #enqueueWithinShare(command: Unguarded, bytes: number, author: Caller | undefined, call: Call, sender: Sender): Promise<CommandResult> {
    const txn = isBorrowed(command.request) || sender.limit === undefined ? undefined : asTxn(command);
    if (txn !== undefined) bytes += rewrittenBytes(this.#options.store.reads, txn);
    const refusal = sender.takeWrite(bytes, call);
    if (refusal !== undefined) return refusal;
    if (!sender.isTenant) return this.#enqueue(command, author, call, sender);
    return this.#options.shares.admit(sender, bytes, () => this.#enqueue(command, author, call, sender));
  }

  #enqueue(command: Unguarded, author: Caller | undefined, call: Call, sender: Sender): Promise<CommandResult> {
    const { finish, gate, replica } = this.#options;
    // A remote client keeps an abandoned write from being applied late by barring its number in its write session. A caller in this
    // process has no such number, and may already have made its next write, so its cancelled write must not be proposed.
    if (call.isCancelled === true && call.isOwnProcess === true)
      return Promise.reject(new GrpcError('cancelled', 'the call was cancelled'));
    if (call.writeId !== undefined) command = { kind: command.kind, request: command.request, writeId: call.writeId } as Unguarded;
    const logged: LogCommand | ApiError = replica.proposer.encode(command, author);
    if (logged instanceof ApiError) return Promise.reject(logged);
    logged.outageWait = outageWaitOfWrite(call);
    logged.place = call.place;
    const complete = (result: unknown): CommandResult | Promise<CommandResult> =>
      result instanceof Unfinished ? finish(result as Unfinished<CommandResult>, call) : (result as CommandResult);
    return gate.submit(sender, logged, call).then(complete);
  }
}

/**
 * Returns the bytes that puts with `ignore_value` write: such a put is a few bytes, but writes the key's whole value again. Sizes are
 * looked up only in memory, so a key that is on disk counts only from its second such put on.
 */
function rewrittenBytes(reads: Store['reads'], { success, failure }: pb.TxnRequest): number {
  const add = (bytes: number, { request: op }: pb.RequestOp): number => {
    if (op?.case === 'requestTxn') return bytes + rewrittenBytes(reads, op.value);
    return op?.case === 'requestPut' && op.value.ignoreValue ? bytes + reads.peekSize(op.value.key) : bytes;
  };
  return Math.max(success.reduce(add, 0), failure.reduce(add, 0));
}

function onlyTouches({ request }: keyspb.WriteCommand): boolean {
  return request?.txn === undefined && request?.changes.every(({ kind }) => kind === keyspb.KeyChangeKind.TOUCH) === true;
}
