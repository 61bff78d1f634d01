// Runs examples/web-app.mjs unmodified as two processes, first on a shared embedded store and then on a cluster, and
// kills the first process while the application is in use.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { Distrokv, TestCluster, repository, temporaryDirectory } from '../support/cluster.ts';
import { HANG_MS, waitUntil } from '../support/wait.ts';

const timeout = HANG_MS;

async function useApplication(t: TestContext, env: NodeJS.ProcessEnv): Promise<void> {
  const cwd = temporaryDirectory();
  const started: Distrokv[] = [];
  t.after(async () => {
    await Promise.all(started.map((app) => app.kill()));
    fs.rmSync(cwd, { recursive: true });
  });
  const start = async (): Promise<Distrokv> => {
    const app = new Distrokv([], { program: path.join(repository, 'examples/web-app.mjs'), cwd, env: { ...env, PORT: '0' } });
    started.push(app);
    await app.waitForOutput('Open ');
    return app;
  };
  let cookie = '';
  /** Sends a POST if `form` is given, and a GET otherwise. */
  const request = async (app: Distrokv, page: string, form?: Record<string, string>): Promise<Response> => {
    const [address = ''] = /http:\S+/.exec(app.output) ?? [];
    const post = form && { method: 'POST', body: new URLSearchParams(form) };
    const response = await fetch(address + page, { headers: { cookie }, redirect: 'manual', ...post });
    cookie = response.headers.get('set-cookie')?.split(';')[0] ?? cookie;
    return response;
  };
  const textOf = async (app: Distrokv, page: string): Promise<string> => (await request(app, page)).text();

  // The first process owns an embedded store.
  const [first, second] = [await start(), await start()];
  await request(first, '/login', { user: 'Ada <3' });
  assert.match(await textOf(second, '/'), /Hello Ada &#60;3\./);
  const reports: string[] = [];
  for (const app of [first, second, first]) {
    const response = await request(app, '/reports', {});
    await response.text();
    reports.push(response.headers.get('location') ?? assert.fail(`status ${response.status}`));
  }
  await first.kill();

  for (const report of reports)
    await waitUntil(`${report} is written`, async () => (await textOf(second, report)) === 'Report for Ada &#60;3');
  const limited = await request(second, '/reports', {});
  assert.deepEqual([limited.status, Number(limited.headers.get('retry-after')) > 0], [429, true]);
  assert.match(await textOf(second, '/'), /ordered by all users: 3\./);
  await request(second, '/logout', {});
  assert.match(await textOf(second, '/'), /Log in/);
  assert.deepEqual(await second.kill('SIGTERM'), { code: 0, signal: null });
}

test('embedded: the session, the rate limit and the jobs survive the death of a process', { timeout }, (t) => useApplication(t, {}));

test('on a cluster: the session, the rate limit and the jobs survive the death of a process', { timeout }, async (t) => {
  await using cluster = await TestCluster.start(3);
  await useApplication(t, { DISTROKV_ENDPOINTS: cluster.endpoints.join() });
});
