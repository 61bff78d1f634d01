// Builds the site for a subpath, which fails on a broken link or anchor, and uses it in a real browser.
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import type { Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import { after, before, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { Browser, type Page } from '../support/browser.ts';
import { repository, temporaryDirectory } from '../support/cluster.ts';
import { saveScreenshot } from '../support/dashboard.ts';

const BASE = '/some/path/';
const ADDRESS = 'https://git.example/someone/store';
const main = path.join(repository, 'scripts/site/main.mjs');
const load = <T>(name: string): Promise<T> => import(pathToFileURL(path.join(repository, 'scripts', name)).href) as Promise<T>;
const folder = temporaryDirectory();
const read = (file: string): string => fs.readFileSync(path.join(folder, file), 'utf8');
let server: Server | undefined;
let site: string;

before(async () => {
  execFileSync(process.execPath, [main, '--base', BASE, '--out', folder], {
    stdio: 'pipe',
    env: { ...process.env, DISTROKV_REPOSITORY: ADDRESS },
  });
  const { serveFolder } = await load<{ serveFolder: (folder: string, port: number, base: string) => Promise<Server> }>(
    'playground/serve.mjs',
  );
  server = await serveFolder(folder, 0, BASE);
  site = `http://127.0.0.1:${(server.address() as AddressInfo).port}${BASE}`;
});

after(() => {
  server?.close();
  fs.rmSync(folder, { recursive: true });
});

/** The button works only once Vue has taken over the page. */
const isInteractive = `document.querySelector('#app')?.__vue_app__ !== undefined`;
const click = (page: Page, selector: string) => page.evaluate(`document.querySelector(${JSON.stringify(selector)}).click()`);

test('a reader searches, follows a result and a method, and runs the playground, without a request to another site', async (t) => {
  await using browser = Browser.start();
  if (browser === undefined) return t.skip('install Chromium (Debian package chromium)');
  const page = await browser.open(site);
  await page.waitFor(isInteractive);
  await click(page, '.search-button');
  await page.type('job failed what now');
  await page.waitFor(`document.querySelector('[role=option]')?.href.includes('/failed-jobs.html') === true`);
  await page.pressEnter();
  await page.waitFor(`document.querySelector('h1').innerText.includes('failed jobs') && !document.querySelector('dialog').open`);

  await page.load(() => click(page, 'a.api-link[href$="#work"]'));
  assert.match(await page.evaluate(`document.getElementById(location.hash.slice(1)).innerText`), /^work/);
  await page.load(() => click(page, `#tsd-toolbar-links a[href="${BASE}docs/"]`));

  await page.navigate(`${site}docs/course/04-election.html`);
  await page.waitFor(`${isInteractive} && [...document.images].every((image) => image.naturalWidth > 0)`);
  await page.load(() => click(page, '.vp-doc a[href$="playground/#election"]'));
  await page.waitForText(/n3 is the leader\. The cluster is healthy\./);

  assert.ok(page.requests.includes(`${site}search.json`));
  assert.deepEqual(
    page.requests.filter((url) => !url.startsWith(site) && !url.startsWith('data:') && !url.endsWith('/favicon.ico')),
    [],
  );
});

for (const width of [1280, 390])
  test(`a reader goes from a chapter to the playground and back in the same theme, at a width of ${width}`, async (t) => {
    await using browser = Browser.start();
    if (browser === undefined) return t.skip('install Chromium (Debian package chromium)');
    const page = await browser.open(`${site}docs/course/12-production.html`, { width });
    const scheme = 'getComputedStyle(document.documentElement).colorScheme';
    await page.waitFor(isInteractive);
    if (width === 390) await page.clickOn('.VPNavBarHamburger');
    await page.clickOn(`${width === 390 ? '.VPNavScreen' : '.VPNavBarAppearance'} .VPSwitchAppearance`);
    if (width === 390) await page.clickOn('.VPNavBarHamburger');
    await page.waitFor(`${scheme} === 'dark' && document.querySelector('.VPNavScreen') === null`);

    const link = '.vp-doc a[href$="playground/#partition"]';
    await page.load(() => page.clickOn(link));
    await page.waitForText(/n1 still leads, but cannot commit/);
    assert.equal(await page.evaluate(scheme), 'dark');
    await page.clickOn('.theme');
    await page.load(() => page.clickOn('.question a'));
    await page.waitFor(isInteractive);
    assert.equal(await page.evaluate(scheme), 'light');
    const headingAbove = `[...document.querySelectorAll('.vp-doc :is(h1, h2, h3), ${link}')].find((_, i, all) => all[i + 1]?.matches('a'))`;
    assert.equal(
      await page.evaluate('location.href'),
      `${site}docs/course/12-production.html#${await page.evaluate<string>(`${headingAbove}.id`)}`,
    );

    await page.load(() => page.clickOn(link));
    await page.load(() => page.clickOn('.bar a'));
    assert.equal(await page.evaluate('location.href'), `${site}docs/`);
  });

test('every lesson links to a section of the course', async () => {
  const { lessons } = await load<{ lessons: { name: string }[] }>('../packages/playground/dist/index.js');
  const { chapters } = JSON.parse(/id="site-links">(.*)<\/script>/.exec(read('playground/index.html'))?.[1] ?? '') as {
    chapters: Record<string, { address: string }>;
  };
  assert.deepEqual(Object.keys(chapters).sort(), ['write', ...lessons.map(({ name }) => name)].sort());
  for (const { address } of Object.values(chapters)) {
    const [file = '', anchor] = address.slice(BASE.length).split('#');
    assert.ok(read(file).includes(`id="${anchor}"`), address);
  }
});

test('a reload keeps the place in a guide, and the copy of a terminal session has only its commands', async (t) => {
  await using browser = Browser.start();
  if (browser === undefined) return t.skip('install Chromium (Debian package chromium)');
  await browser.send('Browser.grantPermissions', { permissions: ['clipboardReadWrite', 'clipboardSanitizedWrite'] });
  const page = await browser.open(site);
  const settled = `new Promise((resolve) => { let frames = 10; (function next() { frames-- > 0 ? requestAnimationFrame(next) : resolve() })() })`;
  for (const address of ['docs/guides/typescript.html#handle-errors', 'docs/guides/monitoring-jobs.html']) {
    await page.navigate(site + address);
    await page.waitFor(isInteractive);
    await page.evaluate(`${settled}.then(() => scrollTo(0, 1234))`);
    await page.load(() => page.evaluate('setTimeout(() => location.reload())'));
    await page.waitFor(isInteractive);
    assert.equal(await page.evaluate(`${settled}.then(() => scrollY)`), 1234, address);
  }
  await page.clickOn('.language-console .copy');
  await page.waitFor(`document.querySelector('.copied') !== null`);
  assert.equal(await page.evaluate('navigator.clipboard.readText()'), 'distrokv queue jobs queues/mails');
});

test('pages with wide tables, pictures and code fit a phone, and show their copy buttons without a pointer', async (t) => {
  await using browser = Browser.start();
  if (browser === undefined) return t.skip('install Chromium (Debian package chromium)');
  const page = await browser.open(site, { width: 390, height: 760 });
  const [pictures, buttons] = ['.vp-doc img', '.vp-doc button.copy, pre > button'];
  const all = (selector: string): string => `[...document.querySelectorAll('${selector}')]`;
  const firstOfPages = {
    'index.html': buttons,
    'docs/reference/configuration.html': 'table',
    'docs/course/04-election.html': pictures,
    'docs/course/06-commit.html': 'img[src$="figure-8.svg"]',
    'examples/invoices.mjs.html': buttons,
    'api/functions/distrokv.open.html': buttons,
  };
  for (const [address, first] of Object.entries(firstOfPages)) {
    await page.navigate(site + address);
    await page.evaluate(`${all(first)}[0].scrollIntoView({ block: 'center' })`);
    await page.waitFor(`${all(pictures)}.every((picture) => picture.complete)`);
    await saveScreenshot(page, `site-${path.basename(address, '.html')}`);
    assert.equal(await page.evaluate('document.documentElement.scrollWidth'), 390, address);
    assert.ok(await page.evaluate(`${all(buttons)}.every((button) => getComputedStyle(button).opacity === '1')`), address);
    assert.ok(await page.evaluate(`${all(pictures)}.every((picture) => picture.getBoundingClientRect().right <= 390)`), address);
    assert.ok(await page.evaluate(`${all(pictures)}.every((picture) => picture.closest('a')?.href === picture.src)`), address);
  }
});

test('a page that asks for a clone gives the command, but only if the build knows the address', async () => {
  const command = `git clone ${ADDRESS}.git`;
  for (const file of ['index.html', 'README.md', 'docs/getting-started.html', 'docs/guides/typescript.html', 'docs/course/index.html'])
    assert.ok(read(file).includes(command), file);
  assert.ok(/id="use-it-in-a-node-application".*?language-js/s.exec(read('index.html'))?.[0].includes(command));

  const { withCloneCommand } = await load<{ withCloneCommand: (text: string, address?: string) => string }>('site/repository.mjs');
  const readme = fs.readFileSync(path.join(repository, 'README.md'), 'utf8');
  assert.equal(withCloneCommand(readme, undefined), readme);
});

/** Questions in a user's words, with the pages that answer them. */
const QUESTIONS: Readonly<Record<string, RegExp>> = {
  'how do I back up my data': /guides\/backups/,
  'see what is in my database while the app is running': /inspecting/,
  'get alerted when the queue is piling up': /monitoring-jobs/,
  'move my app to a cluster': /moving-to-a-cluster/,
  'run something every night': /scheduled-jobs/,
  'get notified when a value changes': /watches/,
  'add a node to the cluster': /membership/,
  'what happens when the leader goes down': /concepts/,
  'why are my writes slow': /troubleshooting|durability/,
  'transacton conflict': /transactions/,
  'how does Raft elect a leader': /04-election/,
  'pub/sub': /watches/,
  setMany: /api\/.*#setmany/,
};

test('the search has the right page among its first three results', async () => {
  const { createSearch } = await load<{ createSearch: (data: unknown) => (query: string) => { address: string }[] }>(
    'site/search/search.mjs',
  );
  const search = createSearch(JSON.parse(read('search.json')));
  for (const [question, page] of Object.entries(QUESTIONS)) {
    const found = search(question).map(({ address }) => address);
    assert.match(found.slice(0, 3).join(' '), page, question);
  }
  for (const [query, first] of Object.entries({
    'kv.get': /Space\.html#get$/,
    'kv.list': /Space\.html#list$/,
    'client.get': /Client\.html#get$/,
    'connection refused': /troubleshooting\.html#a-client-cannot-connect$/,
  }))
    assert.match(search(query)[0]?.address ?? '', first, query);
  for (const query of ['', 'how do I', '(*[', 'qqqqzzzz']) assert.deepEqual(search(query), [], query);
});

test('keywords for a section that does not exist fail the build', async () => {
  const { parsePage } = await load<{ parsePage: (file: string, text: string) => unknown }>('site/repository.mjs');
  const { parseKeywords } = await load<{ parseKeywords: (text: string, pages: unknown) => Map<{ title: string }, string> }>(
    'site/search/keywords.mjs',
  );
  const pages = new Map([['docs/a.md', parsePage('docs/a.md', '# Page\n\n## A part\n')]]);
  const parsed = [...parseKeywords('# A comment\r\n\r\na.md: one\r\na.md#a-part: two: three\r\n', pages)];
  assert.deepEqual(
    parsed.map(([{ title }, words]) => `${title}: ${words}`),
    ['Page: one, ', 'A part: two: three, '],
  );
  for (const line of ['b.md: word', 'a.md#gone: word', 'a.md word'])
    assert.throws(() => parseKeywords(`\n${line}`, pages), /search-keywords\.txt:2 names no section/);
});

test('llms.txt leads to the Markdown of every page of the manual and the course', () => {
  const listed = [...read('llms.txt').matchAll(/^- \[.*?\]\((.*?)\)/gm)].map(([, file = '']) => file);
  for (const file of listed) assert.ok(fs.existsSync(path.join(folder, file)), file);
  const pages = fs.readdirSync(path.join(repository, 'docs'), { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('.md'));
  assert.deepEqual(
    pages.filter((name) => !listed.includes(`docs/${name}`)),
    [],
  );
});

test('a name links to the method that it means on its page, and to none if it may mean two', async () => {
  const targetsOf = (page: string, anchor: string) =>
    new Set(read(`docs/guides/${page}.html`).match(new RegExp(`\\w+(?=\\.html#${anchor}")`, 'g')));
  assert.deepEqual(targetsOf('listing', 'list'), new Set(['Space']));
  assert.ok(targetsOf('monitoring-jobs', 'list').has('Queue'));

  const { meaningOf } = await load<{ meaningOf: (code: string, used: object[], symbols: object[]) => string | undefined }>(
    'site/api-links.mjs',
  );
  const method = (owner: string, name: string) => ({ owner, name, url: `${owner}#${name}`, module: 'distrokv', isCallable: true });
  const symbols = [method('Space', 'list'), method('Space', 'set'), method('Queue', 'list')] as const;
  const [spaceList, spaceSet, queueList] = symbols;
  assert.equal(meaningOf('list()', [queueList], [...symbols]), queueList.url);
  assert.equal(meaningOf('list', [queueList, spaceSet], [...symbols]), undefined);
  assert.equal(meaningOf('list', [], [...symbols]), undefined);
  assert.equal(meaningOf('other.list', [{ ...spaceList, receiver: 'users' }], [...symbols]), undefined);
});

test('the API reference links to the guides', () => {
  for (const [page, guide] of Object.entries({
    'interfaces/distrokv.Space': 'listing',
    'interfaces/distrokv.Queue': 'queues',
    'functions/distrokv.open': 'embedding',
    'functions/distrokv_testing.memoryStore': 'testing',
  }))
    assert.ok(read(`api/${page}.html`).includes(`href="${BASE}docs/guides/${guide}.html#`), page);
});

test('Markdown that Vue would take for a template is shown as it is written', async () => {
  const { createMarkdownRenderer } = await load<{
    createMarkdownRenderer: (folder: string, options: unknown) => Promise<{ render: (text: string, env: object) => string }>;
  }>('site/node_modules/vitepress/dist/node/index.js');
  const { markdownOptions } = await load<{ markdownOptions: (plan: object, linked: Set<string>) => unknown }>('site/markdown.mjs');
  const plan = { base: BASE, files: [], pages: { 'a.md': 'a.md' }, apiLinks: {} };
  const renderer = await createMarkdownRenderer(folder, markdownOptions(plan, new Set()));
  const text = '## 1. A `--flag`, or not?\n\nA Space<T> in {{ braces }} and `{{ code }}` {.too}\n\n<NAME>\n';
  const html = renderer.render(text, { relativePath: 'a.md' });
  assert.match(html, /id="1-a---flag-or-not"/);
  assert.match(html, /Space&lt;T.*\{\.too\}[^]*&lt;NAME/);
  assert.doesNotMatch(html, /\{\{/);
});

test('the check of links reports a missing file or anchor, a path outside the base, and a script of another site', async (t) => {
  const { brokenLinks } = await load<{ brokenLinks: (folder: string, base: string) => string[] }>('site/check-links.mjs');
  const directory = temporaryDirectory();
  t.after(() => fs.rmSync(directory, { recursive: true }));
  const links = ['#here', '/b/', 'https://example.com/', 'gone.html', './#gone', '/index.html'].map((href) => `<a href="${href}">link</a>`);
  fs.writeFileSync(
    path.join(directory, 'index.html'),
    `<h1 id="here"></h1>${links.join('')}<script async src="//example.com/a.js"></script>`,
  );
  assert.deepEqual(brokenLinks(directory, '/b/'), [
    'index.html: gone.html does not exist',
    'index.html: ./#gone has no such anchor',
    'index.html: /index.html is outside /b/',
    'index.html: //example.com/a.js is loaded from another site',
  ]);
});

test('the build refuses to replace a directory that has other files', (t) => {
  const directory = temporaryDirectory();
  t.after(() => fs.rmSync(directory, { recursive: true }));
  fs.writeFileSync(path.join(directory, 'notes.txt'), '');
  const { status, stderr } = spawnSync(process.execPath, [main, '--out', directory], { encoding: 'utf8' });
  assert.deepEqual([status, fs.readdirSync(directory)], [1, ['notes.txt']]);
  assert.match(stderr, /has other files than a site/);
});
