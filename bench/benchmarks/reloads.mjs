// Counts what goes wrong while the processes of examples/web-app.mjs are replaced under load.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { json, open } from 'distrokv';
import { integer } from '../lib/options.mjs';
import { temporaryDirectory } from '../lib/processes.mjs';
import { formatTable } from '../lib/report.mjs';

const PROGRAM = fileURLToPath(new URL('../../examples/web-app.mjs', import.meta.url));
const POLL_MS = 20;
const VISIT_TIMEOUT_MS = 30_000;

export const description = `The processes share an embedded store. Each user logs in, orders a report and polls until it is done, over and over.
A reload starts a process, drains the HTTP requests of the oldest one as a load balancer does, and sends it SIGTERM
while it runs jobs and, if it is the owner, serves the calls of the others.`;

export const options = {
  reloads: integer('reloads', 20),
  processes: integer('processes of the application', 2),
  users: integer('concurrent users', 16),
};

export async function run({ reloads, processes, users }, results) {
  const { path: directory } = temporaryDirectory();
  const fleet = new Fleet(directory);
  for (let i = 0; i < processes; i++) await fleet.start();
  const done = new AbortController();
  let [visits, failures] = [0, 0];
  const load = Array.from({ length: users }, async () => {
    while (!done.signal.aborted) await visit(fleet, `user-${++visits}`).catch((error) => console.error(`Failure ${++failures}:`, error));
  });
  for (let i = 0; i < reloads; i++) {
    await fleet.start();
    await fleet.stopOldest();
  }
  done.abort();
  await Promise.all(load);
  for (let i = 0; i < processes; i++) await fleet.stopOldest();

  const kv = await open(`${directory}/web-app.distrokv`);
  const { dead } = await kv.queue('queues/reports', json()).counts();
  await kv.close();
  const jobs = new Set(fleet.startedJobs).size;
  const repeated = fleet.startedJobs.length - jobs;
  results.add('web-app', { reloads, requests: fleet.requests, failures, ordered: visits, jobs, dead, repeated });
}

export function format({ 'web-app': [{ reloads, requests, failures, ordered, jobs, dead, repeated }] }) {
  return formatTable(
    ['Reloads', 'Requests', 'Failed requests', 'Jobs ordered', 'Jobs run', 'Dead jobs', 'Repeated jobs'],
    [[reloads, requests, failures, ordered, jobs, dead, repeated]],
  );
}

/** Rejects at the first unexpected response. No request is retried. */
async function visit(fleet, user) {
  const signal = AbortSignal.timeout(VISIT_TIMEOUT_MS);
  const login = await fleet.request('/login', 303, { method: 'POST', body: new URLSearchParams({ user }), signal });
  const headers = { cookie: login.headers.get('set-cookie').split(';')[0] };
  const report = (await fleet.request('/reports', 303, { method: 'POST', headers, signal })).headers.get('location');
  while ((await fleet.request(report, 200, { headers, signal })).body !== `Report for ${user}`) await sleep(POLL_MS);
}

/** The processes, behind a round-robin load balancer. */
class Fleet {
  requests = 0;
  /** A job's ID appears once for each start of its handler. */
  startedJobs = [];
  #directory;
  #apps = [];

  constructor(directory) {
    this.#directory = directory;
    process.once('exit', () => this.#apps.forEach(({ child }) => child.kill('SIGKILL')));
  }

  async start() {
    const env = { ...process.env, PORT: '0', DISTROKV_ENDPOINTS: '' };
    const child = spawn(process.execPath, [PROGRAM], { cwd: this.#directory, env, stdio: ['ignore', 'pipe', 'inherit'] });
    const closed = once(child, 'close');
    const address = await new Promise((resolve, reject) => {
      child.once('exit', () => reject(new Error('the application exited before it listened')));
      createInterface({ input: child.stdout }).on('line', (line) => {
        if (line.startsWith('Open ')) resolve(line.split(' ')[1]);
        if (line.startsWith('Starting report ')) this.startedJobs.push(line.split(' ')[2]);
      });
    });
    this.#apps.push({ child, closed, address, inFlight: 0 });
  }

  async stopOldest() {
    const app = this.#apps.shift();
    while (app.inFlight > 0) await sleep(1);
    app.child.kill('SIGTERM');
    const [code, signal] = await app.closed;
    if (code !== 0) throw new Error(`the application ended with ${code ?? signal}`);
  }

  async request(path, expectedStatus, init) {
    const app = this.#apps[this.requests++ % this.#apps.length];
    app.inFlight++;
    try {
      const response = await fetch(app.address + path, { redirect: 'manual', ...init });
      const body = await response.text();
      if (response.status !== expectedStatus) throw new Error(`${path} returned ${response.status}: ${body}`);
      return { headers: response.headers, body };
    } finally {
      app.inFlight--;
    }
  }
}
