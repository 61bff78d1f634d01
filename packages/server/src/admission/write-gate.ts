// Holds a client's command back before it is queued for the Raft log, if it would otherwise hold up the log once it is there.
// Meanwhile, the same sender's writes of other keys pass it. A sender is a user, or a connection without one. A command waits for:
//
// 1. Large deletes of its keys. In the log, the command could not be applied until such a delete had finished
//    (mvcc/src/apply/deletions.ts). It does not wait for the deletes that other senders queue after its arrival, because a stream of
//    them would starve it. A small delete is an ordinary write.
// 2. The scan of its compares of many keys, which then need only be validated (mvcc/src/compare.ts).
// 3. Its sender's earlier writes of its keys that wait here, so that the writes of a key keep their order.
// 4. An earlier revocation of the lease that it revokes, which may turn out to be a large delete.
import { isYieldForced } from '@distrokv/base';
import {
  type Command,
  type CommandResult,
  type KeyRange,
  LARGE_DELETE_KEYS,
  LogCommand,
  type Steps,
  type Store,
  type Unguarded,
  definitionOf,
  hasRange,
  keyRange,
  overlaps,
  partsOf,
  rangeOf,
  runSteps,
  unguarded,
  withTxn,
} from '@distrokv/mvcc';
import type { etcdserverpb as pb } from '@distrokv/proto';
import type { Sender } from './sender.ts';
import type { WaitingWrite, WriteCall, WriteQueues } from './write-queues.ts';

const NONE: readonly never[] = [];

export interface WriteGateOptions {
  readonly store: Pick<Store, 'deletions' | 'leases' | 'reads'>;
  readonly queues: WriteQueues;
  readonly run: <T>(steps: Steps<T>, sender: Sender, signal: AbortSignal) => Promise<T>;
}

/** A command that later ones must not overtake: a large delete until it is applied, or one that waits here. */
interface Blocker {
  /** Blockers are numbered in the order in which they arise. */
  readonly number: number;
  readonly sender: Sender;
  readonly isDelete: boolean;
  readonly ranges: readonly KeyRange[];
  readonly ended: Promise<void>;
}

export class WriteGate {
  readonly #options: WriteGateOptions;
  readonly #blockers = new Set<Blocker>();
  /** The revocations that are queued or in flight, by lease. */
  readonly #revocations = new Map<bigint, Promise<unknown>>();
  #lastNumber = 0;

  constructor(options: WriteGateOptions) {
    this.#options = options;
  }

  /**
   * Queues the command at once if it has nothing to wait for. Otherwise the command is registered with the queues as a waiting write,
   * which they may refuse, and is queued when `#pass` finds the way free.
   */
  submit(sender: Sender, logged: LogCommand, call: WriteCall): Promise<CommandResult> {
    const compares = rangesOf(logged, 'compare');
    const needsScan = compares.length > 0 && (isYieldForced('step') || this.#countKeys(compares) >= LARGE_DELETE_KEYS);
    if (!needsScan && this.#blockerOf(sender, logged, Infinity) === undefined) return this.#queue(sender, logged, call);
    return new Promise((resolve, reject) => {
      /** Resolves when the command leaves the gate, whether it is queued or refused. */
      const left = Promise.withResolvers<void>();
      const refusal = new AbortController();
      const leave = (): void => {
        write.leave();
        left.resolve();
      };
      const refuse = (error: Error): void => {
        leave();
        refusal.abort(error);
        reject(error);
      };
      const write = this.#options.queues.wait(sender, logged, call, refuse);
      const queue = (passed: LogCommand): void => {
        leave();
        resolve(this.#queue(sender, passed, call));
      };
      this.#pass(sender, write, needsScan, refusal.signal, queue).catch(refuse);
      const scope = scopeOf(unguarded(logged.decode()));
      // A waiting write of several keys blocks its sender's later writes of those keys. A write of one key need not, because whatever
      // it waits for also stops the later writes of that key.
      if (scope !== 'everything' && (scope.length > 1 || scope[0]?.single === false)) this.#block(sender, false, scope, left.promise);
    });
  }

  /**
   * Waits for each blocker, and scans the compares if needed. It calls `queue` in the same step in which it finds the way free, so that
   * no new blocker can arise in between.
   */
  async #pass(
    sender: Sender,
    write: WaitingWrite,
    needsScan: boolean,
    signal: AbortSignal,
    queue: (logged: LogCommand) => void,
  ): Promise<void> {
    const lastEarlier = this.#lastNumber;
    let passed = needsScan ? undefined : write.logged;
    while (!signal.aborted) {
      const blocker = this.#blockerOf(sender, write.logged, lastEarlier);
      if (blocker !== undefined) await blocker;
      else if (passed === undefined) passed = await this.#scan(sender, write, signal);
      else return queue(passed);
    }
  }

  /** Returns a command with the same effect, whose compares need no scan. */
  async #scan(sender: Sender, write: WaitingWrite, signal: AbortSignal): Promise<LogCommand> {
    const { run, store } = this.#options;
    const command = write.logged.decode();
    const txn = txnOf(unguarded(command)) as pb.TxnRequest;
    write.expiresMs = Infinity; // Once its scan has begun, the write no longer expires while it waits.
    const scanned = await run(store.reads.scanCompares(txn), sender, signal);
    return scanned === txn
      ? write.logged
      : Object.assign(new LogCommand(replaceTxn(command, scanned)), { outageWait: write.logged.outageWait, place: write.logged.place });
  }

  /**
   * Submits the command to the write queues. A large delete or a revocation blocks the later commands that it concerns until it is
   * applied.
   */
  #queue(sender: Sender, logged: LogCommand, call: WriteCall): Promise<CommandResult> {
    const deletes = rangesOf(logged, 'requestDeleteRange');
    const deletedKeys = this.#countKeys(deletes);
    const result = this.#options.queues.submit(sender, logged, call, deletedKeys, () => this.#countKeys(deletes));
    if (deletedKeys >= LARGE_DELETE_KEYS)
      this.#block(
        sender,
        true,
        deletes.map(({ key, rangeEnd }) => keyRange(key, rangeEnd)),
        result,
      );
    const lease = revokedLeaseOf(logged);
    if (lease !== undefined && this.#options.store.leases.get(lease) !== undefined) {
      const end = (): boolean => this.#revocations.delete(lease);
      this.#revocations.set(lease, result.then(end, end));
    }
    return result;
  }

  #block(sender: Sender, isDelete: boolean, ranges: readonly KeyRange[], until: Promise<unknown>): void {
    const end = (): void => void this.#blockers.delete(blocker);
    const blocker: Blocker = { number: ++this.#lastNumber, sender, isDelete, ranges, ended: until.then(end, end) };
    this.#blockers.add(blocker);
  }

  #countKeys(ranges: readonly (pb.Compare | pb.DeleteRangeRequest)[]): number {
    try {
      return ranges.length === 0 ? 0 : this.#options.store.reads.countKeys(ranges);
    } catch {
      return LARGE_DELETE_KEYS; // The applier reads the same keys, and reports the failure.
    }
  }

  /**
   * Returns a promise if the command must wait. Of the blockers up to number `lastEarlier`, which arose before the command, all deletes
   * and its own sender's waiting writes count. Of later ones, only its own sender's deletes count.
   */
  #blockerOf(sender: Sender, logged: LogCommand, lastEarlier: number): Promise<unknown> | undefined {
    const { deletions } = this.#options.store;
    const lease = this.#revocations.size === 0 ? undefined : revokedLeaseOf(logged);
    if (lease !== undefined && this.#revocations.has(lease)) return this.#revocations.get(lease);
    if (this.#blockers.size + deletions.pending.length === 0) return undefined;
    const command = unguarded(logged.decode());
    const scope = scopeOf(command);
    const concerns = (deleted: readonly KeyRange[]): boolean =>
      command.kind === 'lease-revoke'
        ? this.#hasKeyIn(command.request.id, deleted)
        : scope === 'everything' || scope.some((range) => deleted.some((each) => overlaps(range, each)));
    const counts = ({ number, isDelete, sender: other }: Blocker): boolean =>
      number <= lastEarlier ? isDelete || other.flow === sender.flow : isDelete && other.flow === sender.flow;
    // First the blockers of this gate, and then the deletes that the store has applied and is still finishing in the background.
    const blocker =
      [...this.#blockers].findLast((each) => counts(each) && concerns(each.ranges)) ??
      deletions.affecting(scope, definitionOf(command.kind).addedBytes(command.request))[0] ??
      deletions.pending.find(({ range }) => concerns([range]));
    return blocker?.ended;
  }

  #hasKeyIn(lease: bigint, ranges: readonly KeyRange[]): boolean {
    try {
      return runSteps(this.#options.store.leases.hasKeyIn(lease, ranges, false, true));
    } catch {
      return false; // The applier reads the same index, and reports the failure.
    }
  }
}

const scopeOf = ({ kind, request }: Unguarded): readonly KeyRange[] | 'everything' => definitionOf(kind).scope(request);

function revokedLeaseOf({ command }: LogCommand): bigint | undefined {
  const inner = command && unguarded(command);
  return inner?.kind === 'lease-revoke' ? inner.request.id : undefined;
}

function txnOf({ kind, request }: Unguarded): pb.TxnRequest | undefined {
  return kind === 'txn' ? request : kind === 'write' ? request.request?.txn : undefined;
}

function replaceTxn(command: Command, txn: pb.TxnRequest): Command {
  const inner = unguarded(command);
  const replaced = { ...inner, request: inner.kind === 'write' ? withTxn(inner.request, txn) : txn } as Unguarded;
  return command.kind === 'guarded' ? { ...command, request: replaced } : replaced;
}

/** Returns the compares or the deletes of a command that name more than one key. A borrowed request has none. */
function rangesOf({ command }: LogCommand, kind: 'compare' | 'requestDeleteRange'): readonly (pb.Compare | pb.DeleteRangeRequest)[] {
  const inner = command && unguarded(command);
  if (inner?.kind === 'delete-range') return kind !== 'compare' && inner.request.rangeEnd.length > 0 ? [inner.request] : NONE;
  const txn = inner && txnOf(inner);
  if (txn === undefined || !hasRange(txn)) return NONE;
  return partsOf(txn).flatMap((part) => (part.case === kind && !rangeOf(part).single ? part.value : []));
}
