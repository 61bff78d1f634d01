// Tests the dashboard in Chromium over TLS with a client certificate, behind a proxy, and read-only. Set DISTROKV_PICTURES=DIR to
// save screenshots in DIR.
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, request } from 'node:http';
import { join } from 'node:path';
import { type TestContext, after, test } from 'node:test';
import { PermanentError, type Store, connect, text } from '@distrokv/kv';
import { Browser, type Page } from '../support/browser.ts';
import { createCertificate } from '../support/certificates.ts';
import { Distrokv, LONG_TIMEOUTS, TestCluster, freePorts, outputOf, temporaryDirectory } from '../support/cluster.ts';
import { BUTTONS, checkBothWidths, press, settle, signIn, typeInto } from '../support/dashboard.ts';
import { unless } from '../support/programs.ts';

const NO_BROWSER = 'install Chromium (Debian package chromium)';
const directory = temporaryDirectory();
after(() => rmSync(directory, { recursive: true }));

async function edit(page: Page, addition: string): Promise<void> {
  await press(page, 'Edit');
  await typeInto(page, 'textarea', addition);
  await press(page, 'Save');
}

/** Chromium takes client certificates from an NSS database in the home directory, and this profile lets it choose one unasked. */
function profileWith(certFile: string, keyFile: string): { readonly env: NodeJS.ProcessEnv; readonly userDataDir: string } {
  const [database, userDataDir, bundle] = [join(directory, '.pki/nssdb'), join(directory, 'profile'), join(directory, 'client.p12')];
  for (const folder of [database, join(userDataDir, 'Default')]) mkdirSync(folder, { recursive: true });
  execFileSync('openssl', ['pkcs12', '-export', '-in', certFile, '-inkey', keyFile, '-passout', 'pass:', '-out', bundle]);
  execFileSync('certutil', ['-N', '-d', `sql:${database}`, '--empty-password']);
  execFileSync('pk12util', ['-i', bundle, '-d', `sql:${database}`, '-W', '']);
  const exceptions = { auto_select_certificate: { 'https://127.0.0.1:*,*': { setting: { filters: [{}] } } } };
  writeFileSync(join(userDataDir, 'Default/Preferences'), JSON.stringify({ profile: { content_settings: { exceptions } } }));
  return { env: { ...process.env, HOME: directory }, userDataDir };
}

const skip = unless('openssl') || (spawnSync('pk12util').error !== undefined && 'install pk12util (Debian package libnss3-tools)');

test('over TLS, a browser needs a client certificate, and its user still signs in', { skip }, async (t) => {
  const issuer = await createCertificate('CN=ca', { isCa: true });
  const file = (name: string): string => join(directory, name);
  writeFileSync(file('ca.pem'), issuer.cert);
  for (const name of ['root', 'shop', 'server']) {
    const { cert, key } = await createCertificate(`CN=${name}`, { issuer });
    writeFileSync(file(`${name}.pem`), cert);
    writeFileSync(file(`${name}.key`), key);
  }
  await using browser = Browser.start({ ...profileWith(file('shop.pem'), file('shop.key')), acceptInsecureCerts: true });
  if (browser === undefined) return t.skip(NO_BROWSER);
  const tls = ['--cert-file', file('server.pem'), '--key-file', file('server.key'), '--trusted-ca-file', file('ca.pem')];
  await using cluster = await TestCluster.start(1, [...tls, '--client-cert-auth', '--bcrypt-cost=4']);
  const url = `https://${cluster.endpoint(0)}`;
  const flags = [`--endpoints=${url}`, `--cacert=${file('ca.pem')}`, `--cert=${file('root.pem')}`, `--key=${file('root.key')}`];
  const run = (words: string): Promise<string> => outputOf(new Distrokv([...words.split(' '), ...flags], { env: LONG_TIMEOUTS }));
  for (const name of ['root', 'shop'])
    for (const words of [`user add ${name}:secret`, `role add ${name}`, `user grant-role ${name} ${name}`]) await run(words);
  for (const words of ['role grant-permission shop readwrite shop/ --prefix', 'put shop/color blue', 'auth enable']) await run(words);

  {
    await using stranger = Browser.start({ acceptInsecureCerts: true });
    await assert.rejects(async () => stranger?.open(`${url}/`), /net::ERR_/);
  }
  const page = await browser.open(`${url}/`);
  await signIn(page, 'shop', 'secret');
  await press(page, 'color');
  await edit(page, 'ish');
  await page.waitForText(/Saved\.[^]*blueish[^]*by shop/);
  assert.equal(await run('get shop/color --print-value-only'), 'blueish\n');
});

/**
 * Passes requests on as a reverse proxy does, and leaves a response open if the member breaks it off. While `isDown` is set, it
 * responds to calls with a page of its own.
 */
async function startProxy(t: TestContext, port: number, endpoint: string): Promise<{ isDown: boolean }> {
  const state = { isDown: false };
  const server = createServer((incoming, response) => {
    const { method, url = '' } = incoming;
    if (state.isDown && method === 'POST') return void response.writeHead(502, { 'content-type': 'text/html' }).end('<h1>Bad Gateway</h1>');
    const headers = { ...incoming.headers, 'x-forwarded-for': '192.0.2.7' };
    const sent = request(`http://${endpoint}${url}`, { method, headers }, (answer) => {
      answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers));
    });
    incoming.pipe(sent.on('error', () => response.destroy()));
    response.on('close', () => sent.destroy());
  });
  t.after(() => server.close().closeAllConnections());
  await once(server.listen(port, '127.0.0.1'), 'listening');
  return state;
}

async function fill(kv: Store): Promise<void> {
  for (const value of ['red', 'blue']) await kv.set('app/color', value);
  await kv.set('app/gone', 'once');
  await kv.delete('app/gone');
  const mails = kv.queue('mails', text);
  const id = await mails.send('dies');
  await using _worker = mails.work(() => Promise.reject(new PermanentError('no mailbox')));
  await mails.wait(id);
}

/** Asserts that every page shows its data, that no button offers a change, and that the member would refuse one. */
async function assertReadOnly(page: Page, kv: Store): Promise<void> {
  const pages = {
    'keys/app/?app/color': /blue/,
    'keys/app/?app/gone': /has been deleted[^]*once/,
    queues: /mails\s+0\s+0\s+0\s+1/,
    'queues/mails': /Dead jobs[^]*no mailbox/,
    live: /No changes yet/,
    usage: /Largest folders/,
    storage: /Memtables/,
    'one-write': /Write latency|No writes recorded|in flight/,
    cluster: /healthy/,
  };
  for (const [fragment, shown] of Object.entries(pages)) {
    await page.evaluate(`location.hash = "#${fragment}"`);
    assert.doesNotMatch(await page.waitForText(shown), /because it was/, fragment);
    await page.evaluate(`document.querySelectorAll('details').forEach((each) => (each.open = true))`);
    await settle(page);
    const labels = await page.evaluate<string[]>(`${BUTTONS}.map((each) => each.textContent)`);
    assert.doesNotMatch(labels.join(), /New|Edit|Delete|Restore|Retry|Cancel|Pause|Manage|Send/, fragment);
  }
  const call = `fetch('/dashboard/v3/kv/deleterange', { method: 'POST', body: '{"key":"${btoa('app/color')}"}' })`;
  assert.deepEqual([await page.evaluate(`${call}.then(({ status }) => status)`), await kv.get('app/color')], [403, 'blue']);
}

test('a read-only dashboard shows everything, and offers no change', async (t) => {
  await using browser = Browser.start();
  if (browser === undefined) return t.skip(NO_BROWSER);
  await using cluster = await TestCluster.start(1, ['--dashboard=read']);
  await using kv = await connect(cluster.endpoints);
  await fill(kv);
  const page = await browser.open(`http://${cluster.endpoint(0)}/`);
  await page.waitForText(/read-only: started with --dashboard=read/);
  await assertReadOnly(page, kv);
  await checkBothWidths(page, 'read-only');
});

test('behind a proxy, the dashboard is read-only unless the member allows more, and an error of the proxy is explained', async (t) => {
  await using browser = Browser.start();
  if (browser === undefined) return t.skip(NO_BROWSER);
  const [port = 0] = await freePorts(1);
  await using cluster = await TestCluster.start(1, [`--cors=http://127.0.0.1:${port}`]);
  await using kv = await connect(cluster.endpoints);
  await fill(kv);
  const proxy = await startProxy(t, port, cluster.endpoint(0));
  const page = await browser.open(`http://127.0.0.1:${port}/`);
  await page.waitForText(/read-only: opened from another machine/);
  await assertReadOnly(page, kv);

  await cluster.kill(0);
  await page.waitForText(/disconnected from n1/);
  cluster.launch(0, ['--dashboard=write']);
  await page.waitForText(/connected to n1\n/);
  await page.evaluate('location.hash = "#keys/app/?app/color"');
  await page.waitForText(/blue/);
  proxy.isDown = true;
  await edit(page, 'ish');
  await page.waitForText(/The request failed with HTTP status 502\. The change may or may not have been applied\./);
  proxy.isDown = false;
  await press(page, 'Save');
  await page.waitForText(/Saved\./);
  assert.equal(await kv.get('app/color'), 'blueish');
});
