// Tests the dashboard's buttons in Chromium, with the mouse. Set DISTROKV_PICTURES=DIR to save screenshots in DIR.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createClient } from '@distrokv/client';
import { PermanentError, connect, text } from '@distrokv/kv';
import { Browser, type Page } from '../support/browser.ts';
import { STEADY_LEADER, TestCluster, freePorts } from '../support/cluster.ts';
import { BUTTONS, type Point, checkBothWidths, press, pressTwice, saveScreenshot, settle, typeInto } from '../support/dashboard.ts';
import { waitUntil } from '../support/wait.ts';

const NO_BROWSER = 'install Chromium (Debian package chromium)';
const CHANGE = /\/(kv\/(put|deleterange)|member\/(add|remove|promote)|transfer-leadership|dashboard\/write)$/;

/** Asserts that a question is open, and that the pointer is not over it. */
async function assertAsksAwayFrom(page: Page, { y }: Point): Promise<void> {
  const [top, bottom] = await page.evaluate<[number, number]>(
    `(({ top, bottom }) => [top, bottom])(document.querySelector('dialog').getBoundingClientRect())`,
  );
  assert.ok(y < top || y > bottom, `${y} is between ${top} and ${bottom}`);
  assert.equal(await page.evaluate('document.activeElement.textContent'), 'Cancel');
}

test('no button of any page acts twice, or destroys something, on a double click', async (t) => {
  await using browser = Browser.start();
  if (browser === undefined) return t.skip(NO_BROWSER);
  await using cluster = await TestCluster.start(1);
  await using kv = await connect(cluster.endpoints);
  await using client = createClient({ endpoints: cluster.endpoints });
  for (const value of ['red', 'blue']) await kv.set('app/color', value);
  const mails = kv.queue('mails', text);
  {
    await using _worker = mails.work(() => Promise.reject(new PermanentError('no mailbox')));
    for (const value of ['a', 'b', 'c']) await mails.wait(await mails.send(value));
  }
  await mails.send('later', { delay: '1h' });
  await browser.send('Browser.setDownloadBehavior', { behavior: 'deny', eventsEnabled: false });
  const revision = async (): Promise<number> => (await client.get('x')).header?.revision ?? 0;

  const page = await browser.open(`http://${cluster.endpoint(0)}/`);
  const views = {
    'keys/app/?app/color': /blue/,
    'queues/mails': /no mailbox[^]*Delayed jobs[^]*Next attempt/,
    queues: /mails/,
    live: /No changes yet/,
    usage: /Largest folders/,
    storage: /Memtables/,
    'one-write': /Send test write/,
    cluster: /healthy/,
  };
  /** These only leave the view. */
  const pressed = new Set(['All keys', 'app/']);
  const [asking, writing]: [string[], string[]] = [[], []];
  for (const [fragment, shown] of Object.entries(views)) {
    await page.evaluate(`location.hash = "#${fragment}"`);
    await page.waitForText(shown);
    for (;;) {
      await page.evaluate(`document.querySelector('.folder-menu')?.setAttribute('open', '')`);
      await settle(page);
      const label = (await page.evaluate<string[]>(`${BUTTONS}.map((each) => each.textContent)`)).findLast((each) => !pressed.has(each));
      if (label === undefined) break;
      pressed.add(label);
      const [before, sent] = [await revision(), page.requests.length];
      const point = await pressTwice(page, label);
      const changes = Math.max((await revision()) - before, page.requests.slice(sent).filter((url) => CHANGE.test(url)).length);
      assert.ok(changes <= 1, `${label} has made ${changes} changes`);
      if (changes > 0) writing.push(label);
      if (await page.evaluate(`document.querySelector('dialog') === null`)) continue;
      asking.push(label);
      await assertAsksAwayFrom(page, point);
      await press(page, 'Cancel');
    }
  }
  t.diagnostic(`${[...pressed].join(', ')}; asking: ${asking.join(', ')}; writing: ${writing.join(', ')}`);
  for (const label of ['Delete', 'Delete folder', 'Restore this version', 'Cancel job', 'Retry', 'Retry all', 'Run now', 'Remove'])
    assert.ok(asking.includes(label), label);
  // Only a change that can be undone, or that leaves nothing behind, needs no question.
  assert.deepEqual(
    writing.filter((label) => !['Save', 'Pause', 'Resume', 'Send test write'].includes(label)),
    [],
  );
  const { waiting, delayed, dead } = await mails.counts();
  assert.deepEqual([await kv.get('app/color'), waiting, delayed, dead], ['blue', 0, 1, 3]);
});

test('members are changed only after a question, and a save without a quorum says what is known', async (t) => {
  await using browser = Browser.start();
  if (browser === undefined) return t.skip(NO_BROWSER);
  await using cluster = await TestCluster.start(3, STEADY_LEADER);
  {
    await using kv = await connect(cluster.endpoints);
    await kv.set('color', 'blue');
  }
  const page = await browser.open(`http://${cluster.endpoint(0)}/`);
  const leader = Number(/n(\d) is the leader/.exec(await page.waitForText(/The cluster is healthy/))?.[1]) - 1;
  const follower = (leader + 1) % 3;
  const row = (n: number): string => `.members li:nth-child(${n + 1})`;

  await page.navigate(`http://${cluster.endpoint(follower)}/`);
  await press(page, 'Manage members');
  await press(page, 'Make leader', row(follower));
  await page.waitForText(new RegExp(`the dashboard of n${leader + 1}, or run distrokv move-leader [0-9a-f]+ --endpoints`));
  await checkBothWidths(page, 'members');
  await page.load(() => page.evaluate(`document.querySelector('.members .outcome a').click()`));
  await press(page, 'Manage members');
  await pressTwice(page, 'Make leader', row(follower));
  await page.waitForText(new RegExp(`n${follower + 1} is now the leader`));

  await typeInto(page, '[name=url]', `${cluster.peerUrl(0)}\n`);
  assert.doesNotMatch(await page.waitForText(/already has that peer URL|Too few members/), /etcdserver/);
  for (const width of [1280, 390]) {
    await page.emulate({ width, height: 760 });
    // The page learns its new size a moment later, and places the question by it.
    await page.waitFor(`innerWidth === ${width} && innerHeight === 760`);
    await settle(page);
    await assertAsksAwayFrom(page, await pressTwice(page, 'Remove', row(follower)));
    await saveScreenshot(page, `members-question-${width}`);
    await page.pressEnter();
    await page.waitFor(`document.querySelector('dialog') === null && document.activeElement.textContent === 'Remove'`);
  }
  assert.equal(page.requests.filter((url) => url.endsWith('member/remove')).length, 0);
  await page.emulate({});

  await page.evaluate('location.hash = "#keys/?color"');
  await press(page, 'Edit');
  await typeInto(page, 'textarea', 'ish');
  for (const other of cluster.members.filter((each) => each !== leader)) await cluster.kill(other);
  await press(page, 'Save');
  await page.waitForText(/Waiting for the store…/);
  assert.doesNotMatch(await page.waitForText(/The change may or may not have been applied\./), /etcdserver/);
  await cluster.startAll();
  await press(page, 'Save');
  await page.waitForText(/Saved\.[^]*blueish/);

  await page.evaluate('location.hash = "#cluster"');
  await press(page, 'Manage members');
  // A member is removed only once the others have been connected for a while.
  await waitUntil('the member is removed', async () => {
    await press(page, 'Remove', row(follower));
    await press(page, `Remove n${follower + 1} permanently`);
    await settle(page);
    return page.evaluate<boolean>(`document.body.innerText.includes('was removed from the cluster')`);
  });
});

test('a learner is promoted only after a question', async (t) => {
  await using browser = Browser.start();
  if (browser === undefined) return t.skip(NO_BROWSER);
  await using cluster = await TestCluster.start(1);
  const page = await browser.open(`http://${cluster.endpoint(0)}/`);
  await press(page, 'Manage members');
  await typeInto(page, '[name=url]', `http://127.0.0.1:${(await freePorts(1))[0]}\n`);
  await press(page, 'Promote to voter');
  await page.waitForText(/A voter cannot become a learner again/);
  assert.equal(page.requests.filter((url) => url.endsWith('member/promote')).length, 0);
  await page.clickOn('dialog .danger');
  await page.waitForText(/The learner has not caught up/);
});
