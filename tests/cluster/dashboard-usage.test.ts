// Tests the dashboard's Usage page in Chromium, and who gets the metrics that name prefixes and users. Set
// DISTROKV_PICTURES=DIR to save screenshots in DIR.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { test } from 'node:test';
import { createClient } from '@distrokv/client';
import { Browser } from '../support/browser.ts';
import { TestCluster } from '../support/cluster.ts';
import { saveScreenshot } from '../support/dashboard.ts';
import { HANG_MS } from '../support/wait.ts';

const MARKUP = '<img src onerror=alert(1)>\u202e';

test('the Usage page shows folders, quotas and traffic as text, and narrows to a folder', { timeout: HANG_MS }, async (t) => {
  await using browser = Browser.start();
  if (browser === undefined) return t.skip('install Chromium (Debian package chromium)');
  await using cluster = await TestCluster.start(1);
  await using client = createClient({ endpoints: cluster.endpoints });
  const fill = (folder: string, keys: number, bytes: number): Promise<unknown> =>
    Promise.all(Array.from({ length: keys }, (_, i) => client.put(`${folder}${i}`, 'x'.repeat(bytes))));
  await Promise.all([
    fill('shop/carts/', 40, 20_000),
    fill('shop/orders/', 20, 5000),
    fill('search/', 10, 30_000),
    fill(`${MARKUP}/`, 1, 9),
  ]);
  await fill('search/', 10, 30_000);
  await client.setQuota('shop/', { maxBytes: 1e6 });
  await client.setQuota('search/', { maxBytes: 5e5, maxKeys: 100 });
  const stop = new AbortController();
  const load = (async () => {
    while (!stop.signal.aborted)
      await Promise.all([client.put('jobs/1', 'x'), client.get('shop/carts/1'), client.get('shop/carts/2'), sleep(50)]);
  })();
  try {
    const page = await browser.open(`http://${cluster.endpoint(0)}/#usage`);
    await page.waitForText(
      /1\.1 MiB in 7\d keys\.[^]*shop\/\s+60 keys, 88\d KiB of live data, 0 B of history\s+88\d KiB\s+search\/\s+10 keys, 293 KiB of live data, 293 KiB of history\s+586 KiB/,
    );
    await page.waitForText(/<img src onerror=alert\(1\)>\\u202e\/[^]*Quotas[^]*shop\/\s+88\d KiB of 977 KiB\s+90 %/);
    await page.waitForText(/Busiest clients[^]*127\.0\.0\.1[^]*Busiest folders[^]*jobs\/\s+[1-9][\d.]* writes\/s/);
    assert.equal(await page.evaluate('document.querySelectorAll("main img").length'), 0);
    await saveScreenshot(page, 'usage');
    await page.evaluate(`document.querySelector('main a[href="#usage/shop/"]').click()`);
    await page.waitForText(/88\d KiB in 60 keys\.[^]*shop\/carts\/\s+40 keys[^]*shop\/orders\/[^]*Busiest folders[^]*shop\/carts\//);
  } finally {
    stop.abort();
    await load;
  }
});
