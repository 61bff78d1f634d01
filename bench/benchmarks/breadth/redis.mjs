// The operations of the `breadth` benchmark on Redis and BullMQ. A sorted set of the keys serves the ordered reads.
import { once } from 'node:events';
import { createRequire } from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';
import { handMade } from './hand-made.mjs';
import { key, record, runProgram } from './records.mjs';

/** @import { Job, Store } from './types.js' */

// These libraries are installed separately, so the compiler must not look for their types.
const require = createRequire(import.meta.url);
const [{ Queue, Worker }, { Redis }] = [require('bullmq'), require('ioredis')];

const CHUNK = 1000;
const HOUR_MS = 3_600_000;
const RELEASE = "if redis.call('get', KEYS[1]) == 'me' then redis.call('del', KEYS[1]) end";
const TAKE_SLOT = "if redis.call('zcard', KEYS[1]) < tonumber(ARGV[1]) then redis.call('zadd', KEYS[1], ARGV[2], 'me') end";

/** @type {(job: Job) => Promise<Partial<Store>>} */
export async function openStore({ server }) {
  const [host, port] = (server?.endpoint ?? '').split(':');
  const connection = { host, port: Number(port) };
  const [redis, expiring] = [new Redis(connection), new Redis({ ...connection, db: 1 })];
  const [jobs, delayed] = ['jobs', 'delayed'].map((name) => new Queue(name, { connection }));
  const [lasting] = await Promise.all([expiring.dbsize(), redis.ping(), jobs.waitUntilReady(), delayed.waitUntilReady()]);

  /** @param {string[]} keys */
  const getMany = async (keys) => (await redis.mget(keys)).map((/** @type {string} */ text) => JSON.parse(text));
  /** @type {(from: string, limit: number, reverse: boolean) => Promise<string[]>} */
  const keysFrom = (from, limit, reverse) =>
    reverse ? redis.zrevrangebylex('users', from, '-', 'LIMIT', 0, limit) : redis.zrangebylex('users', from, '+', 'LIMIT', 0, limit);
  /** @type {(reverse: boolean, first?: string) => AsyncGenerator<string[]>} */
  async function* chunks(reverse, first = reverse ? '+' : '-') {
    for (let from = first, keys; (keys = await keysFrom(from, CHUNK, reverse)).length > 0; from = `(${keys.at(-1)}`) yield keys;
  }

  return {
    ...handMade({
      read: (k) => redis.get(k),
      readBytes: (k) => redis.getBuffer(k),
      write: (k, value) => redis.set(k, value),
      writeMany: (pairs) => redis.mset(pairs.flat()),
      touch: (k) => redis.pexpire(k, HOUR_MS),
    }),
    close() {},
    get: async (k) => JSON.parse(await redis.get(k)),
    getMany,
    set: (k, value) => redis.set(k, JSON.stringify(value)),
    setMany: (pairs) =>
      redis
        .multi()
        .mset(pairs.flatMap(([k, value]) => [k, JSON.stringify(value)]))
        .zadd(
          'users',
          pairs.flatMap(([k]) => [0, k]),
        )
        .exec(),
    count: (prefix = '') => redis.zlexcount('users', `[${prefix}`, `(${prefix}~`),
    async *scan(reverse) {
      for await (const keys of chunks(reverse)) yield* await getMany(keys);
    },
    async *keys() {
      for await (const keys of chunks(false)) yield* keys;
    },
    page: async (from, limit, reverse) => getMany(await keysFrom(`[${from}`, limit, reverse)),
    async update(k, change) {
      const [, old] = await Promise.all([redis.watch(k), redis.get(k)]);
      await redis
        .multi()
        .set(k, JSON.stringify(change(JSON.parse(old))))
        .exec();
    },
    increment: (k) => redis.incr(`count${k}`),
    async clear(gte) {
      for await (const keys of chunks(false, `[${gte}`)) await redis.multi().unlink(keys).zrem('users', keys).exec();
    },

    setExpiring: (pairs, atMs) => expiring.multi(pairs.map(([k, value]) => ['set', k, JSON.stringify(value), 'PXAT', atMs])).exec(),
    async expire() {
      while ((await expiring.dbsize()) > lasting) await sleep(20);
    },
    async fanOut(watchers) {
      const news = new Redis(connection).setMaxListeners(0);
      await news.subscribe('news');
      for (let i = 0; i < watchers; i++) news.on('message', (/** @type {string} */ _, /** @type {string} */ text) => JSON.parse(text));
      return () => {
        const text = JSON.stringify(record(0));
        return Promise.all([once(news, 'message'), redis.multi().set('news', text).publish('news', text).exec()]);
      };
    },
    async lock(k) {
      await redis.set(`lock${k}`, 'me', 'PX', 60_000, 'NX');
      await redis.eval(RELEASE, 1, `lock${k}`);
    },
    async semaphore(k, limit) {
      await redis.eval(TAKE_SLOT, 1, `slots${k}`, limit, Date.now());
      await redis.zrem(`slots${k}`, 'me');
    },
    rateLimit: (k) => redis.multi().incr(`limit${k}`).pexpire(`limit${k}`, HOUR_MS, 'NX').exec(),

    // BullMQ has no groups.
    send: (i) => jobs.add('job', { i }),
    jobCounts: () => jobs.getJobCounts(),
    jobPage: (limit) => jobs.getWaiting(0, limit - 1),
    async firstJob() {
      const started = Promise.withResolvers();
      const worker = new Worker('jobs', async () => started.resolve(undefined), { connection });
      await started.promise;
      return () => worker.close();
    },
    sendAt: (i, atMs) => delayed.add('job', { i }, { delay: atMs - Date.now() }),
    workDelayed: (handler) => new Worker('delayed', async () => handler(), { connection, concurrency: 50, removeOnComplete: { count: 0 } }),

    start: () =>
      runProgram(`
        const { default: Redis } = await import(${JSON.stringify(import.meta.resolve('ioredis'))});
        await new Redis(${JSON.stringify(connection)}).get('${key(1)}')`),
  };
}
