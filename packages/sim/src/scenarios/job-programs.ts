// The job-programs scenario. Each job runs a generated handler of steps, sleeps, waits, loops, `try`, `catch` and `finally`, while
// workers crash and stall. Half of the workers run a later release, which has appended steps. The effects of each job must equal
// those of its program when that runs once without a queue, except that a step may be repeated until its result is stored.
import { type StepQueue, text } from '@distrokv/kv';
import { pick, range } from '../random-choice.ts';
import { Violation } from '../violation.ts';
import {
  type Block,
  type Effects,
  type JobHost,
  MESSAGES,
  drawBlock,
  expectedEffects,
  interpret,
  machineOf,
  noEffects,
} from '../workload/step-programs.ts';
import { type ApplicationProcess, startProcess } from '../world/application-process.ts';
import { startCluster } from '../world/health.ts';
import type { World } from '../world/world.ts';

const ROUNDS = 4;
const JOBS_PER_ROUND = 15;
const TTL_MS = 2000;
const DRAIN_MS = 300_000;

type Release = 'former' | 'later';

/** One job's handler in each release, the effects that its runs have had, and the names of its steps whose results are stored. */
interface Program extends Readonly<Record<Release, Block>> {
  readonly effects: Effects;
  readonly stored: Set<string>;
}

const queueOf = ({ kv }: ApplicationProcess): StepQueue<string> => kv.queue('programs', text, { steps: true });

export async function jobProgramsScenario(world: World): Promise<void> {
  await startCluster(world, 1, { memtableBytes: 256 << 10, segmentBytes: 64 << 10 });
  await new Programs(world).run();
}

/**
 * Each round sends jobs to four workers, of which one is paused for longer than its claims last and one is killed. A worker is
 * paused and killed through its `gate`, which holds back or drops all of its timers and messages.
 */
class Programs {
  readonly #world: World;
  readonly #operator: ApplicationProcess;
  readonly #programs = new Map<string, Program>();
  /** The violations that the handlers and the final check have found. */
  readonly #faults: string[] = [];

  constructor(world: World) {
    this.#world = world;
    this.#operator = startProcess(world);
  }

  /** A job meets at most two faults, so no crash uses up an attempt, which would change what its steps do. */
  async run(): Promise<void> {
    const world = this.#world;
    const { random } = world;
    for (const round of range(ROUNDS)) {
      const crashed = this.#startWorker(pick(random, ['former', 'later']));
      // Few random moments are those at which a stall is dangerous: inside a transaction, and while a step is being stored.
      const isDue = Promise.withResolvers<void>();
      const stalled = this.#startWorker(pick(random, ['former', 'later']), (moment) => {
        if (moment === (round % 2 === 0 ? 'transaction' : 'step')) isDue.resolve();
      });
      const others = [this.#startWorker('former'), this.#startWorker('later')];
      const sending = Promise.all(range(JOBS_PER_ROUND).map((i) => this.#send(`${round}-${i}`)));
      await Promise.race([isDue.promise.then(() => world.sleep(0.5)), world.sleep(1000)]);
      stalled.gate.pause();
      await world.sleep(200 * random.float());
      crashed.gate.kill();
      await world.sleep(TTL_MS * (1.5 + 2 * random.float()));
      stalled.gate.resume();
      await sending;
      await this.#drain();
      await Promise.all([stalled, ...others].map(({ kv }) => kv.close()));
    }
    for (const [id, program] of this.#programs) await this.#check(id, program);
    if (this.#faults[0] !== undefined) throw new Violation('held', this.#faults[0]);
    await this.#operator.kv.close();
  }

  #startWorker(release: Release, onMoment: JobHost['onMoment'] = () => undefined): ApplicationProcess {
    const process = startProcess(this.#world);
    const work = (): Promise<void> => process.timers.sleep(20 * this.#world.random.float());
    queueOf(process).work(
      (id, job) => {
        const program = this.#programs.get(id) as Program;
        const onFault = (fault: string): void => void this.#faults.push(`job ${id} ${fault}`);
        return interpret(program[release], machineOf(job, { ...program, logKey: `log/${id}`, work, onMoment, onFault }));
      },
      {
        concurrency: 8,
        ttl: `${TTL_MS}ms`,
        backoff: () => '10ms',
        onDead: async (tx, { id }) => tx.set(`log/${id}`, `${(await tx.get(`log/${id}`)) ?? ''}dead `),
      },
    );
    return process;
  }

  async #send(id: string): Promise<void> {
    const { random } = this.#world;
    const queue = queueOf(this.#operator);
    const former = drawBlock(random, 2);
    // The first of the new steps is a transaction, so the log tells which release must finish the job.
    const later: Block = [...former, { kind: 'transaction', behavior: 'works' }, ...drawBlock(random, 1)];
    this.#programs.set(id, { former, later, effects: noEffects(), stored: new Set() });
    await queue.send(id, { id, group: random.chance(0.2) ? 'group' : undefined });
    for (const [i, name] of MESSAGES.entries()) {
      await this.#world.sleep(150 * random.float());
      for (let repeats = random.below(2); repeats >= 0; repeats--) await queue.notify(id, name, i, { messageId: `${i}` });
    }
  }

  async #drain(): Promise<void> {
    const todo = { prefix: 'programs/todo/' };
    for (let waitedMs = 0; (await this.#operator.kv.count(todo)) > 0; waitedMs += 500) {
      if (waitedMs > DRAIN_MS) throw new Violation('liveness', `the queue still has ${(await this.#operator.kv.keys(todo).toArray())[0]}`);
      await this.#world.sleep(500);
    }
  }

  async #check(id: string, { former, later, effects }: Program): Promise<void> {
    effects.committed = (await this.#operator.kv.get(`log/${id}`)) ?? '';
    // A step is named after its position in the program, so this is the first transaction that the later release has appended.
    const isLater = ` ${effects.committed}`.includes(` .${former.length}:`);
    const describe = ({ started, entered, committed }: Effects): string => JSON.stringify([[...started], [...entered], committed]);
    const [actual, expected] = [effects, await expectedEffects(isLater ? later : former)].map(describe);
    if (actual !== expected) this.#faults.push(`job ${id} has had the effects ${actual}, and not ${expected}`);
  }
}
