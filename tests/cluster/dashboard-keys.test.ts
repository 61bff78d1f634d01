// Tests the dashboard's Keys page in Chromium: folders and their counts, search, key history, and edits that detect
// conflicting writes. Set DISTROKV_PICTURES=DIR to save screenshots in DIR.
import assert from 'node:assert/strict';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { test } from 'node:test';
import { connect, type Store } from '@distrokv/kv';
import { Browser, type Page } from '../support/browser.ts';
import { TestCluster } from '../support/cluster.ts';
import { clickButton, press, saveScreenshot, typeInto } from '../support/dashboard.ts';
import { waitUntil } from '../support/wait.ts';

const unusualNames = ['__proto__', 'constructor', '<img src onerror=alert(1)>', 'line\nbreak', 'right\u202eleft'];
const LARGE = '<b>x</b>'.repeat(1 << 17);

/**
 * Asserts that the Live and Keys pages render keys and values as text, even if they contain markup or control
 * characters.
 */
async function assertRenderedAsText(page: Page, kv: Store): Promise<void> {
  const visible = (text: string): string => text.replace('\n', '\\n').replace('\u202e', '\\u202e');
  const waitForLiteral = (text: string): Promise<void> => page.waitFor(`document.body.innerText.includes(${JSON.stringify(text)})`);
  await page.evaluate('location.hash = "#live"');
  await page.waitForText(/No changes yet/);
  for (const name of unusualNames) await kv.set(`odd/${name}`, `${name} <i>`);
  await kv.set('odd/large', LARGE);
  for (const name of unusualNames) {
    await waitForLiteral(`odd/${visible(name)}`);
    await waitForLiteral(`${visible(name)} <i>`);
  }
  await page.waitForText(/odd\/large\s+<b>x<\/b><b>.*…/);
  await page.evaluate('location.hash = "#keys"');
  await clickButton(page, 'odd/');
  for (const name of unusualNames) {
    await clickButton(page, visible(name));
    await page.waitFor(`document.querySelector('pre')?.textContent === ${JSON.stringify(`${name.replace('\u202e', '\\u202e')} <i>`)}`);
  }
  await clickButton(page, 'large');
  await page.waitForText(/<b>x<\/b><b>[^]*Only the first 128 KiB of 1(\.0)? MiB/);
  assert.equal(await page.evaluate('document.querySelectorAll("main b, main i:not(.figure i), main img").length'), 0);
}

/**
 * Enables authentication, then asserts that only `root` may list watchers, that a user without permission sees no keys,
 * and that a key's history names its authors.
 */
async function assertKeysRequirePermission(page: Page, url: string): Promise<void> {
  const call = async (method: string, request: object = {}): Promise<{ token?: string }> => {
    const response = await fetch(`${url}/v3/auth/${method}`, { method: 'POST', body: JSON.stringify(request) });
    assert.equal(response.status, 200, method);
    return (await response.json()) as { token?: string };
  };
  for (const name of ['root', 'ada']) await call('user/add', { name, password: name });
  await call('user/grant', { user: 'root', role: 'root' });
  const perm = { permType: 'READ', key: btoa('none/'), range_end: btoa('none0') };
  await call('role/add', { name: 'guest' });
  await call('role/grant', { name: 'guest', perm });
  await call('user/grant', { user: 'ada', role: 'guest' });
  await page.evaluate('location.hash = "#keys"');
  await call('enable');
  const statusFor = async (authorization?: string): Promise<number> =>
    (await fetch(`${url}/dashboard/watchers`, { headers: authorization === undefined ? {} : { authorization } })).status;
  const tokenOf = async (name: string): Promise<string | undefined> => (await call('authenticate', { name, password: name })).token;
  assert.deepEqual([await statusFor(), await statusFor(await tokenOf('ada')), await statusFor(await tokenOf('root'))], [401, 403, 200]);
  await page.waitForText(/Sign in required/);
  await page.waitFor(`document.activeElement.name === 'name'`);
  await page.evaluate(`{
    const { elements } = document.querySelector('.sign-in');
    for (const name of ['name', 'password']) elements[name].value = 'ada';
    document.querySelector('.sign-in').requestSubmit();
  }`);
  await page.waitForText(/There are no keys that you have permission to read\./);

  const post = async (method: string, request: object, user: string): Promise<Response> =>
    fetch(`${url}/v3/${method}`, {
      method: 'POST',
      body: JSON.stringify(request),
      headers: { authorization: (await tokenOf(user)) ?? '' },
    });
  const odd = '<b>eve\u202e';
  await post('auth/user/add', { name: odd, password: odd }, 'root');
  await post('auth/user/grant', { user: odd, role: 'root' }, 'root');
  for (const [i, user] of ['root', odd, 'root'].entries()) await post('kv/put', { key: btoa('none/rate'), value: btoa(`rate ${i}`) }, user);
  assert.equal((await post('browse/author', { key: btoa('hello') }, 'ada')).status, 403);
  await page.evaluate('location.hash = "#keys/none/"');
  await clickButton(page, 'rate');
  await clickButton(page, 'Show previous versions');
  await page.waitForText(/rate 2[^]* by root[^]*History[^]* by <b>eve\\u202e\s+rate 1[^]* by root\s+rate 0/);
  await saveScreenshot(page, 'keys-authors');
}

test('the Keys page browses, searches and edits keys, shows their history, and detects conflicting writes', async (t) => {
  await using browser = Browser.start();
  if (browser === undefined) return t.skip('install Chromium (Debian package chromium)');
  await using cluster = await TestCluster.start(1, ['--bcrypt-cost=4']);
  await using kv = await connect(cluster.endpoints);
  await kv.set('hello', 'world');
  for (let visits = 5; visits < 8; visits++) await kv.set('users/ada', JSON.stringify({ name: 'Ada', visits }), { ttl: '5h' });
  await kv.set('users/<b>bob\u202e', '<img src=x onerror=alert(1)>');
  await kv.set('config/color', 'blue');

  const page = await browser.open(`http://${cluster.endpoint(0)}/#keys`);
  await page.waitForText(/config\/\s+1\s+▸ users\/\s+2\s+hello/);
  await clickButton(page, 'users/');
  await page.waitForText(/<b>bob\\u202e/);
  await clickButton(page, 'ada');
  await page.waitForText(/"visits": 7/);
  await page.waitForText(/expires in [45]\b/);
  await clickButton(page, 'Show previous versions');
  await page.waitForText(/"visits":6[^]*"visits":5[^]*the key was created here/);
  await saveScreenshot(page, 'keys');

  await clickButton(page, 'Edit');
  await page.waitFor(`document.activeElement.tagName === 'TEXTAREA'`);
  const type = (text: string): Promise<unknown> =>
    page.evaluate(`{
      const area = document.querySelector('textarea');
      area.value = ${JSON.stringify(text)};
      area.dispatchEvent(new Event('input', { bubbles: true }));
    }`);
  await type('"mine"');
  await kv.set('users/ada', 'theirs');
  await clickButton(page, 'Save');
  await page.waitForText(/Another client modified this key while you were editing it[^]*theirs/);
  assert.equal(await kv.get('users/ada'), 'theirs');
  await saveScreenshot(page, 'keys-conflict');
  await clickButton(page, 'Save');
  await page.waitForText(/Saved\.[^]*mine/);
  assert.equal(await kv.get('users/ada'), '"mine"');

  await clickButton(page, 'Delete');
  await clickButton(page, 'Delete the key');
  await page.waitForText(/Deleted\.\s+This key has been deleted/);
  assert.equal(await kv.get('users/ada'), undefined);
  await clickButton(page, 'New key');
  await typeInto(page, '[name=key]', 'eve');
  await typeInto(page, 'textarea', 'first');
  await press(page, 'Save');
  await page.waitFor(`location.hash.endsWith('eve')`);
  await page.waitForText(/eve[^]*first/);
  assert.equal(await kv.get('users/eve'), 'first');
  await page.evaluate('history.back()');
  await page.waitForText(/This key has been deleted/);
  await kv.delete('users/eve');

  await page.evaluate(`{
    document.querySelector('input[type=search]').value = 'BLUE';
    document.querySelector('form[role=search]').requestSubmit();
  }`);
  await page.waitForText(/No matches in 1 key searched\./);
  // A search belongs to one folder, and navigating back restores it.
  await page.evaluate('location.hash = "#keys/config/"');
  await page.waitForText(/color/);
  await page.evaluate('history.back()');
  await page.waitForText(/No matches in 1 key searched\./);
  await page.waitFor(`document.querySelector('input[type=search]').value === 'BLUE'`);
  await clickButton(page, 'All keys');
  await page.waitForText(/hello/);
  await page.waitFor(`document.querySelector('input[type=search]').value === ''`);

  await Promise.all(Array.from({ length: 101 }, (_, i) => kv.set(`old/${i}`, '=1+1')));
  await clickButton(page, 'config/');
  await clickButton(page, 'All keys');
  await clickButton(page, 'old/');
  const downloads = mkdtempSync(`${tmpdir()}/distrokv-files-`);
  t.after(() => rmSync(downloads, { recursive: true }));
  await browser.send('Browser.setDownloadBehavior', { behavior: 'allow', downloadPath: downloads, eventsEnabled: false });
  await page.evaluate(`document.querySelector('.folder-menu summary').click()`);
  await clickButton(page, 'Export as CSV');
  await page.waitForText(/Exported 101 keys\./);
  await waitUntil('the file is downloaded', () => existsSync(`${downloads}/old.csv`));
  assert.match(readFileSync(`${downloads}/old.csv`, 'utf8'), /^"old\/100","'=1\+1","","","",""\r$/m);
  await clickButton(page, 'Delete folder');
  await page.waitForText(/Delete 101 keys in old\/\?[^]*type old\//);
  await saveScreenshot(page, 'keys-folder');
  await kv.set('old/7', 'new');
  assert.equal(await page.evaluate(`document.querySelector('dialog .danger').disabled`), true);
  await typeInto(page, 'dialog input', 'old/');
  await press(page, 'Delete 101 keys');
  await page.waitForText(/Deleted 100 of 101 keys\. Kept 1 key that was created or modified after the count\./);
  assert.equal(await kv.get('old/7'), 'new');
  await clickButton(page, 'All keys');
  await page.waitForText(/hello/);
  await page.evaluate(`document.querySelector('.bar button').click()`);
  await clickButton(page, 'hello');
  await page.waitForText(/world/);
  await saveScreenshot(page, 'keys-dark');
  await page.emulate({ width: 400 });
  assert.equal(await page.evaluate('document.documentElement.scrollWidth <= innerWidth'), true);
  await saveScreenshot(page, 'keys-narrow');

  await page.emulate({});
  await assertRenderedAsText(page, kv);
  await saveScreenshot(page, 'keys-large');
  await assertKeysRequirePermission(page, `http://${cluster.endpoint(0)}`);
});
