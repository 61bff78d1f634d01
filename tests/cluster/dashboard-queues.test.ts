// Tests the dashboard's Queues page in Chromium against the real queue library, and the Keys and Live pages on the
// same store. Set DISTROKV_PICTURES=DIR to save screenshots in DIR.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { PermanentError, connect, text } from '@distrokv/kv';
import { Browser } from '../support/browser.ts';
import { TestCluster } from '../support/cluster.ts';
import { checkBothWidths, clickButton, press, pressTwice, saveScreenshot, typeInto } from '../support/dashboard.ts';
import { HANG_MS, waitUntil } from '../support/wait.ts';

const MARKUP = '<img src onerror=alert(1)>';
const MAX_REQUEST_BYTES = 8192;

test('the dashboard shows queues and retries dead jobs, opens folder chains, and samples changes', { timeout: HANG_MS }, async (t) => {
  await using browser = Browser.start();
  if (browser === undefined) return t.skip('install Chromium (Debian package chromium)');
  await using cluster = await TestCluster.start(1, [`--max-request-bytes=${MAX_REQUEST_BYTES}`]);
  await using kv = await connect(cluster.endpoints);
  const mails = kv.queue('app/queues/<b>maïls', text);
  const large = 'b'.repeat(MAX_REQUEST_BYTES - 1000);
  const ids = [await mails.send(MARKUP, { id: `é/${MARKUP}`, priority: 2 }), await mails.send(large), await mails.send('c')];
  {
    await using _failing = mails.work((value) => Promise.reject(new PermanentError(`no mailbox ${value}\u202e`)));
    for (const id of ids) await mails.wait(id);
  }
  await mails.send('waits');
  for (const priority of [0, 1]) await mails.send('later', { delay: '1h', priority });
  await kv.queue('app/queues/reports', text).pause();

  const page = await browser.open(`http://${cluster.endpoint(0)}/#queues`);
  await page.waitForText(/2 queues\.[^]*<b>maïls\s+1\s+0\s+2\s+3\s+app\/queues\/reports paused/);
  await saveScreenshot(page, 'queues');
  await page.evaluate(`document.querySelector('tbody a').click()`);
  await page.waitForText(
    /no mailbox c[^]*no mailbox b[^]*é\/<img.*\s+Priority 2\s+1 attempt\s+Died at .*\s+no mailbox <img src onerror=alert\(1\)>\\u202e/,
  );
  await page.evaluate(`document.querySelector('[aria-label="Dead jobs"] li:last-child summary').click()`);
  await page.waitForText(/\n<img src onerror=alert\(1\)>\s+PermanentError: no mailbox[^]*dashboard-queues\.test/);
  assert.equal(await page.evaluate('document.querySelectorAll("main b, main img").length'), 0);
  await saveScreenshot(page, 'queue');

  await clickButton(page, 'Pause');
  await page.waitForText(/The queue is paused/);
  for (const label of ['Retry', 'Retry the job']) await press(page, label);
  await page.waitForText(/2\s+Waiting[^]*2\s+Dead/);
  await press(page, 'Retry all');
  await clickButton(page, 'Retry them');
  await page.waitForText(/4\s+Waiting[^]*No dead jobs/);
  const [first, second] = await Promise.all(ids.map((id) => mails.get(id)));
  assert.deepEqual([first?.state, first?.priority, first?.value, (await mails.counts()).paused], ['waiting', 2, MARKUP, true]);
  assert.deepEqual([second?.state, second?.value], ['waiting', large]);
  await press(page, 'Resume');

  await using _worker = mails.work(() => undefined, { concurrency: 10 });
  const stop = new AbortController();
  const load = (async () => {
    while (!stop.signal.aborted) {
      await kv.transaction(async (tx) => Array.from({ length: 20 }, () => tx.send(mails, 'load')));
      // At full speed, the load would take the CPU from the browser.
      await sleep(100);
    }
  })();
  try {
    await page.waitForText(/[1-9][\d.\s]*\/s\s+Sent\s+[1-9][\d.\s]*\/s\s+Done\s+0 \/s\s+Failed attempts/);
    await page.evaluate('location.hash = "#live"');
    await page.waitForText(/a sample of the changes[^]*app\/\s+[\d\s]+\/s[^]*(put|delete)\s+app\/queues\/<b>maïls\//);
    await saveScreenshot(page, 'live-sampled');
  } finally {
    stop.abort();
    await load;
  }

  for (const name of ['a', 'b']) await kv.set(`/registry/pods/default/${name}`, '');
  await page.evaluate('location.hash = "#keys"');
  await page.waitForText(/▸ \/registry\/pods\/default\/\s+2\s+▸ app\/queues\//);
  await saveScreenshot(page, 'keys-chain');
  await clickButton(page, '/registry/pods/default/');
  await page.waitFor(`location.hash === '#keys//registry/pods/default/'`);
  await clickButton(page, 'registry/');
  await page.waitForText(/▸ pods\/default\//);
});

test("the dashboard shows a dead job's group, and retries it at the end of that group", { timeout: HANG_MS }, async (t) => {
  await using browser = Browser.start();
  if (browser === undefined) return t.skip('install Chromium (Debian package chromium)');
  await using cluster = await TestCluster.start(1);
  await using kv = await connect(cluster.endpoints);
  const [events, group] = [kv.queue('queues/events', text), `é/%2F${MARKUP}`];
  const id = await events.send('dies', { group });
  {
    await using _failing = events.work(() => Promise.reject(new PermanentError('no account')));
    await events.wait(id);
  }
  for (const value of ['second', 'third']) await events.send(value, { group });

  const page = await browser.open(`http://${cluster.endpoint(0)}/#queues`);
  await page.waitForText(/queues\/events\s+2\s+0\s+0\s+1/);
  await page.evaluate(`document.querySelector('tbody a').click()`);
  await page.waitForText(/Dead jobs[^]*Group é\/%2F<img src onerror=alert\(1\)>\s+1 attempt[^]*no account/);
  assert.equal(await page.evaluate('document.querySelectorAll("main img").length'), 0);
  await saveScreenshot(page, 'queue-group');
  for (const label of ['Retry', 'Retry the job']) await press(page, label);
  await page.waitForText(/3\s+Waiting[^]*No dead jobs/);

  assert.equal((await events.get(id))?.group, group);
  const last = await events.send('last', { group });
  const ran: string[] = [];
  await using _worker = events.work((value) => void ran.push(value), { concurrency: 4 });
  await events.wait(last);
  assert.deepEqual(ran, ['second', 'third', 'dies', 'last']);
});

test('"Retry all" keeps the order of each group, whatever the IDs of its jobs are', { timeout: HANG_MS }, async (t) => {
  await using browser = Browser.start();
  if (browser === undefined) return t.skip('install Chromium (Debian package chromium)');
  await using cluster = await TestCluster.start(1);
  await using kv = await connect(cluster.endpoints);
  const events = kv.queue('queues/events', text);
  const groups = ['descending IDs', 'generated IDs'];
  const values = Array.from({ length: 25 }, (_, i) => `${i}`);
  for (const value of ['a', 'b']) await events.send(value);
  const sendAll = (group: string): Promise<string>[] =>
    values.map((value, i) => events.send(`${group}:${value}`, { group, id: group === groups[0] ? `${99 - i}` : undefined }));
  const ids = await Promise.all(groups.flatMap(sendAll));
  {
    await using _failing = events.work(() => Promise.reject(new PermanentError('down')), { concurrency: 4 });
    for (const id of ids) await events.wait(id);
  }

  const page = await browser.open(`http://${cluster.endpoint(0)}/#queues/queues/events`);
  await clickButton(page, 'List all by ID');
  for (let number = 2; number <= 6; number++) {
    await clickButton(page, 'Next');
    await page.waitForText(new RegExp(`Page ${number}`));
  }
  await page.waitForText(/Dead jobs[^]*\n98\s+Group descending IDs[^]*\n99\s+Group descending IDs/);
  await press(page, 'Retry all');
  await clickButton(page, 'Retry them');
  await page.waitForText(/52\s+Waiting[^]*No dead jobs/);

  const ran: string[] = [];
  await using _worker = events.work((value) => void ran.push(value), { concurrency: 4 });
  for (const id of ids) await events.wait(id);
  for (const group of groups)
    assert.deepEqual(
      ran.filter((value) => value.startsWith(group)),
      values.map((value) => `${group}:${value}`),
    );
});

test('the dashboard lists every state in pages, names the job that blocks a group, and cancels jobs', { timeout: HANG_MS }, async (t) => {
  await using browser = Browser.start();
  if (browser === undefined) return t.skip('install Chromium (Debian package chromium)');
  await using cluster = await TestCluster.start(1);
  await using kv = await connect(cluster.endpoints);
  const hooks = kv.queue('hooks', text);
  const group = `acme${MARKUP}`;
  await hooks.send('fails', { group, id: 'blocker' });
  for (let i = 10; i < 22; i++) await hooks.send('follows', { group, id: `follower-${i}` });
  const ran: string[] = [];
  let holds = 0;
  await using _worker = hooks.work(
    async (value, job) => {
      if (value === 'fails') throw new Error('503 from acme');
      if (value === 'hangs' && !job.signal.aborted) await once(job.signal, 'abort');
      if (value === 'hangs') holds = await kv.count({ prefix: 'hooks/stopping/' });
      ran.push(job.id);
    },
    { concurrency: 2, backoff: () => '1h' },
  );

  const page = await browser.open(`http://${cluster.endpoint(0)}/#queues/hooks`);
  const click = (section: string, label: string): Promise<unknown> => press(page, label, `[aria-label="${section}"]`);
  const cancelFirst = (section: string): Promise<unknown> => click(section, 'Cancel job').then(() => press(page, 'Delete the job'));
  await page.waitForText(/No job is running\. Group acme<img src onerror=alert\(1\)> waits for the retry of job blocker\./);
  await page.waitForText(/Delayed jobs[^]*blocker\s+Group acme<img.*\s+1 attempt\s+Next attempt at .*\s+503 from acme/);
  await page.waitForText(/follower-10\s+Group acme.*\s+No attempts\s+Due since[^]*follower-19[^]*Page 1/);
  assert.equal(await page.evaluate('document.querySelectorAll("main img").length'), 0);
  await saveScreenshot(page, 'queue-blocked');
  await click('Waiting jobs', 'Next');
  await page.waitForText(/Waiting jobs\s+Highest priority first\.\s+follower-20[^]*follower-21[^]*Page 2/);
  await click('Waiting jobs', 'Cancel job');
  await press(page, 'Cancel');
  await click('Waiting jobs', 'Previous');
  await page.waitForText(/Waiting jobs\s+Highest priority first\.\s+follower-10/);
  await cancelFirst('Waiting jobs');
  await page.waitForText(/Waiting jobs\s+Highest priority first\.\s+follower-11/);

  const running = await hooks.send('hangs', { group: 'other' });
  await page.waitForText(
    new RegExp(`Running jobs\\s+By ID\\.\\s+${running}\\s+Group other\\s+Attempt 1\\s+Due since .* \\([\\d.]+\\s\\w+\\)`),
  );
  await cancelFirst('Running jobs');
  await waitUntil('the handler has been aborted', async () => ran.includes(running));
  assert.equal(holds, 1);
  await cancelFirst('Blocked groups');
  await page.waitForText(/The queue has no unfinished jobs/);
  assert.deepEqual(ran, [running, ...Array.from({ length: 11 }, (_, i) => `follower-${11 + i}`)]);
  assert.equal(await kv.count({ prefix: 'hooks/' }), 0);
});

test('every queue is listed, a wrong name is no queue, and a job is found by its value', { timeout: HANG_MS }, async (t) => {
  await using browser = Browser.start();
  if (browser === undefined) return t.skip('install Chromium (Debian package chromium)');
  await using cluster = await TestCluster.start(1);
  await using kv = await connect(cluster.endpoints);
  await Promise.all(Array.from({ length: 250 }, (_, i) => kv.queue(`customers/${100 + i}`, text).send('invoice')));
  await Promise.all(Array.from({ length: 500 }, (_, i) => kv.set(`users/${i}/name`, '')));
  const outbox = kv.queue('users/499/é/outbox', text);
  await Promise.all(Array.from({ length: 300 }, (_, i) => outbox.send(i === 280 ? '{"to":"Müller"}' : 'Meier', { id: `mail-${i}` })));

  const page = await browser.open(`http://${cluster.endpoint(0)}/#queues`);
  await page.waitForText(/251 queues\.[^]*customers\/149\s+1\b[^]*1 to 50 of 251/);
  await press(page, 'Next');
  await page.waitForText(/customers\/150[^]*51 to 100 of 251/);
  await pressTwice(page, 'Next');
  await page.waitForText(/151 to 200 of 251/);
  await checkBothWidths(page, 'queues-many');
  await typeInto(page, '[type=search]', 'customers/100/\n');
  assert.doesNotMatch(await page.waitForText(/customers\/100\/\s+No such queue\./), /Pause/);
  await page.evaluate('history.back()');
  await typeInto(page, '[type=search]', 'outbox');
  await page.waitFor(`document.querySelectorAll('tbody tr').length === 1`);
  await page.pressEnter();

  // The first search cannot end before the second is sent.
  await page.waitFor(`document.querySelector('[name=text]') !== null`);
  await page.evaluate(`{
    const [send, sent] = [fetch, Promise.withResolvers()];
    window.fetch = (...request) => sent.promise.then(() => send(...request));
    window.release = sent.resolve;
  }`);
  await typeInto(page, '[name=text]', 'Meier\n');
  await page.waitFor(`document.querySelector('[aria-label="Found jobs"] .outcome.busy') !== null`);
  await typeInto(page, '[name=text]', 'mail-7\n', { replaces: true });
  await page.evaluate('release()');
  assert.match(await page.waitForText(/(Found \d+ of 300 jobs|see others)\.\s+mail-/), /Found 1 of 300 jobs\.\s+mail-7\s/);

  await typeInto(page, '[name=text]', 'MÜLLER\n', { replaces: true });
  await page.waitForText(/Found 1 of 300 jobs\.\s+mail-280/);
  await page.evaluate(`document.querySelector('[aria-label="Found jobs"] summary').click()`);
  await page.waitForText(/"to": "Müller"/);
  await checkBothWidths(page, 'queue-search');
  await press(page, 'Cancel job', '[aria-label="Found jobs"]');
  await press(page, 'Delete the job');
  await page.waitForText(/Job mail-280 was deleted\./);
  assert.deepEqual([await outbox.get('mail-280'), (await outbox.counts()).waiting], [undefined, 299]);
});

test('the dashboard shows the steps of a job, and runs, retries and cancels it', { timeout: HANG_MS }, async (t) => {
  await using browser = Browser.start();
  if (browser === undefined) return t.skip('install Chromium (Debian package chromium)');
  await using cluster = await TestCluster.start(1);
  await using kv = await connect(cluster.endpoints, { onWarning: () => undefined });
  const orders = kv.queue('queues/orders', text, { steps: true });
  const id = await orders.send('order 7', { group: 'ada' });
  const worker = orders.work(async (order, job) => {
    await job.step('charge', () => MARKUP);
    await job.receive('rating', { timeout: '1d' });
    throw new PermanentError(`${order} has no rating`);
  });

  const page = await browser.open(`http://${cluster.endpoint(0)}/#queues/queues/orders`);
  await page.waitForText(/Group ada waits for job [^]*Delayed jobs[^]*Waits for the message "rating" until/);
  await page.evaluate(`document.querySelector('[aria-label="Delayed jobs"] summary').click()`);
  await page.waitForText(/charge: "<img src onerror=alert\(1\)>"\s+rating: waits for its message until/);
  await saveScreenshot(page, 'queue-steps');
  await clickButton(page, 'Run now');
  await page.waitForText(/without its message "rating"\?\s+The wait times out now, and the message is refused/);
  await checkBothWidths(page, 'queue-run-now');
  assert.equal((await orders.get(id))?.waitingFor?.name, 'rating');
  await clickButton(page, 'Time out the wait');
  await page.waitForText(/Dead jobs[^]*order 7 has no rating/);
  await worker[Symbol.asyncDispose]();
  for (const label of ['Retry', 'Retry the job']) await clickButton(page, label);
  await page.waitForText(/1\s+Waiting[^]*No dead jobs/);
  assert.equal((await orders.get(id))?.steps?.length, 2);
  await clickButton(page, 'Cancel job');
  await clickButton(page, 'Delete the job');
  await waitUntil('the job and its steps are deleted', async () => (await kv.count({ prefix: 'queues/' })) === 0);
});

test('each of many blocked groups can be found, and "Run now" ends only the wait that it has named', { timeout: HANG_MS }, async (t) => {
  await using browser = Browser.start();
  if (browser === undefined) return t.skip('install Chromium (Debian package chromium)');
  await using cluster = await TestCluster.start(1);
  await using kv = await connect(cluster.endpoints);
  const orders = kv.queue('orders', text, { steps: true, messages: { payment: text, refusal: text } });
  for (let i = 0; i < 30; i++) await orders.send('order', { group: `shop/${i}`, id: `first-${i}` });
  await Promise.all(Array.from({ length: 25 }, () => orders.send('order', { group: 'shop/2' })));
  await using _worker = orders.work(async (_, job) => {
    await job.sleep('cool off', '1h');
    await job.waitFor('answer', ['payment', 'refusal'], { timeout: '1d' });
  });
  await waitUntil('all groups are blocked', async () => (await orders.counts()).delayed === 30);

  const page = await browser.open(`http://${cluster.endpoint(0)}/#queues/orders`);
  const [blocked, found] = ['[aria-label="Blocked groups"]', '[aria-label="Found jobs"]'];
  const listed = new Set<string>();
  for (const start of [1, 11, 21]) {
    if (start > 1) await press(page, 'Next', blocked);
    await page.waitForText(new RegExp(`${start} to ${start + 9} of 30`));
    for (const id of await page.evaluate<string[]>(`[...document.querySelectorAll('${blocked} code')].map((id) => id.innerText)`))
      listed.add(id);
  }
  assert.equal(listed.size, 30);
  await typeInto(page, '[name=text]', 'shop/2\n');
  await page.waitForText(/see others\.\s+first-2\s+Group shop\/2\s+[^\n]*\s+Sleeps in "cool off" until/);
  await checkBothWidths(page, 'queue-blocked-many');

  await press(page, 'Run now', found);
  await page.waitForText(/Run job first-2 now\?\s+It skips its sleep "cool off"/);
  await orders.runNow('first-2');
  await page.waitForText(/Waits for the message "payment" or "refusal"/);
  await press(page, 'Run the job now');
  await page.waitForText(/Job first-2 has moved on meanwhile\. Nothing was changed\./);
  assert.equal((await orders.get('first-2'))?.waitingFor?.name, 'answer');
});

test('a name that has only an empty key `paused` is resumed only after a question', { timeout: HANG_MS }, async (t) => {
  await using browser = Browser.start();
  if (browser === undefined) return t.skip('install Chromium (Debian package chromium)');
  await using cluster = await TestCluster.start(1);
  await using kv = await connect(cluster.endpoints);
  await kv.set('player/7/paused', '');

  const page = await browser.open(`http://${cluster.endpoint(0)}/#queues/player/7`);
  await press(page, 'Resume');
  await page.waitForText(/Delete player\/7\/paused\?/);
  assert.equal(await kv.get('player/7/paused'), '');
  await press(page, 'Delete the key');
  await page.waitForText(/Resumed\./);
  assert.equal(await kv.count(), 0);
});
