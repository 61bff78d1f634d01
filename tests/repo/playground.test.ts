// End-to-end tests of the playground, whose members run in a tab of a real browser.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { type TestContext, test } from 'node:test';
import { BROWSER_FEATURES, drawPlan, preloadServer, recordingFileOf, runPlan } from '@distrokv/sim';
import { Browser } from '../support/browser.ts';
import { saveScreenshot } from '../support/dashboard.ts';

const main = join(import.meta.dirname, '../../../scripts/playground/main.mjs');

/** Serves the playground until the test ends, and returns its URL. */
async function serve(t: TestContext, ...flags: string[]): Promise<string> {
  const server = spawn(process.execPath, [main, '--port', '0', ...flags], { stdio: ['ignore', 'pipe', 'inherit'] });
  t.after(() => server.kill());
  const [line] = (await once(createInterface(server.stdout), 'line')) as [string];
  return /http:\S+/.exec(line)?.[0] ?? line;
}

test('three members elect a leader in the browser, and the user can kill it', async (t) => {
  await using browser = Browser.start();
  if (browser === undefined) return t.skip('install Chromium (Debian package chromium)');
  const page = await browser.open(`${await serve(t)}#election`, { width: 390 });
  await page.waitForText(/n3 is the leader\. The cluster is healthy\./);
  // On a phone, the logs stand below the timeline, so each needs its member's name.
  assert.deepEqual(await page.evaluate(`[...document.querySelectorAll('.logs strong')].map((name) => name.innerText)`), ['n1', 'n2', 'n3']);
  assert.equal(await page.evaluate('document.documentElement.scrollWidth'), 390, 'the page fits the screen');
  for (const key of ['3', 'k']) await page.evaluate(`dispatchEvent(new KeyboardEvent('keydown', { key: '${key}' }))`);
  const text = await page.waitForText(/No leader yet\./);
  assert.match(text, /kill n3 for the rest of the run/);
  assert.match(text, /No violations/);
});

test('on a laptop, the tallest lesson shows its election message by message, with the fault buttons in view', async (t) => {
  await using browser = Browser.start();
  if (browser === undefined) return t.skip('install Chromium (Debian package chromium)');
  const page = await browser.open(`${await serve(t)}#partition`, { width: 1366, height: 768 });
  await page.waitForText(/n4 is elected/);
  await page.evaluate(`document.querySelectorAll('.close-ups button')[1].click()`);
  assert.match(await page.waitForText(/n4 is the leader/), /pre-vote\?\s+yes[^]*\svote\?\s+yes[^]*append/);
  const boxOf = (selector: string): Promise<{ bottom: number; width: number }> =>
    page.evaluate(`document.querySelector('${selector}').getBoundingClientRect().toJSON()`);
  for (const part of ['.faults', '.cluster']) assert.ok((await boxOf(part)).bottom <= 768, `${part} is above the fold`);
  assert.ok((await boxOf('.time [stroke-dasharray="9 5"]')).width > 300, 'the votes are spread out');
  assert.ok(await page.evaluate(`[...document.querySelectorAll('.time text')].some((text) => text.textContent === 'partition')`));
});

test('on a phone, a fault shows while the run is paused, with its button and the picture in view together', async (t) => {
  await using browser = Browser.start();
  if (browser === undefined) return t.skip('install Chromium (Debian package chromium)');
  const page = await browser.open(`${await serve(t)}#election`, { width: 390, height: 844 });
  await page.waitFor(`/healthy/.test(document.body.innerText) && document.querySelector('.play').innerText === 'Play'`);
  await page.clickOn('[aria-label="Previous event"]');
  for (const [member, status] of [/Writes continue[^]*n1 is down/, /cannot commit new writes[^]*n1 and n2 are down/].entries()) {
    await page.clickOn(`.member:nth-child(${member + 1})`);
    await page.waitFor(`document.querySelector('.faults strong').innerText === 'n${member + 1}'`);
    await page.clickOn('.faults button');
    await page.waitForText(status);
  }
  assert.equal(await page.evaluate(`document.querySelector('.play').innerText`), 'Play');
  const [state, picture, dock] = await page.evaluate<{ top: number; bottom: number }[]>(
    `['.state', '.time', '.dock'].map((part) => document.querySelector(part).getBoundingClientRect().toJSON())`,
  );
  assert.ok(state && picture && dock && state.top >= 0 && picture.bottom <= dock.top && dock.bottom <= 844);

  // On a shorter screen, the picture passes behind the buttons.
  await page.emulate({ width: 390, height: 600 });
  await page.clickOn('.play');
  await page.waitForText(/No leader. Writes are blocked/);
});

test('the status is true after every fault, also while a message is open, and Restart drops the faults', async (t) => {
  await using browser = Browser.start();
  if (browser === undefined) return t.skip('install Chromium (Debian package chromium)');
  const page = await browser.open(`${await serve(t)}#election`);
  const status = `document.querySelector('.state').innerText`;
  const showElection = async (): Promise<void> => {
    await page.clickOn('.close-ups button');
    await page.waitFor(`/healthy/.test(${status})`);
    await page.clickOn('[aria-label="Previous event"]');
  };
  await showElection();
  await page.clickOn('.member:nth-child(3)');
  await page.waitFor(`document.querySelector('.faults strong').innerText === 'n3'`);
  const [x, y] = await page.evaluate<[number, number]>(`{
    const votes = document.querySelector('.time [stroke-dasharray="9 5"]');
    const { x, y } = DOMPoint.fromPoint(votes.getPointAtLength(30)).matrixTransform(votes.getScreenCTM());
    [x, y];
  }`);
  await page.clickAt(x, y);
  await page.waitForText(/Drop message/);
  await page.clickOn('.links ::-p-text(Delay)');
  await page.waitFor(`/Writes continue.*a delayed link/.test(${status})`);
  await saveScreenshot(page, 'playground-message');

  // The worker repeats the run for a fault in the past, which takes longer than a frame.
  await page.clickOn('[aria-label="Next event"]');
  await page.clickOn('[aria-label="Previous event"]');
  const afterKill = await page.evaluate<string>(`new Promise((resolve) => {
    document.querySelector('.faults button').click();
    requestAnimationFrame(() => resolve(${status}));
  })`);
  assert.doesNotMatch(afterKill, /is the leader/);
  assert.match(await page.waitForText(/n3 is down/), /Drop message/);

  await page.clickOn('::-p-text(Restart)');
  await showElection();
  assert.doesNotMatch(await page.waitForText(/n3 is the leader/), /kill n3|Drop message/);

  await page.evaluate(`location.hash = 'memtable'`);
  await page.clickOn('.close-ups ::-p-text(n1 replays its log)');
  await page.waitFor(`document.querySelector('.clock').innerText === '2.800 s' && !/Simulating/.test(${status})`);
  await page.clickOn('::-p-text(Wipe disk)');
  await page.waitFor(`/All data is lost/.test(${status})`);
  await page.evaluate(`{
    const speed = document.querySelector('[type=range]');
    speed.value = 0;
    speed.dispatchEvent(new Event('input'));
  }`);
  // By then, the member has started again on its empty disk.
  await page.waitFor(`parseFloat(document.querySelector('.clock').innerText) > 4`);
  assert.match(await page.evaluate(status), /^All data is lost.*n1 has an empty disk/);
});

test('“Copy link” leads to the run with the faults of the user, and reports a clipboard that is denied', async (t) => {
  await using browser = Browser.start();
  if (browser === undefined) return t.skip('install Chromium (Debian package chromium)');
  await browser.send('Browser.grantPermissions', { permissions: [] });
  const page = await browser.open(`${await serve(t)}#partition`);
  await page.waitFor(`/cannot commit new/.test(document.body.innerText) && document.querySelector('.play').innerText === 'Play'`);
  await page.clickOn('.copy');
  assert.doesNotMatch(await page.waitForText(/did not allow copying/), /Copied/);
  assert.equal(await page.evaluate('location.hash'), '#partition');

  // The kill comes before the lesson's only fault, and so replaces it.
  await page.clickOn('::-p-text(Restart)');
  await page.clickOn('.faults button');
  await page.waitForText(/n1 is down/);
  await browser.send('Browser.grantPermissions', { permissions: ['clipboardReadWrite', 'clipboardSanitizedWrite'] });
  await page.clickOn('.copy');
  await page.waitForText(/Copied/);
  const shared = await browser.open(await page.evaluate('navigator.clipboard.readText()'));
  assert.doesNotMatch(await shared.waitForText(/n1 is down/), /cut link/);
});

test('“Follow one write” steps through a put in the browser, and links each step to its source', async (t) => {
  await using browser = Browser.start();
  if (browser === undefined) return t.skip('install Chromium (Debian package chromium)');
  const page = await browser.open(`${await serve(t)}#write/entry`);
  assert.match(await page.waitForText(/Step 2:|stopped with an error/), /Step 2: The put becomes entry/);
  const press = (key: string): Promise<unknown> => page.evaluate(`dispatchEvent(new KeyboardEvent('keydown', { key: '${key}' }))`);
  await press('ArrowLeft');
  assert.match(await page.waitForText(/Step 1:/), /68 65 6c 6c 6f\svalue “hello”/);

  const steps = await page.evaluate<number>(`document.querySelectorAll('nav li').length`);
  for (let step = 1; step <= steps; step++) {
    assert.match(await page.waitForText(new RegExp(`Step ${step}:`)), /packages\/\S+\.ts:\d+/);
    assert.ok(await page.evaluate(`fetch(document.querySelector('.source a').href).then(({ ok }) => ok)`), `the link of step ${step}`);
    assert.ok(await page.evaluate(`document.querySelector('.source pre .keyword') !== null`), `the highlighting of step ${step}`);
    await press('ArrowRight');
  }
  assert.match(await page.waitForText(/A later merge drops it/), /required revision has been compacted/);
  assert.equal(await page.evaluate('location.hash'), '#write/drop');

  // The other lessons still work after the tour.
  await page.evaluate(`location.hash = 'election'`);
  await page.waitForText(/No violations/);
  // The tour is the landing page.
  await page.evaluate(`location.hash = ''`);
  await page.waitFor(`document.querySelector('select').value === 'write'`);
});

test('a plan with every feature that a browser can run has the same trace there as in Node.js', async (t) => {
  await using browser = Browser.start();
  if (browser === undefined) return t.skip('install Chromium (Debian package chromium)');
  await preloadServer();
  const plan = drawPlan(1, 4000, undefined, BROWSER_FEATURES);
  const { hash, answered, violation } = await runPlan(plan);
  assert.equal(violation, undefined);
  const directory = mkdtempSync(join(tmpdir(), 'distrokv-playground-'));
  t.after(() => rmSync(directory, { recursive: true }));
  const file = join(directory, 'film.json');
  writeFileSync(file, JSON.stringify(await recordingFileOf(plan, hash)));
  const page = await browser.open(await serve(t, '--film', file));
  // The page reports a different hash as a violation.
  const text = await page.waitForText(/No violations|Violation found|stopped with an error/);
  assert.match(text, new RegExp(`No violations: ${answered} responses checked`));
});
