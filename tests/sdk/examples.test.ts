// Runs the programs in examples/ unmodified and checks their output. They run concurrently, because each spends most of
// its time waiting.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { after, test } from 'node:test';
import { Distrokv, freePorts, repository, temporaryDirectory } from '../support/cluster.ts';

const examples = path.join(repository, 'examples');
const directory = temporaryDirectory();
const started: Distrokv[] = [];
after(async () => {
  await Promise.all(started.map((program) => program.kill()));
  fs.rmSync(directory, { recursive: true });
});

function start(name: string, port = 0): Distrokv {
  const program = new Distrokv([], { program: path.join(examples, name), cwd: directory, env: { PORT: String(port) } });
  started.push(program);
  return program;
}

const [fleetPort, settingsPort] = await freePorts(2);
const invoices = start('invoices.mjs');
const queue = start('mail-queue.mjs');
const accounts = start('account-events.mjs');
const subscription = start('subscription.mjs');
const fleet = start('fleet-job.mjs', fleetPort);
const settings = start('live-settings.mjs', settingsPort);
const tracker = start('issue-tracker.mjs');
const web = start('sessions.mjs');

test('the README lists every example', () => {
  const named = [...fs.readFileSync(path.join(examples, 'README.md'), 'utf8').matchAll(/`node examples\/(.*?)`/g)].map(
    ([, name = '']) => name,
  );
  assert.deepEqual(
    named.sort(),
    fs.readdirSync(examples).filter((name) => name.endsWith('.mjs')),
  );
});

test('invoices: the password is not stored, and a date and an amount keep their types', async () => {
  assert.deepEqual([await invoices.exited, invoices.stderr], [{ code: 0, signal: null }, '']);
  assert.deepEqual(invoices.output.trim().split('\n'), [
    'Stored: {"email":"ada@example.com","plan":"free"}',
    'Rejected: Invalid email address',
    'Due: Fri, 01 Mar 2030 09:00:00 GMT',
    'With shipping: 24.85',
  ]);
});

test('work queue: every mail is sent, including one whose first attempt fails', async () => {
  assert.deepEqual(await queue.exited, { code: 0, signal: null });
  const lines = queue.output.trim().split('\n');
  assert.equal(lines.at(-1), 'All mails are sent.');
  assert.deepEqual(lines.filter((line) => line.includes('mail sent')).sort(), [
    'order-1: mail sent to ada',
    'order-2: mail sent to bob',
    'order-3: mail sent to eve',
  ]);
  assert.match(queue.output, /^order-2: this attempt fails on purpose/m);
  assert.match(queue.stderr, /attempt 1 of 5: the mail server is busy/);
});

test('subscription: each payment is booked once, and a failed step has a fallback', async () => {
  assert.deepEqual([await subscription.exited, subscription.stderr], [{ code: 0, signal: null }, '']);
  assert.deepEqual(subscription.output.trim().split('\n'), [
    'month 1: emailed the receipt',
    'month 2: the mailbox is full, so the receipt goes by post',
    'month 3: cancelled (moving abroad)',
    'ada has paid 1800 cents',
  ]);
});

test('issue tracker: it rejects a duplicate, lists by each index, and follows the changes after a page', async () => {
  assert.deepEqual([await tracker.exited, tracker.stderr], [{ code: 0, signal: null }, '']);
  assert.deepEqual(tracker.output.trim().split('\n'), [
    'eve cannot register: the email is taken',
    'Most urgent: #2 Crash, #3 Slow start',
    'Next page: #1 Typo',
    'Bugs: #2 Crash, #3 Slow start',
    'For ada: #2 Crash',
    'Since the first page: Crash is closed',
  ]);
});

test('fleet job: exactly one process sends the report, and the others skip it', async () => {
  assert.deepEqual([await fleet.exited, fleet.stderr], [{ code: 0, signal: null }, '']);
  // There are two reports if the run spans midnight.
  const days = [...fleet.output.matchAll(/sending the report for (\S+)/g)].map(([, day]) => day);
  assert.equal(new Set(days).size, days.length, fleet.output);
  assert.equal(fleet.output.match(/: report sent/g)?.length, days.length, fleet.output);
  assert.equal(fleet.output.match(/: nothing to do/g)?.length, 3 - days.length, fleet.output);
});

test("account events: each account's events are applied in order, although one fails once", async () => {
  assert.deepEqual(await accounts.exited, { code: 0, signal: null });
  assert.match(accounts.stderr, /failed, attempt 1, and holds up its group: the bank is busy/);
  assert.match(accounts.output, /ada: deposited 100, and has 100\n.*ada: withdrew 70, and has 30\n/s);
  assert.match(accounts.output, /bob: deposited 20, and has 20\n.*bob: withdrew 5, and has 15\n/s);
});

test('service registry: a service leaves the list when it shuts down, and when it crashes', async () => {
  const registry = start('service-registry.mjs', (await freePorts(1))[0]);
  assert.deepEqual(await registry.exited, { code: 0, signal: null });
  assert.match(registry.output, /mail is listed at http:.*search is listed at http:.*mail has shut down.*search has crashed/s);
});

test('live configuration: the printed command changes the running program', async () => {
  await settings.waitForOutput('hello\n');
  const [, endpoints = '', key = '', value = ''] = /npx distrokv (\S+) put (\S+) '(.*)'/.exec(settings.output) ?? [];
  assert.equal((await new Distrokv([endpoints, 'put', key, value]).exited).code, 0);
  await settings.waitForOutput('greeting is now: good morning\n');
  await settings.waitForOutput('\ngood morning\n');
});

/** Sends a request to the example's web server: a POST if `body` is given, and a GET otherwise. */
async function request(
  server: Distrokv,
  page: string,
  cookie: string,
  body?: string,
): Promise<{ readonly text: string; readonly cookie: string }> {
  await server.waitForOutput('Open ');
  const [address = ''] = /http:\S+/.exec(server.output) ?? [];
  const response = await fetch(address + page, {
    headers: { cookie },
    redirect: 'manual',
    ...(body !== undefined && { method: 'POST', body }),
  });
  return { text: await response.text(), cookie: response.headers.get('set-cookie')?.split(';')[0] ?? cookie };
}

test('sessions: a session survives a server restart and ends on logout', async () => {
  const { cookie } = await request(web, '/login', '', 'user=Ada <3');
  assert.match((await request(web, '/', cookie)).text, /Hello Ada &#60;3,/);
  assert.match((await request(web, '/', '')).text, /Log in/);
  await web.kill();

  const restarted = start('sessions.mjs');
  assert.match((await request(restarted, '/', cookie)).text, /Hello Ada/);
  await request(restarted, '/logout', cookie, '');
  assert.match((await request(restarted, '/', cookie)).text, /Log in/);
});
