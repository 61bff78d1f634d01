// Runs all API checkers over one replay of the committed log: call order, final state, leases, locks and elections,
// coordination primitives, and watches.
import { etcdserverpb as pb } from '@distrokv/proto';
import type { ApiHistory } from '../api/api-history.ts';
import { type Call, canonicalJson } from '../api/calls.ts';
import type { CommittedLog } from '../api/committed-log.ts';
import { Replay } from '../api/replay.ts';
import type { CoordinationLog } from '../api/coordination-log.ts';
import type { WatchRecord } from '../api/watch-record.ts';
import type { Evidence } from '../evidence.ts';
import type { History } from '../history.ts';
import { Violation } from '../violation.ts';
import { ApiOrderChecker } from './api-order.ts';
import { type ApiOperation, fromApiHistory, fromHistory } from './api-operation.ts';
import { checkCoordination } from './coordination.ts';
import { checkMutualExclusion, tenuresByName } from './mutual-exclusion.ts';
import { checkObservers } from './election-observers.ts';
import { checkKeyExpiry } from './key-expiry.ts';
import { type LeaseTimes, type Renewal, checkLeases, checkTimeToLive } from './leases.ts';
import { checkWatches } from './watches.ts';

export interface ApiObservations {
  readonly history: History;
  readonly api: ApiHistory;
  readonly watches: readonly WatchRecord[];
  readonly coordination: CoordinationLog;
  readonly committed: CommittedLog;
  /** Returns whether a machine has recovered and is a cluster member at the end of the run. */
  readonly isHealed: (machine: number) => boolean;
  readonly times: Pick<LeaseTimes, 'clockRates' | 'stableSinceMs' | 'endMs'>;
  /** One member's final state: all keys, all leases with their attached keys, and all quotas, as canonical JSON. */
  readonly store: {
    readonly appliedIndex: number;
    readonly revision: number;
    readonly keys: string;
    readonly leases: string;
    readonly quotas: string;
  };
}

/** Throws a Violation if any checker fails. Otherwise returns what they have judged. */
export function checkApi(observations: ApiObservations): Evidence {
  const { history, api, watches, coordination, committed, isHealed, store } = observations;
  if (committed.last !== store.appliedIndex)
    throw new Error(`only ${committed.last} of ${store.appliedIndex} committed log entries were observed`);
  // Replay the log on the model. The order checker follows each step, and the loop collects what the other checkers need.
  const operations = [...history.operations.map(fromHistory), ...api.calls.map(fromApiHistory)];
  const order = new ApiOrderChecker(operations);
  const replay = new Replay(order.checkExpiry.bind(order));
  const renewals: { readonly lease: bigint; readonly ttl: number; readonly position: number; readonly seenMs: number }[] = [];
  const compactions = new Set<number>();
  order.checkStep(replay, undefined);
  for (const command of committed.commands) {
    const step = replay.step(command);
    order.checkStep(replay, step);
    if (step.reply?.kind !== 'response' || !step.call) continue;
    if (step.call.kind === 'compact') compactions.add(step.call.request.revision);
    const lease = renewedBy(step.call);
    const ttl = lease === undefined ? undefined : replay.model.ttlOf(lease);
    if (lease !== undefined && ttl !== undefined) renewals.push({ lease, ttl, position: step.position, seenMs: command.seenMs });
  }
  const calls = order.finish(replay);
  checkFinalState(replay, store);
  // Check that nothing has expired too early or too late. A TTL counts from when its request was sent, so `starts` has that time
  // for the log position of each grant, renewal and write that may set a TTL.
  const starts = new Map(
    operations
      .filter(({ call }) => renewedBy(call) !== undefined || call.kind === 'write')
      .map((operation) => [order.positionOf(operation), operation.startMs]),
  );
  const times = { ...observations.times, seenMs: (position: number): number => committed.commands[position - 1]?.seenMs ?? Infinity };
  checkKeyExpiry(replay.deadlines, (position) => starts.get(position), times);
  checkLeaseTiming(operations, order, replay, {
    ...times,
    ends: replay.ends,
    renewals: renewals.map((renewal): Renewal => ({ ...renewal, startMs: starts.get(renewal.position) })),
  });
  // The remaining checkers compare what the clients saw with the model's events of each revision.
  const { model } = replay;
  const seenOrders = committed.commands.map(({ seenOrder }) => seenOrder);
  checkMutualExclusion(
    api.claims,
    tenuresByName(model.history, model.revision),
    // Finds the command that created the revision. Positions count from 1, and `seenOrders` from 0.
    (revision) => seenOrders[replay.revisions.indexOf(revision) - 1] ?? -1,
  );
  checkCoordination(coordination, model.history, model.revision);
  checkObservers(api.observers, { events: model.history, revision: model.revision, compactions }, isHealed);
  return {
    'API calls': calls,
    'watch events': checkWatches(watches, { events: model.history, revision: model.revision, compactions }, isHealed),
    'expired leases': replay.ends.length,
    'expired keys': replay.deadlines.ends.length,
    'locks and elections': api.claims.length,
    'observed leaders': api.observers.flatMap(({ responses }) => responses).length,
    'grants to applications': coordination.granted.size,
    jobs: coordination.sent.size,
    increments: coordination.increments.size,
  };
}

function checkLeaseTiming(operations: readonly ApiOperation[], order: ApiOrderChecker, replay: Replay, times: LeaseTimes): void {
  checkLeases(times, new Set(replay.model.leases));
  for (const operation of operations) {
    const position = order.positionOf(operation);
    if (operation.timeToLive && position !== undefined) checkTimeToLive(operation, operation.timeToLive, position, times);
  }
}

function checkFinalState({ model }: Replay, store: ApiObservations['store']): void {
  if (model.revision !== store.revision)
    throw new Violation('order', `the final revision is ${store.revision}, but replaying the log gives ${model.revision}`);
  const leases = model.leases
    .map((id) => model.apply({ kind: 'lease-time-to-live', request: { id, keys: true } }))
    .map((reply) => (reply.kind === 'response' && 'keys' in reply.response ? { id: reply.response.id, keys: reply.response.keys } : {}));
  if (canonicalJson(leases) !== store.leases)
    throw new Violation('order', `the final leases are ${store.leases}, expected ${canonicalJson(leases)}`);
  const all = model.apply(ALL_KEYS);
  const keys = all.kind === 'response' && 'kvs' in all.response ? canonicalJson(all.response.kvs) : '';
  if (keys !== store.keys)
    throw new Violation('order', `the final keys differ from a replay of the log: got ${store.keys}, expected ${keys}`);
  const { quotas } = model;
  if (canonicalJson(quotas) !== store.quotas)
    throw new Violation('order', `the final quotas are ${store.quotas}, expected ${canonicalJson(quotas)}`);
  if (quotas.some(({ counting }) => counting)) throw new Violation('liveness', `a quota is still being counted: ${store.quotas}`);
}

const ALL_KEYS: Call = { kind: 'range', request: pb.RangeRequest.create({ key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) }) };

function renewedBy(call: Call): bigint | undefined {
  return call.kind === 'lease-grant' || call.kind === 'lease-keep-alive' ? call.request.id : undefined;
}
