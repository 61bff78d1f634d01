// The rows for the calls of a queue, and for each way in which a worker can end a job.
//
// A row tells the sweep how to make one call, and how to judge it. space-rows.ts explains one in full. `kv` is the store that
// meets the failure, `other` one that does not, and `mark(i)` a text that only call `i` writes.
import {
  type Job,
  KvError,
  PermanentError,
  PostponeError,
  type Queue,
  type QueueSendOptions,
  type StepJob,
  type StepQueue,
  type Store,
  type WorkOptions,
  text,
} from '@distrokv/kv';
import { range } from '../random-choice.ts';
import { APP, type Row, type RowsOf, type Scene, expect, mark, marksUnder, persist } from './row.ts';

type Jobs = Queue<string>;

const ID = 'job';
const GROUP = 'account/7';
/** The number of groups among which a worker's jobs are spread. */
const GROUPS = 20;
const POLL_MS = 200;
const CRON = { cron: '0 0 1 1 *' };
const LATER = '1h';
const queueOf = (kv: Store): Jobs => kv.queue(`${APP}queue`, text);
export const stepQueueOf = (kv: Store): StepQueue<string> => kv.queue(`${APP}queue`, text, { steps: true });

async function killJob(kv: Store): Promise<void> {
  await using _worker = queueOf(kv).work(() => Promise.reject(new PermanentError('failed')));
  await queueOf(kv).wait(ID);
}

/** The states in which another process can leave the job `ID` before the calls. */
const STATES = {
  absent: async () => undefined,
  waiting: ({ other }) => queueOf(other).send('value', { id: ID }),
  delayed: ({ other }) => queueOf(other).send('value', { id: ID, delay: LATER }),
  async running(scene) {
    await STATES.waiting(scene);
    await new Promise((started) => queueOf(scene.other).work(() => new Promise(() => started(undefined))));
  },
  async dead(scene) {
    await STATES.waiting(scene);
    await killJob(scene.other);
  },
  async deadInGroup({ other }) {
    await queueOf(other).send('value', { id: ID, group: GROUP });
    await killJob(other);
  },
  async grouped(scene) {
    await STATES.deadInGroup(scene);
    for (const group of [GROUP, 'other', GROUP, undefined]) await queueOf(scene.other).send('value', { group });
  },
  paused: ({ other }) => queueOf(other).pause(),
  scheduled: ({ other }) => queueOf(other).schedule(ID, 'value', CRON),
} satisfies Record<string, (scene: Scene) => Promise<unknown>> as Record<State, (scene: Scene) => Promise<unknown>>;

type State = 'absent' | 'waiting' | 'delayed' | 'running' | 'dead' | 'deadInGroup' | 'grouped' | 'paused' | 'scheduled';

/** Returns a row whose call finds the queue in `state`. */
function on(
  state: State,
  kind: Row['kind'],
  run: (queue: Jobs, call: Scene['call'], i: number) => Promise<unknown>,
  more: Partial<Row> = {},
): Row {
  const prepare = async (scene: Scene): ReturnType<Row['prepare']> => {
    await STATES[state](scene);
    const queue = queueOf(scene.kv);
    return (i) => run(queue, scene.call, i);
  };
  return { kind, prepare, ...more };
}

function send(variant: string, state: State, options: QueueSendOptions, more: Partial<Row> = {}): Row {
  return on(state, 'write', (queue, call, i) => queue.send(mark(i), { ...options, ...call }), {
    variant,
    effects: marksUnder('queue/todo/'),
    ...more,
  });
}

/**
 * Returns a row for one worker, which gets a job for each call. All calls end together, when the queue is empty or the worker has
 * ended. `handler` gets the job, the number of times that it has started, and a function that sends its follow-up.
 */
function work(
  variant: string,
  handler: (job: Job, runs: number, replace: () => Promise<unknown>) => unknown,
  options: WorkOptions & {
    readonly hasResults?: true;
    readonly hasGroups?: true;
    readonly hasReports?: true;
    readonly hasSteps?: true;
  } = {},
): Row {
  const { hasResults, hasGroups, hasReports, hasSteps, ...workOptions } = options;
  return {
    variant,
    kind: 'background',
    isInvisible: true,
    async prepare({ kv, other, count, call, own, sleep, mayRollBack }) {
      await Promise.all(range(count).map((i) => queueOf(other).send(mark(i), hasGroups && { group: `${i % GROUPS}` })));
      const runs = new Map<string, number>();
      /** The calls in the order in which their jobs have started. */
      const starts: number[] = [];
      const run = async (value: string, job: Job): Promise<string> => {
        if (hasGroups) starts.push(Number(/\d+/.exec(value)?.[0]));
        const replace = (): Promise<unknown> =>
          persist(sleep, () => queueOf(other).send(value, { id: job.id, onDuplicate: 'replace', followUp: true }));
        await handler(job, runs.set(value, (runs.get(value) ?? 0) + 1).get(value) as number, replace);
        return value;
      };
      /** The IDs of the jobs that were reported as dead. */
      const deaths: string[] = [];
      const reporting: WorkOptions = hasReports ? { onFailure: ({ job, isDead }) => isDead && deaths.push(job.id) } : {};
      const drain = async (): Promise<void> => {
        const queue = hasResults ? kv.queue(`${APP}queue`, text, { results: text }) : hasSteps ? stepQueueOf(kv) : queueOf(kv);
        const worker = own(queue.work(run, { concurrency: count, ttl: '30s', ...reporting, ...workOptions, ...call }));
        let hasEnded = false;
        const ended = worker.ended.finally(() => (hasEnded = true));
        ended.catch(() => undefined);
        while (!hasEnded && (await persist(sleep, () => other.count({ prefix: `${APP}queue/todo/` }))) > 0) await sleep(POLL_MS);
        if (hasReports) while (!hasEnded && new Set(deaths).size < count) await sleep(POLL_MS);
        // A restore brings back jobs that were done.
        if (!mayRollBack) expect([startsOutOfTurn(starts), deaths.length], [[], new Set(deaths).size]);
        if (!hasEnded) return expect(runs.size, count);
        await ended;
        throw new KvError(call.signal?.aborted ? 'cancelled' : 'closed', 'the worker has stopped', { maybeApplied: true });
      };
      let draining: Promise<void> | undefined;
      return () => (draining ??= drain());
    },
  };
}

/**
 * Returns the starts that neither repeat nor directly follow the previous one of their group. Job `i` is in the group `i %
 * GROUPS`, so the next job of that group is `i + GROUPS`.
 */
function startsOutOfTurn(starts: readonly number[]): number[] {
  const latest = range(GROUPS).map((group) => group - GROUPS);
  return starts.filter((i) => {
    const step = i - (latest[i % GROUPS] as number);
    latest[i % GROUPS] = i;
    return step !== 0 && step !== GROUPS;
  });
}

function failOnce(error: () => Error): (job: Job, runs: number) => void {
  return (_job, runs) => {
    if (runs === 1) throw error();
  };
}

const DEBOUNCE = { id: ID, delay: '1h', onDuplicate: 'replace' } as const;
const LAST_WINS = { isOrdered: true, isOverwritten: true } as const;

export const QUEUE_ROWS: RowsOf<Jobs> = {
  send: [
    send('with a generated ID', 'absent', {}),
    send('with an ID', 'absent', { id: ID, onDuplicate: 'throw' }, { errors: ['conflict'] }),
    send('in a group', 'absent', { group: GROUP }, { isOrdered: true }),
    send('with a group and an ID', 'absent', { group: GROUP, id: ID, onDuplicate: 'throw' }, { errors: ['conflict'] }),
    send('in place of a job', 'waiting', DEBOUNCE, LAST_WINS),
    send('with a longest delay', 'waiting', { ...DEBOUNCE, maxDelay: '30m' }, LAST_WINS),
    send('as a follow-up', 'running', { ...DEBOUNCE, followUp: true }, LAST_WINS),
  ],
  work: [
    work('on jobs that succeed', () => undefined),
    work('with results and a global limit', () => undefined, { hasResults: true, globalConcurrency: 50 }),
    work('with a rate limit', () => undefined, { rateLimit: { limit: 40, window: '200ms' } }),
    work(
      'on jobs that fail once',
      failOnce(() => new Error('failed')),
    ),
    work('on jobs that die', () => Promise.reject(new PermanentError('failed'))),
    work('on jobs that die with a write', () => Promise.reject(new PermanentError('failed')), {
      onDead: (tx, { id }) => tx.set(`${APP}died/${id}`, ''),
    }),
    work('with a report of each failure', () => Promise.reject(new Error('failed')), { hasReports: true, attempts: 2 }),
    work(
      'on jobs that are postponed',
      failOnce(() => new PostponeError('100ms')),
    ),
    work(
      'on groups',
      failOnce(() => new Error('failed')),
      { hasGroups: true },
    ),
    work('on jobs that get a follow-up', (_job, runs, replace) => runs === 1 && replace()),
  ],
  wait: [
    {
      kind: 'background',
      isInvisible: true,
      async prepare({ kv, other, count, call, sleep }) {
        const ids = await Promise.all(range(count).map(() => queueOf(other).send('value')));
        return async (i) => {
          const id = ids[i] as string;
          let hasEnded = false;
          // A restore brings the job back.
          const cancel = async (): Promise<void> => {
            for (await sleep(500); !hasEnded; await sleep(10_000)) await persist(sleep, () => queueOf(other).cancel(id));
          };
          void cancel();
          expect(
            await queueOf(kv)
              .wait(id, call)
              .finally(() => (hasEnded = true)),
            undefined,
          );
        };
      },
    },
  ],
  get: [on('waiting', 'read', async (queue, call) => expect((await queue.get(ID, call))?.value, 'value'))],
  counts: [
    on('running', 'read', async (queue, call) => expect((await queue.counts(call)).dead, 0), { isBulk: true }),
    on('grouped', 'read', async (queue, call) => expect((await queue.counts({ group: GROUP, ...call })).dead, 1), {
      variant: 'of a group',
      isBulk: true,
    }),
  ],
  oldestWaitingMs: [on('dead', 'read', async (queue, call) => expect(await queue.oldestWaitingMs(call), 0), { isBulk: true })],
  list: [
    on('waiting', 'read', async (queue, call) => expect((await queue.list('waiting', call).toArray()).length, 1), { isBulk: true }),
    on('grouped', 'read', async (queue, call) => expect((await queue.list('waiting', { group: GROUP, ...call }).toArray()).length, 2), {
      variant: 'of a group',
      isBulk: true,
    }),
    on(
      'grouped',
      'read',
      async (queue, call) => {
        const listing = queue.list('waiting', { limit: 3, ...call });
        expect((await listing.page((await listing.page()).cursor)).items.length, 1);
      },
      { variant: 'in pages', isBulk: true },
    ),
  ],
  cancel: [on('waiting', 'write', (queue, call) => queue.cancel(ID, call))],
  retry: [
    on('dead', 'write', (queue, call) => queue.retry(ID, call)),
    on('deadInGroup', 'write', (queue, call) => queue.retry(ID, call), { variant: 'in a group' }),
  ],
  runNow: [on('delayed', 'write', (queue, call) => queue.runNow(ID, call))],
  pause: [on('absent', 'write', (queue, call) => queue.pause(call))],
  resume: [on('paused', 'write', (queue, call) => queue.resume(call))],
  schedule: [
    on('absent', 'write', (queue, call, i) => queue.schedule(ID, mark(i), { ...CRON, ...call }), {
      effects: marksUnder('queue/schedule/'),
      isOrdered: true,
    }),
  ],
  unschedule: [on('scheduled', 'write', (queue, call) => queue.unschedule(ID, call))],
  schedules: [on('scheduled', 'read', async (queue, call) => expect((await queue.schedules(call)).length, 1))],
};

/** The other calls of this space are those of any other. */
export const DEAD_LETTER_ROWS: RowsOf<Pick<Jobs['dead'], 'delete' | 'clear'>> = {
  delete: [on('dead', 'write', (queue, call) => queue.dead.delete(ID, call))],
  clear: [on('dead', 'write', (queue, call) => queue.dead.clear({}, call))],
};

/** The other calls of such a queue are those of any other. */
export const STEP_QUEUE_ROWS: RowsOf<Pick<StepQueue<string>, 'notify'>> = {
  notify: [
    {
      kind: 'write',
      effects: marksUnder('queue/_trail/'),
      async prepare({ kv, other, count, call }) {
        await Promise.all(range(count).map((i) => stepQueueOf(other).send('value', { id: `${i}` })));
        return (i) => stepQueueOf(kv).notify(`${i}`, 'message', mark(i), call);
      },
    },
  ],
};

/** The jobs are sent without steps, so the worker also gives them theirs. */
function inSteps(handler: (job: StepJob) => unknown): Row {
  return work('in each job', (job) => handler(job as StepJob), { hasSteps: true });
}

export const JOB_ROWS: RowsOf<StepJob> = {
  progress: [work('from each job', (job) => job.progress(50))],
  step: [inSteps((job) => job.step('step', () => 1))],
  transaction: [inSteps((job) => job.transaction('write', (tx) => tx.set(`${APP}written/${job.id}`, '')))],
  sleep: [inSteps((job) => job.sleep('sleep', '100ms'))],
  receive: [inSteps((job) => job.receive('message', { timeout: '100ms' }))],
  waitFor: [inSteps((job) => job.waitFor('wait', ['paid', 'cancelled'], { timeout: '100ms' }))],
};
