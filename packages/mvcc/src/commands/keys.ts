// The commands of the `distrokv.Keys` service (proto/keys.proto). leases/expiries.ts explains how keys expire.
import { EMPTY, quote, utf8 } from '@distrokv/base';
import { type IndexedLookup, KEY_EXPIRY_LEASE, bypassedByWrite, changesSummary, keyspb, etcdserverpb as pb } from '@distrokv/proto';
import { ApiError } from '../api-errors.ts';
import { Removal } from '../apply/removal.ts';
import { leasesOf } from '../auth/check-caller.ts';
import { type KeyRange, keyRange } from '../key-range.ts';
import { rangesOfWrite } from '../txn-parts.ts';
import { LEVEL } from '../feature-levels.ts';
import { type ClockReadings, type Deadline, MAX_DEADLINE_MS, msUntil } from '../leases/expiries.ts';
import type { PlannedPut } from '../quotas/quota-check.ts';
import { StepWork, type Steps, type Work, after, isSteps } from '../steps.ts';
import type { Prefetch } from '../storage/prefetch.ts';
import { decodeRecord } from '../storage/record.ts';
import { revisionHeader } from '../txn.ts';
import type { ApplyContext, ApplyOptions, CommandDefinition } from './definition.ts';
import { PUT_OVERHEAD_BYTES, prefetchTxn, prepareTxn, runTxn, txnBytes, withScans } from './kv.ts';

const { INCREMENT, TOUCH } = keyspb.KeyChangeKind;
/** A sign and the 16 digits of the largest safe integer. */
const MAX_COUNTER_BYTES = 17;
const NO_RESULT = keyspb.KeyChangeResult.create();
const FOUND = keyspb.KeyChangeResult.create({ found: true });
const NO_TXN = pb.TxnRequest.create();

/** The outcome of an increment, which is computed before the command writes anything. */
interface Sum {
  readonly value: number;
  readonly isNew: boolean;
}

const outcome: NonNullable<CommandDefinition<keyspb.WriteCommand, keyspb.WriteResponse>['outcome']> = {
  summarize: ({ request }, response, summary) => request !== undefined && changesSummary.summarize(request, response, summary),
  mayChangeWithoutRevision: ({ request }) => request?.changes.some(({ kind }) => kind === TOUCH) === true,
};

export const keysCommands: {
  /** Puts, increments and touches keys, optionally as part of a transaction. */
  readonly write: CommandDefinition<keyspb.WriteCommand, keyspb.WriteResponse>;
  /** A `write` that only touches keys. It is proposed instead of one while the store is out of space. */
  readonly touch: CommandDefinition<keyspb.WriteCommand, keyspb.WriteResponse>;
  /** Advances the running clock, and deletes keys whose own expiry has passed. */
  readonly expire: CommandDefinition<keyspb.ExpireCommand, undefined>;
} = {
  write: {
    tag: 16,
    codec: withScans(keyspb.WriteCommand, ({ request }) => request?.txn, withTxn),
    level: LEVEL.keyExpiry,
    lane: 'fair',
    authorize: (check, command) => check.keys(command, leasesOf(command.request?.txn ?? NO_TXN)),
    addedBytes: writeBytes,
    bypasses,
    ifCorrupt: 'reject',
    scope: writeScope,
    prefetch: prefetchWrite,
    apply: write,
    outcome,
  },
  touch: {
    tag: 20,
    codec: keyspb.WriteCommand,
    level: LEVEL.touch,
    lane: 'fair',
    authorize: (check, command) => check.keys(command, []),
    addedBytes: () => 0,
    bypasses,
    ifCorrupt: 'reject',
    scope: writeScope,
    prefetch: prefetchWrite,
    apply: writeTouches,
    outcome,
  },
  expire: {
    tag: 17,
    codec: keyspb.ExpireCommand,
    level: LEVEL.keyExpiry,
    lane: 'internal',
    authorize: 'proposer-only',
    addedBytes: () => 0,
    ifCorrupt: 'reject',
    scope: ({ keys }) => keys.map(({ key }) => keyRange(key, EMPTY)),
    prefetch: prefetchExpire,
    apply: expire,
  },
};

export function withTxn(command: keyspb.WriteCommand, txn: pb.TxnRequest): keyspb.WriteCommand {
  return { ...command, request: { changes: command.request?.changes ?? [], txn } };
}

function bypasses({ request }: keyspb.WriteCommand, lookUp: IndexedLookup): readonly Uint8Array[] {
  return bypassedByWrite(request ?? {}, lookUp);
}

function writeScope({ request }: keyspb.WriteCommand): KeyRange[] {
  return request === undefined ? [] : rangesOfWrite(request);
}

function* prefetchWrite(context: ApplyContext, { request }: keyspb.WriteCommand): Iterable<Prefetch> {
  yield* prefetchTxn(context, request?.txn ?? NO_TXN);
  for (const { kind, key } of request?.changes ?? []) yield context.writes.prefetch(key, kind === INCREMENT || kind === TOUCH);
}

function* prefetchExpire({ writes }: ApplyContext, { keys }: keyspb.ExpireCommand): Iterable<Prefetch> {
  for (const { key } of keys) yield writes.prefetch(key, false);
}

/** Even a write without a put is rejected under a NOSPACE alarm. */
function writeBytes({ request }: keyspb.WriteCommand): number {
  let bytes = 1 + txnBytes(request?.txn ?? NO_TXN);
  for (const { key, value } of request?.changes ?? []) bytes += PUT_OVERHEAD_BYTES + key.length + value.length;
  return bytes;
}

/** Moving a deadline takes no space, but giving a key its first one rewrites the value. */
function* writeTouches(context: ApplyContext, command: keyspb.WriteCommand, options: ApplyOptions): Steps<keyspb.WriteResponse> {
  const work = new StepWork(4);
  for (const { key } of command.request?.changes ?? []) {
    if (context.expiries.get(key) === undefined && context.spaces.kv.prefixes.peekSync(key) !== undefined) context.alarms.checkSpace();
    if (work.add(0)) yield;
  }
  const writing = write(context, command, options);
  return isSteps(writing) ? yield* writing : writing;
}

/** Throws `ApiError`, having changed nothing, if the transaction, an increment or a quota rejects the command. */
function write(context: ApplyContext, command: keyspb.WriteCommand, options: ApplyOptions): Work<keyspb.WriteResponse> {
  const { writes } = context;
  const { txn, changes = [] } = command.request ?? {};
  // A single change without a transaction is by far the most common command, and needs no steps.
  if (txn === undefined && changes.length === 1) {
    const change = changes[0] as keyspb.KeyChange;
    const sum = sumOf(context, change);
    const result = applyChange(context, change, sum, command);
    return { header: revisionHeader(writes.visibleRevision), succeeded: true, responses: [], results: [result] };
  }
  return after(prepareTxn(context, txn ?? NO_TXN, options), (path) =>
    after(sumsOf(context, path.succeeded ? changes : []), (sums) => {
      const results: keyspb.KeyChangeResult[] = [];
      const checking = writes.plan(path, options.nonBlocking, () => plannedPuts(changes, sums));
      const more = { changes, work: changeAll(context, changes, sums, command, results, options) };
      const work = after(checking, () => runTxn(context, path, options, more));
      return after(work, (response) => ({ ...response, results }));
    }),
  );
}

function* sumsOf(context: ApplyContext, changes: readonly keyspb.KeyChange[]): Steps<(Sum | undefined)[]> {
  const work = new StepWork(4);
  const sums: (Sum | undefined)[] = [];
  for (const change of changes) {
    sums.push(sumOf(context, change));
    if (work.add(0)) yield;
  }
  return sums;
}

/** Applies one change for each element of `sums`, and appends its result to `results`. */
function* changeAll(
  context: ApplyContext,
  changes: readonly keyspb.KeyChange[],
  sums: readonly (Sum | undefined)[],
  command: keyspb.WriteCommand,
  results: keyspb.KeyChangeResult[],
  { nonBlocking }: ApplyOptions,
): Steps<void> {
  const work = new StepWork(4);
  for (const [i, sum] of sums.entries()) {
    const change = changes[i] as keyspb.KeyChange;
    results.push(applyChange(context, change, sum, command));
    const spilling = context.writes.spill(nonBlocking);
    // A touch may have rewritten a value of any size.
    if (work.add(change.kind === TOUCH ? 64 << 10 : change.value.length) || spilling !== undefined) yield spilling;
  }
}

/** Returns undefined unless the change is an increment. */
function sumOf(context: ApplyContext, { kind, key, by }: keyspb.KeyChange): Sum | undefined {
  if (kind !== INCREMENT) return undefined;
  const found = context.spaces.kv.peekSync(key);
  if (found === undefined) return { value: by, isNew: true };
  const current = parseCounter(decodeRecord(found.bytes, found.start, found.end).value);
  if (current === undefined) throw new ApiError('not-an-integer', { detail: quote(key) });
  if (!Number.isSafeInteger(current + by)) throw new ApiError('counter-overflow', { detail: quote(key) });
  return { value: current + by, isNew: false };
}

function applyChange(
  context: ApplyContext,
  change: keyspb.KeyChange,
  sum: Sum | undefined,
  command: keyspb.WriteCommand,
): keyspb.KeyChangeResult {
  const { wallMs, runningMs, marginMs } = command;
  const tickedMs = context.expiries.runningMs;
  const now = { wallMs, runningMs: Math.max(runningMs, tickedMs) };
  const deadline = deadlineOf(change, { wallMs, runningMs: Math.max(runningMs, tickedMs + marginMs) });
  if (sum !== undefined) return increment(context, change.key, sum, deadline, now);
  if (change.kind === TOUCH && deadline !== undefined) return touch(context, change.key, deadline);
  put(context, change.key, change.value, deadline);
  return NO_RESULT;
}

function increment(
  context: ApplyContext,
  key: Uint8Array,
  { value, isNew }: Sum,
  initial: Deadline | undefined,
  now: ClockReadings,
): keyspb.KeyChangeResult {
  const { writes, expiries } = context;
  const text = utf8(String(value));
  if (isNew) put(context, key, text, initial);
  else writes.put({ key, value: text, lease: 0n, prevKv: false, ignoreValue: false, ignoreLease: true });
  const deadline = isNew ? initial : expiries.get(key);
  return { found: false, value, remainingMs: deadline === undefined ? 0 : Math.max(1, msUntil(deadline, now)) };
}

function touch(context: ApplyContext, key: Uint8Array, deadline: Deadline): keyspb.KeyChangeResult {
  const { spaces, expiries } = context;
  if (expiries.remove(key)) expiries.add(key, deadline);
  else if (spaces.kv.prefixes.peekSync(key) === undefined) return NO_RESULT;
  else put(context, key, undefined, deadline); // The record must name the reserved lease from now on.
  return FOUND;
}

/** An undefined `value` keeps the current one. */
function put(context: ApplyContext, key: Uint8Array, value: Uint8Array | undefined, deadline: Deadline | undefined): void {
  const lease = deadline === undefined ? 0n : KEY_EXPIRY_LEASE;
  context.writes.put({ key, value: value ?? EMPTY, lease, prevKv: false, ignoreValue: value === undefined, ignoreLease: false });
  if (deadline !== undefined) context.expiries.add(key, deadline);
}

/** Deletes, in one revision, the listed keys whose deadline has not changed since the command was proposed. */
function* expire(context: ApplyContext, { fromMs, toMs, keys }: keyspb.ExpireCommand): Steps<undefined> {
  const { authors, counts, deletes, expiries, writes } = context;
  expiries.tick(fromMs, toMs);
  const work = new StepWork(4);
  const removal = deletes.onRemoval && new Removal(undefined);
  for (const { key, wallClock, atMs } of keys) {
    const current = expiries.peek(key);
    if (current?.atMs === atMs && current.wallClock === wallClock) {
      counts.deletes++;
      writes.deleteExpired(key, current);
      removal?.add(key);
    }
    if (work.add(key.length)) yield;
  }
  if (removal?.count) deletes.onRemoval?.(removal, writes.nextRevision, authors.user);
  return undefined;
}

/** Returns the puts of the changes that have an element in `sums`. A touch changes no size, and is left out. */
function plannedPuts(changes: readonly keyspb.KeyChange[], sums: readonly (Sum | undefined)[]): PlannedPut[] {
  return sums.flatMap((sum, i) => {
    const change = changes[i] as keyspb.KeyChange;
    return change.kind === TOUCH ? [] : [{ key: change.key, valueBytes: valueBytesAfter(change, sum) }];
  });
}

function valueBytesAfter({ value }: keyspb.KeyChange, sum: Sum | undefined): number {
  return sum === undefined ? value.length : String(sum.value).length;
}

function deadlineOf({ ttlMs, wallClock, expiresAtMs }: keyspb.KeyChange, start: ClockReadings): Deadline | undefined {
  if (expiresAtMs > 0) return { wallClock: true, atMs: expiresAtMs };
  if (ttlMs === 0) return undefined;
  return { wallClock, atMs: Math.min(MAX_DEADLINE_MS, ttlMs + (wallClock ? start.wallMs : start.runningMs)) };
}

/** Returns undefined unless the bytes are a safe integer in its shortest decimal form. */
function parseCounter(bytes: Uint8Array): number | undefined {
  if (bytes.length > MAX_COUNTER_BYTES) return undefined;
  const text = String.fromCharCode(...bytes);
  const value = Number(text);
  return Number.isSafeInteger(value) && String(value) === text ? value : undefined;
}
