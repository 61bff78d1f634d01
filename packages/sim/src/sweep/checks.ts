// What must hold in every cell of the sweep, once its calls have ended and their effects are known.
//
// A cell makes some calls of one *row* (a call of the typed API), while one failure strikes. The failure's *topic* lists the
// errors that the guide documents for it. The checks cover each call's error and duration, the effects that a watch has seen, and
// the number of requests.
import { messageOf } from '@distrokv/base';
import { KvError } from '@distrokv/kv';
import { KEY_EXPIRY_LEASE } from '@distrokv/proto';
import { Violation } from '../violation.ts';
import { type ErrorName, type Failure, TOPICS } from './failures.ts';
import type { Change, Row } from './row.ts';
import { TIMEOUT_MS } from './site.ts';

export interface CallRecord {
  /** Undefined if the call succeeded. */
  readonly error: unknown;
  readonly endMs: number;
}

interface Setting {
  readonly row: Row;
  readonly isEtcd: boolean;
  readonly failure: Failure | undefined;
  readonly requestsAlone: number;
}

interface Observed {
  readonly calls: readonly CallRecord[];
  /** For each cluster that the store has used. */
  readonly changes: readonly (readonly Change[])[];
  /** Undefined if the calls ended before the failure could strike. */
  readonly struckMs: number | undefined;
  readonly requests: number;
}

/** Covers the requests that succeed before and after the one that fails, and the last delay of a retry. */
const SLACK_MS = 1500;
/** A cancelled lock waits for half a second to leave its queue. */
const CANCELLATION_MS = 1000;
/** A call may make this many times the requests that it makes alone, for example to wait for a lock or to recover a response. */
const MAX_OVERHEAD = 4;
/** The further requests of a call that backs off while a failure lasts, on each member. Calls in one line share them. */
const MAX_RETRIES = 50;
/** The errors after which the same call can succeed without anyone's help. */
const RETRYABLE: readonly ErrorName[] = ['unreachable', 'no-answer', 'busy', 'no-leader', 'unavailable', 'overloaded', 'contended'];

/** Throws a Violation at the first check that fails. */
export function checkCalls(setting: Setting, observed: Observed): void {
  for (const [i, call] of observed.calls.entries()) {
    checkError(setting, i, call.error);
    checkTime(setting, i, call.endMs - (observed.struckMs ?? Infinity));
  }
  checkEffects(setting.row, observed);
  checkWork(setting, observed);
}

function fail(detail: string): never {
  throw new Violation('sweep', detail);
}

function checkError({ row, isEtcd, failure }: Setting, i: number, error: unknown): void {
  if (error === undefined) return;
  if (!(error instanceof KvError)) fail(`call ${i} threw something other than a KvError: ${messageOf(error)}`);
  const name = error.reason ?? error.code;
  const topic = failure?.topic;
  // A call may reject with its own errors and with those of the failure. Background work must outlast a failure that is not
  // final.
  const allowed: ErrorName[] = [...(row.errors ?? []), ...(row.kind !== 'background' || topic?.isFinal ? (topic?.errors ?? []) : [])];
  // Only a numbered write on DistroKV can recover a lost response.
  if (topic?.losesResponses && row.kind === 'write' && (isEtcd || row.isUnnumbered)) allowed.push('unknown-outcome', 'unreachable');
  if (allowed.includes('conflict')) allowed.push('contended');
  if (!allowed.includes(name)) fail(`call ${i} rejected with ${name}: ${error.message}`);
  if (error.retryable !== (RETRYABLE.includes(name) && !error.maybeApplied)) fail(`${name} has retryable ${error.retryable}`);
  if (row.kind === 'read' && error.maybeApplied) fail(`a read rejected with ${name} and maybeApplied`);
}

function checkTime({ row, failure, requestsAlone }: Setting, i: number, elapsedMs: number): void {
  const isTimed = row.kind === 'read' || row.kind === 'write';
  const isCancelled = failure?.topic === TOPICS.cancelled && !row.isUncancellable && row.kind !== 'background';
  // At a rate limit, each request of a call can succeed just before its timeout.
  const timeouts = failure?.topic !== TOPICS.throttled ? (row.timeouts ?? 1) : row.isBulk ? Infinity : requestsAlone + 1;
  const limitMs = isCancelled ? CANCELLATION_MS : isTimed ? timeouts * TIMEOUT_MS + SLACK_MS : Infinity;
  if (elapsedMs > limitMs) fail(`call ${i} ended ${Math.round(elapsedMs)} ms after the failure, and the limit is ${limitMs}`);
}

/** Bounds the number of requests: a multiple of what the calls make without a failure, plus their polls and their retries. */
function checkWork({ row, failure, requestsAlone }: Setting, { calls, requests, struckMs = Infinity }: Observed): void {
  // Transactions on one key queue up in their process. The store takes an unknown outcome for an outage and releases that
  // queue, after which each transaction backs off on its own.
  const isQueueReleased =
    row.errors?.includes('conflict') && calls.some(({ error }) => (error as KvError | undefined)?.code === 'unknown-outcome');
  const isOutage = failure?.heal !== undefined || isQueueReleased;
  // During an outage each call backs off by itself, unless the calls wait in one line. Otherwise, the retries of one call must
  // do.
  const retriers = failure === undefined ? 0 : isOutage && !row.isOrdered ? calls.length : 1;
  const polls = calls.reduce((sum, { endMs }) => sum + Math.ceil(Math.max(0, endMs - struckMs) / (row.pollMs ?? Infinity)), 0);
  const limit = calls.length * MAX_OVERHEAD * requestsAlone + polls + retriers * MAX_RETRIES * (failure?.members ?? 1);
  if (requests > limit) fail(`${calls.length} calls made ${requests} requests, and the limit is ${limit}`);
}

/**
 * Compares the effects with the outcomes: a call that succeeded must have had its effect, and one that was definitely rejected
 * must not. A row reports the calls that took effect, or only their number, or nothing. In the last case, any change counts.
 */
function checkEffects(row: Row, { calls, changes: byCluster }: Observed): void {
  const changes = byCluster.flat();
  const succeeded = calls.flatMap(({ error }, i) => (error === undefined ? [i] : []));
  const possible = calls.flatMap(({ error }, i) => (error === undefined || (error as KvError).maybeApplied ? [i] : []));
  const effects = row.effects && byCluster.map(row.effects).reduce((a, b) => (typeof a === 'number' ? a + Number(b) : a.concat(b)));
  if (typeof effects === 'number') {
    const least = row.isOverwritten ? Math.min(1, succeeded.length) : succeeded.length;
    if (effects < least || (row.isOverwritten ? Math.min(1, effects) : effects) > possible.length)
      fail(
        `${effects} calls took effect, although ${succeeded.length} succeeded and ${possible.length - succeeded.length} others may have`,
      );
  } else if (effects !== undefined) checkEach(row, effects, succeeded, possible);
  else if (row.kind !== 'background') {
    // The key of a waiter for a lock comes and goes with its lease.
    const onLeases = new Set(changes.filter(({ lease }) => lease !== 0n && lease !== KEY_EXPIRY_LEASE).map(({ key }) => key));
    // The key by which a migrator shows that it is alive is no effect either.
    const lasting = changes.find(({ key }) => !(row.takesLeases && onLeases.has(key)) && !key.includes('.index/running/'));
    if (lasting !== undefined && (row.kind === 'read' || possible.length === 0))
      fail(`${lasting.key} was changed, although no call may have had an effect`);
    if (changes.length === 0 && row.kind === 'write' && succeeded.length > 0 && !row.isInvisible)
      fail('a call succeeded without an effect');
  }
}

function checkEach(row: Row, effects: readonly number[], succeeded: readonly number[], possible: readonly number[]): void {
  const denied = effects.find((i) => !possible.includes(i));
  if (denied !== undefined) fail(`call ${denied} took effect, although it rejected with maybeApplied false`);
  const repeated = effects.find((i, at) => effects.indexOf(i) !== at);
  if (repeated !== undefined) fail(`call ${repeated} took effect twice`);
  const missing = succeeded.find((i) => !effects.some((other) => other === i || (row.isOverwritten && other > i)));
  if (missing !== undefined) fail(`call ${missing} succeeded without an effect`);
  // A write with an unknown outcome may take effect at any time.
  const certain = effects.filter((i) => succeeded.includes(i));
  const late = row.isOrdered && certain.find((i, at) => i < (certain[at - 1] ?? -1));
  if (typeof late === 'number') fail(`call ${late} took effect after call ${certain[certain.indexOf(late) - 1]}`);
}
