// The application of the `app` benchmark. Each job is one step on one store, in a new process.
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { inOwnEvent, rate } from './rate.mjs';

const BATCH = 1000;
const PAGE = 100;
const COLD_READS = 1000;
const REST_MS = 60_000;
const job = JSON.parse(process.argv[2]);
const key = (i) => `user/${String(i).padStart(8, '0')}`;
const anyKey = () => key(Math.floor(Math.random() * (job.keys - PAGE)));
const record = (i) => ({ name: `user ${i}`, email: `user${i}@example.com`, balance: 100, note: Math.random().toString(36).repeat(18) });
const rssMiB = () => process.memoryUsage.rss() / 2 ** 20;

function moveOneUnit(write, [from, source], [to, target]) {
  write(from, { ...source, balance: source.balance - 1 });
  write(to, { ...target, balance: target.balance + 1 });
}

async function distrokv(method) {
  const library = await import(pathToFileURL(join(job.packageDirectory, 'dist/index.js')).href);
  const kv = await library[method](job.place, job.options);
  const users = kv.space('app/', library.json());
  return {
    get: (k) => users.get(k),
    set: (k, value) => users.set(k, value),
    setMany: (pairs) => users.setMany(pairs),
    list: (gte) => users.list({ gte, limit: PAGE }).toArray(),
    transfer: (a, b) => users.transaction(async (tx) => moveOneUnit((k, v) => tx.set(k, v), [a, await tx.get(a)], [b, await tx.get(b)])),
    close: () => kv.close(),
  };
}

const stores = {
  open: () => distrokv('open'),
  connect: () => distrokv('connect'),
  sqlite() {
    const db = new (process.getBuiltinModule('node:sqlite').DatabaseSync)(join(job.place, 'db'));
    db.exec(`pragma journal_mode=wal; pragma synchronous=${job.options?.synchronous ?? 'full'}`);
    db.exec('create table if not exists kv (k text primary key, v text) without rowid');
    const read = db.prepare('select v from kv where k = ?');
    const write = db.prepare('replace into kv values (?, ?)');
    const scan = db.prepare(`select k, v from kv where k >= ? order by k limit ${PAGE}`);
    const get = (k) => JSON.parse(read.get(k).v);
    const set = (k, value) => write.run(k, JSON.stringify(value));
    const atomically = (work) => {
      db.exec('begin immediate');
      work();
      db.exec('commit');
    };
    return {
      get,
      set,
      setMany: (pairs) => atomically(() => pairs.forEach(([k, value]) => set(k, value))),
      list: (gte) => scan.all(gte).map(({ k, v }) => [k, JSON.parse(v)]),
      transfer: (a, b) => atomically(() => moveOneUnit(set, [a, get(a)], [b, get(b)])),
      close: () => db.close(),
    };
  },
  redis() {
    const Redis = createRequire(import.meta.url)('ioredis');
    const redis = new Redis(`redis://${job.place}`, job.options);
    return {
      get: async (k) => JSON.parse(await redis.get(k)),
      set: (k, value) => redis.set(k, JSON.stringify(value)),
      setMany: (pairs) => redis.mset(pairs.flatMap(([k, value]) => [k, JSON.stringify(value)])),
      close: () => redis.quit(),
    };
  },
};

const steps = {
  async load(store) {
    const delay = monitorEventLoopDelay({ resolution: 1 });
    delay.enable();
    const startMs = performance.now();
    for (let i = 0; i < job.keys; i += BATCH) {
      // Multiplying by a prime visits every key once, in scattered order.
      await store.setMany(Array.from({ length: BATCH }, (_, j) => [key(((i + j) * 7919) % job.keys), record(i + j)]));
      await new Promise(setImmediate);
    }
    return { load: (1000 * job.keys) / (performance.now() - startMs), stallMs: delay.max / 1e6 };
  },
  async start(store) {
    if ((await store.get(key(1))).balance !== 100) throw new Error('read a wrong value');
    const started = { startMs: performance.now(), startMiB: rssMiB() };
    const firstMs = performance.now();
    for (let i = 0; i < COLD_READS; i++) await store.get(anyKey());
    return { ...started, coldReadsMs: performance.now() - firstMs };
  },
  async rest(store) {
    await rate(job.seconds, 64, () => store.get(anyKey()));
    await rate(job.seconds, 64, () => store.set(anyKey(), record(0)));
    const burstMiB = rssMiB();
    await sleep(REST_MS);
    return { burstMiB, restedMiB: rssMiB() };
  },
  async run(store) {
    const list = async () => {
      if ((await store.list(anyKey())).length !== PAGE) throw new Error('a listing is too short');
    };
    const get = () => store.get(anyKey());
    const set = () => store.set(anyKey(), record(0));
    const transfer = store.transfer && (() => store.transfer(anyKey(), anyKey()));
    const loads = {
      get1: [1, get],
      get64: [64, get],
      getEvents: [64, inOwnEvent(get)],
      list: [1, store.list && list],
      set1: [1, set],
      set64: [64, set],
      setEvents: [64, inOwnEvent(set)],
      transfer1: [1, transfer],
      transfer64: [64, transfer],
    };
    const results = {};
    for (const [name, [callers, call]] of Object.entries(loads))
      if (call && (job.loads?.includes(name) ?? true)) results[name] = await rate(job.seconds, callers, call);
    return { ...results, endMiB: rssMiB() };
  },
};

const store = await stores[job.store]();
console.log(JSON.stringify(await steps[job.step](store)));
await store.close();
