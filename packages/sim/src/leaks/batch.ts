// Runs one batch of the leak sweep: `count` concurrent calls of one *subject* (the call under test), which all meet the same
// *ending* (such as an abort, a timeout or a lost connection). The calls come from a *resident* process, which lives for the
// whole sweep, or from a *visitor*, which is started for this batch and then closed or killed.
import { messageOf } from '@distrokv/base';
import { GrpcError } from '@distrokv/grpc';
import { range } from '../random-choice.ts';
import type { Application } from './application.ts';
import type { Deployment } from './deployment.ts';
import { type Ending, SUCCESS } from './endings.ts';
import type { Stage, Subject } from './subject.ts';

export interface Batch {
  readonly subject: Subject;
  readonly ending: Ending;
  readonly count: number;
  /** The number of the request at which the ending strikes. */
  readonly at: number;
}

const MAX_WAIT_MS = 180_000;
/** About the round trip of a request. */
const FLIGHT_MS = 2;

/** Returns the number of requests that the calls have made. Throws if they do not end, or fail for no reason. */
export async function runBatch(deployment: Deployment, batch: Batch): Promise<number> {
  const { subject, ending, count, at } = batch;
  const { machines, random, time } = deployment.cluster;
  const process = subject.closes ? 'visitor' : (ending.process ?? 'resident');
  const application = process === 'visitor' ? deployment.visitor() : deployment.residents[process];
  const target = { application, machines, cancellation: new AbortController() };
  // A visitor's calls get the signal of the resident process, which must not keep the visitor alive.
  const signal = ending.signal && (ending.signal === 'own' ? target.cancellation : deployment.residents.resident).signal;
  const { stage, dispose } = await stageOf(deployment, application, count, signal);
  const call = await subject.prepare(stage);

  // The ending strikes while request number `at` is in flight. An ending that refuses fails that request and all later ones.
  let requests = 0;
  let struck: Promise<unknown> | undefined;
  application.onRequest = () => {
    if (requests++ === at && ending.strike) struck = deployment.sleep(FLIGHT_MS * random.float()).then(() => ending.strike?.(target));
    return ending.refuses && requests > at ? new GrpcError('permission-denied', 'etcdserver: permission denied') : undefined;
  };
  ending.before?.(target);
  const results = await new Promise<PromiseSettledResult<unknown>[]>((resolve, reject) => {
    const timer = time.timers.after(MAX_WAIT_MS, () => reject(new Error('the calls did not end')));
    const end = (outcomes: PromiseSettledResult<unknown>[]): void => {
      timer.cancel();
      resolve(outcomes);
    };
    // The calls of a killed process never settle, so its death ends the wait.
    if (process === 'visitor') application.gate.onDeath(() => end([]));
    void Promise.allSettled(range(count).map(call)).then(end);
  }).finally(() => (application.onRequest = undefined));
  await struck;

  await dispose();
  if (process === 'visitor' && !application.gate.isDead) await application.close();
  await deployment.deleteKeys();
  const failure = results.find((result) => result.status === 'rejected');
  if (failure && ending === SUCCESS && !subject.mayFail) throw new Error(`an undisturbed call failed: ${messageOf(failure.reason)}`);
  return requests;
}

/** Builds what the subject works with. `dispose` closes whatever the subject has declared with `own`, and its `other` process. */
async function stageOf(
  deployment: Deployment,
  { kv, rootKv, client, channel, gate }: Application,
  count: number,
  signal: AbortSignal | undefined,
): Promise<{ stage: Stage; dispose: () => Promise<void> }> {
  const owned: AsyncDisposable[] = [];
  let other: Application | undefined;
  let isOver = false;
  // A sleep never resolves once the batch is over, which stops whatever a subject still does in the background.
  const sleep = (ms: number): Promise<void> => new Promise((resolve) => void deployment.sleep(ms).then(() => isOver || resolve()));
  const stage: Stage = {
    kv,
    client,
    rootKv,
    channel,
    get other() {
      return (other ??= deployment.visitor()).kv;
    },
    operator: deployment.residents.operator.client,
    token: await deployment.logIn(),
    count,
    mayRollBack: false,
    call: signal ? { signal } : {},
    newName: () => deployment.newName(),
    dropLater(object) {
      deployment.dropped.push(object);
      return object;
    },
    own(resource) {
      owned.push(resource);
      return resource;
    },
    sleep,
  };
  const dispose = async (): Promise<void> => {
    if (!gate.isDead) await Promise.allSettled(owned.map(async (resource) => resource[Symbol.asyncDispose]()));
    isOver = true;
    await other?.close();
  };
  return { stage, dispose };
}
