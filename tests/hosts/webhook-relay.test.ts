// Copies examples/webhook-relay out of the repository and installs the packed package, as its README tells a user to. The copy
// is type-checked and linted, passes its own tests, and then runs as a process, embedded and on a cluster of three members.
import assert from 'node:assert/strict';
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { type IncomingMessage, type ServerResponse, createServer } from 'node:http';
import { get } from 'node:https';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import { type TestContext, after, before, test } from 'node:test';
import { Browser } from '../support/browser.ts';
import { cacheKey, copyFromCache } from '../support/cache.ts';
import { createAuthority } from '../support/certificates.ts';
import {
  Distrokv,
  LONG_TIMEOUTS,
  STEADY_LEADER,
  TestCluster,
  freePorts,
  outputOf,
  repository,
  temporaryDirectory,
} from '../support/cluster.ts';
import { npm, packedPackage } from '../support/package.ts';
import { unless } from '../support/programs.ts';
import { HANG_MS, waitUntil } from '../support/wait.ts';

const TOKEN = 'the-token-of-the-tests';
const example = path.join(repository, 'examples/webhook-relay');
const project = temporaryDirectory();
const browser = Browser.start();
after(async () => {
  await browser?.[Symbol.asyncDispose]();
  fs.rmSync(project, { recursive: true, maxRetries: 3 });
});

before(() => {
  const manifests = ['package.json', 'package-lock.json'];
  const key = cacheKey(
    'webhook-relay',
    manifests.map((file) => path.join(example, file)),
  );
  copyFromCache(key, project, (directory) => {
    for (const file of manifests) fs.copyFileSync(path.join(example, file), path.join(directory, file));
    npm(directory, 'ci', '--prefer-offline', '--ignore-scripts', '--no-audit', '--no-fund');
  });
  for (const name of ['src', 'test', 'tsconfig.json']) fs.cpSync(path.join(example, name), path.join(project, name), { recursive: true });
  const installed = path.join(project, 'node_modules/distrokv');
  fs.mkdirSync(installed);
  execFileSync('tar', ['-xzf', packedPackage(), '--strip-components=1', '-C', installed]);
});

function run(program: string, ...args: string[]): string {
  // Node's test runner does not run files if it finds that it is inside another one.
  const { NODE_TEST_CONTEXT: _context, ...inherited } = process.env;
  const env = {
    ...inherited,
    PATH: [path.dirname(process.execPath), path.join(repository, 'node_modules/.bin'), inherited['PATH']].join(path.delimiter),
  };
  const { status, stdout, stderr } = spawnSync(program, args, { cwd: project, env, encoding: 'utf8', timeout: HANG_MS });
  assert.equal(status, 0, stdout + stderr);
  return stdout;
}

function distrokv(...args: string[]): Promise<string> {
  return outputOf(new Distrokv(args, { cwd: project, env: LONG_TIMEOUTS }));
}

/** A relay, which can be started again on the same port, and the receiver of its deliveries. */
class Service {
  /** The IDs of the deliveries, in the order of their arrival. */
  readonly received: string[] = [];
  /** The receiver does not respond to the first delivery of an event whose ID starts with `held`, and keeps it here. */
  readonly held: Map<string, ServerResponse> = new Map();
  url = '';
  feed = '';
  #origin = '';
  readonly #t: TestContext;

  private constructor(t: TestContext) {
    this.#t = t;
  }

  static async create(t: TestContext): Promise<Service> {
    const service = new Service(t);
    const receiver = createServer(({ headers }, response) => {
      const id = String(headers['webhook-id']).replace('ada:', '');
      service.received.push(id);
      if (id.startsWith('held') && !service.held.has(id)) service.held.set(id, response);
      else response.writeHead(id.startsWith('bad') ? 500 : 200).end();
    });
    await once(receiver.listen(0, '127.0.0.1'), 'listening');
    t.after(() => receiver.close().closeAllConnections());
    service.#origin = `http://127.0.0.1:${(receiver.address() as AddressInfo).port}`;
    service.url = `http://127.0.0.1:${(await freePorts(1))[0]}`;
    return service;
  }

  async start(settings: NodeJS.ProcessEnv): Promise<Distrokv> {
    const env = {
      HOST: undefined,
      PORT: new URL(this.url).port,
      API_TOKEN: TOKEN,
      ALLOWED_ORIGINS: this.#origin,
      ATTEMPTS: '2',
      TIMEOUT_SECONDS: '600',
    };
    const relay = new Distrokv([], { program: path.join(project, 'src/main.ts'), cwd: project, env: { ...env, ...settings } });
    this.#t.after(() => relay.kill());
    await relay.waitForOutput(`Listening on ${this.url}\n`);
    return relay;
  }

  /** Repeats the request after a 503 or a broken connection, as the README tells callers to. */
  async call(method: string, route: string, body?: object): Promise<string> {
    const request = { method, headers: { authorization: `Bearer ${TOKEN}` }, body: body === undefined ? null : JSON.stringify(body) };
    const attempt = async (): Promise<Response | false> => {
      const response = await fetch(this.url + route, request);
      return response.status !== 503 && response;
    };
    const response = await waitUntil(`${route} responds`, attempt, { retryOn: /fetch failed/ });
    const text = await response.text();
    assert.ok(response.ok, text);
    return text;
  }

  async addCustomer(): Promise<void> {
    const customer = await this.call('PUT', '/customers/ada', { email: 'ada@example.com', url: this.#origin });
    this.feed = `${this.url}/feeds/${(JSON.parse(customer) as { feedToken: string }).feedToken}`;
  }

  async send(...ids: string[]): Promise<void> {
    for (const id of ids) await this.call('PUT', `/customers/ada/events/${id}`, {});
  }

  async untilStatus(id: string, status: string): Promise<void> {
    const pattern = new RegExp(`"id":"${id}"[^}]*"status":"${status}"`);
    await waitUntil(`${id} is ${status}`, async () => pattern.test(await this.call('GET', '/customers/ada/events')));
  }

  /** Reads the feed until it has a whole message that matches `last`, and returns the messages up to there. */
  async readFeed(lastId: string, last: RegExp): Promise<string[]> {
    const { body } = await fetch(this.feed, { headers: { 'last-event-id': lastId } });
    let text = '';
    for await (const chunk of body?.pipeThrough(new TextDecoderStream()) ?? []) {
      const messages = (text += chunk)
        .split('\n\n')
        .slice(0, -1)
        .filter((each) => each.startsWith('event: '));
      const end = messages.findIndex((each) => last.test(each));
      if (end >= 0) return messages.slice(0, end + 1);
    }
    return assert.fail(`the feed ended after:\n${text}`);
  }

  async currentId(): Promise<string> {
    return /^id: (\d+)$/m.exec((await this.readFeed('', /^event: snapshot/)).join())?.[1] ?? assert.fail('no ID');
  }
}

/** Shortens each change to its event's ID and status. */
const changesIn = (messages: readonly string[]): (string | undefined)[] =>
  messages.map((message) => /^event: change\n.*"id":"(\w+)".*"status":"(\w+)"/.exec(message)?.slice(1).join(' '));

const urlsOf = (cluster: TestCluster): string => cluster.endpoints.map((endpoint) => `http://${endpoint}`).join();

async function stop(relay: Distrokv): Promise<void> {
  assert.deepEqual(await relay.kill('SIGTERM'), { code: 0, signal: null }, relay.output);
}

/** Takes a relay through a crash and a graceful stop, each in the middle of a delivery, and then through a history compaction. */
async function survive(
  service: Service,
  settings: NodeJS.ProcessEnv,
  storeFlag: string,
  afterCrash?: () => Promise<unknown>,
): Promise<Distrokv> {
  const crashing = await service.start(settings);
  await service.addCustomer();
  const firstId = await service.currentId();
  await service.send('held1', 'bad', 'e1');
  await waitUntil('the first delivery has arrived', () => service.held.has('held1'));
  await crashing.kill('SIGKILL');
  await afterCrash?.();

  const stopping = await service.start(settings);
  await service.send('held1', 'e1'); // These are duplicates.
  const changes = changesIn(await service.readFeed(firstId, /"e1".*"delivered"/));
  // The group goes on while the failure is being moved to its event, so that change has no fixed place.
  const expected = ['held1 pending', 'bad pending', 'e1 pending', 'held1 delivered', 'e1 delivered'];
  assert.deepEqual(
    changes.filter((each) => each !== 'bad failed'),
    expected,
  );
  await service.untilStatus('bad', 'failed');
  assert.deepEqual(service.received.splice(0), ['held1', 'held1', 'bad', 'bad', 'e1']);

  await service.send('held2', 'e2');
  const response = await waitUntil('the second delivery has arrived', () => service.held.get('held2'));
  assert.match(await service.call('GET', '/metrics'), /^relay_jobs{state="waiting"} 1$/m);
  const feed = await fetch(service.feed);
  const stopped = stop(stopping);
  await feed.text();
  response.end();
  await stopped;
  assert.deepEqual(service.received.splice(0), ['held2']);

  const relay = await service.start(settings);
  await service.untilStatus('e2', 'delivered');
  assert.deepEqual(service.received.splice(0), ['e2']);

  await distrokv('compaction', String(Number(await service.currentId()) - 1), storeFlag);
  assert.match((await service.readFeed(firstId, /^/)).join(), /^event: snapshot\n.*"e2"[^}]*"delivered"/);
  return relay;
}

test('the example passes the compiler and the linter, with the types of its dependencies', () => {
  run('npm', 'run', 'typecheck');
  const rules = fs.readFileSync(path.join(repository, '.oxlintrc.json'), 'utf8');
  fs.writeFileSync(path.join(project, '.oxlintrc.json'), rules.replace('examples/**/*.ts', '**/*.ts'));
  run('oxlint', 'src', 'test');
});

test('the example passes its own tests', () => assert.match(run('npm', 'test'), /pass [1-9]/));

test('embedded, it survives a crash and a stop, and its backup has every event', async (t) => {
  const service = await Service.create(t);
  const relay = await survive(service, { BACKUP_DIR: './backups' }, '--data-dir=./data');
  const [events, lastId] = [await service.call('GET', '/customers/ada/events'), await service.currentId()];
  await stop(relay);

  await distrokv('restore', './backups', '--data-dir', './restored');
  await service.start({ STORE: './restored', BACKUP_DIR: './backups' });
  assert.equal((await service.call('GET', '/customers/ada/events')).split('"revision"')[0], events.split('"revision"')[0]);
  const lostId = String(Number(lastId) + 1000);
  assert.match((await service.readFeed(lostId, /^/)).join(), /^event: snapshot/);
});

test('on a cluster, it survives the same, and the loss of a member', async (t) => {
  await using cluster = await TestCluster.start(3, STEADY_LEADER);
  await stop(
    await survive(await Service.create(t), { STORE: urlsOf(cluster) }, `--endpoints=${cluster.endpoint(1)}`, () => cluster.kill(0)),
  );
});

test(
  "a browser follows the feed across a crash, with the README's script",
  { skip: browser === undefined && 'install Chromium (Debian package chromium)' },
  async (t) => {
    const service = await Service.create(t);
    const relay = await service.start({ STORE: './browsed' });
    await service.addCustomer();
    const script = /^```js\n([^]*?)^```/m.exec(fs.readFileSync(path.join(example, 'README.md'), 'utf8'))?.[1];
    const page = await (browser as Browser).open(`${service.url}/feeds/none`);
    const render = `(events) => document.body.append([...events.values()].map(({ id, status }) => id + ' ' + status).join() + ';')`;
    await page.evaluate(`{ const feedToken = '${path.basename(service.feed)}', render = ${render}; ${script} }`);
    await service.send('e1');
    await page.waitForText(/e1 delivered;/);
    await relay.kill('SIGKILL');
    await service.start({ STORE: './browsed' });
    await service.send('e2');
    // A snapshot would list the newest event first.
    await page.waitForText(/e1 delivered,e2 pending;e1 delivered,e2 delivered;/);
  },
);

// nginx passes the messages on over plain HTTP, but by default holds them in its buffer for TLS.
test('behind nginx with TLS, a feed delivers each message at once', { skip: unless('nginx') }, async (t) => {
  const service = await Service.create(t);
  await service.start({ STORE: './proxied' });
  await service.addCustomer();
  const [port] = await freePorts(1);
  const authority = await createAuthority('proxy');
  const { cert, key } = await authority.issue('nginx');
  fs.writeFileSync(path.join(project, 'nginx.pem'), `${cert}\n${key}`);
  const tls = 'ssl_certificate nginx.pem; ssl_certificate_key nginx.pem;';
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((name) => `${name}_temp_path nginx-${name};`).join(' ');
  const server = `server { listen 127.0.0.1:${port} ssl; ${tls} location / { proxy_pass ${service.url}; } }`;
  const settings = `daemon off; master_process off; pid nginx.pid; events {} http { access_log off; ${paths} ${server} }`;
  fs.writeFileSync(path.join(project, 'nginx.conf'), settings);
  const nginx = spawn('nginx', ['-p', project, '-c', 'nginx.conf', '-e', 'stderr'], { stdio: 'inherit' });
  t.after(() => nginx.kill('SIGKILL'));

  const open = () =>
    once(get(`https://127.0.0.1:${port}${new URL(service.feed).pathname}`, { ca: authority.cert }), 'response', {
      signal: AbortSignal.timeout(HANG_MS),
    });
  const [feed] = (await waitUntil('nginx responds', open, { retryOn: /ECONNREFUSED/ })) as [IncomingMessage];
  let text = '';
  feed.on('data', (chunk: Buffer) => (text += chunk.toString()));
  await waitUntil('the snapshot has arrived', () => text.includes('event: snapshot'));
  await service.send('e1');
  await waitUntil('the delivery has arrived', () => text.includes('"delivered"'));
  feed.destroy();
});

test('after a move to a cluster, the waiting events are delivered and a feed resumes', async (t) => {
  const service = await Service.create(t);
  const embedded = await service.start({ STORE: './moved' });
  await service.addCustomer();
  const firstId = await service.currentId();
  await service.send('held', 'e1');
  await waitUntil('the first delivery has arrived', () => service.held.has('held'));
  const stopped = stop(embedded);
  await embedded.waitForOutput('Stopping');
  service.held.get('held')?.end();
  await stopped;
  await distrokv('snapshot', 'save', './moved.db', '--data-dir', './moved');

  await using cluster = await TestCluster.start(3, STEADY_LEADER);
  const peers = cluster.members.map((i) => `n${i + 1}=${cluster.peerUrl(i)}`).join();
  for (const i of cluster.members) {
    await cluster.kill(i);
    fs.rmSync(cluster.dataDirectory(i), { recursive: true });
    const member = [`--name=n${i + 1}`, `--data-dir=${cluster.dataDirectory(i)}`, `--initial-advertise-peer-urls=${cluster.peerUrl(i)}`];
    await distrokv('snapshot', 'restore', './moved.db', `--initial-cluster=${peers}`, ...member);
  }
  await cluster.startAll();
  const relay = await service.start({ STORE: urlsOf(cluster) });
  const changes = changesIn(await service.readFeed(firstId, /"e1".*"delivered"/));
  assert.deepEqual(changes, ['held pending', 'e1 pending', 'held delivered', 'e1 delivered']);
  assert.deepEqual(service.received, ['held', 'e1']);
  await stop(relay);
});
