// The parts of the queue benchmark that look at a queue: the cost of reading a large backlog, and an open dashboard.
import fs from 'node:fs';
import { forEachConcurrently } from '../../lib/async.mjs';
import { startCluster } from '../../lib/cluster.mjs';
import { UsageError } from '../../lib/options.mjs';
import { runJob } from '../../lib/processes.mjs';
import { memoryMiB, resetPeakMemory } from '../../lib/procfs.mjs';
import { logProgress } from '../../lib/report.mjs';

const READER = new URL('reader.mjs', import.meta.url);
const BROWSERS = ['/usr/bin/chromium', '/usr/bin/chromium-browser', '/usr/bin/google-chrome'];
const BATCH_JOBS = 100;
const SENDERS = 16;

/**
 * Yields what the reading calls cost with each of `sizes` waiting jobs, on a new member for each. All jobs are in groups, which
 * is the worst case for a search, and the group that is searched for has only the last one.
 *
 * @param {{ distrokv: string[], groups: number }} settings
 * @param {number[]} sizes
 */
export async function* measureReading({ distrokv, groups }, sizes) {
  const { connect, json } = await import('distrokv');
  for (const jobs of sizes) {
    await using server = await startCluster(distrokv);
    await using kv = await connect(server.endpoints, { requestTimeout: '60s' });
    const queue = kv.queue('jobs', json());
    await forEachConcurrently(Math.ceil((jobs - 1) / BATCH_JOBS), SENDERS, (/** @type {number} */ batch) =>
      kv.transaction(async (tx) => {
        for (let i = batch * BATCH_JOBS; i < Math.min(jobs - 1, (batch + 1) * BATCH_JOBS); i++)
          tx.send(queue, i, { group: `account/${i % groups}` });
      }),
    );
    const group = 'wanted';
    await queue.send(0, { group });
    logProgress(`${jobs} jobs are waiting`);
    const [{ pid }] = server.members;
    resetPeakMemory(pid);
    const figures = await runJob(READER, { endpoints: server.endpoints, jobs, group });
    yield { jobs, ...figures, serverMiB: memoryMiB(pid).peak };
  }
}

/**
 * Opens the queue `jobs` in the dashboard of a member, and resolves once the page lists its jobs.
 *
 * @param {string} endpoint
 * @returns {Promise<AsyncDisposable>}
 */
export async function openDashboard(endpoint) {
  const executablePath = BROWSERS.find((file) => fs.existsSync(file));
  if (executablePath === undefined) throw new UsageError('"dashboard" needs Chromium (Debian package chromium)');
  const { launch } = await import('puppeteer-core');
  const browser = await launch({ executablePath, args: ['--no-sandbox', '--disable-gpu', '--disable-component-update'], pipe: true });
  try {
    const page = await browser.newPage();
    await page.goto(`http://${endpoint.replace('http://', '')}/#queues/jobs`);
    await page.waitForSelector('[aria-label="Waiting jobs"] li', { timeout: 120_000 });
  } catch (error) {
    await browser.close();
    throw error;
  }
  return { [Symbol.asyncDispose]: () => browser.close() };
}
