// Jobs with steps while their workers and the leader are killed, on DistroKV and on etcd; the guide's recipe for many jobs; and the
// last library that knows no steps. The soak has 200 kills. packages/distrokv/src/typed-api/queue-steps.test.ts tests each rule.
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { createClient } from '@distrokv/client';
import { PermanentError, connect, json, text } from '@distrokv/kv';
import { READY, TestCluster, repository, temporaryDirectory } from '../support/cluster.ts';
import { compilePages, readPages } from '../support/doc-examples.ts';
import { RealEtcd } from '../support/etcd.ts';
import { unless } from '../support/programs.ts';
import { RELEASE_0_8, buildRelease, missingReason } from '../support/released.ts';
import { isSoak } from '../support/tier.ts';
import { findLeader } from '../support/verify.ts';
import { HANG_MS, waitUntil } from '../support/wait.ts';

const KILLS = isSoak ? 200 : 4;
const JOBS_PER_KILL = 40;
const OPTIONS = { connectTimeout: '60s', requestTimeout: '60s', onWarning: () => undefined } as const;

/** Two processes that run a program, which can call `connectWorker`. */
class Workers implements Disposable {
  output = '';
  readonly #program: string;
  readonly #processes: ChildProcess[];

  constructor(endpoints: readonly string[], program: string) {
    this.#program = `async function connectWorker() {
        const { connect } = await import('distrokv');
        const kv = await connect(${JSON.stringify(endpoints)}, { ...${JSON.stringify(OPTIONS)}, onWarning() {} });
        const { queue } = kv;
        // A killed worker's jobs continue soon, and no kill makes one dead.
        kv.queue = (...args) => {
          const [jobs, settings] = [queue(...args), { ttl: '2s', attempts: 1000 }];
          const { work } = jobs;
          return Object.assign(jobs, { work: (handler, options) => work(handler, { ...settings, ...options }) });
        };
        return kv;
      }
      ${program}`;
    this.#processes = [this.#start(), this.#start()];
  }

  /** Kills the older process, and starts another. */
  async killOne(): Promise<void> {
    const child = this.#processes.shift() ?? assert.fail();
    this.#processes.push(this.#start());
    assert.ok(child.kill('SIGKILL'), 'a worker has ended by itself');
    await once(child, 'exit');
  }

  [Symbol.dispose](): void {
    for (const child of this.#processes) child.kill('SIGKILL');
  }

  #start(): ChildProcess {
    const child = spawn(process.execPath, ['--input-type=module', '-e', this.#program], {
      cwd: repository,
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    child.stdout.on('data', (chunk: Buffer) => (this.output += chunk.toString()));
    return child;
  }
}

const FLOWS = `import { text } from 'distrokv';
  (await connectWorker()).queue('flows', text, { steps: true, keep: '1s' }).work(async (_, job) => {
    for (const name of ['a', 'b', 'c']) {
      await job.transaction(name, (tx) => tx.increment('applied/' + job.id + name));
      if (name === 'a') await job.step('work', () => new Promise((resolve) => setTimeout(resolve, 20 * Math.random())));
      if (name === 'b') await job.sleep('pause', '20ms');
    }
  }, { concurrency: 10 });`;

for (const kind of ['distrokv', 'etcd'] as const) {
  const options = { timeout: KILLS * HANG_MS, skip: kind === 'etcd' && unless('etcd') };
  test(`each transactional step is applied once through ${KILLS} kills of workers and of the leader of ${kind}`, options, async (t) => {
    await using cluster = (await (kind === 'etcd' ? RealEtcd.start(3) : TestCluster.start(3))) ?? assert.fail();
    await using kv = await connect(cluster.endpoints, OPTIONS);
    using workers = new Workers(cluster.endpoints, FLOWS);
    const [queue, applied] = [kv.queue('flows', text, { steps: true }), kv.space('applied/', json<number>())];
    for (let kill = 0; kill < KILLS; kill++) {
      const leader = kill % 4 === 3 ? await findLeader(cluster.endpoints) : undefined;
      await kv.transaction(async (tx) => Array.from({ length: JOBS_PER_KILL }, (_, i) => tx.send(queue, '', { id: `${kill}/${i}` })));
      await waitUntil('the new jobs have begun', () => applied.count({ prefix: `${kill}/` }));
      if (leader === undefined) await workers.killOne();
      else {
        await cluster.kill(leader);
        await (cluster instanceof RealEtcd ? cluster.restart(leader) : cluster.launch(leader).waitForOutput(READY));
      }
    }
    await waitUntil('the queue has no key left', async () => (await kv.count({ prefix: 'flows/' })) === 0);
    const counts = await applied.list().toArray();
    assert.deepEqual([counts.length, counts.filter(([, count]) => count !== 1)], [3 * KILLS * JOBS_PER_KILL, []]);
    t.diagnostic(`${counts.length} transactional steps`);
  });
}

/** Returns the workers of the guide's recipe for many jobs. */
function compileRecipe(t: TestContext): string {
  const page = readPages(repository).find(({ path }) => path.endsWith('waiting-for-jobs.md')) ?? assert.fail();
  const project = temporaryDirectory();
  t.after(() => rmSync(project, { recursive: true, force: true }));
  assert.deepEqual(compilePages(project, [page]), []);
  return readFileSync(join(project, `page-${page.name}.js`), 'utf8')
    .replace(/await open\(.*?\);/, 'await connectWorker();')
    .replace(/^await albums\.wait[^]*/m, '');
}

test("the guide's parent is not woken by the children of a former job with its ID", { timeout: HANG_MS }, async (t) => {
  const program = compileRecipe(t);
  await using cluster = await TestCluster.start(1);
  await using kv = await connect(cluster.endpoints, OPTIONS);
  const [albums, photos] = [kv.queue('queues/albums', json(), { steps: true }), kv.queue('queues/photos', json())];
  await photos.pause();
  using _workers = new Workers(cluster.endpoints, program);
  await albums.send({ photos: 2 }, { id: 'album' });
  await waitUntil('the first job waits', async () => (await albums.get('album'))?.waitingFor);
  await albums.pause();
  await kv.transaction((tx) => tx.cancel(albums, 'album').then(() => tx.send(albums, { photos: 10 }, { id: 'album' })));
  await photos.resume();
  await waitUntil('the former children have ended', async () => (await kv.count({ prefix: 'queues/photos/todo/' })) === 0);
  await photos.pause();
  await albums.resume();
  await waitUntil('the second job waits or is done', async () => ['delayed', undefined].includes((await albums.get('album'))?.state));
  assert.equal((await albums.get('album'))?.waitingFor?.kind, 'receive');
});

test("the guide's parent waits for 1,000 children through kills, although one of them dies", { timeout: HANG_MS }, async (t) => {
  const program = compileRecipe(t);
  await using cluster = await TestCluster.start(1);
  await using kv = await connect(cluster.endpoints, OPTIONS);
  using workers = new Workers(cluster.endpoints, program);
  const albums = kv.queue('queues/albums', json(), { steps: true });
  const id = await albums.send({ photos: 1000 });
  await using client = createClient({ endpoints: cluster.endpoints });
  let [changes, kills] = [0, 0];
  // The children's keys are put once and deleted once.
  for await (const { events } of client.watch('pending/', { prefix: true, afterRevision: 0 })) {
    changes += events.length;
    if (changes < 100 + 400 * kills) continue;
    await workers.killOne();
    if (++kills === 4) break;
  }
  assert.equal(await albums.wait(id), undefined);
  assert.equal(await kv.count({ prefix: 'pending/' }), 0);
  await waitUntil('the album is published', () => workers.output);
  assert.match(workers.output, /^(999 of 1000\n)+$/);
  await waitUntil('only the dead child and its reason are left', async () => (await kv.count({ prefix: 'queues/' })) === 2);
  assert.equal(await kv.count({ prefix: 'broken/' }), 0);
});

test(
  'a library without steps runs no job with steps, and leaves no trail to its successor',
  { skip: missingReason(RELEASE_0_8) },
  async () => {
    const entry = pathToFileURL(join(buildRelease(RELEASE_0_8), 'packages/kv/dist/index.js'));
    const released = (await import(entry.href)) as { connect: typeof connect; text: typeof text };
    await using cluster = await TestCluster.start(1);
    await using kv = await connect(cluster.endpoints, OPTIONS);
    await using old = await released.connect(cluster.endpoints, OPTIONS);
    const [queue, unaware, effects] = [kv.queue('q', text, { steps: true, keep: '1s' }), old.queue('q', released.text), [] as string[]];
    const ids = ['cancelled', 'dead', 'grouped', 'replaced'];
    const work = (): AsyncDisposable =>
      queue.work(async (value, job) => {
        await job.step('charge', () => void effects.push(`${job.id} ${value}`));
        if (value === 'first' && job.id === 'dead') throw new PermanentError('as planned');
        if (value === 'first') await job.receive('go', { timeout: '1d' });
      });
    {
      await using _worker = work();
      for (const id of ids) await queue.send('first', { id, group: id === 'grouped' ? id : undefined });
      await waitUntil('the jobs wait', async () => (await queue.counts()).delayed === 3);
    }
    for (const id of ids) await queue.notify(id, 'go', true);
    await queue.send('unstarted', { id: 'unstarted' });
    assert.equal(await unaware.retry('dead'), false);
    {
      await using _worker = unaware.work((value) => void effects.push(`${value} without steps`));
      await unaware.wait(await unaware.send('plain', { priority: -1 }));
    }
    assert.deepEqual(effects.splice(0).toSorted(), [...ids.map((id) => `${id} first`), 'plain without steps'].toSorted());

    for (const id of ['cancelled', 'dead']) {
      await unaware.cancel(id);
      await unaware.send('second', { id });
    }
    await unaware.send('second', { id: 'replaced', onDuplicate: 'replace' });
    await using _worker = work();
    await waitUntil('the queue has no key left', async () => (await kv.count({ prefix: 'q/' })) === 0);
    assert.deepEqual(effects.toSorted(), ['cancelled second', 'dead second', 'replaced second', 'unstarted unstarted']);
  },
);
