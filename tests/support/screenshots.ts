// `npm run docs:screenshots`: retakes the screenshots in docs/pictures/. The dashboard shows real latencies, so run it on
// an idle machine. It takes about three minutes, because the dashboard's charts must fill.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Client, createClient, moveLeader } from '@distrokv/client';
import { Browser, type Page } from './browser.ts';
import { STEADY_LEADER, TestCluster, repository } from './cluster.ts';

const MINUTE_MS = 60_000;
const MARGIN_PIXELS = 12;

/** Saves the page from its top to the bottom of an element, which is given as an expression. */
async function save(page: Page, name: string, lastElement: string): Promise<void> {
  const bottom = await page.evaluate<number>(`${lastElement}.getBoundingClientRect().bottom`);
  await page.emulate({ height: Math.ceil(bottom) + MARGIN_PIXELS });
  writeFileSync(join(repository, `docs/pictures/${name}.png`), await page.screenshot());
  process.stdout.write(`docs/pictures/${name}.png\n`);
}

async function takePlayground(browser: Browser): Promise<void> {
  const main = join(repository, 'scripts/playground/main.mjs');
  const server = spawn(process.execPath, [main, '--port', '0'], { stdio: ['ignore', 'pipe', 'inherit'] });
  try {
    const [line] = (await once(createInterface(server.stdout), 'line')) as [string];
    const url = /http:\S+/.exec(line)?.[0] ?? line;
    const lesson = await browser.open(`${url}#partition`);
    await lesson.waitForText(/n4 is elected/);
    await lesson.evaluate(`document.querySelectorAll('.close-ups button')[1].click()`);
    await lesson.waitForText(/n4 is the leader/);
    await save(lesson, 'playground', `document.querySelector('.legend')`);
    const tour = await browser.open(`${url}#write/follower`);
    await tour.waitForText(/Step 5:/);
    await save(tour, 'follow-one-write', `document.querySelector('.source')`);
  } finally {
    server.kill();
  }
}

async function fill(client: Client): Promise<void> {
  const folders = { 'users/': [500, 2000], 'events/': [800, 3000], 'blobs/': [60, 16_000], 'tenants/': [300, 2000], 'config/': [100, 120] };
  for (const [folder, [keys = 0, bytes = 0]] of Object.entries(folders))
    await Promise.all(Array.from({ length: keys }, (_, i) => client.put(`${folder}${i}`, 'x'.repeat(bytes))));
  await client.setQuota('tenants/', { maxBytes: 2 << 20 });
  await client.setQuota('config/', { maxKeys: 120 });
}

/** Makes up to 500 writes and 500 reads per second, which leaves the browser a share of two cores. */
async function runLoad(client: Client, forMs: number): Promise<void> {
  const requests = (i: number): Promise<unknown>[] => [client.put(`users/${i % 500}`, 'x'.repeat(200)), client.get(`users/${i % 499}`)];
  for (let i = 0, endMs = Date.now() + forMs; Date.now() < endMs;)
    await Promise.all([...Array.from({ length: 10 }, () => requests(i++)).flat(), sleep(20)]);
}

async function takeDashboard(browser: Browser): Promise<void> {
  await using cluster = await TestCluster.start(3, STEADY_LEADER);
  const { endpoints } = cluster;
  await using client = createClient({ endpoints, requestTimeoutMs: MINUTE_MS });
  await runLoad(client, 1.5 * MINUTE_MS);
  for (const endpoint of endpoints) {
    const response = await fetch(`http://${endpoint}/v3/maintenance/status`, { method: 'POST', body: '{}' });
    const { leader, header } = (await response.json()) as { leader: string; header: { member_id: string } };
    if (leader === header.member_id) continue;
    await moveLeader({ endpoints, to: BigInt(header.member_id) });
    break;
  }
  await runLoad(client, MINUTE_MS);
  const takeClusterPage = async (): Promise<Page> => {
    const page = await browser.open(`http://${cluster.endpoint(0)}/`);
    await page.waitForText(/The cluster is healthy[^]*Write latency/);
    await sleep(3000);
    await save(page, 'dashboard', `[...document.querySelectorAll('main section')].at(-1)`);
    return page;
  };
  const [page] = await Promise.all([takeClusterPage(), runLoad(client, 20_000)]);
  // This burst would stretch the axes of the charts, so it comes after their picture.
  await fill(client);
  await page.evaluate('location.hash = "#usage"');
  await page.waitForText(/Largest folders[^]*Quotas[^]*Busiest clients/);
  await save(page, 'dashboard-usage', `document.querySelector('[aria-label=Quotas]').lastElementChild`);
}

await using browser = Browser.start();
if (browser === undefined) throw new Error('install Chromium (Debian package chromium)');
const [only] = process.argv.slice(2);
if (only !== 'playground') await takeDashboard(browser);
if (only !== 'dashboard') await takePlayground(browser);
