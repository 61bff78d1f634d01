// Tests how the dashboard shows and edits bytes, in Chromium with the mouse. Set DISTROKV_PICTURES=DIR to save screenshots in DIR.
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { createAuthClient, createClient } from '@distrokv/client';
import { bytes, connect, json, text, tuple } from 'distrokv';
import { cbor } from 'distrokv/cbor';
import { Browser, type Page } from '../support/browser.ts';
import { TestCluster } from '../support/cluster.ts';
import { checkBothWidths, press, pressTwice, settle, signIn, typeInto } from '../support/dashboard.ts';
import { waitUntil } from '../support/wait.ts';

const NO_BROWSER = 'install Chromium (Debian package chromium)';

async function visit(page: Page, key: string): Promise<void> {
  await page.evaluate(`location.hash = "#keys/${key.replace(/[^/]*$/, '')}?${key}"`);
  await page.waitFor(`document.querySelector('.value h1')?.textContent === '${key}'`);
}

test('keys and values are shown as they are stored, and any value can be downloaded', async (t) => {
  await using browser = Browser.start();
  if (browser === undefined) return t.skip(NO_BROWSER);
  await using cluster = await TestCluster.start(1);
  await using kv = await connect(cluster.endpoints);
  const order = { placed: new Date('2026-05-01'), cents: 1250n, items: new Map([['tea', 2]]) };
  await kv.space('orders/', cbor(), tuple()).setMany(Array.from({ length: 450 }, (_, i) => [['ada', 1 + i], order] as const));
  const blob = Uint8Array.from({ length: 300_000 }, (_, i) => i * i + (i >> 8));
  await kv.space('values/', bytes).set('blob', blob);
  await kv.set('values/json', `${'earlier '.repeat(64)}THE END.`);
  await kv.set('values/json', '{"price":1.10,"b":1e400,"10":1,"2":2}');
  await kv.set('values/name', 'Frau Müller\r\n\\r');

  const page = await browser.open(`http://${cluster.endpoint(0)}/#keys/orders/`);
  await press(page, '⟨"ada", 2⟩');
  await page.waitForText(/2026-05-01T00:00:00.000Z[^]*"cents": .* 1250 [^]*"tea": 2[^]*decoded as CBOR/);
  await checkBothWidths(page, 'bytes-cbor');
  await pressTwice(page, 'Show more');
  const names = await page.evaluate<string[]>(`[...document.querySelectorAll('.keys-list li')].map((row) => row.innerText)`);
  assert.deepEqual([names.length, new Set(names).size], [400, 400]);

  await visit(page, 'values/json');
  await page.waitForText(/"price": 1\.10,\s+"b": 1e400,\s+"10": 1,\s+"2": 2\s+}\s+The indentation is not part of the value/);
  await press(page, 'Show previous versions');
  assert.doesNotMatch(await page.waitForText(/earlier .*…/), /THE END/);
  await page.evaluate(`document.querySelector('.history summary').click()`);
  await page.waitForText(/THE END\./);
  await checkBothWidths(page, 'bytes-history');

  await browser.send('Browser.setDownloadBehavior', { behavior: 'allow', downloadPath: cluster.directory, eventsEnabled: false });
  await visit(page, 'values/blob');
  await page.waitForText(/00 01 04 09[^]*Only the first 128 KiB of 293 KiB are shown/);
  // An idle page renders several times between two polls of the key, and must not decode the value again.
  await page.evaluate(
    '{ const decode = atob; window.decoded = 0; window.atob = (text) => ((window.decoded += text.length), decode(text)); }',
  );
  const sent = page.requests.length;
  await waitUntil('the page has polled twice', () => page.requests.length >= sent + 2);
  assert.ok((await page.evaluate<number>('window.decoded')) < blob.length);
  await press(page, 'Download');
  const file = join(cluster.directory, 'values blob.bin');
  await waitUntil('the file is downloaded', () => existsSync(file));
  assert.ok(readFileSync(file).equals(blob));

  await typeInto(page, '[type=search]', 'MÜLLER\n');
  await press(page, 'values/name');
  await page.waitForText(/Frau Müller\\r\n\\r/);
  assert.equal(await page.evaluate(`document.querySelectorAll('pre mark').length`), 1);
});

test('an edit changes only what was typed, and JSON stays JSON unless the user insists', async (t) => {
  await using browser = Browser.start();
  if (browser === undefined) return t.skip(NO_BROWSER);
  await using cluster = await TestCluster.start(1);
  await using kv = await connect(cluster.endpoints);
  const [mail, users] = ['To: ada\r\n\r\nThank you.\nThe shop', kv.space('users/', json())];
  await kv.set('mail', mail);
  await users.set('ada', { name: 'Ada' });

  const page = await browser.open(`http://${cluster.endpoint(0)}/#keys/?mail`);
  await press(page, 'Edit');
  await typeInto(page, 'textarea', 's');
  await checkBothWidths(page, 'editor');
  await pressTwice(page, 'Save');
  await page.waitForText(/Saved\./);
  assert.equal(await kv.get('mail'), `${mail}s`);

  await visit(page, 'users/ada');
  await press(page, 'Edit');
  await typeInto(page, 'textarea', '{"name":"Eve",}', { replaces: true });
  await press(page, 'Save');
  await page.waitForText(/This value is not valid JSON, but the stored one is\./);
  await press(page, 'Cancel');
  await press(page, 'Discard');
  await press(page, 'Discard the draft');
  await press(page, 'New key');
  await press(page, 'Save');
  await page.waitForText(/users\/ is the name of a folder\./);
  await page.pressKey('Escape');
  await page.waitFor(`document.querySelector('dialog') === null`);
  await typeInto(page, '[name=key]', 'bob');
  await typeInto(page, 'textarea', 'Bob');
  await press(page, 'Save');
  await page.waitForText(/This value is not valid JSON, but that of users\/ada is\./);
  assert.deepEqual(await users.list().toArray(), [['ada', { name: 'Ada' }]]);
  await press(page, 'Save anyway');
  await page.waitForText(/users\/bob[^]*Bob/);
  assert.equal(await kv.get('users/bob'), 'Bob');
});

test('the editor asks before it breaks a space from a subfolder, or a CBOR value that looks like text', async (t) => {
  await using browser = Browser.start();
  if (browser === undefined) return t.skip(NO_BROWSER);
  await using cluster = await TestCluster.start(1);
  await using kv = await connect(cluster.endpoints);
  await kv.space('users/', json()).set('us/ada', { a: 1 });
  await kv.space('words/', cbor()).set('first', 'hello');

  const page = await browser.open(`http://${cluster.endpoint(0)}/#keys/users/`);
  await press(page, 'New key');
  await typeInto(page, '[name=key]', 'eu/eve');
  await typeInto(page, 'textarea', '{"a":1,}');
  await press(page, 'Save');
  await page.waitForText(/This value is not valid JSON, but that of users\/us\/ada is\./);
  await press(page, 'Cancel');

  await visit(page, 'words/first');
  await press(page, 'CBOR');
  await page.waitForText(/"hello"/);
  await press(page, 'Edit');
  await typeInto(page, 'textarea', '!');
  await press(page, 'Save');
  await page.waitForText(/This value is not valid CBOR, but the stored one is\./);
});

test('repeating a change that has been applied without an answer succeeds', async (t) => {
  await using browser = Browser.start();
  if (browser === undefined) return t.skip(NO_BROWSER);
  await using cluster = await TestCluster.start(1);
  await using kv = await connect(cluster.endpoints);
  const page = await browser.open(`http://${cluster.endpoint(0)}/#keys/`);
  const repeatAfterLostAnswer = async (...labels: string[]): Promise<void> => {
    await page.evaluate(`{
      const send = fetch;
      window.fetch = async (url, init) => {
        const response = await send(url, init);
        if (!url.endsWith('kv/txn')) return response;
        window.fetch = send;
        throw new TypeError('the answer is lost');
      };
    }`);
    for (const label of labels) await press(page, label);
    await page.waitForText(/may or may not have been applied/);
    for (const label of labels) await press(page, label);
  };
  await press(page, 'New key');
  await typeInto(page, '[name=key]', 'color');
  await typeInto(page, 'textarea', 'blue');
  await repeatAfterLostAnswer('Save');
  await page.waitForText(/blue[^]*History/);
  await repeatAfterLostAnswer('Delete', 'Delete the key');
  await page.waitForText(/Deleted\./);
  await repeatAfterLostAnswer('Restore');
  await page.waitForText(/Restored\./);
  assert.equal(await kv.get('color'), 'blue');
});

test('a slash inside a tuple makes no folder', async (t) => {
  await using browser = Browser.start();
  if (browser === undefined) return t.skip(NO_BROWSER);
  await using cluster = await TestCluster.start(1);
  await using kv = await connect(cluster.endpoints);
  const orders = kv.space('shop/orders/', text, tuple());
  await orders.setMany([[['ada', 1], 'a'], [['ada', 15.5], 'b'], ...Array.from({ length: 250 }, (_, i) => [[`b${i}/x`], 'c'] as const)]);
  await kv.set('shop/orders/old/1', '');
  await kv.space('urls/', text, tuple()).set(['https://a/b'], '');

  const page = await browser.open(`http://${cluster.endpoint(0)}/#keys/`);
  await press(page, 'urls/');
  await page.waitForText(/⟨"https:\/\/a\/b"⟩/);
  await page.evaluate('location.hash = "#keys/shop/orders/"');
  for (const shown of [/⟨"ada", 15\.5⟩/, /⟨"b99\/x"⟩/]) {
    await page.waitForText(shown);
    await press(page, 'Show more');
  }
  await page.waitForText(/▸ old\//);
  const names = await page.evaluate<string[]>(`[...document.querySelectorAll('.keys-list li')].map((row) => row.innerText)`);
  assert.deepEqual([names.length, new Set(names).size], [253, 253]);
});

test('a deleted key can be restored or created again, whoever has deleted it', async (t) => {
  await using browser = Browser.start();
  if (browser === undefined) return t.skip(NO_BROWSER);
  await using cluster = await TestCluster.start(1);
  await using kv = await connect(cluster.endpoints);
  await using client = createClient({ endpoints: cluster.endpoints });
  await kv.set('lost', 'long ago');
  await kv.delete('lost');
  await kv.set('token', 'abc', { ttl: '1h' });
  await client.compact((await client.put('color', 'blue')).header?.revision ?? 0);
  await kv.delete('token');

  const page = await browser.open(`http://${cluster.endpoint(0)}/#keys/?lost`);
  await page.waitForText(/This key does not exist\./);
  await visit(page, 'token');
  await press(page, 'Restore');
  await press(page, 'Restore without expiry');
  await page.waitForText(/Restored\./);
  assert.equal(await kv.get('token'), 'abc');

  await visit(page, 'color');
  for (const label of ['Delete', 'Delete the key']) await press(page, label);
  await page.waitForText(/This key has been deleted[^]*blue/);
  await checkBothWidths(page, 'deleted');
  await press(page, 'New key');
  await typeInto(page, '[name=key]', 'color');
  await typeInto(page, 'textarea', 'green');
  await press(page, 'Save');
  assert.doesNotMatch(await page.waitForText(/green[^]*History/), /deleted|does not exist/);

  // The history goes on behind each deletion, however long ago that was.
  await kv.delete('color');
  for (let i = 0; i < 20; i++) await kv.set('other', '');
  await kv.set('color', 'red');
  await visit(page, 'other');
  await visit(page, 'color');
  await press(page, 'Show previous versions');
  await page.waitForText(
    /red[^]*History[^]*deleted at revision \d+ green[^]*deleted at revision \d+ blue[^]*removed by history compaction/,
  );
  await checkBothWidths(page, 'history-deleted');
});

test('a folder and a search stay current, whoever changes the keys', async (t) => {
  await using browser = Browser.start();
  if (browser === undefined) return t.skip(NO_BROWSER);
  await using cluster = await TestCluster.start(1);
  await using kv = await connect(cluster.endpoints);
  for (const key of ['app/a', 'app/b', 'app/sub/1']) await kv.set(key, 'tea');

  const page = await browser.open(`http://${cluster.endpoint(0)}/#keys/app/`);
  const listShows = (pattern: RegExp): Promise<void> => page.waitFor(`${pattern}.test(document.querySelector('.keys-list')?.innerText)`);
  await listShows(/^▸ sub\/\s+1\s+a\s+b\s*$/);
  await Promise.all([kv.delete('app/a'), kv.set('app/c', 'tea'), kv.set('app/sub/2', 'milk')]);
  await listShows(/^▸ sub\/\s+2\s+b\s+c\s*$/);

  await typeInto(page, '[type=search]', 'tea\n');
  await listShows(/^3 matches/);
  for (const label of ['app/b', 'Delete', 'Delete the key']) await press(page, label);
  await listShows(/^2 matches.*\s+app\/c\s+app\/sub\/1\s*$/);
  await kv.set('app/d', 'green tea');
  await listShows(/^3 matches[^]*app\/d/);
});

test('a question takes the caret out of a large draft, and a draft that is too large is refused with the way on', async (t) => {
  await using browser = Browser.start();
  if (browser === undefined) return t.skip(NO_BROWSER);
  await using cluster = await TestCluster.start(1);
  const page = await browser.open(`http://${cluster.endpoint(0)}/#keys/`);
  await press(page, 'New key');
  await typeInto(page, '[name=key]', 'large');
  const fill = (bytes: number): Promise<unknown> =>
    page.evaluate(`{
      const area = document.querySelector('textarea');
      area.value = 'x'.repeat(99).concat('\\n').repeat(${bytes / 100});
      area.dispatchEvent(new Event('input', { bubbles: true }));
    }`);
  await typeInto(page, 'textarea', 'x');
  await fill(1_000_000);
  await press(page, 'Discard');
  await page.waitForText(/Discard your draft/);
  // A caret that is left in the draft costs a quarter of a core.
  assert.equal(await page.evaluate('getSelection().rangeCount'), 0);
  await press(page, 'Cancel');

  // The server checks a command, a gRPC message and an HTTP body, each against a higher limit.
  for (const bytes of [1_600_000, 2_200_000, 3_300_000]) {
    await fill(bytes);
    await press(page, 'Save');
    await settle(page);
    assert.match(
      await page.evaluate(`document.querySelector('.new-key [role=alert]').innerText`),
      /^This is larger .* --max-request-bytes/,
    );
  }
});

test('a draft outlives another key, a deletion and a session, and the next user sees neither it nor the queues', async (t) => {
  await using browser = Browser.start();
  if (browser === undefined) return t.skip(NO_BROWSER);
  await using cluster = await TestCluster.start(1, ['--bcrypt-cost=4']);
  const { endpoints } = cluster;
  await using auth = createAuthClient({ endpoints });
  for (const name of ['root', 'ada', 'bob']) {
    await auth.addUser(name, name);
    await auth.addRole(name);
    await auth.grantRole(name, name);
  }
  await auth.grant('ada', 'readwrite', 'ada/', { prefix: true });
  for (const role of ['ada', 'bob']) await auth.grant(role, 'readwrite', 'notes/', { prefix: true });
  await auth.enable();
  const login = { endpoints, username: 'root', password: 'root' };
  await using rootClient = createClient(login);
  await using root = createAuthClient(login);
  await using kv = await connect(rootClient);
  for (const name of ['a', 'b']) await kv.set(`notes/${name}`, `note ${name}`);
  await kv.queue('ada/payroll', text).send('May');

  const page = await browser.open(`http://${cluster.endpoint(0)}/#queues`);
  await signIn(page, 'ada', 'wrong');
  await page.waitForText(/The user name or the password is wrong\./);
  await signIn(page, 'ada', 'ada');
  await page.waitForText(/ada\/payroll/);
  await visit(page, 'notes/a');
  await press(page, 'Edit');
  await typeInto(page, 'textarea', ', edited');
  await press(page, 'b');
  await page.waitForText(/Unsaved drafts:\s+notes\/a/);
  assert.equal(await page.evaluate(`dispatchEvent(new Event('beforeunload', { cancelable: true }))`), false);
  await kv.delete('notes/a');

  await root.changePassword('ada', 'ada');
  await signIn(page, 'bob', 'bob');
  assert.doesNotMatch(await page.waitForText(/note b/), /drafts/);
  await page.evaluate('location.hash = "#queues"');
  assert.doesNotMatch(await page.waitForText(/No queues found|\d queue/), /payroll/);
  await root.changePassword('bob', 'bob');
  await signIn(page, 'ada', 'ada');
  await page.waitForText(/ada\/payroll/);

  await visit(page, 'notes/a');
  await page.waitFor(`document.querySelector('textarea')?.value === 'note a, edited'`);
  await press(page, 'Save');
  await page.waitForText(/This key was deleted while you were editing it\. Nothing was saved\./);
  await press(page, 'Save');
  await page.waitForText(/Saved\./);
  assert.equal(await kv.get('notes/a'), 'note a, edited');
});
