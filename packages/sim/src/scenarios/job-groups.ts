// The job-groups scenario. Producers with wrong clocks send jobs to a few groups, beside jobs with delays and priorities. Handlers
// fail, postpone, time out and give up, and an operator lists, cancels, retries, pauses and compacts. Workers crash, pause
// and lose their network, and members fail. The seed decides on results, a rate limit and a global limit.
//
// `checkers/job-groups.ts` follows the history. When the faults have ended, the queue must drain.
import { fromUtf8 } from '@distrokv/base';
import { type Client, mvccpb } from '@distrokv/client';
import { type Job, PermanentError, PostponeError, type Queue, type WorkOptions, text } from '@distrokv/kv';
import { GROUPED_QUEUE, GROUPED_WRITES, GroupChecker, type GroupedRun, type GroupedSend, checkGroupPage } from '../checkers/job-groups.ts';
import { pick, range } from '../random-choice.ts';
import { Violation } from '../violation.ts';
import { type ApplicationProcess, ignoreKvError, startProcess } from '../world/application-process.ts';
import { startCluster, untilHealthy, untilLeader } from '../world/health.ts';
import type { World } from '../world/world.ts';
import { injectFault } from './exactly-once.ts';

const GROUPS = ['a', 'a/b', 'a%2Fb', 'é'];
/** Few enough that producers often send the same ID, also to different groups. */
const CALLER_IDS = ['x', 'y/1', 'z'];
const PREFIX = 'grouped/';
const END_KEY = `${PREFIX}~`;
const ROUNDS = 2;
const STEPS = 8;
const STEP_MS = 1200;
const TTL_MS = 2000;
const TIMEOUT_MS = 1000;
const CLEANUP_MS = 300;
const MAX_SKEW_MS = 5000;
const DRAIN_MS = 300_000;

export async function jobGroupsScenario(world: World): Promise<void> {
  await startCluster(world, 3, { memtableBytes: 256 << 10, segmentBytes: 64 << 10 });
  const run = new Run(world);
  await run.play();
}

class Run {
  readonly #world: World;
  readonly #checker = new GroupChecker();
  readonly #processes: ApplicationProcess[] = [];
  readonly #keepsResults: boolean;
  readonly #limits: Pick<WorkOptions, 'globalConcurrency' | 'rateLimit'>;
  /** The IDs that sends have returned. */
  readonly #ids: string[] = [...CALLER_IDS];
  #values = 0;
  /** The last revision that the checker has seen. */
  #checked = 0;

  constructor(world: World) {
    const { random } = world;
    this.#world = world;
    this.#keepsResults = random.chance(0.3);
    this.#limits = {
      globalConcurrency: random.chance(0.3) ? 3 : undefined,
      rateLimit: random.chance(0.3) ? { limit: 20, window: '500ms' } : undefined,
    };
  }

  async play(): Promise<void> {
    const world = this.#world;
    const operator = this.#start();
    const following = this.#follow(operator.client);
    world.spawn(() => following);
    const producers = range(2).map(() => ({ process: this.#start(), sends: [] as (GroupedSend | undefined)[] }));
    const workers = range(3).map(() => ({ process: this.#startWorker() }));
    for (let round = 0; round < ROUNDS; round++) {
      const leader = await untilLeader(world);
      await Promise.all([
        this.#sleepUpTo((STEPS * STEP_MS) / 2).then(() => injectFault(world, leader)),
        this.#repeat(() => this.#operate(operator)),
        this.#repeat(() => this.#inspect(operator)),
        ...producers.map(({ process, sends }) => this.#repeat(() => this.#produce(process, sends))),
        ...workers.map((worker) => this.#repeat(async () => void (worker.process = await this.#harm(worker.process)))),
      ]);
      await untilHealthy(world);
    }
    await this.#drain(operator);
    await operator.client.put(END_KEY, '');
    await following;
    for (const { sends } of producers) this.#checker.checkSends(sends.filter((send) => send !== undefined));
    if (this.#checker.contestedClaims === 0) throw new Violation('liveness', 'no job has run with another one behind it');
    await Promise.all(this.#processes.filter(({ gate }) => !gate.isDead).map(({ kv }) => kv.close()));
  }

  async #follow(client: Client): Promise<void> {
    for await (const { events } of client.watch(PREFIX, { prefix: true, afterRevision: 0 })) {
      const changes = events.flatMap(({ type, kv }) => (kv ? [{ isPut: type === mvccpb.EventType.PUT, kv, key: fromUtf8(kv.key) }] : []));
      for (const revision of new Set(changes.map(({ kv }) => kv.modRevision))) {
        this.#checker.apply(
          changes.filter(({ kv }) => kv.modRevision === revision),
          revision,
        );
        this.#checked = revision;
      }
      if (changes.some(({ key }) => key === END_KEY)) return;
    }
  }

  /** Starts several sends without waiting in between, and records the acknowledged ones in the order of their calls. */
  async #produce(process: ApplicationProcess, sends: (GroupedSend | undefined)[]): Promise<void> {
    const { random } = this.#world;
    const queue = this.#queue(process);
    process.clock.wallOffsetMs = MAX_SKEW_MS * (2 * random.float() - 1);
    const next = (mayBeDuplicate: boolean): GroupedSend => ({ value: `v${this.#values++}`, group: pick(random, GROUPS), mayBeDuplicate });
    if (random.chance(0.25)) {
      const jobs = range(1 + random.below(5)).map(() => next(false));
      for (const { value, group } of jobs) this.#checker.groupOfValue.set(value, group);
      await process.kv.transaction(async (tx) => jobs.forEach(({ value, group }) => tx.send(queue, value, { group })));
      return void sends.push(...jobs);
    }
    const send = async (): Promise<void> => {
      const id = random.chance(0.2) ? pick(random, CALLER_IDS) : undefined;
      const [job, index] = [next(id !== undefined), sends.push(undefined) - 1];
      if (random.chance(0.15))
        return void (await queue.send(job.value, { delay: `${random.below(500)}ms`, priority: random.below(3) - 1 }));
      this.#checker.groupOfValue.set(job.value, job.group);
      this.#ids.push(await queue.send(job.value, { group: job.group, id }));
      sends[index] = job;
    };
    await Promise.all(range(1 + random.below(8)).map(() => send().catch(ignoreKvError)));
  }

  async #operate(operator: ApplicationProcess): Promise<void> {
    const { random } = this.#world;
    const queue = this.#queue(operator);
    const operation = pick(random, ['cancel', 'cancel', 'retry', 'retry', 'pause', 'compact'] as const);
    if (operation === 'cancel') {
      const id = pick(random, this.#ids.slice(-12));
      this.#checker.cancelled.add(id);
      await queue.cancel(id);
    } else if (operation === 'retry') {
      for await (const { id } of queue.list('dead', { limit: 2 })) await queue.retry(id);
    } else if (operation === 'pause') {
      await queue.pause();
      await this.#sleepUpTo(STEP_MS);
      await queue.resume();
    } else await Promise.allSettled([operator.client.compact(this.#checked)]);
  }

  /** Compares a page of one group, which a member finds in its index, with the keys that the store has at the page's revision. */
  async #inspect(operator: ApplicationProcess): Promise<void> {
    const { random } = this.#world;
    const group = pick(random, GROUPS);
    const state = pick(random, ['waiting', 'dead'] as const);
    const askedMs = operator.clock.wallMs();
    const { items, revision } = await this.#queue(operator).list(state, { group, limit: 1000 }).page();
    const [stored] = await Promise.allSettled([operator.client.get(`${GROUPED_QUEUE}/`, { prefix: true, revision })]);
    if (stored.status === 'rejected') return;
    const pairs = stored.value.kvs.map(({ key, value }) => ({ key: fromUtf8(key), value: fromUtf8(value) }));
    checkGroupPage(
      pairs,
      group,
      state,
      items.map(({ id }) => id),
      askedMs,
    );
  }

  /** Returns the worker, or its successor. */
  async #harm(worker: ApplicationProcess): Promise<ApplicationProcess> {
    const { random, machines } = this.#world;
    if (random.chance(0.7)) return worker;
    const harm = pick(random, ['crash', 'pause', 'cut'] as const);
    if (harm === 'crash') {
      worker.gate.kill();
      return this.#startWorker();
    }
    if (harm === 'pause') worker.gate.pause();
    else worker.net.refuse(machines.map(({ name }) => name));
    await this.#sleepUpTo(2 * TTL_MS);
    if (harm === 'pause') worker.gate.resume();
    else worker.net.refuse([]);
    return worker;
  }

  #startWorker(): ApplicationProcess {
    const { random } = this.#world;
    const process = this.#start();
    process.clock.wallOffsetMs = MAX_SKEW_MS * random.float() * Number(random.chance(0.3));
    const runs = new Set<GroupedRun>();
    /** Has another process cancel the job, and then needs a while to clean up. */
    const beCancelled = async (value: string, { id, signal }: Job): Promise<void> => {
      const { clock, timers } = process;
      const startedMs = clock.monotonicMs();
      const run = {
        value,
        signal,
        // After its timeout or the end of its lease, the worker waits for no handler.
        get isStopping() {
          return clock.monotonicMs() - startedMs < TIMEOUT_MS && String(signal.reason).includes('was cancelled');
        },
      };
      runs.add(run);
      this.#checker.cancelled.add(id);
      this.#world.spawn(() =>
        this.#queue(this.#processes[0] as ApplicationProcess)
          .cancel(id)
          .then(() => undefined, ignoreKvError),
      );
      await timers.sleep(CLEANUP_MS);
      runs.delete(run);
    };
    const handler = async (value: string, job: Job): Promise<string> => {
      // A violation that the handler threw would only fail its job.
      this.#world.spawn(async () => this.#checker.checkStart(value, runs));
      if (random.chance(0.15)) await beCancelled(value, job);
      await process.timers.sleep(random.chance(0.02) ? 2 * TIMEOUT_MS : 100 * random.float());
      if (random.chance(0.5)) await process.kv.set(GROUPED_WRITES + value, job.id, { holding: job });
      if (random.chance(0.1)) throw new Error('as planned');
      if (random.chance(0.05)) throw new PostponeError('200ms');
      if (random.chance(0.05)) throw new PermanentError('as planned');
      this.#checker.done.add(value);
      return value;
    };
    const timing = { ttl: `${TTL_MS}ms`, timeout: `${TIMEOUT_MS}ms`, backoff: () => '200ms' as const } as const;
    const worker = this.#queue(process).work(handler, { ...this.#limits, ...timing, concurrency: 1 + random.below(5), attempts: 3 });
    this.#world.spawn(() => worker.ended);
    return process;
  }

  async #drain(operator: ApplicationProcess): Promise<void> {
    const queue = this.#queue(operator);
    for (let waitedMs = 0; waitedMs < DRAIN_MS; waitedMs += STEP_MS) {
      // A pause whose outcome was unknown may arrive late.
      await queue.resume().catch(ignoreKvError);
      await this.#world.sleep(STEP_MS);
      if ((await operator.kv.count({ prefix: `${GROUPED_QUEUE}/todo/` }).catch(ignoreKvError)) === 0) return;
    }
    throw new Violation('liveness', `the queue did not drain on a healthy cluster: ${JSON.stringify(await queue.counts())}`);
  }

  async #repeat(step: () => Promise<void>): Promise<void> {
    for (let i = 0; i < STEPS; i++) await this.#sleepUpTo(STEP_MS).then(step).catch(ignoreKvError);
  }

  #start(): ApplicationProcess {
    const process = startProcess(this.#world);
    this.#processes.push(process);
    return process;
  }

  #queue({ kv }: ApplicationProcess): Queue<string, string> {
    return kv.queue(GROUPED_QUEUE, text, this.#keepsResults ? { results: text, keep: '3s' } : {});
  }

  #sleepUpTo(ms: number): Promise<void> {
    return this.#world.sleep(ms * this.#world.random.float());
  }
}
