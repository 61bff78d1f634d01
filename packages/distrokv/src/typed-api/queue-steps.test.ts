// Jobs with steps, on a real member in memory with simulated time. The simulator's scenario `job-steps` and
// tests/sdk/queue-steps.test.ts kill workers and leaders.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { fromUtf8 } from '@distrokv/base';
import { GrpcError } from '@distrokv/grpc';
import { KvError, PermanentError, PostponeError, StepError, type StepJob, json, text } from '@distrokv/kv';
import { type Fixture, type Interceptor, setUp } from '../test-support/store-fixture.ts';
import { memoryStore } from '../testing/index.ts';

const forever = new Promise<never>(() => undefined);
/** The IDs of finished jobs expire at once, so that a test can expect that no key is left. */
const STEPS = { steps: true, keep: '1ms' } as const;

async function setUpQueue(t: TestContext, interceptor?: Interceptor) {
  const fixture = await setUp(t, interceptor);
  const [queue, effects] = [fixture.kv.queue('q', text, STEPS), [] as string[]];
  return {
    ...fixture,
    queue,
    effects,
    /** Runs a step that notes its name. */
    note: (job: StepJob, name: string) => job.step(name, () => void effects.push(name)),
    /** Returns a function that puts the queue's present keys again, as `export` and `import` do. */
    exported: async () => {
      const { kvs } = await fixture.admin.get('q/', { prefix: true });
      return async (name = 'q'): Promise<void> => {
        for (const { key, value } of kvs) await fixture.admin.put(name + fromUtf8(key).slice(1), value);
      };
    },
    /** A job that is done is gone once its ID has expired. */
    untilState: (state: string | undefined, id = 'job') =>
      fixture.until(async () => (await queue.get(id))?.state === state && (await fixture.count(`q/result/${id}`)) === 0),
  };
}

test('a finished step is not repeated, each step has all attempts and the whole timeout, and no key is left', async (t) => {
  const { kv, queue, effects, untilState, count, advance, until } = await setUpQueue(t);
  const results: unknown[] = [];
  const failOnce = (job: StepJob, name: string): string => {
    effects.push(`${name} ${job.attempt}`);
    return job.isLastAttempt ? name : assert.fail();
  };
  let finishSlow: (() => void) | undefined;
  queue.work(
    async (_, job) => {
      const a = await job.step('a', () => ({ name: failOnce(job, 'a') }));
      const b = await job.transaction('b', (tx) => {
        tx.increment('counter');
        return failOnce(job, 'b');
      });
      for (const name of ['slow 1', 'slow 2']) await job.step(name, () => new Promise<void>((resolve) => (finishSlow = resolve)));
      results.push(a, b, await job.step('c', () => failOnce(job, 'c')));
    },
    { attempts: 2, timeout: '10s' },
  );
  await queue.send('', { id: 'job' });
  for (let i = 0; i < 2; i++) {
    await until(() => finishSlow !== undefined);
    const finish = finishSlow;
    finishSlow = undefined;
    await advance(7000);
    finish?.();
  }
  await untilState(undefined);
  assert.deepEqual(effects, ['a 1', 'a 2', 'b 1', 'b 2', 'c 1', 'c 2']);
  assert.deepEqual([results, await kv.get('counter'), await count('q/')], [[{ name: 'a' }, 'b', 'c'], '1', 0]);
});

test('only a final failure is a StepError, and a retry repeats that step unless the handler has gone on', async (t) => {
  const { queue, effects, note, untilState } = await setUpQueue(t);
  const caught: boolean[] = [];
  queue.work(
    async (value, job) => {
      await note(job, 'charge');
      try {
        await job.step('issue', () => {
          effects.push('issue');
          throw new Error('sold out');
        });
      } catch (error) {
        caught.push(error instanceof StepError);
        if (value === 'refunds') await note(job, 'refund');
        throw error;
      }
    },
    { attempts: 2 },
  );
  for (const [id, first, again] of [
    ['refunds', 'charge issue issue refund', ''],
    ['throws', 'charge issue issue', 'issue issue'],
  ] as const) {
    await queue.send(id, { id });
    await untilState('dead', id);
    assert.deepEqual([effects.splice(0).join(' '), caught.splice(0)], [first, [true]]);
    assert.equal(await queue.retry(id), true);
    await untilState('dead', id);
    assert.deepEqual([effects.splice(0).join(' '), (await queue.get(id))?.error?.message], [again, 'step "issue" failed: sold out']);
    caught.length = 0;
  }
  const steps = (await queue.get('refunds'))?.steps?.map(({ name, error }) => error ?? name);
  assert.deepEqual(steps, ['charge', 'step "issue" failed: sold out', 'refund']);
});

test('a sleep and a wait cost no attempt, are shown by get, and never reject', async (t) => {
  const { queue, effects, note, untilState, until, advance, now, warnings } = await setUpQueue(t);
  queue.work(
    async (_, job) => {
      await job.step('first', () => 7);
      await job.sleep('nap', '1m').catch(() => undefined);
      await note(job, 'woken').catch(() => undefined);
      const answer = await job.receive('answer', { timeout: '1d' });
      await note(job, `got ${String(answer)}`);
    },
    { attempts: 1 },
  );
  await queue.send('', { id: 'job' });
  await untilState('delayed');
  const { steps, waitingFor, attempts } = (await queue.get('job')) ?? assert.fail();
  assert.deepEqual(
    [steps?.map(({ name, result }) => [name, result]), waitingFor?.name, waitingFor?.kind],
    [[['first', 7]], 'nap', 'sleep'],
  );
  assert.deepEqual([Math.round((Number(waitingFor?.until) - now()) / 60_000), attempts, effects], [1, 0, []]);
  await advance(60_000);
  await until(async () => (await queue.get('job'))?.waitingFor?.kind === 'receive');
  assert.equal(await queue.notify('job', 'answer', 42), true);
  await untilState(undefined);
  assert.deepEqual([effects, warnings], [['woken', 'got 42'], []]);
});

test('a job takes one message for each name, early or not, unless it has timed out', async (t) => {
  const { kv, count, until } = await setUp(t);
  const queue = kv.queue('q', text, { ...STEPS, messages: { early: text, late: text, last: json<number>() } });
  const received: unknown[] = [];
  const waitsFor = (name: string): Promise<void> => until(async () => (await queue.get('job'))?.waitingFor?.name === name);
  await queue.send('', { id: 'job' });
  const answers = [await queue.notify('none', 'early', 'a')];
  for (const value of ['a', 'a', 'b']) answers.push(await queue.notify('job', 'early', value));
  queue.work(async (_, job) => {
    const messages: unknown[] = [];
    for (const name of ['early', 'late', 'last'] as const)
      messages.push(await job.receive(name, { timeout: name === 'late' ? '5s' : '1d' }));
    received.push(...messages);
  });
  await waitsFor('last');
  answers.push(await queue.notify('job', 'late', 'c'));
  await assert.rejects(queue.notify('job', 'typo' as never, 1 as never), /has no codec for "typo"/);
  await assert.rejects(kv.transaction((tx) => tx.notify(queue, 'job', 'last', 1).then(() => assert.fail('rolled back'))));
  answers.push(await kv.transaction((tx) => tx.notify(queue, 'job', 'last', 2)));
  await until(async () => (await count('q/')) === 0);
  assert.deepEqual(answers, [false, true, true, false, false, true]);
  assert.deepEqual(received, ['a', undefined, 2]);
});

test('a message that comes while the job is running is neither missed nor taken for a timeout', async (t) => {
  const { queue, untilState } = await setUpQueue(t);
  const received: unknown[] = [];
  let runs = 0;
  queue.work(async (_, job) => {
    if (++runs === 1) await queue.notify('job', 'before the wait', 1);
    if (runs === 3) await queue.notify('job', 'at the timeout', 2);
    received.push(await job.receive('before the wait', { timeout: '1d' }), await job.receive('at the timeout', { timeout: '1s' }));
  });
  await queue.send('', { id: 'job' });
  await untilState(undefined);
  assert.deepEqual(received, [1, 2]);
});

test('a misuse makes the job dead at once, and its error names the step', async (t) => {
  const { queue, effects, note, untilState } = await setUpQueue(t);
  const misuses: Record<string, readonly [(job: StepJob) => unknown, RegExp]> = {
    twice: [(job) => job.step('a', () => 1).then(() => note(job, 'a')), /^step "a": an earlier step has the same name/],
    parallel: [(job) => Promise.all([note(job, 'a'), note(job, 'b')]), /^step "b": it has started during the step "a"/],
    nested: [(job) => job.step('a', () => note(job, 'b')), /^step "b": it has started during the step "a"/],
    unawaited: [(job) => void job.step('a', () => forever), /^step "a": the handler has returned without awaiting it/],
    unfinished: [(job) => job.step('a', () => [forever] as never), /^step "a": its result has a promise/],
    inTransaction: [(job) => job.transaction('a', () => note(job, 'b')), /^step "b": it has started during the step "a"/],
    caught: [(job) => job.step('', () => 1).catch(() => note(job, 'b')), /^step "": its name/],
    option: [(job) => job.step('a', () => effects.push('a'), { retries: 1 } as never), /^step "a": .*unknown option retries/],
    attempts: [(job) => job.transaction('a', () => effects.push('a'), { attempts: '2' as never }), /^step "a": .*positive integer/],
    backoff: [(job) => job.step('a', () => effects.push('a'), { backoff: '1s' as never }), /^step "a": .*must be a function/],
    timeout: [(job) => job.step('a', () => effects.push('a'), { timeout: 5 as never }), /^step "a": .*must be a duration/],
    nameless: [(job) => job.waitFor('a', [], { timeout: '1s' }), /^step "a": expected the name of a message/],
    large: [(job) => job.step('a', () => 'x'.repeat(256 << 10)), /^step "a": the job's steps would store \d+ bytes/],
    promise: [(job) => job.step('a', Promise.resolve() as never), /^step "a": expected a function/],
    endless: [(job) => job.receive('a', undefined as never), /^step "a": it needs a timeout/],
    duration: [(job) => job.sleep('a', 'soon' as never), /^step "a": /],
    many: [
      async (job) => {
        for (let i = 0; ; i++) await job.step(`${i}`, () => undefined);
      },
      /^step "1000": a job can have at most 1000 steps/,
    ],
  };
  queue.work((id, job) => misuses[id]?.[0](job));
  for (const [id, [, message]] of Object.entries(misuses)) {
    await queue.send(id, { id });
    await untilState('dead', id);
    const { error, attempts } = (await queue.get(id)) ?? assert.fail();
    assert.match(error?.message ?? '', message);
    assert.equal(attempts, 1, id);
  }
  assert.deepEqual(effects, []);
});

for (const [changed, named] of [
  ['a x nap c', 'b'],
  ['a nap c', 'b'],
  ['b a nap c', 'a'],
  ['x a b nap c', 'a'],
  ['a b', 'nap'],
] as const)
  test(`a job that has passed "a b nap" has no effect under the steps "${changed}", and continues under the former ones`, async (t) => {
    const { queue, effects, note, untilState, until } = await setUpQueue(t);
    let names = 'a b nap c';
    const handler = async (_: string, job: StepJob): Promise<void> => {
      for (const name of names.split(' ')) await (name === 'nap' ? job.sleep(name, '1d') : note(job, name));
    };
    queue.work(handler);
    await queue.send('', { id: 'job' });
    await untilState('delayed');
    names = changed;
    await queue.runNow('job');
    await until(async () => (await queue.get('job'))?.error !== undefined);
    const { state, error } = (await queue.get('job')) ?? assert.fail();
    assert.match(`${state}: ${error?.message}`, new RegExp(`^waiting: .*stored the step "${named}".*deploy the release`));
    names = 'a b nap c';
    queue.work(handler);
    await untilState(undefined);
    assert.deepEqual(effects, ['a', 'b', 'c']);
  });

test('a handle without the option neither runs nor replaces a job with steps, and leaves no trail to a successor', async (t) => {
  const { connect, queue, effects, note, untilState, advance, count } = await setUpQueue(t);
  const plain = connect().queue('q', text);
  await queue.send('first', { id: 'job' });
  {
    await using _unaware = plain.work(() => void effects.push('without steps'));
    await advance(5000);
  }
  queue.work(async (value, job) => {
    await job.step('charge', () => void effects.push(value));
    await job.sleep('nap', '1d');
    await note(job, 'end');
  });
  await untilState('delayed');
  await assert.rejects(plain.send('', { id: 'job', onDuplicate: 'replace' }), { code: 'conflict' });
  await assert.rejects(queue.send('', { id: 'job', onDuplicate: 'replace' }), /call tx.cancel and then tx.send/);
  assert.deepEqual([await plain.cancel('job'), await count('q/')], [true, 0]);
  await plain.send('second', { id: 'job' });
  await untilState('delayed');
  await plain.runNow('job');
  await untilState(undefined);
  assert.deepEqual([effects, await count('q/')], [['first', 'second', 'end'], 0]);
});

for (const order of ['start send', 'send start'])
  for (const end of ['runs', 'is cancelled by a library without steps'])
    test(`a worker without the option holds a group until its job with steps ${end}: ${order}`, async (t) => {
      const fixture = await setUpQueue(t);
      const { connect, queue, effects, advance, until, count } = fixture;
      const plain = connect().queue('q', text);
      const actions: Record<string, () => unknown> = {
        start: () => plain.work((value) => void effects.push(value)),
        send: async () => {
          await queue.send('first', { id: 'job', group: 'g' });
          await plain.send('second', { group: 'g' });
          await plain.send('unrelated', { group: 'h' });
        },
      };
      for (const name of order.split(' ')) {
        await actions[name]?.();
        await advance(5000);
      }
      assert.deepEqual(effects.splice(0), ['unrelated']);
      assert.equal((await plain.counts({ group: 'g' })).waiting, 2);
      if (end === 'runs') queue.work((value) => void effects.push(value));
      else await cancelUnaware(fixture, 'job');
      await until(async () => (await count('q/')) === 0);
      assert.deepEqual(effects, end === 'runs' ? ['first', 'second'] : ['second']);
    });

test('an interrupted move of a large job into the lane of steps does not hold its group for a worker without the option', async (t) => {
  const { connect, admin, effects, advance, until } = await setUpQueue(t);
  const plain = connect().queue('q', text);
  await plain.pause();
  for (const id of ['large', 'next']) await plain.send(id, { id, group: 'g' });
  plain.work((value) => void effects.push(value));
  await advance(1000);
  await admin.put('q/busy/large', '');
  await admin.put(`q/todo/kg/${'1'.padStart(15, '0')}/first/g/large/0123456789abcdef`, 'large');
  await advance(1000);
  await admin.delete('q/busy/large');
  await plain.resume();
  await until(() => effects.length === 2);
  assert.deepEqual(effects, ['large', 'next']);
});

test('a cancelled run cannot store a step for the job that takes its ID', async (t) => {
  const { kv, queue, effects, untilState, until, count } = await setUpQueue(t);
  const stalled = Promise.withResolvers<void>();
  queue.work(
    async (value, job) => {
      await job.step('a', async () => {
        effects.push(`a ${value}`);
        if (value === 'old') await stalled.promise;
      });
      await job.transaction('b', (tx) => tx.set(`written/${value}`, ''));
    },
    { concurrency: 2 },
  );
  await queue.send('old', { id: 'job' });
  await until(() => effects.length > 0);
  await kv.transaction(async (tx) => (await tx.cancel(queue, 'job')) && tx.send(queue, 'new', { id: 'job' }));
  stalled.resolve();
  await untilState(undefined);
  assert.deepEqual([effects, await kv.keys({ prefix: 'written/' }).toArray(), await count('q/')], [['a old', 'a new'], ['written/new'], 0]);
});

test('a job that is imported over another with its ID gets neither its steps nor its messages, and a copy keeps its own', async (t) => {
  const { kv, queue, effects, exported, untilState, until, count } = await setUpQueue(t);
  const handler = async (value: string, job: StepJob): Promise<void> => {
    const payment = await job.step('charge', () => `payment of ${value}`);
    await job.sleep('nap', '30s');
    effects.push(`${value}: ${payment}, ${String(await job.receive('note', { timeout: '1s' }))}`);
  };
  await queue.send('first', { id: 'job' });
  const importFirst = await exported();
  await queue.cancel('job');
  await queue.send('second', { id: 'job' });
  await queue.notify('job', 'note', 'for second');
  queue.work(handler);
  await untilState('delayed');
  const importSecond = await exported();
  await importFirst();
  await until(async () => (await count('q/')) === 0);
  await importSecond('copy');
  kv.queue('copy', text, STEPS).work(handler);
  await until(async () => (await count('copy/')) === 0);
  assert.deepEqual(effects, ['first: payment of first, undefined', 'second: payment of second, for second']);
});

for (const kind of ['sleep', 'receive'] as const)
  test(`a job that is claimed before the end of its ${kind} goes back to it, unless runNow has ended it`, async (t) => {
    const { queue, effects, note, exported, untilState, advance, count } = await setUpQueue(t);
    await queue.send('', { id: 'job' });
    const importUnstarted = await exported();
    queue.work(async (_, job) => {
      await (kind === 'sleep' ? job.sleep('wait', '30d') : job.receive('wait', { timeout: '30d' }));
      await note(job, 'end');
    });
    await untilState('delayed');
    const before = await queue.get('job');
    await importUnstarted();
    await advance(5000);
    assert.deepEqual([effects, await queue.get('job')], [[], before]);
    await queue.runNow('job');
    await untilState(undefined);
    assert.deepEqual([effects, await count('q/')], [['end'], 0]);
  });

for (const steps of [false, true])
  test(`tx.cancel and tx.send replace a job ${steps ? 'with' : 'without'} steps whose result is kept`, async (t) => {
    const { kv, until } = await setUp(t);
    const queue = kv.queue('q', text, { results: text, ...({ steps } as object) });
    for (const value of ['first', 'second']) {
      await kv.transaction((tx) => tx.cancel(queue, 'job').then(() => tx.send(queue, value, { id: 'job' })));
      assert.equal(await kv.get('q/result/job'), undefined);
      await using _worker = queue.work((each) => each);
      await until(async () => (await queue.get('job'))?.result === value);
    }
  });

test("an outage that a transaction's function throws costs an attempt", async (t) => {
  const { queue, effects, untilState } = await setUpQueue(t);
  const callOtherStore = (): never => {
    effects.push('called');
    throw new KvError('unknown-outcome', 'the other store is down', { maybeApplied: true });
  };
  queue.work((_, job) => job.transaction('a', callOtherStore), { attempts: 2 });
  await queue.send('', { id: 'job' });
  await untilState('dead');
  assert.deepEqual(effects, ['called', 'called']);
});

test('a transaction can neither cancel nor send its own job', async (t) => {
  const { queue, untilState } = await setUpQueue(t);
  queue.work(
    (method, job) =>
      job.transaction('a', async (tx) => (method === 'cancel' ? tx.cancel(queue, job.id) : tx.send(queue, '', { id: job.id }))),
    { attempts: 1 },
  );
  for (const id of ['cancel', 'send']) {
    await queue.send(id, { id });
    await untilState('dead', id);
    assert.match((await queue.get(id))?.error?.message ?? '', new RegExp(`cannot ${id} their own job`));
  }
});

/** Cancels a job as a library does that knows no steps. */
async function cancelUnaware({ admin }: Pick<Fixture, 'admin'>, id: string): Promise<void> {
  for (const folder of ['job', 'reason']) await admin.delete(`q/${folder}/${id}`);
}

for (const order of ['send cancel', 'cancel send', 'stop send cancel start', 'send import'])
  test(`the key of a sleeping job that is gone does not hold up its group: ${order}`, async (t) => {
    const fixture = await setUpQueue(t);
    const { queue, effects, exported, untilState, until, count } = fixture;
    const start = () => queue.work((value, job) => (value === 'sleeps' ? job.sleep('nap', '30d') : void effects.push(value)));
    await queue.send('imported', { id: 'job', group: 'other' });
    const importFormer = await exported();
    await queue.cancel('job');
    const worker = start();
    await queue.send('sleeps', { id: 'job', group: 'g' });
    await untilState('delayed');
    const actions: Record<string, () => unknown> = {
      start,
      stop: () => worker[Symbol.asyncDispose](),
      send: () => queue.send('next', { group: 'g' }),
      cancel: () => cancelUnaware(fixture, 'job'),
      import: importFormer,
    };
    for (const name of order.split(' ')) {
      assert.deepEqual(effects, []);
      await actions[name]?.();
      await fixture.advance(1000);
    }
    await until(async () => (await count('q/')) === 0);
    assert.ok(effects.includes('next'));
  });

test('what is left of a dead job that is gone is not counted, and dead.clear deletes all of it', async (t) => {
  const fixture = await setUpQueue(t);
  const { queue, note, exported, untilState, count } = fixture;
  await queue.send('succeeds', { id: 'overwritten' });
  const importFormer = await exported();
  await queue.cancel('overwritten');
  queue.work((value, job) => note(job, 'a').then(() => assert.equal(value, 'succeeds')), { attempts: 1 });
  for (const id of ['cancelled', 'kept', 'overwritten']) {
    await queue.send('dies', { id });
    await untilState('dead', id);
  }
  await cancelUnaware(fixture, 'cancelled');
  await importFormer();
  await untilState(undefined, 'overwritten');
  assert.equal((await queue.counts()).dead, 1);
  await queue.dead.clear({});
  assert.equal(await count('q/'), 0);
});

test('a job that was sent without the option uses one start of the rate limit', async (t) => {
  const { kv, queue, until, now } = await setUpQueue(t);
  for (let i = 0; i < 4; i++) await kv.queue('q', text).send('');
  const [startMs, windows] = [now(), [] as number[]];
  queue.work(() => void windows.push(Math.round((now() - startMs) / 5000)), { rateLimit: { limit: 1, window: '5s' } });
  await until(() => windows.length === 4);
  assert.deepEqual(windows, [0, 1, 2, 3]);
});

for (const isApplied of [true, false])
  test(`a transaction whose ${isApplied ? 'response' : 'request'} is lost is applied once, and is no failure`, async (t) => {
    let isCommitting = false;
    let losesUntilMs = 0;
    const { kv, queue, until, count, effects, now } = await setUpQueue(t, async (path, send) => {
      if (isCommitting && /\/(Txn|Write)$/.test(path)) {
        [isCommitting, losesUntilMs] = [false, now() + 20_000];
        await send(isApplied ? undefined : 'request');
      }
      if (now() < losesUntilMs) throw new GrpcError('unavailable', 'etcdserver: request timed out');
      return send();
    });
    queue.work(
      async (_, job) => {
        try {
          await job.transaction('pay', (tx) => {
            tx.increment('paid');
            isCommitting = losesUntilMs === 0;
          });
        } catch (error) {
          effects.push((error as Error).name);
          throw error;
        }
      },
      { attempts: 1 },
    );
    await queue.send('', { id: 'job' });
    await until(async () => (await count('q/')) === 0);
    assert.deepEqual([await kv.get('paid'), effects], ['1', []]);
  });

test('groups, priorities, schedules, postponements, results and the listings work as for any job', async (t) => {
  const { kv, until, count, advance } = await setUp(t);
  const queue = kv.queue('q', text, { steps: true, results: text });
  const effects: string[] = [];
  await kv.queue('q', text).send('g1', { group: 'g' });
  await queue.send('g2', { group: 'g' });
  await queue.send('dies', { group: 'h', id: 'dies' });
  const urgent = await queue.send('urgent', { priority: 5 });
  await advance(10);
  let isPostponed = false;
  queue.work(async (value, job) => {
    await job.step('start', () => void effects.push(value));
    if (value === 'dies') throw new PermanentError('no');
    await job.sleep('nap', '5s');
    await job.step('end', () => {
      if (!isPostponed && (isPostponed = true)) throw new PostponeError('1s');
      effects.push(`/${value}`);
    });
    return value;
  });
  await until(async () => (await count('q/todo/')) === 0);
  assert.deepEqual([effects[0], effects.filter((each) => /g\d/.test(each))], ['urgent', ['g1', '/g1', 'g2', '/g2']]);
  assert.equal((await queue.wait(urgent))?.result, 'urgent');
  assert.deepEqual([(await queue.counts()).dead, (await queue.counts({ group: 'h' })).dead], [1, 1]);
  assert.deepEqual([(await queue.list('dead').toArray())[0]?.group, await queue.dead.get('dies')], ['h', 'dies']);
  await assert.rejects(
    queue.dead.transaction(async (tx) => tx.delete('dies')),
    /tx.cancel/,
  );
  assert.deepEqual([await queue.dead.clear({}), (await count('q/')) - (await count('q/result/'))], [1, 0]);

  await queue.schedule('tick', 'scheduled', { cron: '* * * * *' });
  await advance(60_000);
  await until(() => effects.includes('/scheduled'));
});

test('the clock of a test store ends a sleep and a wait', async () => {
  await using kv = await memoryStore();
  const queue = kv.queue('q', text, { steps: true, results: text });
  queue.work(async (_, job) => {
    await job.sleep('trial', '30d');
    await job.transaction('count', (tx) => tx.increment('ended'));
    return String(await job.receive('plan', { timeout: '7d' }));
  });
  const id = await queue.send('');
  await kv.clock.advance('29d');
  assert.equal((await queue.get(id))?.waitingFor?.name, 'trial');
  const done = queue.wait(id);
  await kv.clock.advance('9d');
  assert.deepEqual([(await done)?.result, await kv.get('ended')], ['undefined', '1']);
});
