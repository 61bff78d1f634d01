// What the handler of a job with steps can and cannot notice, the options of one step, and named waits. The simulator's scenario
// `job-programs` composes them at random, through crashes and stalls.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type TestContext, test } from 'node:test';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { PermanentError, PostponeError, StepError, type StepJob, type WorkOptions, json, text } from '@distrokv/kv';
import { memoryCluster, memoryStore } from '../testing/index.ts';

const STEPS = { steps: true } as const;

async function setUp(t: TestContext) {
  const warnings: string[] = [];
  const kv = await memoryStore({ runsTwice: false, onWarning: ({ code, message }) => warnings.push(`${code}: ${message}`) });
  t.after(() => kv.close());
  const queue = kv.queue('q', text, STEPS);
  return {
    kv,
    queue,
    warnings,
    effects: [] as unknown[],
    /** Runs the job `job` until it is done or dead. */
    run: async (handler: (job: StepJob) => unknown, options: WorkOptions<string> = {}) => {
      await using _worker = queue.work((_, job) => handler(job), { backoff: () => '0ms', ...options });
      return await queue.wait(await queue.send('', { id: 'job' }));
    },
  };
}

test('a sleep, a wait and a retry run neither catch nor finally, and abort the signal', async (t) => {
  const { run, effects } = await setUp(t);
  const signals: AbortSignal[] = [];
  await run(async (job) => {
    signals.push(job.signal);
    for (let i = 0; i < 2; i++)
      try {
        await job.sleep(`sleep ${i}`, '0ms');
        await job.receive(`receive ${i}`, { timeout: '0ms' });
        await job.step(`step ${i}`, () => assert.equal(job.attempt, 2));
      } catch (error) {
        effects.push(error);
      }
    try {
      await job.sleep('last', '0ms');
    } finally {
      effects.push(signals.filter(({ aborted }) => aborted).length);
    }
  });
  assert.deepEqual(effects, [7]);
});

test('the run of a sleeping job can be collected', async (t) => {
  const { kv, queue } = await setUp(t);
  const states: WeakRef<object>[] = [];
  queue.work(
    async (_, job) => {
      const state = { signal: job.signal };
      states.push(new WeakRef(state));
      await job.transaction('a', () => undefined);
      await job.sleep('nap', '1d');
      return state;
    },
    { timeout: '1h' },
  );
  for (let i = 0; i < 20; i++) await queue.send('');
  await kv.untilIdle();
  setFlagsFromString('--expose-gc');
  (runInNewContext('gc') as () => void)();
  assert.deepEqual([states.length, states.filter((state) => state.deref() !== undefined).length], [20, 0]);
});

test('a final failure stays final if the handler wraps it, and keeps its name and code on a replay', async (t) => {
  const { run, effects } = await setUp(t);
  const decline = (): never => {
    effects.push('called');
    throw Object.assign(new PermanentError('declined'), { name: 'CardError', code: 'card_declined' });
  };
  const dead = await run(async (job) => {
    await job.step('first', decline).catch((error: StepError) => effects.push([error instanceof StepError, error.name, error.code]));
    await job.sleep('nap', '0ms');
    await job.step('second', decline).catch(() => Promise.reject(new Error('unpaid')));
  });
  const caught = [true, 'CardError', 'card_declined'];
  assert.deepEqual([effects, dead?.error?.message], [['called', caught, caught, 'called'], 'unpaid']);
});

for (const wrapper of [new Error('unpaid'), new PostponeError('0ms')])
  for (const next of ['nothing', 'step', 'sleep'])
    test(`a final failure stays final as a new ${wrapper.name} after ${next}`, async (t) => {
      const { run, effects } = await setUp(t);
      const dead = await run(async (job) => {
        await job.step('charge', () => Promise.reject(new PermanentError('declined'))).catch(() => undefined);
        if (next === 'step') await job.step('release', () => assert.equal(job.attempt, 2));
        if (next === 'sleep') await job.sleep('nap', '0ms');
        if (effects.push('throws') === 1) throw wrapper;
      });
      assert.deepEqual([effects, dead?.error?.message], [['throws'], wrapper.message]);
    });

for (const limit of ['step', 'worker'])
  test(`a step fails for its handler if the attempts of the ${limit} are lowered below those already made`, async (t) => {
    const { kv, queue, run, effects } = await setUp(t);
    const email = (job: StepJob, attempts?: number) =>
      job.step('email', () => Promise.reject(Object.assign(new RangeError(`${effects.push('called')}`), { code: 7 })), { attempts });
    {
      await using _worker = queue.work((_, job) => email(job), { backoff: (attempt) => (attempt < 3 ? '0ms' : '1d') });
      await queue.send('', { id: 'job' });
      while (effects.length < 3) await kv.untilIdle();
    }
    await queue.runNow('job');
    const outcome = await run(
      (job) => email(job, limit === 'step' ? 2 : undefined).catch(({ name, code }: StepError) => effects.push(name, code)),
      limit === 'worker' ? { attempts: 1 } : {},
    );
    assert.deepEqual([outcome, effects.slice(3)], [undefined, ['RangeError', 7]]);
  });

test('a job is dead if an error outside of any step has led its handler to other steps', async (t) => {
  const { run, effects } = await setUp(t);
  const dead = await run(async (job) => {
    try {
      assert.notEqual(effects.length, 0);
      await job.step('ship', () => effects.push('ship'));
    } finally {
      await job.step('release', () => effects.push('release'));
    }
  });
  assert.deepEqual(effects, ['release']);
  assert.match(dead?.error?.message ?? '', /stored the step "release".*put the code that can fail in a step/);
});

test('a handler that waits for the lock of its abandoned run is reported', async (t) => {
  const { kv, queue, warnings } = await setUp(t);
  const ended = new AbortController();
  queue.work(async (_, job) => {
    await using _lock = await kv.lock('lock', { signal: ended.signal });
    await job.sleep('nap', '0ms');
  });
  await queue.send('', { id: 'job' });
  for (let i = 0; i < 60 && warnings.length === 0; i++) await kv.clock.advance('1s');
  const [warning = ''] = warnings;
  ended.abort();
  assert.match(warning, /^job-stuck: .*job job .*take that inside a step/);
});

test('a worker reports only one of its handlers that stay outside of any step', async (t) => {
  const { kv, queue, effects, warnings } = await setUp(t);
  const finish = Promise.withResolvers<void>();
  queue.work((value, job) => (value === 'nap' ? job.sleep('nap', '0ms') : effects.push(value) && finish.promise), { concurrency: 3 });
  await queue.wait(await queue.send('nap', { id: 'nap' }));
  for (const value of ['a', 'b', 'c']) await queue.send(value);
  while (effects.length < 3) await kv.clock.advance('100ms');
  for (let i = 0; i < 25; i++) await kv.clock.advance('1s');
  finish.resolve();
  assert.equal(warnings.filter((each) => each.startsWith('job-stuck')).length, 1);
});

for (const method of ['step', 'transaction'] as const)
  test(`a ${method} whose result is too large makes the job dead without a rejection, until the handler is fixed`, async (t) => {
    const { queue, run, effects } = await setUp(t);
    const pay = async (job: StepJob, page: string): Promise<void> => {
      const call = (provider: string): unknown => ({ calls: effects.push(provider), match: /ok/.exec(page) });
      for (const provider of ['a', 'b'])
        try {
          await job[method](provider, () => call(provider));
          return;
        } catch {
          effects.push('caught');
        }
    };
    const dead = await run((job) => pay(job, 'ok'.repeat(150_000)));
    assert.match(dead?.error?.message ?? '', /^step "a": .*the limit is 262144; .* is result\.match\.input, with 300002 bytes/);
    assert.deepEqual(effects, ['a']);
    await queue.retry('job');
    queue.work((_, job) => pay(job, 'ok'));
    assert.deepEqual([await queue.wait('job'), effects], [undefined, ['a', 'a']]);
  });

for (const error of [new PermanentError('closed'), new Error('blip')])
  test(`a new ${error.name} between replayed steps counts as usual after a handled failure`, async (t) => {
    const { kv, queue, effects, warnings } = await setUp(t);
    const handler = async (_: string, job: StepJob): Promise<void> => {
      await job.step('sms', () => Promise.reject(new PermanentError('no phone'))).catch(() => undefined);
      await job.step('ship', () => undefined);
      if (effects.push('run') === 2) throw error;
      await job.sleep('nap', '0ms');
    };
    queue.work(handler, { backoff: () => '0ms' });
    await queue.send('', { id: 'job' });
    while (warnings.length === 0) await kv.clock.advance('100ms');
    assert.match(warnings.join(), new RegExp(`^job-failed: .*${error.message}$`));
    assert.equal((await queue.wait('job'))?.error?.message, error instanceof PermanentError ? 'closed' : undefined);
  });

for (const after of ['the failed step', 'a refund'])
  test(`a worker that leaves a job because it has thrown after ${after} reports that error`, async (t) => {
    const { kv, queue, effects, warnings } = await setUp(t);
    queue.work(async (_, job) => {
      const failure = await job.step('charge', () => Promise.reject(new PermanentError('declined'))).catch((error: StepError) => error);
      if (after === 'a refund') await job.step('refund', () => undefined);
      if (effects.push('run') === 2) throw after === 'a refund' ? failure : new PermanentError('also declined');
      await job.sleep('nap', '0ms');
    });
    await queue.send('', { id: 'job' });
    while (warnings.length === 0 || (await queue.counts()).running > 0) await kv.clock.advance('100ms');
    const job = await queue.get('job');
    assert.equal(job?.state, 'waiting');
    for (const message of [warnings[0], job.error?.message]) assert.match(message ?? '', /"nap", but this handler has thrown .*declined/);
  });

for (const attempts of [1, 3])
  test(`a step that replaces a failing one continues its count, and runs at least once with ${attempts} attempts`, async (t) => {
    const { kv, queue, run, effects } = await setUp(t);
    {
      await using _worker = queue.work((_, job) => job.step('former', () => assert.fail()), { backoff: () => '1d' });
      await queue.send('', { id: 'job' });
      await kv.untilIdle();
    }
    await queue.runNow('job');
    const fail = (job: StepJob) => Promise.reject(new Error(`call ${effects.push(job.attempt)}`));
    const dead = await run((job) => job.step('later', () => fail(job), { attempts }));
    const wanted = attempts === 1 ? [2] : [2, 3];
    assert.deepEqual([effects, dead?.error?.message], [wanted, `step "later" failed: call ${wanted.length}`]);
  });

for (const [ending, options] of [
  ['fails', {}],
  ['times out', { timeout: '1s' }],
  ['times out at once', { timeout: '1s', attempts: 1 }],
] as const)
  test(`the attempts run out although the step that ${ending} has another name in each run`, async (t) => {
    const { kv, queue, effects } = await setUp(t);
    const call = (job: StepJob): Promise<never> => {
      effects.push(job.attempt);
      return ending === 'fails' ? Promise.reject(new Error('declined')) : new Promise(() => undefined);
    };
    queue.work((_, job) => job.step(`charge-${effects.length}`, () => call(job), options), { attempts: 3, backoff: () => '1s' });
    await queue.send('', { id: 'job' });
    while (effects.length < 5 && (await queue.get('job'))?.state !== 'dead') await kv.clock.advance('500ms');
    assert.deepEqual(effects, [1, 2, 3]);
  });

test('a handler can choose a fallback step for its last attempt', async (t) => {
  const { kv, queue, effects } = await setUp(t);
  const call = (job: StepJob, name: string) => job.step(name, () => assert.fail(`call ${effects.push(name)}`));
  queue.work((_, job) => call(job, job.attempt < 3 ? 'primary' : 'fallback'), { attempts: 3, backoff: () => '1s' });
  await queue.send('', { id: 'job' });
  while (effects.length < 5 && (await queue.get('job'))?.state !== 'dead') await kv.clock.advance('500ms');
  assert.deepEqual(effects, ['primary', 'primary', 'fallback']);
});

test('a message with an ID is too late after its receive has timed out, until a waitFor lists its name', async (t) => {
  const { kv, queue, effects } = await setUp(t);
  queue.work(async (_, job) => {
    await job.receive('paid', { timeout: '0ms' });
    await job.sleep('nap', '1d');
    effects.push((await job.waitFor('again', 'paid', { timeout: '1d' }))?.value);
  });
  await queue.send('', { id: 'job' });
  await kv.untilIdle();
  assert.equal(await queue.notify('job', 'paid', 1, { messageId: '1' }), false);
  await queue.runNow('job');
  await kv.untilIdle();
  assert.equal(await queue.notify('job', 'paid', 2, { messageId: '2' }), true);
  await queue.wait('job');
  assert.deepEqual(effects, [2]);
});

test("an array keeps its named properties and its class's getters, and whether they are enumerable", async (t) => {
  const { run, effects } = await setUp(t);
  class Rows extends Array<number> {
    get first(): number | undefined {
      return this[0];
    }
  }
  await run(async (job) => {
    const match = await job.step('match', () => /(?<n>\d+)/.exec('order-12'));
    const rows = await job.step('rows', (): unknown => Object.defineProperty(Rows.of(4), 'count', { value: 1 }));
    effects.push(
      match?.[1],
      match?.groups?.['n'],
      Object.keys(match ?? {}),
      rows,
      (rows as Rows).first,
      Reflect.get(rows as Rows, 'count'),
    );
  });
  assert.deepEqual(effects, ['12', '12', ['0', '1', 'index', 'input', 'groups'], [4], 4, 1]);
});

test('jobs that are left to another worker use no start of the rate limit, and are tried ever less often', async (t) => {
  const { kv, queue, effects, warnings } = await setUp(t);
  const ids = ['a', 'b', 'c'];
  {
    await using _worker = queue.work((_, job) => job.sleep('added', '1d'));
    for (const id of ids) await queue.send('', { id });
    await kv.untilIdle();
  }
  for (const id of ids) await queue.runNow(id);
  await queue.send('fresh', { delay: '1s' });
  queue.work((value) => value === 'fresh' && effects.push(value), { rateLimit: { limit: 2, window: '1h' } });
  for (let i = 0; i < 16; i++) await kv.clock.advance('5s');
  assert.deepEqual(effects, ['fresh']);
  assert.ok(warnings.length <= 2 * ids.length, `${warnings.length} warnings`);
});

test('onDead commits its writes if it sends to the ID of a dead job, and the worker reports that', async (t) => {
  const { kv, run, warnings } = await setUp(t);
  const alerts = kv.queue('alerts', text);
  const fail = () => Promise.reject(new PermanentError('no'));
  alerts.work(fail);
  await alerts.wait(await alerts.send('first', { id: 'ada' }));
  const dead = await run(fail, { onDead: (tx) => [tx.set('refund', 'due'), tx.send(alerts, 'second', { id: 'ada' })] });
  await kv.untilIdle();
  assert.deepEqual([dead?.state, await kv.get('refund'), await alerts.dead.get('ada')], ['dead', 'due', 'first']);
  assert.equal(warnings.filter((each) => /^callback-failed: .*job ada of queue alerts is dead, so nothing was sent/.test(each)).length, 1);
});

test('notify gives the same answers before and during a wait, and stores a second message with an ID', async (t) => {
  const { kv, queue, effects } = await setUp(t);
  const notifyAll = async (id: string): Promise<void> => {
    const answers = [await queue.notify(id, 'paid', 1), await queue.notify(id, 'paid', 2)];
    assert.deepEqual([...answers, await queue.notify(id, 'paid', 3, { messageId: '3' })], [true, false, true], id);
  };
  for (const id of ['early', 'waitFor', 'receive']) await queue.send(id, { id });
  await notifyAll('early');
  queue.work(async (id, job) => {
    const options = { timeout: '1d' } as const;
    const first = id === 'receive' ? await job.receive('paid', options) : (await job.waitFor('first', 'paid', options))?.value;
    await job.sleep('nap', '1d');
    effects.push(first, (await job.waitFor('second', 'paid', options))?.value);
  });
  await kv.untilIdle();
  await queue.pause();
  for (const id of ['waitFor', 'receive']) await notifyAll(id);
  await queue.resume();
  await kv.untilIdle();
  await assert.rejects(queue.notify('waitFor', 'paid', 1), { code: 'conflict', message: /pass a messageId/ });
  for (const id of ['early', 'waitFor', 'receive']) await queue.runNow(id);
  await kv.untilIdle();
  assert.deepEqual(effects, [1, 3, 1, 3, 1, 3]);
});

test('untilIdle waits for onFailure, and not for the window of a rate limit', async (t) => {
  const { kv, queue, effects } = await setUp(t);
  const [called, finish] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const onFailure = (): Promise<void> => {
    called.resolve();
    return finish.promise;
  };
  queue.work(() => Promise.reject(new PermanentError('no')), { onFailure });
  await queue.send('');
  await called.promise;
  await assert.rejects(kv.untilIdle({ timeout: '20ms' }).finally(finish.resolve), /onFailure of queue q is still/);
  const limited = kv.queue('limited', text);
  limited.work((value) => void effects.push(value), { rateLimit: { limit: 1, window: '1h' } });
  for (const value of ['a', 'b']) await limited.send(value);
  await kv.untilIdle();
  assert.equal(effects.length, 1);
});

test('a stored step replays whatever its arguments are now', async (t) => {
  const { run } = await setUp(t);
  let runs = 0;
  const outcome = await run(async (job) => {
    const now = ++runs;
    await job.step('a', now > 1 ? (undefined as never) : () => 1, { attempts: 2 - now });
    await job.sleep('b', `${1 - now}ms`);
    await job.receive('c', { timeout: `${2 - now}ms` });
    await job.waitFor('d', now > 3 ? [] : 'x', { timeout: `${3 - now}ms` });
  });
  assert.deepEqual([outcome, runs], [undefined, 4]);
});

test('a result that is not plain JSON is the same in every run', async (t) => {
  const { run, effects } = await setUp(t);
  class Payment {
    readonly id = 'p1';
    readonly #cents = 5;
    get cents(): number {
      return this.#cents;
    }
    refund(): void {}
  }
  const cycle: Record<string, unknown> = { 2: NaN, 1: -Infinity, ['__proto__']: [undefined] };
  cycle['self'] = new Map<unknown, unknown>([[cycle, new Set([cycle, 1n])]]);
  const failure = Object.assign(new Error('no', { cause: 'why' }), { code: 7 });
  const arrays = [{ rows: Object.assign([1], { count: 1 }) }, [null, undefined, undefined, null], Array.from({ length: 20_000 })];
  const faithful = [[undefined, undefined], cycle, { at: new Date(5), bytes: Uint8Array.of(0, 255) }, { reason: failure }, ...arrays];
  await run(async (job) => {
    const results: unknown[] = [];
    for (const [i, value] of [...faithful, new Payment()].entries())
      results.push(await (i % 2 === 0 ? job.step(`${i}`, (): unknown => value) : job.transaction(`${i}`, (): unknown => value)));
    effects.push(results);
    await job.sleep('nap', '0ms');
  });
  const expected = [...faithful, { id: 'p1', cents: 5 }];
  assert.deepEqual(effects, [expected, expected]);
});

test('a worker leaves a job whose later step it lacks to one that has it, also after a failure that only that one catches', async (t) => {
  const { kv, queue, effects, warnings } = await setUp(t);
  const former = (value: string, job: StepJob) => job.step('a', () => (value === 'fails' ? Promise.reject(new PermanentError('no')) : 1));
  const later = async (value: string, job: StepJob): Promise<void> => {
    await former(value, job).catch(() => undefined);
    await job.sleep('added', '1d');
    effects.push(value);
  };
  const ids = ['fails', 'works'];
  {
    await using _worker = queue.work(later);
    for (const id of ids) await queue.send(id, { id });
    await kv.untilIdle();
  }
  queue.work(former, { onDead: () => void effects.push('dead') });
  for (const id of ids) await queue.runNow(id);
  while (warnings.length < 2 || (await queue.counts()).running > 0) await kv.clock.advance('100ms');
  for (const warning of warnings) assert.match(warning, /^unknown-step: .* stored the step "added"/);
  queue.work(later);
  await kv.untilIdle();
  assert.deepEqual([effects.map(String).sort(), warnings.length], [ids, 2]);
});

test('a finished job keeps its ID for a day, unless that was generated for it', async (t) => {
  const { kv, queue, effects } = await setUp(t);
  queue.work((value) => void effects.push(value));
  const generated = await queue.send('generated');
  await queue.send('grouped', { group: 'g' });
  await kv.untilIdle();
  assert.equal(await kv.count({ prefix: 'q/' }), 0);
  for (const [i, elapsed] of (['23h', '2h', '0s'] as const).entries()) {
    await queue.send(`${i}`, { id: generated });
    assert.equal(await kv.queue('q', text, { steps: true, results: json() }).wait(generated), undefined);
    await kv.clock.advance(elapsed);
  }
  assert.deepEqual(effects.slice(2), ['0', '2']);
});

for (const steps of [false, true])
  test(`each way to send rejects the ID of a dead job ${steps ? 'with' : 'without'} steps`, async (t) => {
    const { kv } = await setUp(t);
    const plain = kv.queue('q', text);
    const queue = steps ? kv.queue('q', text, STEPS) : plain;
    queue.work((value) => (value === 'dies' ? Promise.reject(new PermanentError('no')) : undefined));
    await queue.wait(await queue.send('dies', { id: 'job' }));
    const inTransaction = (others: number) =>
      kv.transaction(async (tx) => {
        for (let i = 0; i < others; i++) tx.send(queue, '', { id: `${i}` });
        tx.send(queue, '', { id: 'job' });
      });
    const sends = [() => plain.send('', { id: 'job' }), () => queue.send('', { id: 'job', group: 'g' })];
    for (const send of [...sends, () => inTransaction(1), () => inTransaction(100)])
      await assert.rejects(send(), { code: 'conflict', message: /job job of queue q is dead.*retry.*cancel/ });
    assert.deepEqual([await queue.get('0'), (await plain.list('dead').toArray()).length], [undefined, 1]);
    const { dead } = plain;
    if (steps)
      for (const read of [() => dead.count(), () => dead.get('job'), () => dead.list().toArray(), () => dead.keys().page()])
        await assert.rejects(read(), /pass steps: true/);
    await queue.cancel('job');
    await inTransaction(100);
    assert.equal(await dead.count(), 0);
  });

test('the job of a group keeps trying by default, with a capped backoff', async (t) => {
  const { kv, effects, warnings } = await setUp(t);
  const queue = kv.queue('plain', text);
  queue.work((value, job) => void effects.push(value === 'paid' && job.attempt < 8 ? assert.fail('down') : value));
  for (const value of ['paid', 'closed']) await queue.send(value, { id: value, group: 'ada' });
  for (await kv.untilIdle(); effects.length === 0; await kv.untilIdle()) {
    const { due, error } = (await queue.get('paid')) ?? assert.fail();
    assert.deepEqual([error?.message, Number(due) - kv.clock.now() <= 60_001], ['down', true]);
    await queue.runNow('paid');
  }
  assert.deepEqual(effects, ['paid', 'closed']);
  assert.match(warnings.at(-1) ?? '', /failed, attempt 7, and holds up its group: down/);
});

test("a step's attempts, backoff and timeout replace those of the worker", async (t) => {
  const { run, effects, kv } = await setUp(t);
  const backoff = (attempt: number): '0ms' => {
    effects.push(`backoff ${attempt}`);
    return '0ms';
  };
  const outcome = await run(
    async (job) => {
      const fail = (): never => assert.fail(`${effects.push(`${job.attempt} ${job.isLastAttempt}`)}`);
      await job.step('more', fail, { attempts: 3, backoff }).catch(() => undefined);
      await job.transaction('fewer', fail, { attempts: 1 }).catch(() => undefined);
      const hang = (): Promise<never> => new Promise(() => effects.push('hangs'));
      const code = await job.step('slow', hang, { timeout: '10ms' }).catch((error: StepError) => error.code);
      await job.step('after', () => kv.set('code', `${code}`, { holding: job }));
    },
    { attempts: 2 },
  );
  assert.deepEqual(effects, ['1 false', 'backoff 1', '2 false', 'backoff 2', '3 true', '1 true', 'hangs', 'hangs']);
  assert.deepEqual([outcome, await kv.get('code')], [undefined, 'lost']);
});

for (const [ofWorker, ofStep] of [
  [1, 3],
  [5, 1],
  [2, undefined],
] as const)
  test(`crashes use up the attempts of a step: ${ofStep}, with ${ofWorker} for the worker`, async (t) => {
    const { kv, run, effects } = await setUp(t);
    const loseClaim = async ({ attempt, signal }: StepJob): Promise<void> => {
      effects.push(attempt);
      const lost = once(signal, 'abort');
      await kv.delete('q/busy/job');
      await lost;
    };
    const dead = await run((job) => job.step('a', () => loseClaim(job), { attempts: ofStep }), { attempts: ofWorker });
    assert.deepEqual(effects, [1, 2, 3].slice(0, ofStep ?? ofWorker));
    assert.match(dead?.error?.message ?? '', new RegExp(`^no attempts are left after attempt ${effects.length}`));
  });

test('a worker starts no step after a stall that has outlasted its lease, although no timer has fired yet', async (t) => {
  const { kv, run, effects } = await setUp(t);
  const clock = kv.clock as unknown as { monotonicMs(): number };
  let runs = 0;
  await run(async (job) => {
    if (++runs === 1) {
      const laterMs = clock.monotonicMs() + 60_000;
      const stall = t.mock.method(clock, 'monotonicMs', () => laterMs);
      job.signal.addEventListener('abort', () => stall.mock.restore());
    }
    await job.step('ship', () => void effects.push(runs));
  });
  assert.deepEqual(effects, [2]);
});

test('a step with one attempt runs although the code before it has failed', async (t) => {
  const { run, effects } = await setUp(t);
  await run((job) => (job.attempt < 3 ? assert.fail() : job.step('once', () => void effects.push('ran'), { attempts: 1 })));
  assert.deepEqual(effects, ['ran']);
});

test('a wait takes the oldest of its messages, each only once, in each round of a loop', async (t) => {
  const { kv, effects } = await setUp(t);
  const queue = kv.queue('q', text, { steps: true, messages: { paid: json<number>(), cancelled: text } });
  queue.work(async (_, job) => {
    for (let round = 0; ; round++) {
      const message = await job.waitFor(`round ${round}`, ['cancelled', 'paid'], { timeout: '30d' });
      await job.step(`note ${round}`, () => void effects.push(message?.name === 'paid' ? message.value + 0 : message?.value));
      if (message?.name === 'cancelled') return;
    }
  });
  await queue.send('', { id: 'job' });
  const pay = (cents: number, messageId?: string): Promise<boolean> => queue.notify('job', 'paid', cents, { messageId });
  assert.deepEqual([await pay(5, 'jan'), await pay(5, 'jan'), await pay(6, 'jan'), await pay(5, 'feb')], [true, true, false, true]);
  await kv.untilIdle();
  const { steps, waitingFor } = (await queue.get('job')) ?? assert.fail();
  assert.deepEqual([steps?.[0]?.result, waitingFor?.messages], [{ name: 'paid', value: 5 }, ['cancelled', 'paid']]);
  await queue.runNow('job');
  await kv.untilIdle();
  assert.deepEqual([await pay(5, 'jan'), await pay(7), await pay(7, 'apr')], [true, false, true]);
  await kv.untilIdle();
  await assert.rejects(pay(7, 1 as never), /messageId: expected a string/);
  await queue.pause();
  await kv.transaction((tx) => tx.notify(queue, 'job', 'paid', 7, { messageId: 'may' }));
  await queue.notify('job', 'cancelled', 'moved');
  await queue.resume();
  await kv.untilIdle();
  assert.deepEqual(effects, [5, 5, undefined, 7, 7, 'moved']);
});

test('untilIdle follows jobs across queues, passes over those that cannot start, and names one that never ends', async () => {
  await using cluster = await memoryCluster(1);
  const [one, other] = [cluster.connect(), cluster.connect()];
  const queueOf = (kv: typeof one, name: string) => kv.queue(name, json<number>());
  let last = 0;
  queueOf(one, 'a').work((n) => queueOf(one, 'b').send((last = n)));
  queueOf(other, 'b').work((n) => n < 5 && queueOf(other, 'a').send(n + 1));
  const hanging = Promise.withResolvers<void>();
  for (const name of ['paused', 'hangs']) queueOf(one, name).work(() => hanging.promise);
  one.queue('sleeps', text, STEPS).work((_, job) => job.sleep('nap', '1d'));
  await queueOf(one, 'paused').pause();
  for (const name of ['paused', 'unserved', 'a']) await queueOf(one, name).send(0);
  for (let i = 0; i < 2; i++) await one.queue('sleeps', text, STEPS).send('', { group: 'g' });
  await queueOf(one, 'hangs').send(0, { delay: '1h' });
  await cluster.untilIdle();
  assert.equal(last, 5);
  await queueOf(one, 'hangs').send(0, { id: 'job' });
  await assert.rejects(cluster.untilIdle({ timeout: '20ms' }), /job job of queue hangs is still due or running/);
  await assert.rejects(cluster.untilIdle({ timout: '1s' } as never), /unknown option timout/);
  hanging.resolve();
});
