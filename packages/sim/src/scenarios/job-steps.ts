// The job-steps scenario. Jobs run through steps, transactions, a sleep and a wait, while workers crash and stall, leaders are
// killed with responses on their way, and an operator notifies, cancels, replaces, hastens and retries the jobs.
//
// The value of each job is a unique token, even if the job takes the ID of another. Its transactions append to the token's log,
// so the store shows what was applied, how often, and in which order.
import { type DeadJob, PermanentError, StepError, type StepJob, type StepQueue, type Transaction, text } from '@distrokv/kv';
import { pick, range } from '../random-choice.ts';
import { Violation } from '../violation.ts';
import { type ApplicationProcess, ignoreKvError, startProcess } from '../world/application-process.ts';
import { startCluster, untilHealthy, untilLeader } from '../world/health.ts';
import type { World } from '../world/world.ts';

const QUEUE = 'flows';
const ROUNDS = 6;
const JOBS_PER_ROUND = 25;
const TTL_MS = 2000;
const DRAIN_MS = 300_000;
/** The logs of a job that has ended by itself. */
const WHOLE_LOG = /^charge (issue (message|timeout) end|refund) $/;
/** A cancellation can cut a log short anywhere. */
const LOG = /^(charge (issue ((message|timeout) (end )?)?|refund )?)?$/;

const queueOf = ({ kv }: ApplicationProcess): StepQueue<string> => kv.queue(QUEUE, text, { steps: true, keep: '10s' });

async function append(tx: Transaction<string>, token: string, entry: string): Promise<void> {
  tx.set(`log/${token}`, `${(await tx.get(`log/${token}`)) ?? ''}${entry} `);
}

export async function jobStepsScenario(world: World): Promise<void> {
  await startCluster(world, 3, { memtableBytes: 256 << 10, segmentBytes: 64 << 10 });
  await new Flows(world).run();
}

/**
 * Each round sends jobs and operates on them, while one worker is paused, one is killed, and usually the leader too. A worker is
 * paused and killed through its `gate`, which holds back or drops all of its timers and messages. At the end the queue is
 * drained, and the log of each job must match `WHOLE_LOG` or, after a cancellation, `LOG`.
 */
class Flows {
  readonly #world: World;
  readonly #operator: ApplicationProcess;
  readonly #queue: StepQueue<string>;
  /** For each token, the first result of its step `draw` that a handler has been given. */
  readonly #draws = new Map<string, string>();
  readonly #sent = new Set<string>();
  /** The IDs that the operator has tried to cancel. */
  readonly #cancelled = new Set<string>();
  /** The IDs for which `notify` has returned true. */
  readonly #notified = new Set<string>();
  /** The violations that have been found so far. */
  readonly #faults: string[] = [];
  /** Set after the last round. From then on, no handler fails on purpose. */
  #isCalm = false;

  constructor(world: World) {
    this.#world = world;
    this.#operator = startProcess(world);
    this.#queue = queueOf(this.#operator);
  }

  async run(): Promise<void> {
    const world = this.#world;
    const { random } = world;
    const workers = range(3).map(() => this.#startWorker());
    for (let round = 0; round < ROUNDS; round++) {
      const leader = await untilLeader(world);
      const operating = Promise.all(range(JOBS_PER_ROUND).map((i) => this.#operate(`${round}-${i}`).catch(ignoreKvError)));
      await world.sleep(150 * random.float());
      const [crashed, stalled] = workers.splice(0, 2) as [ApplicationProcess, ApplicationProcess];
      stalled.gate.pause();
      await world.sleep(100 * random.float());
      crashed.gate.kill();
      workers.push(stalled, this.#startWorker());
      await world.sleep(200 * random.float());
      const killsLeader = random.chance(0.7);
      if (killsLeader) leader.crash('killed');
      await world.sleep(4 * TTL_MS * random.float());
      stalled.gate.resume();
      if (killsLeader) leader.start();
      await Promise.all([operating, untilHealthy(world)]);
    }
    this.#isCalm = true;
    await this.#drain();
    await Promise.all(workers.map(({ kv }) => kv.close()));
    await this.#check();
    await this.#operator.kv.close();
  }

  #startWorker(): ApplicationProcess {
    const process = startProcess(this.#world);
    queueOf(process).work((token, job) => this.#handle(process, token, job), {
      ...({ concurrency: pick(this.#world.random, [1, 8, 16]), attempts: 2, ttl: `${TTL_MS}ms`, backoff: () => '10ms' } as const),
      onDead: (tx, job) => this.#onDead(tx, job),
    });
    return process;
  }

  async #handle({ timers }: ApplicationProcess, token: string, job: StepJob): Promise<void> {
    const { random } = this.#world;
    const work = async (failureChance: number): Promise<void> => {
      await timers.sleep(30 * random.float());
      if (!this.#isCalm && random.chance(failureChance)) throw new Error('as planned');
    };
    const write = (entry: string, failureChance = 0.1): Promise<void> =>
      job.transaction(entry, (tx) => append(tx, token, entry).then(() => work(failureChance)));
    // Every run of this job must get the same result from this step, and never that of another job with the same ID.
    const draw = await job.step('draw', () => work(0.1).then(() => `${token} ${random.uint32()}`));
    if (!draw.startsWith(`${token} `) || draw !== (this.#draws.get(token) ?? draw))
      this.#faults.push(`job ${token} has replayed "${draw}"`);
    this.#draws.set(token, draw);
    await write('charge');
    try {
      await write('issue', 0.4);
    } catch (error) {
      if (!(error instanceof StepError)) throw error;
      return write('refund');
    }
    await job.sleep('pause', `${random.below(200)}ms`);
    // A message can come between the claim, which reads the job's stored steps and messages, and the start or the timeout of the wait.
    await timers.sleep(200 * random.float());
    await write((await job.receive('answer', { timeout: `${random.below(1000)}ms` })) === undefined ? 'timeout' : 'message');
    if (!this.#isCalm && random.chance(0.1)) throw new PermanentError('as planned');
    await write('end');
  }

  /**
   * Appends an `x` to the job's key under `died/`. `#drain` requires exactly one there, and deletes the key before it retries the
   * job.
   */
  async #onDead(tx: Transaction<string>, { value: token }: DeadJob<string>): Promise<void> {
    tx.set(`died/${token}`, `${(await tx.get(`died/${token}`)) ?? ''}x`);
    if (!this.#isCalm && this.#world.random.chance(0.1)) throw new Error('as planned');
  }

  async #operate(id: string): Promise<void> {
    const world = this.#world;
    const { random } = world;
    const queue = this.#queue;
    const { kv } = this.#operator;
    await world.sleep(300 * random.float());
    await queue.send(id, { id, group: random.chance(0.2) ? pick(random, ['a', 'b']) : undefined });
    this.#sent.add(id);
    await world.sleep(800 * random.float());
    const action = pick(random, ['notify', 'notify', 'notify in a transaction', 'cancel', 'replace', 'hasten'] as const);
    if (action === 'cancel' || action === 'replace') this.#cancelled.add(id);
    if (action === 'cancel') await queue.cancel(id);
    else if (action === 'hasten') await queue.runNow(id);
    else if (action === 'replace') {
      await kv.transaction((tx) => tx.cancel(queue, id).then(() => tx.send(queue, `${id} again`, { id })));
      this.#sent.add(`${id} again`);
    } else if (await (action === 'notify' ? queue.notify(id, 'answer', 1) : kv.transaction((tx) => tx.notify(queue, id, 'answer', 1))))
      this.#notified.add(id);
  }

  async #drain(): Promise<void> {
    const queue = this.#queue;
    const { kv } = this.#operator;
    for (let waitedMs = 0; (await kv.count({ prefix: `${QUEUE}/` })) > 0; waitedMs += TTL_MS) {
      if (waitedMs > DRAIN_MS)
        throw new Violation('liveness', `the queue still has ${(await kv.keys({ prefix: `${QUEUE}/` }).toArray())[0]}`);
      for (const { id, value: token } of await queue.list('dead').toArray()) {
        if ((await kv.get(`died/${token}`)) !== 'x') this.#faults.push(`onDead was not applied once for job ${token}`);
        await kv.delete(`died/${token}`);
        await queue.retry(id);
      }
      await this.#world.sleep(TTL_MS);
    }
  }

  async #check(): Promise<void> {
    const logs = new Map(await this.#operator.kv.space('log/', text).list().toArray());
    for (const token of new Set([...this.#sent, ...logs.keys()])) {
      const log = logs.get(token) ?? '';
      const isMissed = this.#notified.has(token) && log.includes('timeout');
      if (isMissed || !(this.#cancelled.has(token) ? LOG : WHOLE_LOG).test(log)) this.#faults.push(`job ${token} has applied "${log}"`);
    }
    for await (const [token] of this.#operator.kv.space('died/', text).list())
      if (!this.#cancelled.has(token)) this.#faults.push(`onDead was applied for job ${token}, which was not dead`);
    if (this.#faults[0] !== undefined) throw new Violation('held', this.#faults[0]);
    const all = [...logs.values()].join();
    for (const entry of ['refund', 'message', 'timeout'])
      if (!all.includes(entry)) throw new Violation('liveness', `no job has had a ${entry}`);
  }
}
