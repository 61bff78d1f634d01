// The job-failures scenario. Every job fails until it is dead, while the leader is killed, workers pause for longer than their
// leases, and an operator cancels jobs and retries dead ones. No worker crashes.
//
// The failures that the workers report to `onFailure` must then be exactly those in the store's history: none twice, none
// missing, and none that was not stored. Workers do not number their writes, so they get no more help here than from etcd.
import { fromUtf8 } from '@distrokv/base';
import { mvccpb } from '@distrokv/client';
import { PermanentError, type Queue, text } from '@distrokv/kv';
import { pick, range } from '../random-choice.ts';
import { Violation } from '../violation.ts';
import { type ApplicationProcess, ignoreKvError, startProcess } from '../world/application-process.ts';
import { startCluster, untilHealthy, untilLeader } from '../world/health.ts';
import type { World } from '../world/world.ts';

const QUEUE = 'failing';
const END_KEY = `${QUEUE}/~`;
const FAILURE_KEY = new RegExp(`^${QUEUE}/(error|reason)/(.+)$`);
const KILLS = 4;
const JOBS_PER_KILL = 50;
const TTL_MS = 3000;
const TIMEOUT_MS = 200;
const DRAIN_MS = 300_000;

const queueOf = ({ kv }: ApplicationProcess): Queue<string> => kv.queue(QUEUE, text);

export async function jobFailuresScenario(world: World): Promise<void> {
  await startCluster(world, 3, { memtableBytes: 256 << 10, segmentBytes: 64 << 10 });
  const { random } = world;
  /** For each failure, how much more often it was stored than reported. */
  const balance = new Map<string, number>();
  const count = (id: string, attempt: number, isDead: boolean, by: number): void => {
    const name = `attempt ${attempt} of job ${id}, ${isDead ? 'dead' : 'to be retried'},`;
    balance.set(name, (balance.get(name) ?? 0) + by);
  };
  let onAttempt = (): void => undefined;

  const operator = startProcess(world);
  const following = followFailures(operator, (id, attempt, isDead) => count(id, attempt, isDead, 1));
  world.spawn(() => following);
  // A worker that runs one job at a time loses an attempt with its lease, and so lets jobs die as of crashes.
  const workers = [1, 8, 16].map((concurrency) => {
    const process = startProcess(world);
    const handler = async (): Promise<void> => {
      await process.timers.sleep(random.chance(0.03) ? 2 * TIMEOUT_MS : 20 * random.float());
      onAttempt();
      throw random.chance(0.1) ? new PermanentError('as planned') : new Error('as planned');
    };
    const worker = queueOf(process).work(handler, {
      ...({ concurrency, attempts: 2, ttl: `${TTL_MS}ms`, timeout: `${TIMEOUT_MS}ms`, backoff: () => '10ms' } as const),
      onFailure: ({ job, isDead }) => count(job.id, job.attempt, isDead, -1),
    });
    world.spawn(() => worker.ended);
    return process;
  });

  const queue = queueOf(operator);
  for (let kill = 0; kill < KILLS; kill++) {
    const leader = await untilLeader(world);
    let attemptsLeft = 10 + random.below(JOBS_PER_KILL / 2);
    const isBusy = new Promise<void>((resolve) => (onAttempt = () => void (--attemptsLeft === 0 && resolve())));
    const ids = range(JOBS_PER_KILL).map((i) => `${kill}-${i}`);
    const sent = Promise.all(ids.map((id) => queue.send('', { id }).catch(ignoreKvError)));
    await Promise.race([isBusy, world.sleep(DRAIN_MS)]);
    const cancelled = Promise.all(range(5).map(() => queue.cancel(pick(random, ids)).catch(ignoreKvError)));
    await world.sleep(10 * random.float());
    leader.crash('killed');
    // The others finish the paused worker's jobs, and overwrite or delete the failures that it has stored.
    const paused = pick(random, workers);
    paused.gate.pause();
    await world.sleep(3 * TTL_MS * random.float());
    await Promise.all(ids.map((id) => (random.chance(0.3) ? queue.retry(id) : queue.dead.delete(id)).catch(ignoreKvError)));
    paused.gate.resume();
    leader.start();
    await Promise.all([sent, cancelled, untilHealthy(world)]);
  }

  for (let waitedMs = 0; (await operator.kv.count({ prefix: `${QUEUE}/todo/` }).catch(ignoreKvError)) !== 0; waitedMs += TTL_MS) {
    if (waitedMs > DRAIN_MS) throw new Violation('liveness', 'the failing jobs did not die on a healthy cluster');
    await world.sleep(TTL_MS);
  }
  // A worker that is stopping would give up on a claim that still has to expire.
  await world.sleep(3 * TTL_MS);
  await Promise.all(workers.map(({ kv }) => kv.close()));
  await operator.client.put(END_KEY, '');
  await following;
  await operator.kv.close();
  if (balance.size < JOBS_PER_KILL) throw new Violation('liveness', `only ${balance.size} attempts have failed`);
  for (const [name, difference] of balance)
    if (difference !== 0)
      throw new Violation('held', `the failure of ${name} was reported ${difference > 0 ? 'less' : 'more'} often than stored`);
}

/** Parses the stored keys itself, and resolves at `END_KEY`. */
async function followFailures(
  { client }: ApplicationProcess,
  onStored: (id: string, attempt: number, isDead: boolean) => void,
): Promise<void> {
  for await (const { events } of client.watch(`${QUEUE}/`, { prefix: true, afterRevision: 0 })) {
    for (const { type, kv } of events) {
      if (kv === undefined || type !== mvccpb.EventType.PUT) continue;
      if (fromUtf8(kv.key) === END_KEY) return;
      const [, folder, id] = FAILURE_KEY.exec(fromUtf8(kv.key)) ?? [];
      if (id !== undefined) onStored(id, (JSON.parse(fromUtf8(kv.value)) as { attempts: number }).attempts, folder === 'reason');
    }
  }
}
