// Tests the dashboard in Chromium as a tenant, and then as root. Set DISTROKV_PICTURES=DIR to save screenshots in DIR.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { createAuthClient, createClient, keyspb } from '@distrokv/client';
import { Browser, type Page } from '../support/browser.ts';
import { Distrokv, TestCluster } from '../support/cluster.ts';
import { clickButton, saveScreenshot, signIn } from '../support/dashboard.ts';
import { HANG_MS } from '../support/wait.ts';

const PASSWORD = 'correct horse';
const HOUR_MS = 3_600_000;

/** Returns the text of the file, and suppresses its download. */
async function exportAs(page: Page, format: string): Promise<string> {
  await page.evaluate(`{
    window.exported = undefined;
    URL.createObjectURL = (blob) => ((window.exported = blob), 'javascript:void 0');
    document.querySelector('.folder-menu').open = true;
  }`);
  await clickButton(page, `Export as ${format}`);
  await page.waitFor('window.exported !== undefined');
  return page.evaluate('window.exported.text()');
}

test('a tenant lands on its keys and limits, exports TTLs, finds its locks and signs out', { timeout: HANG_MS }, async (t) => {
  await using browser = Browser.start();
  if (browser === undefined) return t.skip('install Chromium (Debian package chromium)');
  await using cluster = await TestCluster.start(1, ['--bcrypt-cost=4']);
  const { endpoints } = cluster;
  await using auth = createAuthClient({ endpoints });
  for (const name of ['root', 'shop']) {
    await auth.addUser(name, PASSWORD);
    await auth.addRole(name);
    await auth.grantRole(name, name);
  }
  await auth.grant('shop', 'readwrite', 'shop/', { prefix: true });
  await auth.enable();
  await using root = createClient({ endpoints, username: 'root', password: PASSWORD });
  const put = (key: string, expiry: object = {}): keyspb.KeyChange => keyspb.KeyChange.create({ key: Buffer.from(key), ...expiry });
  for (const folder of ['a', 'b']) await root.write({ changes: Array.from({ length: 3000 }, (_, i) => put(`shop/${folder}/${i}`)) });
  const expiresAtMs = Date.now() + 3 * HOUR_MS;
  await root.write({ changes: [put('shop/s/ttl', { ttlMs: HOUR_MS }), put('shop/s/until', { expiresAtMs }), put('shop/s/plain')] });
  await root.put('shop/s/leased', '', { lease: (await root.leaseGrant(7200)).id });
  await root.put('bank/1', 'x');
  await root.setQuota('bank/', { maxKeys: 1 });
  await root.setQuota('shop/', { maxBytes: 256 * 2 ** 20 });
  await root.setRateLimit('shop', { requestsPerSecond: 500 });
  await using _lock = await root.lock('shop/z-report');

  const page = await browser.open(`http://${cluster.endpoint(0)}/`);
  await signIn(page, 'shop', PASSWORD);
  const landing =
    /Keys\s+Live\s+Queues\s+Usage\s+Cluster\s+connected to \S+\s+shop\s+Sign out[^]*of 256 MiB[^]*500 requests per second[^]*z-report/;
  await page.waitForText(landing);
  assert.equal(await page.evaluate('location.hash'), '#keys/shop/');
  await saveScreenshot(page, 'tenant-keys');
  await page.load(() => page.evaluate('location.reload()'));
  await page.waitForText(landing);
  assert.ok(!(await page.evaluate<string>('JSON.stringify([sessionStorage, localStorage, document.cookie])')).includes(PASSWORD));

  await page.evaluate('location.hash = "#keys/shop/s/"');
  await page.waitForText(/leased/);
  const files = { csv: await exportAs(page, 'CSV'), json: await exportAs(page, 'JSON') };
  for (const [extension, text] of Object.entries(files)) {
    const file = join(cluster.directory, `export.${extension}`);
    writeFileSync(file, text.replaceAll('shop/s/', `shop/${extension}/`));
    const importer = new Distrokv(['import', file, `--endpoints=${cluster.endpoint(0)}`, `--user=shop:${PASSWORD}`]);
    assert.equal((await importer.exited).code, 0, importer.stderr);
    const { expiries } = await root.expiries(['plain', 'ttl', 'leased', 'until'].map((name) => `shop/${extension}/${name}`));
    const hours = expiries.map(({ remainingMs }) => Math.round(remainingMs / HOUR_MS));
    assert.deepEqual([hours, expiries[3]?.expiresAtMs], [[0, 1, 2, 3], expiresAtMs]);
  }

  const visits = { live: /under shop\/[^]*shop\/z-report\s+held by lease/, queues: /No queues found/, usage: /Quotas/, cluster: /healthy/ };
  for (const [name, shown] of Object.entries(visits)) {
    await page.evaluate(`location.hash = "#${name}"`);
    assert.doesNotMatch(await page.waitForText(shown), /permission|bank|Manage members/);
    await saveScreenshot(page, `tenant-${name}`);
  }
  await page.evaluate('location.hash = "#storage"');
  await page.waitFor('location.hash === "#keys/shop/"');

  await page.load(() => clickButton(page, 'Sign out'));
  await signIn(page, 'root', PASSWORD);
  await page.waitForText(/Storage[^]*root\s+Sign out[^]*Manage members[^]*Full or nearly full quotas[^]*bank\/\s+1 of 1 keys\s+100 %/);
  await saveScreenshot(page, 'root-cluster');
});
