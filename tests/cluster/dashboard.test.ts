// Tests the dashboard in Chromium against three members while they are killed one by one, starting with the leader. Set
// DISTROKV_PICTURES=DIR to save screenshots in DIR.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { connect } from '@distrokv/kv';
import { Browser, type Page } from '../support/browser.ts';
import { TestCluster } from '../support/cluster.ts';

async function saveScreenshot(page: Page, name: string): Promise<void> {
  const directory = process.env['DISTROKV_PICTURES'];
  if (directory !== undefined) writeFileSync(`${directory}/${name}.png`, await page.screenshot());
}

/** Asserts that the Live page shows changes as text, lock waiters and watchers. */
async function assertLivePageUpdates(page: Page, cluster: TestCluster): Promise<void> {
  await page.evaluate('location.hash = "#live"');
  await page.waitForText(/No changes yet/);
  await using kv = await connect(cluster.endpoints);
  await kv.set('users/ada', '<b>7</b>');
  await page.waitForText(/put\s+users\/ada\s+<b>7<\/b>/);
  await kv.delete('users/ada');
  await page.waitForText(/delete\s+users\/ada\s[^]*put\s+users\/ada/);
  const held = await kv.lock('report');
  const next = kv.lock('report');
  next.catch(() => {}); // If a step fails, closing the store must not hide its error.
  await page.waitForText(/report\s+held by lease [0-9a-f]+, 1 waiter/);
  await using firstMember = await connect([cluster.endpoint(0)]);
  await using watch = firstMember.watch({ key: 'users/ada' });
  await watch.ready;
  await page.waitForText(/Watchers on n1, including this page\.[^]*All keys\s+entire keyspace\s+1[^]*users\/ada\s+single key\s+1/);
  await saveScreenshot(page, 'live');
  // At phone width, each value must stay on the same line as its label.
  await page.emulate({ width: 400 });
  await page.waitFor(`[...document.querySelectorAll('.level')].every(({ firstChild, lastChild }) =>
    lastChild.getBoundingClientRect().top < firstChild.getBoundingClientRect().bottom)`);
  await page.emulate({});
  await held.release();
  await (await next).release();
}

test('the dashboard shows the leader, a failover and the loss of quorum', async (t) => {
  await using browser = Browser.start();
  if (browser === undefined) return t.skip('install Chromium (Debian package chromium)');
  await using cluster = await TestCluster.start(3);
  const page = await browser.open(`http://${cluster.endpoint(0)}/`);
  const [, first] = /(n\d) is the leader\. The cluster is healthy\./.exec(await page.waitForText(/The cluster is healthy/)) ?? [];
  assert.equal(await page.evaluate('document.title'), `${first} is the leader. The cluster is healthy. · DistroKV`);
  await saveScreenshot(page, 'well');

  // The diagrams have accessible labels.
  const labels = await page.evaluate<string[]>('[...document.querySelectorAll("svg[role=img]")].map((each) => each.ariaLabel)');
  assert.ok(labels.includes(`${first}, leader, no lag`), labels.join('; '));
  assert.equal(await page.evaluate('document.documentElement.scrollWidth <= innerWidth'), true);

  await assertLivePageUpdates(page, cluster);

  // The Storage page, followed by a traced test write.
  await page.evaluate('location.hash = "#storage"');
  await page.waitForText(
    /\d [GT]iB (free|left in the quota)\.[^]*Live on disk[^]*History on disk[^]*Quota\s+[\d.]+\s*[GT]iB[^]*Memtables\s+recent writes/,
  );
  await saveScreenshot(page, 'storage');
  await page.evaluate('location.hash = "#one-write"');
  await page.evaluate(`[...document.querySelectorAll('button')].find((each) => each.textContent === 'Send test write').click()`);
  await page.waitForText(/Write latency: [^]*(Round trip\s+to the leader and back|Yours took)/);
  await page.evaluate('location.hash = ""');
  await page.waitForText(/The cluster is healthy/);

  // Toggle dark mode, the last control in the top bar, with the keyboard.
  await page.evaluate('document.querySelector(".bar button").focus()');
  await page.pressEnter();
  await page.waitFor('document.documentElement.className === "dark"');

  // Watch the failover from a member that stays up.
  const leader = Number(first?.slice(1)) - 1;
  const other = (leader + 1) % 3;
  await page.navigate(`http://${cluster.endpoint(other)}/`);
  await page.waitForText(/The cluster is healthy/);
  await cluster.kill(leader);
  const text = await page.waitForText(new RegExp(`n\\d is the leader\\. ${first} is unreachable\\.`));
  assert.match(text, /Writes continue, but the cluster cannot tolerate another failure\./);
  assert.match(text, /without a leader/);
  await saveScreenshot(page, 'leader-gone');

  await cluster.kill(3 - leader - other);
  await page.waitForText(/cannot reach a leader\. Its writes are blocked\./);
  await saveScreenshot(page, 'no-majority');
  await cluster.kill(other);
  await page.waitForText(new RegExp(`n${other + 1} is unreachable\\.\\s+This status is .* old`));
  await page.emulate({ width: 400 });
  assert.equal(await page.evaluate('document.documentElement.scrollWidth <= innerWidth'), true);
  await page.waitForText(new RegExp(`disconnected from n${other + 1}`));
  await saveScreenshot(page, 'all-gone');

  await page.evaluate('location.hash = "#keys"');
  const alerts = `[...document.querySelectorAll('[role=alert]')].map((each) => each.textContent).join()`;
  await page.waitFor(`${alerts} === 'n${other + 1} is unreachable.'`);
  await cluster.startAll();
  await page.evaluate(`[...document.querySelectorAll('button')].find((each) => each.textContent === 'Try again').click()`);
  await page.waitForText(/There are no keys yet/);
});
