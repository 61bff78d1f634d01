// What a client's command waits for at the head of its queue, so that it does not hold up the log once it is there:
//
// 1. The throttle of a user with a rate limit whose commands have taken more than their share of the log's time.
// 2. Large deletes of its keys. Behind one in the log, it would have to wait for it (mvcc/src/apply/deletions.ts). It does
//    not wait for those that are proposed meanwhile, or a stream of them would starve it. A small delete is an ordinary write.
// 3. The scan of its compares, which then need only be validated (mvcc/src/compare.ts).
import { type Deferred, deferred } from '@distrokv/base';
import type { Env } from '@distrokv/env';
import {
  type Command,
  type CommandResult,
  type KeyRange,
  LARGE_DELETE_KEYS,
  LogCommand,
  type Steps,
  type Store,
  type TxnPart,
  type Unguarded,
  definitionOf,
  hasRange,
  keyRange,
  mayHaveRemainder,
  overlaps,
  partsOf,
  rangeOf,
  runSteps,
  unguarded,
  withTxn,
} from '@distrokv/mvcc';
import type { etcdserverpb as pb } from '@distrokv/proto';
import type { Sender } from './sender.ts';
import type { Gate } from './write-queues.ts';

const NONE: readonly never[] = [];

export interface WriteGateOptions {
  readonly env: Pick<Env, 'timers'>;
  readonly store: Pick<Store, 'deletions' | 'leases' | 'reads'>;
  readonly run: <T>(steps: Steps<T>, sender: Sender, signal: AbortSignal) => Promise<T>;
  readonly submit: (logged: LogCommand, sender: Sender) => Promise<CommandResult>;
}

/** A command that may delete many keys, from its proposal until it has been applied. */
interface DeleteInFlight {
  readonly number: number;
  readonly ranges: readonly KeyRange[];
  readonly applied: Deferred<void>;
}

export class WriteGate implements Gate<Sender> {
  readonly #options: WriteGateOptions;
  readonly #deletes = new Set<DeleteInFlight>();
  readonly #scanned = new WeakSet<LogCommand>();
  #lastDelete = 0;
  /** For each command that has waited for a delete, `#lastDelete` when it began to. */
  readonly #waitingSince = new WeakMap<LogCommand, number>();

  constructor(options: WriteGateOptions) {
    this.#options = options;
  }

  isOpen(logged: LogCommand, sender: Sender): boolean {
    return sender.throttleMs === 0 && this.#deleteAhead(logged) === undefined && !this.#needsScan(logged);
  }

  async pass(logged: LogCommand, sender: Sender, signal: AbortSignal): Promise<LogCommand> {
    const { env, run, store } = this.#options;
    const { throttleMs } = sender;
    const wait = throttleMs > 0 ? env.timers.sleep(throttleMs) : this.#deleteAhead(logged);
    if (throttleMs === 0 && wait !== undefined && !this.#waitingSince.has(logged)) this.#waitingSince.set(logged, this.#lastDelete);
    if (wait !== undefined || !this.#needsScan(logged)) return Promise.resolve(wait).then(() => logged);
    const command = logged.decode();
    const txn = txnOf(unguarded(command)) as pb.TxnRequest;
    const scannedTxn = await run(store.reads.scanCompares(txn), sender, signal);
    const scanned = scannedTxn === txn ? logged : new LogCommand(replaceTxn(command, scannedTxn));
    this.#scanned.add(scanned);
    return scanned;
  }

  countDeletedKeys(logged: LogCommand): number {
    const deletes = rangeDeletes(logged);
    try {
      return deletes.length === 0 ? 0 : this.#options.store.reads.countDeletedKeys(deletes);
    } catch {
      return LARGE_DELETE_KEYS; // The applier reads the same keys, and reports the failure.
    }
  }

  propose(logged: LogCommand, sender: Sender, deletedKeys: number): Promise<CommandResult> {
    const result = this.#options.submit(logged, sender);
    if (deletedKeys < LARGE_DELETE_KEYS) return result;
    const ranges = rangeDeletes(logged).map(({ key, rangeEnd }) => keyRange(key, rangeEnd));
    const inFlight = { number: ++this.#lastDelete, ranges, applied: deferred<void>() };
    const end = (): void => {
      this.#deletes.delete(inFlight);
      inFlight.applied.resolve();
    };
    this.#deletes.add(inFlight);
    result.then(end, end);
    return result;
  }

  #needsScan(logged: LogCommand): boolean {
    return rangeParts(logged).some((part) => part.case === 'compare') && !this.#scanned.has(logged);
  }

  #deleteAhead(logged: LogCommand): Promise<unknown> | undefined {
    const { deletions } = this.#options.store;
    if (this.#deletes.size + deletions.pending.length === 0) return undefined;
    const command = unguarded(logged.decode());
    const row = definitionOf(command.kind);
    const scope = row.scope(command.request);
    const since = this.#waitingSince.get(logged) ?? Infinity;
    const concerns = (deleted: readonly KeyRange[]): boolean =>
      command.kind === 'lease-revoke'
        ? this.#hasKeyIn(command.request.id, deleted)
        : scope === 'everything' || scope.some((range) => deleted.some((each) => overlaps(range, each)));
    for (const { number, ranges, applied } of this.#deletes) if (number <= since && concerns(ranges)) return applied.promise;
    return (deletions.affecting(scope, row.addedBytes(command.request))[0] ?? deletions.pending.find(({ range }) => concerns([range])))
      ?.ended;
  }

  #hasKeyIn(lease: bigint, ranges: readonly KeyRange[]): boolean {
    try {
      return runSteps(this.#options.store.leases.hasKeyIn(lease, ranges));
    } catch {
      return false; // The applier reads the same index, and reports the failure.
    }
  }
}

function txnOf({ kind, request }: Unguarded): pb.TxnRequest | undefined {
  return kind === 'txn' ? request : kind === 'write' ? request.request?.txn : undefined;
}

function replaceTxn(command: Command, txn: pb.TxnRequest): Command {
  const inner = unguarded(command);
  const replaced = { ...inner, request: inner.kind === 'write' ? withTxn(inner.request, txn) : txn } as Unguarded;
  return command.kind === 'guarded' ? { ...command, request: replaced } : replaced;
}

/** Returns the parts of a command that name more than one key. A borrowed request has none. */
function rangeParts({ command }: LogCommand): readonly TxnPart[] {
  const inner = command && unguarded(command);
  if (inner?.kind === 'delete-range' && inner.request.rangeEnd.length > 0) return [{ case: 'requestDeleteRange', value: inner.request }];
  const txn = inner && txnOf(inner);
  return txn !== undefined && hasRange(txn) ? partsOf(txn).filter((part) => !rangeOf(part).single) : NONE;
}

/** Returns whether the result of a command may be `Unfinished`. */
export function mayBeUnfinished({ command }: LogCommand): boolean {
  const inner = command && unguarded(command);
  if (inner?.kind === 'delete-range') return inner.request.rangeEnd.length > 0;
  const txn = inner && txnOf(inner);
  return txn !== undefined && mayHaveRemainder(txn);
}

function rangeDeletes(logged: LogCommand): readonly pb.DeleteRangeRequest[] {
  const parts = rangeParts(logged);
  return parts.length === 0 ? NONE : parts.flatMap((part) => (part.case === 'requestDeleteRange' ? part.value : []));
}
