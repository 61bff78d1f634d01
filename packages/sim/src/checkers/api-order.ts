// Checks that the whole etcd API is strictly serializable.
//
// The committed log gives the order in which writes took effect, so no search is needed. The checker follows a replay
// of that log on the API model and verifies that:
//
// - Every reply matches the model's in every field. A write is compared at its position in the log, and a read at some
//   position where the store was at the revision in its header.
// - Every committed call corresponds to a distinct client request, and every acknowledged write is in the log.
// - The order respects real time: an operation that ended before another one started took effect no later than it.
import type { etcdserverpb as pb } from '@distrokv/proto';
import { isIssuedByService } from '../api/lock-election-calls.ts';
import { type Call, type Reply, describeCall, describeReply, isWrite, canonicalJson } from '../api/calls.ts';
import { NO_SPACE, OLD_AUTH_REVISION, type Replay, type ReplayStep } from '../api/replay.ts';
import type { ApiModel } from '../api/model.ts';
import { validateCall } from '../api/model-validation.ts';
import { Violation } from '../violation.ts';
import type { ApiOperation } from './api-operation.ts';

/** An inclusive range of log positions at which a call may have taken effect. */
interface PositionRange {
  readonly from: number;
  readonly to: number;
}

/** The server rounds shorter TTLs up to this many seconds. */
const MIN_TTL = 2;

/**
 * Collects, for each operation, the log positions at which it can have taken effect. Position p is the state after the p-th
 * committed command. The caller replays the log and calls `checkStep` and `checkExpiry` on the way. `finish` then requires a
 * position for every answered operation, and a choice of positions that respects real time.
 */
export class ApiOrderChecker {
  readonly #operations: readonly ApiOperation[];
  readonly #positions = new Map<ApiOperation, PositionRange[]>();
  /** Operations that have been matched to a log entry. */
  readonly #written = new Set<ApiOperation>();
  /** Writes that have not been matched to a log entry yet, grouped by `keyOf`. */
  readonly #writes = new Map<string, ApiOperation[]>();
  /**
   * Successful reads, by the revision in their header. Transactions are included, because one that takes a read-only
   * branch can bypass the log.
   */
  readonly #reads = new Map<number, ApiOperation[]>();

  constructor(operations: readonly ApiOperation[]) {
    this.#operations = operations;
    for (const operation of operations) {
      if (operation.outcome === 'refused' || validateCall(operation.call) !== undefined) continue;
      if (isWrite(operation.call)) append(this.#writes, keyOf(operation.call), operation);
      if (isRead(operation.call) && operation.revision !== undefined) append(this.#reads, operation.revision, operation);
    }
  }

  /**
   * Returns the earliest position at which an operation can have taken effect. The lease checker uses it to link grants
   * and renewals to their requests.
   */
  positionOf(operation: ApiOperation): number | undefined {
    return this.#positions.get(operation)?.[0]?.from;
  }

  /** Must be called at position 0 and after each step of the replay. Throws a Violation on a mismatch. */
  checkStep(replay: Replay, step: ReplayStep | undefined): void {
    if (step?.call && step.reply) this.#matchWrite(step, step.call, step.reply);
    const position = replay.revisions.length - 1;
    const isNewRevision = position === 0 || replay.revisions[position] !== replay.revisions[position - 1];
    for (const read of this.#reads.get(replay.model.revision) ?? []) {
      if (this.#written.has(read)) continue;
      const ranges = this.#positions.get(read);
      // A key read depends only on the revision and on compaction, so the previous result still holds. Leases and
      // quotas can change without a new revision.
      if (!isNewRevision && !readsUnversioned(read.call) && replay.compactions[position] === replay.compactions[position - 1]) {
        const last = ranges?.at(-1);
        if (last?.to === position - 1) ranges?.splice(-1, 1, { ...last, to: position });
        continue;
      }
      if (matchesModel(read, replay.model)) append(this.#positions, read, { from: position, to: position });
      else if (isNewRevision && !isWrite(read.call) && !readsUnversioned(read.call))
        this.#reportMismatch(read, replay.model.apply(read.call));
    }
  }

  /** Must be called after each lease that expires. One command can expire several, and a read may come between two of them. */
  checkExpiry({ model }: Replay, position: number): void {
    for (const read of this.#reads.get(model.revision) ?? [])
      if (!this.#written.has(read) && matchesModel(read, model)) append(this.#positions, read, { from: position, to: position });
  }

  /** Runs the remaining checks after the whole log has been replayed. Returns the number of calls checked. */
  finish(replay: Replay): number {
    let checked = 0;
    for (const operation of this.#operations) {
      if (operation.outcome !== 'answered') continue;
      checked++;
      const validationError = validateCall(operation.call);
      if (validationError !== undefined) {
        if (operation.error !== validationError) this.#reportMismatch(operation, { kind: 'error', why: validationError });
      } else if (isRead(operation.call) && operation.error !== undefined && !this.#written.has(operation))
        this.#checkReadError(operation, replay);
      else if (!this.#positions.has(operation))
        throw new Violation(
          'order',
          `${describeCall(operation.call)} returned ${operation.replyText}, which matches no position in the committed log`,
        );
    }
    this.#checkRealTimeOrder();
    return checked;
  }

  #matchWrite({ position, committed }: ReplayStep, call: Call, reply: Reply): void {
    // A command that was rejected for one of these reasons has changed nothing, and the history has no reply to compare. Its
    // client saw a definite failure or an indeterminate outcome.
    if (reply.kind === 'error' && (reply.why === NO_SPACE || reply.why === OLD_AUTH_REVISION)) return;
    // The leader counts the keys of a new quota by itself.
    if (call.kind === 'quota' && call.request.change === undefined) return;
    const key = keyOf(call);
    // The request must have been sent before the command was seen to be committed. Among equal requests, prefer the earliest one
    // that got this reply, and otherwise take one whose outcome is unknown.
    const candidates = (this.#writes.get(key) ?? []).filter(({ startOrder }) => startOrder <= committed.seenOrder);
    const [acknowledged] = candidates
      .filter((operation) => operation.outcome === 'answered' && operation.matches(reply))
      .sort((a, b) => a.endOrder - b.endOrder);
    const matched = acknowledged ?? candidates.find(({ outcome }) => outcome === 'unknown');
    if (!matched) {
      const [mismatched] = candidates;
      if (isIssuedByService(call)) return;
      // A lagging member also forwards the renewals that it has proposed. `finish` still requires a position for each answer.
      const isRequested = ({ call: sent, startOrder }: ApiOperation): boolean =>
        startOrder <= committed.seenOrder && sent.kind === call.kind && keyOf(sent) === key;
      if (call.kind === 'lease-keep-alive' && this.#operations.some(isRequested)) return;
      if (mismatched) this.#reportMismatch(mismatched, reply);
      throw new Violation(
        'order',
        `committed call has no matching client request: ${describeCall(call)}, with reply ${describeReply(reply)}`,
      );
    }
    this.#writes.set(
      key,
      (this.#writes.get(key) ?? []).filter((operation) => operation !== matched),
    );
    // A transaction that has only read keeps its earlier positions, because the entry may be that of an equal one.
    append(this.#positions, matched, { from: position, to: position });
    this.#written.add(matched);
  }

  #reportMismatch(operation: ApiOperation, expected: Reply): never {
    throw new Violation('order', `${describeCall(operation.call)} returned ${operation.replyText}, expected ${describeReply(expected)}`);
  }

  /**
   * Finds the positions at which a read's "compacted" or "future revision" error would be correct, and throws if there
   * are none.
   */
  #checkReadError(operation: ApiOperation, { revisions, compactions }: Replay): void {
    const requested = revisionsIn(operation.call);
    const last = revisions.length - 1;
    if (operation.error === 'etcdserver: mvcc: required revision has been compacted') {
      const from = compactions.findIndex((compacted) => requested.some((each) => each > 0 && each < compacted));
      if (from >= 0) return void this.#positions.set(operation, [{ from, to: last }]);
    }
    if (operation.error === 'etcdserver: mvcc: required revision is a future revision') {
      const to = revisions.findLastIndex((revision) => requested.some((each) => each > revision));
      if (to >= 0) return void this.#positions.set(operation, [{ from: 0, to }]);
    }
    throw new Violation(
      'order',
      `${describeCall(operation.call)} failed with ${operation.replyText}, which is not valid at any log position`,
    );
  }

  /**
   * Checks that an operation that ended before another one started took effect no later than it. Serializable reads may
   * be stale and are exempt.
   */
  #checkRealTimeOrder(): void {
    const events = this.#operations
      .filter((operation) => this.#positions.has(operation) && !isSerializable(operation.call))
      .flatMap((operation) => [
        { order: operation.startOrder, isStart: true, operation },
        ...(operation.outcome === 'answered' ? [{ order: operation.endOrder, isStart: false, operation }] : []),
      ])
      .sort((a, b) => a.order - b.order);
    // Give each operation its earliest position that is not before that of any operation that had ended when it started. The
    // earliest choice leaves the most room for the later operations.
    const chosen = new Map<ApiOperation, number>();
    let latestPosition = 0;
    let latestOperation: ApiOperation | undefined;
    for (const { isStart, operation } of events) {
      if (isStart) {
        const ranges = this.#positions.get(operation) ?? [];
        const position = ranges
          .map(({ from, to }) => (to >= latestPosition ? Math.max(from, latestPosition) : undefined))
          .find((each) => each !== undefined);
        if (position === undefined)
          throw new Violation(
            'order',
            `stale: ${describeCall(operation.call)}, which returned ${operation.replyText}, took effect at log position ${ranges.at(-1)?.to}, but ${latestOperation ? `${describeCall(latestOperation.call)}, which returned ${latestOperation.replyText},` : 'another operation'} had completed at position ${latestPosition} before it started`,
          );
        chosen.set(operation, position);
      } else if ((chosen.get(operation) ?? 0) > latestPosition) {
        latestPosition = chosen.get(operation) ?? 0;
        latestOperation = operation;
      }
    }
  }
}

/** Returns whether the model, in its current state, would give the reply that a read has received. */
function matchesModel(read: ApiOperation, model: ApiModel): boolean {
  const expected = read.call.kind === 'txn' && isWrite(read.call) ? model.peek(read.call) : model.apply(read.call);
  // The history does not say whether the caller was a tenant at that moment.
  const isTenantsView = read.call.kind === 'lease-leases' && read.matches(model.apply(read.call, 'a tenant without leases'));
  return isTenantsView || (expected !== undefined && read.matches(expected));
}

function append<K, V>(lists: Map<K, V[]>, key: K, value: V): void {
  const list = lists.get(key);
  if (list) list.push(value);
  else lists.set(key, [value]);
}

/** Returns a key that is equal for a client's call and for the log command that it becomes. */
function keyOf(call: Call): string {
  if (!('request' in call)) return call.kind;
  if (call.kind === 'quota') return `${call.kind} ${canonicalJson({ change: call.request.change })}`;
  if (call.kind === 'lease-grant') return `${call.kind} ${call.request.id} ${Math.max(call.request.ttl, MIN_TTL)}`;
  return `${call.kind} ${canonicalJson(call.request)}`;
}

/** Returns whether a call might be served without a log entry. */
const isRead = (call: Call): boolean => call.kind === 'txn' || !isWrite(call);

const readsUnversioned = ({ kind }: Call): boolean => kind === 'lease-time-to-live' || kind === 'lease-leases' || kind === 'quota-list';

function isSerializable(call: Call): boolean {
  if (call.kind === 'range') return call.request.serializable;
  if (call.kind !== 'txn') return false;
  const ops = [...call.request.success, ...call.request.failure];
  return ops.length > 0 && ops.every(({ request }) => request?.case === 'requestRange' && request.value.serializable);
}

function revisionsIn(call: Call): number[] {
  if (call.kind === 'range') return [call.request.revision];
  return call.kind === 'txn' ? revisionsInTxn(call.request) : [];
}

function revisionsInTxn({ success, failure }: pb.TxnRequest): number[] {
  return [...success, ...failure].flatMap(({ request }) => {
    if (request?.case === 'requestRange') return [request.value.revision];
    return request?.case === 'requestTxn' ? revisionsInTxn(request.value) : [];
  });
}
