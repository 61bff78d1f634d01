// Runs the checkers that judge what the clients saw, against the committed log and the members' final state.
import { etcdserverpb as pb } from '@distrokv/proto';
import { canonicalJson } from '../api/calls.ts';
import type { Plan } from '../plan.ts';
import { call } from '../workload/client.ts';
import type { KeyState, Operation } from '../workload/operations.ts';
import type { Machine } from '../world/machine.ts';
import type { World } from '../world/world.ts';
import { type ApiObservations, checkApi } from './api.ts';
import { checkRegisters } from './registers.ts';
import { checkReplicas } from './replicas.ts';
import { checkRevisionOrder } from './revision-order.ts';

const TIMEOUT_MS = 10_000;
/** Longer than a watcher takes to receive an event. */
const DELIVERY_MS = 50;
const ALL_KEYS = pb.RangeRequest.create({ key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0), serializable: true });
const READ_ALL_KEYS: Operation = { kind: 'step', step: { kind: 'range', key: '\0', end: '\0', limit: 0 }, serializable: true };

/** The recorded history of a run. */
export type Observations = Pick<ApiObservations, 'history' | 'api' | 'watches' | 'coordination' | 'committed'>;

export interface HistoryOptions {
  readonly world: World;
  readonly plan: Plan;
  /** The members that the liveness phase has healed. The first of them supplies the final state. */
  readonly core: readonly Machine[];
  /** The time since which the cluster has had a stable leader. */
  readonly stableSinceMs: number;
}

/** Resolves to the number of keys for which the linearizability search gave up. */
export async function checkHistory(observations: Observations, { world, plan, core, stableSinceMs }: HistoryOptions): Promise<number> {
  const machine = core[0] as Machine;
  const { kvs } = await world.until(TIMEOUT_MS, () => readWhenQuiet(world, core), 'the members did not reach the same state');
  world.observeAll();
  checkReplicas(core.flatMap(({ name, process }) => (process?.running ? [{ name, storage: process.running.storage }] : [])));
  const { store } = machine;
  const rates = plan.machines.map(({ clockRate }) => clockRate);
  const leases = runToCompletion(store.leases.list()).toSorted((a, b) => (a < b ? -1 : 1));
  const judged = checkApi({
    ...observations,
    isHealed: (index) => core.some((each) => each.index === index),
    times: { clockRates: [Math.min(...rates), Math.max(...rates)], stableSinceMs, endMs: world.time.monotonicMs() },
    store: {
      appliedIndex: store.state.appliedIndex,
      revision: store.state.revision,
      keys: canonicalJson(kvs),
      leases: canonicalJson(leases.map((id) => ({ id, keys: runToCompletion(store.leases.keysOf(id)) }))),
      quotas: canonicalJson(store.quotas.list()),
    },
  });
  world.addEvidence({ ...judged, 'pairs of replicas': core.length - 1 });
  const { operations } = observations.history;
  // The revision order checker does not trust the log, but it needs every write to be in `history` and every revision to be
  // readable. The full API clients and the tenants record their writes elsewhere, and a compaction discards revisions.
  if (!plan.api && !plan.features.includes('tenants') && store.state.compactRevision <= 0) {
    await checkRevisionOrder(operations, store.state.revision, (revision) => keysAt(world, machine, revision));
    world.addEvidence({ 'operations in revision order': operations.filter(({ outcome }) => outcome?.kind === 'answered').length });
  }
  const registers = checkRegisters(operations);
  world.addEvidence({ 'register operations': registers.judged });
  return registers.undecided;
}

/** Reads all keys. Returns undefined if the members are still applying entries, such as ticks of the lease clock. */
async function readWhenQuiet(world: World, core: readonly Machine[]): Promise<pb.RangeResponse | undefined> {
  const machine = core[0] as Machine;
  const all = await world.operator.unary(machine, pb.KV.methods.range, ALL_KEYS);
  await world.sleep(DELIVERY_MS);
  world.observeAll();
  const isQuiet = ({ process }: Machine): boolean => {
    const state = process?.running?.storage.store.state;
    return state !== undefined && state.appliedIndex >= (world.committed?.last ?? 0) && state.revision === all.header?.revision;
  };
  return core.every(isQuiet) ? all : undefined;
}

async function keysAt({ operator }: World, machine: Machine, revision: number): Promise<readonly KeyState[]> {
  const {
    steps: [step],
  } = await operator.call(machine, TIMEOUT_MS, (options) => call(machine.channel, READ_ALL_KEYS, options, revision));
  return step?.kind === 'range' ? step.keys : [];
}

/** Runs a generator to completion and returns its result. */
function runToCompletion<T>(steps: Iterator<unknown, T>): T {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}
