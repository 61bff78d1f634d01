// A complete Express application with sessions, a rate limit and background jobs, and no Redis.
//
//   npm run build                                 # in a clone; in your own project, install express and express-session
//   node examples/web-app.mjs                     # embedded: start more with other PORTs, and they share the store
//   DISTROKV_ENDPOINTS=10.0.0.1:2379,10.0.0.2:2379 node examples/web-app.mjs     # the same code on a cluster
//
// Log in, order a report, and kill a process while it works on that: the session, the limit and the job survive.
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { KvError, connect, json, open, sessionStore, text } from 'distrokv';
import express from 'express';
import session from 'express-session';

const { DISTROKV_ENDPOINTS: endpoints, PORT: port = 8080 } = process.env;
const kv = endpoints ? await connect(endpoints, { connectTimeout: '30s' }) : await open('./web-app.distrokv', { shared: true });

// Every process runs a worker. If one dies, another repeats its job.
const reports = kv.queue('queues/reports', json(), { results: text, keep: '1d' });
const totals = kv.space('totals/', json());
reports.work(
  async ({ user }, job) => {
    console.log(`Starting report ${job.id}`);
    for (const percent of [25, 50, 75]) {
      await job.progress(percent);
      await sleep(300, undefined, { signal: job.signal }); // The real work goes here.
    }
    return `Report for ${user}`;
  },
  { concurrency: 4, attempts: 5, timeout: '1m', ttl: '5s' },
);

// The first process creates the secret that signs the cookies, and the others read it.
const secret = await kv.update('settings/cookie-secret', (existing) => existing ?? randomBytes(32).toString('hex'));

const app = express();
app.use(express.urlencoded());
app.use(
  session({
    store: sessionStore(session, kv),
    secret,
    resave: false,
    saveUninitialized: false,
    rolling: true,
    cookie: { maxAge: 30 * 60_000, sameSite: 'lax' },
  }),
);

app.get('/', async (request, response) => {
  const { user } = request.session;
  if (user === undefined) return response.send(form('/login', 'Your name: <input name="user" autofocus>', 'Log in'));
  const greeting = `Hello ${escapeHtml(user)}. Reports ordered by all users: ${Number((await totals.get('reports')) ?? 0)}.`;
  response.send(form('/reports', greeting, 'Order a report') + form('/logout', '', 'Log out'));
});

// A real application checks a password here.
app.post('/login', (request, response, next) => {
  request.session.regenerate((error) => {
    if (error) return next(error);
    request.session.user = String(request.body?.user || 'stranger');
    request.session.save((saveError) => (saveError ? next(saveError) : response.redirect(303, '/')));
  });
});

app.post('/logout', (request, response, next) => {
  request.session.destroy((error) => (error ? next(error) : response.redirect(303, '/')));
});

app.use('/reports', (request, response, next) => (request.session.user === undefined ? response.redirect(303, '/') : next()));

app.post('/reports', async (request, response) => {
  const { user } = request.session;
  const { allowed, retryAfterMs } = await kv.rateLimit(`limits/reports/${user}`, { limit: 3, window: '10m' });
  if (!allowed) {
    const seconds = Math.ceil(retryAfterMs / 1000);
    return response.status(429).set('retry-after', String(seconds)).send(`Too many reports. Try again in ${seconds} s.`);
  }
  // The job and the counter commit together, or not at all.
  const id = randomBytes(16).toString('hex');
  await kv.transaction(async (tx) => {
    tx.send(reports, { user }, { id });
    tx.in(totals).increment('reports');
  });
  response.redirect(303, `/reports/${id}`);
});

app.get('/reports/:id', async (request, response) => {
  const job = await reports.get(request.params.id);
  if (job === undefined) return response.status(404).send('There is no such report.');
  if (job.state === 'done') return response.send(escapeHtml(job.result));
  if (job.state === 'dead') return response.status(500).send('The report failed.');
  response.set('refresh', '1').send(`The report is ${job.state}: ${Number(job.progress ?? 0)}%`);
});

app.use((error, _request, response, next) => {
  if (!(error instanceof KvError && error.retryable)) return next(error);
  response.status(503).set('retry-after', '1').send('The store is unavailable. Please try again.');
});

const server = app.listen(port, '127.0.0.1', (error) => {
  if (error) throw error;
  console.log(`Open http://127.0.0.1:${server.address().port} (press Ctrl-C to stop)`);
});

// Closing the store finishes the running jobs, and hands a shared store over to another process. A job that is still
// running after the timeout returns to the queue.
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => server.close(() => void kv.close({ timeout: '20s' })));

function form(action, content, button) {
  return `<form method="post" action="${action}">${content} <button>${button}</button></form>`;
}

function escapeHtml(unsafe) {
  return unsafe.replace(/[&<]/g, (character) => `&#${character.charCodeAt(0)};`);
}
