// Tests `distrokv dashboard --data-dir` as a real process, with Chromium. Set DISTROKV_PICTURES=DIR to save screenshots in DIR.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { type IncomingMessage, createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { indexed, json, open } from 'distrokv';
import { Browser, type Page } from '../support/browser.ts';
import { distrokv, freePorts } from '../support/cluster.ts';
import { clickButton, saveScreenshot, typeInto } from '../support/dashboard.ts';
import { waitUntil } from '../support/wait.ts';

const directory = mkdtempSync(join(tmpdir(), 'dashboard-'));
after(() => rmSync(directory, { recursive: true }));

async function startDashboard(path: string, ...flags: string[]): Promise<AsyncDisposable & { address(n: number): Promise<URL> }> {
  const child = spawn(process.execPath, [distrokv, 'dashboard', '--data-dir', path, ...flags], { stdio: ['ignore', 'pipe', 'inherit'] });
  const exited = once(child, 'exit');
  let output = '';
  child.stdout.on('data', (chunk: Buffer) => (output += String(chunk)));
  return {
    async address(n) {
      const find = (): string | undefined => output.match(/http:\S+/g)?.[n];
      await waitUntil('an address', () => find() !== undefined);
      return new URL(find() ?? '');
    },
    async [Symbol.asyncDispose]() {
      child.kill('SIGINT');
      assert.deepEqual(await exited, [0, null]);
    },
  };
}

async function send(url: URL, method: string, path: string, headers: Record<string, string> = {}): Promise<[number?, string?]> {
  const sent = request({ host: url.hostname, port: url.port, method, path, headers }).end(method === 'POST' ? '{"key":"YQ=="}' : undefined);
  const [response] = (await once(sent, 'response')) as [IncomingMessage];
  return [response.statusCode ?? 0, (await response.toArray()).join('')];
}

test('only a request with the key gets data, and a ticket yields the key once', async () => {
  const path = join(directory, 'guarded');
  // With a port, the member has a second dashboard, with other rules.
  await using kv = await open(path, { shared: true, listen: 'http://127.0.0.1:0' });
  await kv.set('a', 'secret');
  await using dashboard = await startDashboard(path);
  const url = await dashboard.address(0);
  assert.equal(url.hostname, '127.0.0.1');
  const ticket = { 'x-distrokv-key': url.searchParams.get('ticket') ?? '' };
  const range = '/dashboard/v3/kv/range';
  for (const headers of [{}, ticket, { 'x-distrokv-key': '' }]) {
    for (const each of [range, '/v3/kv/range', '/dashboard/write']) assert.equal((await send(url, 'POST', each, headers))[0], 403, each);
    for (const each of ['/dashboard/stream', '/dashboard/storage', '/dashboard/chapters/../watchers', '/metrics'])
      assert.equal((await send(url, 'GET', each, headers))[0], 403, each);
  }
  const [, body = ''] = await send(url, 'POST', '/dashboard/ticket', ticket);
  const key = { 'x-distrokv-key': (JSON.parse(body) as { key: string }).key };
  assert.equal((await send(url, 'POST', '/dashboard/ticket', ticket))[0], 403);
  assert.notEqual((await dashboard.address(1)).href, url.href);
  assert.match(String(await send(url, 'POST', range, key)), new RegExp(`^200.*${btoa('secret')}`));
  assert.equal((await send(url, 'POST', '/dashboard/v3/kv/deleterange', key))[0], 200);
  assert.equal(await kv.get('a'), undefined);
  assert.equal((await send(url, 'POST', range, { ...key, host: `rebound.example:${url.port}` }))[0], 421);
  assert.equal((await send(url, 'POST', range, { ...key, origin: 'http://127.0.0.1:1' }))[0], 403);
});

test('--read-only refuses every change, and --port chooses the port', async () => {
  const path = join(directory, 'read-only');
  await using kv = await open(path, { shared: true });
  await kv.set('a', 'kept');
  const port = String((await freePorts(1))[0]);
  await using dashboard = await startDashboard(path, '--read-only', '--port', port);
  const url = await dashboard.address(0);
  assert.equal(url.port, port);
  const [, body = ''] = await send(url, 'POST', '/dashboard/ticket', { 'x-distrokv-key': url.searchParams.get('ticket') ?? '' });
  const headers = { 'x-distrokv-key': (JSON.parse(body) as { key: string }).key };
  assert.match(String(await send(url, 'POST', '/dashboard/v3/kv/range', headers)), new RegExp(`^200.*${btoa('kept')}`));
  for (const each of ['v3/kv/deleterange', 'v3/kv/put', 'v3/kv/txn', 'v3/keys/write', 'write'])
    assert.match(String(await send(url, 'POST', `/dashboard/${each}`, headers)), /^403.*--read-only/, each);
  assert.equal(await kv.get('a'), 'kept');
  // This is what makes the page hide its buttons.
  const stream = request({ host: url.hostname, port, path: '/dashboard/stream', headers }).end();
  const [response] = (await once(stream, 'response')) as [IncomingMessage];
  assert.match(String(await once(response, 'data')), /"readOnly":"started with --read-only"/);
  response.destroy();
});

test('a browser shows and edits a shared store, refuses to bypass an index, and follows a restart of the application', async (t) => {
  await using browser = Browser.start();
  if (browser === undefined) return t.skip('install Chromium (Debian package chromium)');
  const path = join(directory, 'shown');
  await using first = await open(path, { shared: true });
  const users = indexed(first.space('users/', json<{ email: string }>()), {
    version: 1,
    indexes: { email: { key: ({ email }) => email, unique: true } },
  });
  await users.migrate();
  await users.set('ada', { email: 'ada@example.com' });
  await first.set('settings/theme', 'dark');
  await using dashboard = await startDashboard(path);
  const url = await dashboard.address(0);
  const page = await browser.open(url.href);
  await page.waitForText(/settings\/[^]*users\//);
  assert.equal(await page.evaluate('location.search + document.cookie'), '');

  const refusal = /"users\/" is an indexed space, and the dashboard cannot update its indexes\..* --invalidate-indexes, .* migrate\.\n/;
  const type = (selector: string, text: string): Promise<unknown> =>
    page.evaluate(`{
      const field = document.querySelector('${selector}');
      field.value = '${text}';
      field.dispatchEvent(new Event('input', { bubbles: true }));
    }`);
  await clickButton(page, 'New key');
  await page.waitFor(`document.activeElement.name === 'key'`);
  await type('.new-key input', 'users/bob');
  await type('textarea', '{}');
  await clickButton(page, 'Save');
  await page.waitForText(refusal);
  for (const label of ['Discard', 'Discard the draft']) await clickButton(page, label);
  await clickButton(page, 'users/');
  await clickButton(page, 'ada');
  await page.waitForText(/ada@example/);
  await clickButton(page, 'Edit');
  await page.waitFor(`document.activeElement.tagName === 'TEXTAREA'`);
  await type('textarea', '{}');
  await clickButton(page, 'Save');
  await page.waitForText(refusal);
  for (const label of ['Discard', 'Discard the draft']) await clickButton(page, label);
  assert.deepEqual(await users.list().toArray(), [['ada', { email: 'ada@example.com' }]]);
  await saveScreenshot(page, 'embedded-keys');

  // Without its definition, the space would accept any edit.
  const ofDefinition = /Only your application's migrate may change the definition of the indexes of "users\/".* "users\.index\/"\./;
  const definition = await first.get('users.index/state');
  await page.evaluate('location.hash = "#keys/users.index/?users.index/state"');
  await page.waitForText(/"indexes"/);
  for (const label of ['Delete', 'Delete the key']) await clickButton(page, label);
  await page.waitForText(ofDefinition);
  await saveScreenshot(page, 'embedded-definition');
  await clickButton(page, 'Edit');
  await page.waitFor(`document.activeElement.tagName === 'TEXTAREA' && !${ofDefinition}.test(document.body.innerText)`);
  await type('textarea', '{}');
  await clickButton(page, 'Save');
  await page.waitForText(ofDefinition);
  for (const label of ['Discard', 'Discard the draft']) await clickButton(page, label);
  assert.equal(await first.get('users.index/state'), definition);
  // Once the indexes have been removed, the records can change, so the definition cannot come back.
  await first.clear({ prefix: 'users.index/' });
  await clickButton(page, 'deleted just now · reload');
  await clickButton(page, 'Restore');
  await page.waitForText(ofDefinition);
  assert.equal(await first.get('users.index/state'), undefined);

  await page.evaluate('location.hash = "#keys/settings/?settings/theme"');
  await page.waitForText(/dark/);
  await clickButton(page, 'Edit');
  await page.waitFor(`document.activeElement.tagName === 'TEXTAREA'`);
  await type('textarea', 'light');
  await clickButton(page, 'Save');
  assert.doesNotMatch(await page.waitForText(/Saved\./), /indexed space/);
  assert.equal(await first.get('settings/theme'), 'light');

  await first.close();
  await page.evaluate('location.hash = "#keys/users/?users/ada"');
  await page.waitForText(/ada@example/);
  await using second = await open(path, { shared: true });
  await second.set('settings/theme', 'sepia');
  await page.evaluate('location.hash = "#keys/settings/?settings/theme"');
  await page.waitForText(/sepia/);
  await page.evaluate('location.hash = "#cluster"');
  assert.doesNotMatch(await page.waitForText(/default is healthy[^]*Raft log/), /not started|Manage members/);

  // A page on another port of the same host gets neither the key nor a response.
  const received: string[] = [];
  const other = createServer(({ rawHeaders }, response) => response.end(String(received.push(...rawHeaders)))).listen(0, '127.0.0.1');
  t.after(() => other.close().closeAllConnections());
  await once(other, 'listening');
  const foreign = await browser.open(`http://127.0.0.1:${(other.address() as AddressInfo).port}/`);
  const call = `fetch('${url.origin}/dashboard/v3/kv/deleterange', { method: 'POST', mode: 'no-cors', body: '{"key":"AA==","range_end":"AA=="}' })`;
  assert.equal(await foreign.evaluate(`${call}.then(() => localStorage.length)`), 0);
  assert.doesNotMatch(received.join(), /cookie|distrokv/i);
  assert.equal(await second.get('settings/theme'), 'sepia');

  // `localhost` is another origin, so it stands for a browser that never had the key.
  await foreign.navigate(url.href.replace('127.0.0.1', 'localhost'));
  await foreign.waitForText(/Each address works only once/);
});

test('an open tab says that the command has stopped or restarted, and keeps its draft', async (t) => {
  await using browser = Browser.start();
  if (browser === undefined) return t.skip('install Chromium (Debian package chromium)');
  const path = join(directory, 'restarted');
  await using kv = await open(path, { shared: true });
  await kv.set('color', 'blue');
  const port = String((await freePorts(1))[0]);
  let page: Page;
  {
    await using first = await startDashboard(path, '--port', port);
    page = await browser.open((await first.address(0)).href);
    for (const label of ['color', 'Edit']) await clickButton(page, label);
    await typeInto(page, 'textarea', 'ish');
  }
  await page.waitForText(/"distrokv dashboard" does not answer\. If it has stopped, start it again/);
  await saveScreenshot(page, 'embedded-stopped');
  await using second = await startDashboard(path, '--port', port);
  await page.waitForText(/Open the address that "distrokv dashboard" has printed last.* a restart of the command/);
  await saveScreenshot(page, 'embedded-restarted');

  const other = await browser.open((await second.address(0)).href);
  await other.waitForText(/color/);
  await other.close();
  await clickButton(page, 'Save');
  await page.waitForText(/Saved\./);
  assert.equal(await kv.get('color'), 'blueish');
});
