// Tests queues against real servers and processes: DistroKV and etcd with low limits, and a job that kills its worker.
// packages/distrokv/src/typed-api/queue.test.ts tests each feature.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import path from 'node:path';
import { after, before, describe, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { createClient } from '@distrokv/client';
import { KvError, PermanentError, type Queue, type Store, connect, json, text } from '@distrokv/kv';
import { TestCluster, repository } from '../support/cluster.ts';
import { RealEtcd } from '../support/etcd.ts';
import { installHint } from '../support/programs.ts';
import { HANG_MS } from '../support/wait.ts';

const MAX_REQUEST_BYTES = 100_000;
const FLAGS = [`--max-request-bytes=${MAX_REQUEST_BYTES}`, '--max-txn-ops=16'];
const timeout = HANG_MS;

/** Leaves the largest job that the server accepts in the queue. */
async function sendLargest(queue: Queue<string>): Promise<{ readonly id: string; readonly bytes: number }> {
  for (let bytes = MAX_REQUEST_BYTES - 40; ; bytes -= 4) {
    try {
      return { id: await queue.send('x'.repeat(bytes)), bytes };
    } catch (error) {
      if (!(error instanceof KvError && error.code === 'too-large')) throw error;
    }
  }
}

for (const kind of ['distrokv', 'etcd'] as const) {
  describe(`against ${kind}`, () => {
    let server: TestCluster | RealEtcd | undefined;
    let kv: Store;

    before(async () => {
      server = await (kind === 'etcd' ? RealEtcd.start(1, FLAGS) : TestCluster.start(1, FLAGS));
      if (server !== undefined) kv = await connect(server.endpoints);
    });
    after(async () => {
      await kv?.close();
      await server?.[Symbol.asyncDispose]();
    });

    function testWithServer(title: string, run: (endpoints: readonly string[]) => Promise<void>): void {
      test(title, { timeout }, async (t) => (server === undefined ? t.skip(installHint('etcd')) : run(server.endpoints)));
    }

    testWithServer('competing workers run each job once, with priorities, IDs, results, pausing and schedules', async () => {
      const doubles = kv.queue('doubles', json<number>(), { results: json<number>() });
      await doubles.pause();
      const send = (i: number): Promise<string> => doubles.send(i, { priority: i % 3, id: i % 2 === 0 ? `job/${i}` : undefined });
      const ids = await Promise.all(Array.from({ length: 60 }, (_, i) => send(i)));
      await send(0);
      assert.ok(await doubles.cancel(await doubles.send(-1, { delay: '1h' })));
      assert.deepEqual(await doubles.counts(), { waiting: 60, delayed: 0, running: 0, dead: 0, paused: true });
      let runs = 0;
      const handler = async (value: number): Promise<number> => {
        if (value < 0) throw new PermanentError('negative');
        runs++;
        return value * 2;
      };
      await using _first = doubles.work(handler, { concurrency: 20 });
      await using _second = doubles.work(handler, { concurrency: 20 });
      await doubles.resume();
      const results = await Promise.all(ids.map(async (id) => (await doubles.wait(id))?.result));
      assert.deepEqual([results, runs], [ids.map((_, i) => 2 * i), 60]);
      await doubles.schedule('tick', -1, { cron: '* * * * * *' });
      for await (const { key } of doubles.dead.watch({ from: 1 })) {
        assert.equal((await doubles.get(key as string))?.error?.message, 'negative');
        break;
      }
    });

    testWithServer('workers share a rate limit, and a transaction debounces a job behind it', async () => {
      const queue = kv.queue('limited', json<number>(), { results: json<number>() });
      const ids = await Promise.all([0, 1, 2, 3, 4].map((value) => queue.send(value)));
      const debounce = { id: 'last', priority: -1, delay: '1h', maxDelay: '0s', onDuplicate: 'replace', followUp: true } as const;
      for (const value of [5, 6]) await kv.transaction(async (tx) => tx.send(queue, value, debounce));
      const ran: number[] = [];
      const work = (limit: number): AsyncDisposable =>
        queue.work(
          (value) => {
            ran.push(value);
            return value;
          },
          { concurrency: 2, rateLimit: { limit, window: '1d' } },
        );
      {
        await using _first = work(3);
        await using _second = work(3);
        await Promise.all(ids.slice(0, 3).map((id) => queue.wait(id)));
      }
      assert.deepEqual([ran.toSorted((a, b) => a - b), (await queue.counts()).waiting], [[0, 1, 2], 3]);
      await using _raised = work(6);
      assert.equal((await queue.wait('last'))?.result, 6);
    });

    testWithServer('the largest job that can be sent is retried and dies, and its worker continues', async () => {
      const queue = kv.queue('large', text);
      const { id, bytes } = await sendLargest(queue);
      const sizes: number[] = [];
      await using _worker = queue.work((value) => assert.ok(sizes.push(value.length) > 2, 'as planned'), { attempts: 2 });
      const dead = await queue.wait(id);
      assert.deepEqual([dead?.state, dead?.error?.message], ['dead', 'as planned']);
      assert.equal(await queue.wait(await queue.send('small')), undefined);
      assert.deepEqual(sizes, [bytes, bytes, 'small'.length]);
    });

    testWithServer('a retry that is too large rejects, and changes nothing', async () => {
      const queue = kv.queue('large-retry', text);
      const { id } = await sendLargest(queue);
      {
        await using _worker = queue.work(() => assert.fail('as planned'), { attempts: 1 });
        await queue.wait(id);
      }
      await assert.rejects(queue.retry(id), { code: 'too-large', maybeApplied: false, message: new RegExp(`^job ${id} `) });
      assert.deepEqual(await kv.space('large-retry/', text).keys().toArray(), [`dead/${id}`, `reason/${id}`]);
    });

    if (kind === 'etcd') return;

    testWithServer("a job that kills its worker dies with a reason, and does not use up its neighbors' attempts", async (endpoints) => {
      const queue = kv.queue('poison', text, { results: text });
      const ids: string[] = [];
      for (const value of ['before', 'poison', 'after']) ids.push(await queue.send(value));
      const program = `
        import { connect, text } from '${pathToFileURL(path.join(repository, 'packages/kv/dist/index.js')).href}';
        const kv = await connect(${JSON.stringify(endpoints)});
        kv.queue('poison', text, { results: text }).work(async (value, { attempt }) => {
          if (value === 'poison') process.kill(process.pid, 'SIGKILL');
          return value + ' ' + attempt;
        }, { concurrency: 3, attempts: 1, ttl: '1h' });`;
      const client = createClient({ endpoints });
      for (let crashes = 0; crashes < 4; crashes++) {
        await once(spawn(process.execPath, ['--input-type=module', '-e', program], { stdio: 'inherit', timeout }), 'exit');
        // This saves waiting for the lease to expire.
        for (const { lease } of (await client.get('poison/busy/', { prefix: true, limit: 1 })).kvs) await client.leaseRevoke(lease);
      }
      await client.close();
      await using _worker = queue.work((value, { attempt }) => `${value} ${attempt}`, { concurrency: 3, attempts: 1 });
      const [first, poison, last] = await Promise.all(ids.map((id) => queue.wait(id)));
      assert.deepEqual([first?.result, poison?.state, last?.result], ['before 1', 'dead', 'after 1']);
      assert.match(poison?.error?.message ?? '', /its worker crashed/);
    });
  });
}
