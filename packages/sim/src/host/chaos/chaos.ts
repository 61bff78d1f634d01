// A Jepsen-style test of real server processes. Clients run the simulator's workload over gRPC while a nemesis kills
// and pauses processes and cuts or delays peer connections. The simulator's checkers then verify the recorded history.
//
// The seed determines the workload and the sequence of faults but not their timing, so a run is not reproducible.
import { type Random, messageOf, seededRandom } from '@distrokv/base';
import { type Channel, GrpcError } from '@distrokv/grpc';
import { History, type Outcome } from '../../history.ts';
import { checkRegisters } from '../../checkers/registers.ts';
import { checkRevisionOrder } from '../../checkers/revision-order.ts';
import { pick } from '../../random-choice.ts';
import { call } from '../../workload/client.ts';
import type { KeyState, Operation } from '../../workload/operations.ts';
import { LAST_SEEN, type Script, drawScripts } from '../../workload/scripts.ts';
import { type Node, ProcessCluster, type Program, sleep } from './process-cluster.ts';

export interface ChaosOptions {
  readonly nodes: number;
  readonly seconds: number;
  readonly seed: number;
  readonly program?: Program;
  readonly onEvent?: (text: string) => void;
}

export interface ChaosReport {
  readonly operations: number;
  readonly answered: number;
  readonly unknown: number;
  /** The operations that the linearizability search accepted, and the keys on which it gave up. */
  readonly judged: number;
  readonly undecided: number;
  readonly faults: Readonly<Record<string, number>>;
  readonly revision: number;
}

const TIMEOUT_MS = 5000;
const RECOVERY_TIMEOUT_MS = 60_000;

/**
 * Starts a cluster on this machine, runs the workload under faults for `options.seconds`, heals the cluster and checks
 * the history.
 *
 * @throws {Violation} If a checker rejects the history.
 */
export async function runChaos(options: ChaosOptions): Promise<ChaosReport> {
  const random = seededRandom(options.seed);
  await using cluster = await ProcessCluster.start(options.program ?? 'distrokv', options.nodes);
  const history = new History();
  const endMs = performance.now() + options.seconds * 1000;
  const scripts = drawScripts(random, options.seconds * 1000);
  const faults: Record<string, number> = {};
  await Promise.all([
    ...scripts.map((script, client) => runClient(client, script, cluster.nodes, history, endMs)),
    runNemesis(cluster, seededRandom(random.uint32()), endMs, (what) => {
      faults[what.split(' ')[0] as string] = (faults[what.split(' ')[0] as string] ?? 0) + 1;
      options.onEvent?.(what);
    }),
  ]);
  await heal(cluster);
  const [first] = cluster.nodes as readonly [Node];
  const readAt = async (revision: number): Promise<readonly KeyState[]> => {
    const result = await send(first.channel, READ_ALL_KEYS, revision);
    return result.steps[0]?.kind === 'range' ? result.steps[0].keys : [];
  };
  const { revision } = await send(first.channel, READ_ALL_KEYS);
  await checkRevisionOrder(history.operations, revision, readAt);
  const { judged, undecided } = checkRegisters(history.operations);
  const count = (kind: Outcome['kind']): number => history.operations.filter(({ outcome }) => outcome?.kind === kind).length;
  return {
    operations: history.operations.length,
    answered: count('answered'),
    unknown: count('unknown'),
    judged,
    undecided,
    faults,
    revision,
  };
}

const READ_ALL_KEYS: Operation = { kind: 'step', step: { kind: 'range', key: '\0', end: '\0', limit: 0 }, serializable: false };

async function runClient(client: number, script: Script, nodes: readonly Node[], history: History, endMs: number): Promise<void> {
  const lastSeen = new Map<string, string | undefined>();
  let nodeIndex = client % nodes.length;
  for (const { operation, thinkMs, moves } of script) {
    await sleep(thinkMs);
    if (performance.now() >= endMs) return;
    if (moves) nodeIndex = (nodeIndex + 1) % nodes.length;
    const filled: Operation =
      operation.kind === 'txn'
        ? {
            ...operation,
            guards: operation.guards.map(({ key, value }) => ({ key, value: value === LAST_SEEN ? lastSeen.get(key) : value })),
          }
        : operation;
    const entry = history.begin(client, filled, performance.now());
    const outcome = await send((nodes[nodeIndex] as Node).channel, filled).then(
      (result): Outcome => ({ kind: 'answered', answer: result }),
      (error: unknown): Outcome => outcomeOfError(error),
    );
    history.end(entry, outcome, performance.now());
    if (outcome.kind !== 'answered') nodeIndex = (nodeIndex + 1) % nodes.length;
    else {
      const [step] = outcome.answer.steps;
      if (filled.kind === 'step' && filled.step.kind === 'put') lastSeen.set(filled.step.key, filled.step.value);
      if (step?.kind === 'range') for (const { key, value } of step.keys) lastSeen.set(key, value);
    }
  }
}

function outcomeOfError(error: unknown): Outcome {
  const why = messageOf(error);
  const isDefinite = error instanceof GrpcError && (error.code === 'invalid-argument' || why === 'etcdserver: no leader');
  return { kind: isDefinite ? 'refused' : 'unknown', why };
}

type PendingResult = ReturnType<typeof call>;

/** Sends an operation over a real gRPC channel, where the simulator would call the handler directly. */
function send(channel: Channel, operation: Operation, revision = 0): PendingResult {
  return call(channel, operation, { timeoutMs: TIMEOUT_MS }, revision);
}

async function runNemesis(cluster: ProcessCluster, random: Random, endMs: number, onFault: (what: string) => void): Promise<void> {
  while (performance.now() < endMs) {
    const node = pick(random, cluster.nodes);
    const forMs = 200 + 2500 * random.float();
    const what = pick(random, ['kill', 'kill', 'pause', 'cut', 'delay', 'kill-all'] as const);
    onFault(`${what} ${what === 'kill-all' ? '' : node.name} for ${forMs.toFixed(0)} ms`);
    const nodes = what === 'kill-all' ? cluster.nodes : [node];
    if (what === 'kill' || what === 'kill-all') await Promise.all(nodes.map((each) => cluster.kill(each)));
    if (what === 'pause') cluster.signal(node, 'SIGSTOP');
    if (what === 'cut') node.proxy.cut();
    if (what === 'delay') node.proxy.delayMs = 50 + 300 * random.float();
    await sleep(forMs);
    cluster.signal(node, 'SIGCONT');
    node.proxy.heal();
    for (const each of cluster.nodes) cluster.launch(each);
    await sleep(1000 * random.float());
  }
}

async function heal(cluster: ProcessCluster): Promise<void> {
  for (const node of cluster.nodes) {
    cluster.signal(node, 'SIGCONT');
    node.proxy.heal();
    cluster.launch(node);
  }
  const timeout = new Promise<never>((_, reject) =>
    setTimeout(() => reject(new Error('the nodes did not serve requests after all faults were healed')), RECOVERY_TIMEOUT_MS).unref(),
  );
  await Promise.race([Promise.all(cluster.nodes.map((node) => cluster.waitUntilServing(node))), timeout]);
}
