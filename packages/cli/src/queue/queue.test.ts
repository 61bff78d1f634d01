// Tests the `queue` commands against a real member. tests/sdk/queue-reading.test.ts runs them on etcd and on a directory.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { PermanentError, type Store, bytes, connect, text } from '@distrokv/kv';
import { FakeHost } from '../test-support/fake-host.ts';
import { startRealServer } from 'distrokv/internal/test-support/real-server';
import { waitUntil } from 'distrokv/internal/test-support/wait-until';
import { runCommandLine } from '../program.ts';

/** It would clear the screen, reverse the text, and forge a row and a column. */
const HOSTILE = '\u001B[2J\u202e\u009b\u007f\n\t\\t';
const ESCAPED = String.raw`\x1b[2J\u202e\u009b\x7f\n\t\\t`;

/** Resolves to the standard output, the standard error, and a line with the exit code unless that is 0. */
type Run = (words: string, terminal?: boolean) => Promise<string>;

async function setUp(t: TestContext): Promise<{ readonly kv: Store; readonly run: Run }> {
  const server = await startRealServer();
  const kv = await connect(server.endpoint, { onWarning: () => undefined });
  t.after(async () => {
    await kv.close();
    await server.close();
  });
  const run: Run = async (words, terminal = false) => {
    const host = new FakeHost({ env: { ETCDCTL_ENDPOINTS: server.endpoint }, terminal });
    const code = await runCommandLine(['queue', ...words.split(' ')], host);
    return `${host.out}${host.err}${code === 0 ? '' : `= ${code}`}`;
  };
  return { kv, run };
}

test('queues are found and counted, and jobs are listed, shown, cancelled and retried in the order of their group', async (t) => {
  const { kv, run } = await setUp(t);
  const mails = kv.queue('queues/maïls', text, { results: text });
  for (const id of ['c', 'b', 'a', 'done']) await mails.send(id, { id, group: 'ada' });
  {
    await using _worker = mails.work((value) => (value === 'done' ? 'sent' : Promise.reject(new PermanentError('no mailbox'))));
    await mails.wait('done');
  }
  for (const id of ['w1', 'w2']) await mails.send('waits', { id, group: 'bob' });
  await mails.send('later', { id: 'later', delay: new Date('2100-01-01') });

  assert.match(await run('pause other --allow-empty'), /^Queue "other" paused\n$/);
  assert.match(await run('list'), /^other\t0\t0\t0\t0\t0\ttrue\nqueues\/maïls\t2\t1\t0\t3\t\d+\tfalse\n$/);
  assert.match(
    await run('list queues', true),
    /^\+-.*\n\| QUEUE +\| WAITING .* OLDEST .*\n.*\n\| queues\/maïls \| +2 \|.* m?s +\| false +\|\n\+-.*\n$/,
  );
  assert.equal(await run('resume other --allow-empty'), 'Queue "other" resumed\n');
  assert.match(
    await run('list -w json'),
    /^{"queues":\[{"name":"queues\/maïls","waiting":2,.*"oldest_waiting_ms":\d+}\],"complete":true}\n$/,
  );
  assert.equal(await run('show queues/maïls --group ada'), 'queues/maïls\t0\t0\t0\t3\t\tfalse\n');

  assert.match(
    await run('jobs queues/maïls'),
    /^w1\twaiting\tbob\t0\t.*\nw2.*\nlater\tdelayed\t\t0\t2100-01-01T00:00:00Z\t\na\tdead\tada\t1\t\tno mailbox\n/,
  );
  const [, cursor] =
    /^a\t.*\nb\t.*\nMore jobs are dead.*--cursor (\S+)"/.exec(await run('jobs queues/maïls dead --group ada --limit 2')) ?? [];
  assert.equal(await run(`jobs queues/maïls dead --group ada --cursor ${cursor}`), 'c\tdead\tada\t1\t\tno mailbox\n');
  assert.deepEqual(JSON.parse(await run('jobs queues/maïls delayed -w json')), {
    jobs: [{ id: 'later', state: 'delayed', priority: 0, attempts: 0, due: '2100-01-01T00:00:00.000Z', value: 'later' }],
    cursors: {},
  });
  assert.match(
    await run('job queues/maïls a'),
    /^ID: +a\nState: +dead\nGroup: +ada\n[^]*Value: +a\n.*\nLast error: no mailbox\n {2}PermanentError/,
  );
  assert.equal(await run('job queues/maïls done -w json'), '{"id":"done","state":"done","result":"sent"}\n');

  assert.match(
    await run('cancel queues/maïls w1 typo w2 later'),
    /^3 jobs cancelled\nError: queue "queues\/maïls" has no job "typo".*\n= 1$/,
  );
  assert.equal(await run('retry queues/maïls b -w json'), '{"retried":1}\n');
  assert.equal(await run('retry queues/maïls --all'), '2 jobs retried\n');
  const ran: string[] = [];
  await using _worker = mails.work((value) => `${ran.push(value)}`, { concurrency: 3 });
  await waitUntil(() => ran.length === 3);
  assert.deepEqual(ran, ['b', 'c', 'a']);
});

test('retry --all restores the order of generated IDs after a job has died again, and does not sort other IDs', async (t) => {
  const { kv, run } = await setUp(t);
  const queue = kv.queue('q', text);
  const ids: string[] = [];
  for (const i of [0, 1, 2]) {
    // An earlier release generates IDs like those of the group `random`.
    const own = { generated: undefined, random: `${9 - i}`.repeat(32), mixed: i === 0 ? 'z' : undefined };
    for (const [group, id] of Object.entries(own)) ids.push(await queue.send(group + i, { group, id }));
  }
  {
    await using _failing = queue.work(() => Promise.reject(new PermanentError('down')));
    for (const id of ids) await queue.wait(id);
    const [probe = ''] = ids;
    await queue.retry(probe);
    await queue.wait(probe);
  }
  assert.match(await run('list'), /^q\t0\t0\t0\t9\t/);
  assert.equal(await run('retry q --all'), '9 jobs retried\n');
  const ran: string[] = [];
  await using _worker = queue.work((value) => void ran.push(value));
  await waitUntil(() => ran.length === ids.length);
  for (const group of ['generated', 'random', 'mixed'])
    assert.equal(ran.filter((value) => value.startsWith(group)).join(), `${group}0,${group}1,${group}2`);
});

test("a job's text cannot control a terminal or forge a row, and JSON has its exact value", async (t) => {
  const { kv, run } = await setUp(t);
  const queue = kv.queue(`q${HOSTILE}`, bytes);
  await queue.send(Uint8Array.of(0xff, 0x1b), { id: HOSTILE, group: HOSTILE });
  {
    await using _worker = queue.work(() => Promise.reject(new PermanentError(HOSTILE)));
    await queue.wait(HOSTILE);
  }
  assert.equal(await run(`jobs q${HOSTILE}`), `${ESCAPED}\tdead\t${ESCAPED}\t1\t\t${ESCAPED}\n`);
  for (const words of ['list', `show q${HOSTILE}`, `jobs q${HOSTILE}`, `job q${HOSTILE} ${HOSTILE}`, `job q${HOSTILE} x${HOSTILE}`]) {
    const output = await run(`${words} -w table`);
    assert.ok(output.includes(ESCAPED), output);
    assert.doesNotMatch(output.replaceAll('\n', ''), /[\p{Cc}\p{Bidi_Control}]/u);
  }
  assert.match(await run(`cancel q${HOSTILE} ${ESCAPED}`), /"-w json" it gives their exact IDs/);
  const json = await run(`job q${HOSTILE} ${HOSTILE} -w json`, true);
  assert.match(json, /^[ -~]*\n$/);
  const job = JSON.parse(json) as Record<string, unknown>;
  assert.deepEqual([job['id'], job['value_base64']], [HOSTILE, '/xs=']);
});

test('a wrong command line is a usage error, and a missing job or queue is named', async (t) => {
  const { run } = await setUp(t);
  const cases: Readonly<Record<string, RegExp>> = {
    'jobs q done': /waiting, delayed, running, dead.*\n= 2$/,
    'jobs q --limit 0': /--limit must be at least 1\n= 2$/,
    'jobs q --cursor AQ': /--cursor needs the state.*\n= 2$/,
    'jobs q dead --cursor wrong': /--cursor: this is not the cursor.*\n= 2$/,
    'show q --group ': /--group: .* 1 to 256 bytes\n= 2$/,
    'show q -w protobuf': /no protobuf format.*\n= 2$/,
    'retry q': /either the IDs of dead jobs or --all\n= 2$/,
    'retry q a --all': /either the IDs of dead jobs or --all\n= 2$/,
    'retry q a': /has no dead job "a".*\n= 1$/,
    'job q a': /has no job "a".*\n= 1$/,
    'show q': /no queue "q".*\n$/,
    'show ': /no queue "".*\n$/,
    'jobs q dead --contains a --cursor AQ': /takes no --cursor.*\n= 2$/,
    list: /^No queues were found/,
  };
  for (const [words, expected] of Object.entries(cases)) assert.match(await run(words), expected, words);
});

test('every queue is listed among many keys, and acting on any other name fails', async (t) => {
  const { kv, run } = await setUp(t);
  const names = [...Array.from({ length: 250 }, (_, i) => `customers/${i}`), 'users/499/a/b/outbox'];
  await Promise.all(names.map((name) => kv.queue(name, text).send('invoice')));
  await Promise.all(Array.from({ length: 500 }, (_, i) => kv.set(`users/${i}/name`, '')));
  assert.deepEqual((await run('list')).match(/^[^\t]+/gm), names.sort());
  await kv.set('builds/1/result/log', 'ok', { ttl: '1h' });
  await kv.set('player/7/paused', '');
  const before = await kv.count();
  for (const name of ['builds/1', 'player/7', 'customers/1/', 'customers', 'users/1', 'typo'])
    for (const words of [`pause ${name}`, `resume ${name}`, `retry ${name} --all`])
      assert.match(await run(words), /^Error: there is no queue .*--allow-empty.*\n= 1$/, words);
  assert.equal(await kv.count(), before);
  assert.equal(await run('pause customers/1'), 'Queue "customers/1" paused\n');
});

test('jobs are found by a text in their values', async (t) => {
  const { kv, run } = await setUp(t);
  const queue = kv.queue('q', text);
  await queue.send('to Müller', { id: 'dead' });
  {
    await using _failing = queue.work(() => Promise.reject(new PermanentError('down')));
    await queue.wait('dead');
  }
  await Promise.all(Array.from({ length: 300 }, (_, i) => queue.send('to Meier', { id: `müller-${i}` })));
  await queue.send('from müller', { id: 'grouped', group: 'g' });
  await queue.send('Müller, later', { id: 'later', delay: '1h' });
  const found = async (flags: string): Promise<string> => (await run(`jobs q ${flags} --contains MÜLLER`)).replace(/\t.*/g, '');
  assert.equal(await found('--limit 3'), 'dead\ngrouped\nlater\n');
  assert.deepEqual([await found('delayed'), await found('--group g')], ['later\n', 'grouped\n']);
  assert.match(await found('--limit 1'), /^dead\nMore jobs contain/);
});

test('a job shows its steps and what it waits for, and can be run now, retried and cancelled', async (t) => {
  const { kv, run } = await setUp(t);
  const queue = kv.queue('q', text, { steps: true });
  await queue.send('', { id: 'job' });
  const worker = queue.work(async (_, job) => {
    await job.step(`charge${HOSTILE}`, () => ({ cents: 5 }));
    await job.sleep('pause', '1d');
    await job.receive('rating', { timeout: '1d' });
    throw new PermanentError('no rating');
  });
  const waitsFor = (name: string): Promise<void> => waitUntil(async () => (await queue.get('job'))?.waitingFor?.name === name);
  await waitsFor('pause');
  const shown = await run('job q job');
  assert.match(shown, /State: +delayed\n[^]*Sleeps in: +pause\n[^]*Steps:\n {2}\S+Z {2}charge/);
  assert.ok(shown.endsWith(`charge${ESCAPED}: {"cents":5}\n`), shown);
  assert.equal(await run('run-now q job'), '1 job made due\n');
  await waitsFor('rating');
  assert.match(await run('job q job'), /Waits for: +rating\n/);
  assert.match(await run('job q job -w json'), /"result":{"cents":5}.*"waiting_for":{"name":"rating","kind":"receive","until":"/);
  assert.equal(await run('run-now q job -w json'), '{"made_due":1}\n');
  await queue.wait('job');
  await worker[Symbol.asyncDispose]();
  assert.match(await run('job q job'), /pause: done\n.*rating: timed out\n$/);
  assert.match(await run('run-now q job'), /has no delayed job "job".*\n= 1$/);
  assert.match(await run('list'), /^q\t0\t0\t0\t1\t/);
  assert.match(await run('jobs q'), /^job\tdead\t/);
  assert.equal(await run('retry q --all'), '1 job retried\n');
  assert.equal(await run('cancel q job'), '1 job cancelled\n');
  assert.equal(await kv.count({ prefix: 'q/' }), 0);
});
