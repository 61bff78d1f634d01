// The rows of the `breadth` benchmark, in the order in which they run. Those that change much data come last.
//
// A row names an operation that the store must have. Its function takes the store, and the job together with the timer's `once` and `each`.
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { memoryMiB } from '../../lib/procfs.mjs';
import { median } from '../../lib/statistics.mjs';
import { below, key, load, record, repeat, times } from './records.mjs';

/** @import { Context, Invoices, Measure, Pairs, Space, Store } from './types.js' */

const GROUPS = 1000;
const WORKERS = 15;
const DELAYED_JOBS = 5000;
const WEEK_MS = 7 * 24 * 3_600_000;
const SESSION = { cookie: { maxAge: WEEK_MS, expires: new Date(Date.now() + WEEK_MS) }, user: record(0) };

/** @type {Record<string, { needs: string, isShort: boolean, measure: Measure }>} */
export const ROWS = {};
/** @type {(label: string, needs: keyof Store, measure: Measure) => void} */
const row = (label, needs, measure) => void (ROWS[label] = { needs, measure, isShort: false });
/**
 * A row that `--short` keeps.
 *
 * @type {(label: string, needs: keyof Store, measure: Measure) => void}
 */
const shortRow = (label, needs, measure) => void (ROWS[label] = { needs, measure, isShort: true });

/** @param {Context} t */
const anyKey = (t) => key(20 + below(t.keys - 1020));
/** @type {(t: Context, i?: number) => Pairs[number]} */
const anyRecord = (t, i = below(t.keys)) => [key(i), record(i)];
/**
 * A record whose fields change both indexes.
 *
 * @type {(t: Context) => Pairs[number]}
 */
const movedRecord = (t) => [key(below(t.keys)), { ...record(below(100)), email: `${Math.random()}@example.com` }];

/** @param {{ balance: number }} user */
const richer = (user) => ({ ...user, balance: user.balance + 1 });

/** @type {(items: AsyncIterable<unknown> | Iterable<unknown>, expected: number) => Promise<void>} */
async function drain(items, expected) {
  let count = 0;
  for await (const _ of items) count++;
  assert.equal(count, expected);
}

/**
 * Times a step that runs once for each store, so that a row that needs it also works without the rows before it.
 *
 * @type {(t: Context, name: string, work: () => unknown) => Promise<number>}
 */
async function prepare(t, name, work) {
  const marker = join(t.directory, `${name}.done`);
  if (fs.existsSync(marker)) return NaN;
  const ms = await t.once(work);
  fs.writeFileSync(marker, '');
  return ms;
}

/**
 * For the work of another process, which needs the store closed, and no store that an earlier row has restored.
 *
 * @type {(measure: Measure) => Measure}
 */
const offline = (measure) => async (s, t) => {
  fs.rmSync(join(t.directory, 'restored'), { recursive: true, force: true });
  await s.close();
  return measure(s, t);
};

/**
 * Writes 100 keys, and returns a function that picks one of them.
 *
 * @type {(prefix: string, write: (key: string, value: any) => unknown) => Promise<() => string>}
 */
async function fill(prefix, write) {
  await repeat(100, 64, (i) => write(prefix + key(i), record(i)));
  return () => prefix + key(below(100));
}

// The first calls of a process. On a server, the rows before have not yet filled any cache either.
shortRow('cold: first 1,000 gets', 'get', (s, t) => t.once(() => repeat(1000, 1, () => s.get(anyKey(t)))));
row('cold: first 100 updates', 'update', (s, t) => t.once(() => repeat(100, 1, () => s.update(anyKey(t), richer))));
row('cold: first page of 20', 'page', (s, t) => t.once(() => s.page(anyKey(t), 20, false)));

// Reads.
row('cold: count all', 'count', (s, t) => t.once(async () => assert.equal(await s.count(), t.keys)));
shortRow('count all', 'count', async (s, t) => {
  await s.count();
  return t.each(() => s.count());
});
row('count a prefix of 1,000', 'count', (s, t) => t.each(async () => assert.equal(await s.count(anyKey(t).slice(0, -3)), 1000)));
shortRow('get', 'get', (s, t) => t.each(() => s.get(anyKey(t))));
shortRow('getMany of 100', 'getMany', (s, t) => t.each(() => s.getMany(times(100, () => anyKey(t)))));
/** @type {(limit: number, reverse: boolean) => Measure} */
const page = (limit, reverse) => (s, t) => t.each(async () => assert.equal((await s.page(anyKey(t), limit, reverse)).length, limit));
shortRow('page of 20', 'page', page(20, false));
row('page of 20, reverse', 'page', page(20, true));
row('page of 1,000', 'page', page(1000, false));
shortRow('scan all', 'scan', (s, t) => t.each(() => drain(s.scan(false), t.keys)));
row('scan all, reverse', 'scan', (s, t) => t.each(() => drain(s.scan(true), t.keys)));
row('scan all keys', 'keys', (s, t) => t.each(() => drain(s.keys(), t.keys)));
row('search', 'search', (s, t) => t.each(() => drain(s.search('user1@'), 1)));
row('live map of a tenth', 'live', (s, t) => t.once(async () => assert.equal((await s.live(key(t.keys / 10))).size, t.keys / 10)));

// Starts and commands.
shortRow(
  'start',
  'start',
  offline((s, t) => t.each(s.start)),
);
row(
  'start, read-only',
  'startReadOnly',
  offline((s, t) => t.each(s.startReadOnly)),
);
row(
  'start of a new store',
  'createEmpty',
  offline((s, t) => t.once(s.createEmpty)),
);
row(
  'disk per record (bytes)',
  'isEmbedded',
  offline((_, t) => Number.parseInt(String(execFileSync('du', ['-sB1', join(t.directory, 'data')]))) / t.keys),
);
shortRow('command: get', 'command', (s, t) => t.each(() => s.command('get', `users/${anyKey(t)}`)));
row('command: put', 'command', (s, t) => t.each(() => s.command('put', 'misc/greeting', 'hello')));
row('command: get --limit 1', 'command', (s, t) => t.once(() => s.command('get', 'users/', '--prefix', '--limit', '1')));
row('command: get --prefix', 'command', (s, t) => t.once(() => s.command('get', 'users/', '--prefix')));
row('command: get --keys-only', 'command', (s, t) => t.once(() => s.command('get', 'users/', '--prefix', '--keys-only')));
row(
  'du',
  'du',
  offline((s, t) => t.once(s.du)),
);

// Copies.
shortRow('snapshot save', 'saveSnapshot', (s, t) => prepare(t, 'snapshot', s.saveSnapshot));
shortRow('snapshot restore', 'restoreSnapshot', async (s, t) => {
  await prepare(t, 'snapshot', s.saveSnapshot);
  return offline(() => t.once(s.restoreSnapshot))(s, t);
});
shortRow(
  'export',
  'export',
  offline((s, t) => prepare(t, 'export', s.export)),
);
shortRow(
  'import',
  'import',
  offline(async (s, t) => {
    await prepare(t, 'export', s.export);
    await s.createEmpty();
    return t.once(s.import);
  }),
);
row(
  'backup, first',
  'backUp',
  offline((s, t) => prepare(t, 'backup', s.backUp)),
);
shortRow(
  'backup restore',
  'backUp',
  offline(async (s, t) => {
    await prepare(t, 'backup', s.backUp);
    return t.once(s.restoreBackup);
  }),
);

// Writes.
shortRow('set', 'set', (s, t) => t.each(() => s.set(...anyRecord(t))));
row('set, 64 callers', 'set', (s, t) => t.each(() => s.set(...anyRecord(t)), 64));
shortRow('setMany of 100', 'get', (s, t) => t.each(() => s.setMany(times(100, () => anyRecord(t)))));
shortRow('update', 'update', (s, t) => t.each(() => s.update(anyKey(t), richer)));
row('transaction of two records', 'updateBoth', (s, t) => t.each(() => s.updateBoth(anyKey(t), anyKey(t), richer)));
row('increment', 'increment', (s, t) => t.each(() => s.increment('total')));
row('increment, 64 callers', 'increment', (s, t) => t.each(() => s.increment('total'), 64));
row('close after rewriting a tenth', 'isEmbedded', async (s, t) => {
  await load(s.setMany, t.keys / 10);
  return t.once(s.close);
});
shortRow(
  'start after a kill',
  'isEmbedded',
  offline((s, t) => {
    const { signal } = spawnSync(process.execPath, ['--no-warnings', process.argv[1], JSON.stringify({ ...t.job, step: 'crash' })], {
      stdio: 'inherit',
    });
    assert.equal(signal, 'SIGKILL');
    return t.once(s.start);
  }),
);

// Codecs and large values.
for (const codec of /** @type {const} */ (['strict', 'cbor'])) {
  /** @type {(measure: (space: Space, pairs: Pairs) => unknown) => Measure} */
  const withSpace = (measure) => async (s, t) => {
    const { z } = await import('zod');
    const schema = z.object({ name: z.string(), email: z.email(), team: z.number(), balance: z.number(), note: z.string() });
    const [space, pairs] = [await s.space(codec, schema), times(100, (i) => anyRecord(t, i))];
    await space.setMany(pairs);
    return t.each(() => measure(space, pairs));
  };
  row(
    `${codec}: setMany of 100`,
    'space',
    withSpace((space, pairs) => space.setMany(pairs)),
  );
  row(
    `${codec}: get`,
    'space',
    withSpace((space) => space.get(key(below(100)))),
  );
}
for (const [label, size] of Object.entries({ '100 kB': 1e5, '1 MB': 1e6 })) {
  /** @type {(space: Space, value?: Uint8Array) => Promise<void>} */
  const write = (space, value = randomBytes(size)) => repeat(100, 1, (i) => space.set(`${size}/${i}`, value));
  // Thousands of calls would write gigabytes, so the warm-up is as short as the measurement.
  row(`set ${label}`, 'space', async (s, t) => {
    const space = await s.space('bytes');
    await prepare(t, label, () => write(space));
    return (await t.once(() => write(space))) / 100;
  });
  row(`get ${label}`, 'space', async (s, t) => {
    const space = await s.space('bytes');
    await prepare(t, label, () => write(space));
    return t.each(async () => assert.equal((await space.get(`${size}/${below(100)}`)).length, size));
  });
}

// Coordination and adapters.
shortRow('write with 100 watchers', 'fanOut', async (s, t) => t.each(await s.fanOut(100)));
shortRow('lock and release', 'lock', (s, t) => t.each(() => s.lock('report')));
row('lock and release, 64 callers', 'lock', (s, t) => t.each((i) => s.lock(i % 4096), 64));
row('semaphore and release', 'semaphore', (s, t) => t.each(() => s.semaphore('report', 3)));
shortRow('rateLimit, allowed', 'rateLimit', (s, t) => t.each(() => s.rateLimit(below(1000), 1e9)));
row('rateLimit, denied', 'rateLimit', (s, t) => t.each(() => s.rateLimit('flood', 1)));
for (const method of ['get', 'touch'])
  row(`session ${method}`, 'sessions', async ({ sessions }, t) => {
    const any = await fill('s', (k) => sessions.set(k, SESSION));
    return t.each(() => (method === 'get' ? sessions.get(any()) : sessions.touch(any(), SESSION)));
  });
/** @param {Store} s */
const keyvOf = async (s) => new (await import('keyv')).Keyv({ store: await s.keyv() });
row('Keyv set', 'keyv', async (s, t) => {
  const cache = await keyvOf(s);
  return t.each((i) => cache.set(key(i), record(i)));
});
row('Keyv get', 'keyv', async (s, t) => {
  const cache = await keyvOf(s);
  const any = await fill('k', (k, value) => cache.set(k, value));
  return t.each(() => cache.get(any()));
});
row('unstorage getItem', 'unstorage', async (s, t) => {
  const items = (await import('unstorage')).createStorage({ driver: /** @type {any} */ (await s.unstorage()) });
  const any = await fill('u', (k, value) => items.setItem(k, value));
  return t.each(() => items.getItem(any()));
});

// Expiry.
row('memory per new key with a TTL (bytes)', 'setExpiring', async (s, t) => {
  const anonymousBytes = () => memoryMiB(t.server?.pid ?? process.pid).anonymous * 2 ** 20;
  const [before, count] = [anonymousBytes(), t.keys / 10];
  await load(
    (pairs) =>
      s.setExpiring(
        pairs.map(([k, value]) => [`long${k}`, value]),
        Date.now() + WEEK_MS,
      ),
    count,
  );
  return (anonymousBytes() - before) / count;
});
shortRow('expiry of a tenth', 'expire', async (s, t) => {
  const atMs = Date.now() + 2000 + t.keys / (t.cpu ? 25 : 125);
  await load((pairs) => s.setExpiring(pairs, atMs), t.keys / 10);
  assert.ok(Date.now() < atMs, 'the keys expired while they were written; run nothing else on the machine');
  await sleep(atMs - Date.now());
  return t.once(s.expire);
});

// Queues. The backlog has a tenth as many jobs as there are records.
/** @type {(s: Store, t: Context) => Promise<number>} */
const sendBacklog = (s, t) => prepare(t, 'backlog', () => repeat(t.keys / 10, 64, (i) => s.send(i, `g${i % GROUPS}`)));
/** @type {(measure: Measure) => Measure} */
const queued = (measure) => async (s, t) => {
  await sendBacklog(s, t);
  return measure(s, t);
};
shortRow('queue: send, 64 callers', 'send', async (s, t) => (await sendBacklog(s, t)) / (t.keys / 10));
row(
  'queue: counts',
  'jobCounts',
  queued((s, t) => t.each(s.jobCounts)),
);
row(
  'queue: page of 20',
  'jobPage',
  queued((s, t) => t.each(() => s.jobPage(20))),
);
shortRow(
  'queue: counts of a group',
  'groupCounts',
  queued((s, t) => t.each(() => s.groupCounts(`g${below(GROUPS)}`))),
);
row(
  'queue: page of a group',
  'groupPage',
  queued((s, t) => t.each(() => s.groupPage(`g${below(GROUPS)}`, 20))),
);
/**
 * Returns the median time in which a new worker gets its first job. Unlike a mean, that leaves out the cold start of the first.
 *
 * @type {(s: Store, t: Context) => Promise<number>}
 */
async function timeFirstJob(s, t) {
  const durations = [];
  for (let i = 0; i < WORKERS; i++) {
    /** @type {(() => unknown) | undefined} */
    let stop;
    durations.push(await t.once(async () => (stop = await s.firstJob())));
    await stop?.();
  }
  return median(durations);
}
row('queue: first job of a worker', 'firstJob', queued(timeFirstJob));
shortRow('queue: 5,000 delayed jobs', 'sendAt', async (s, t) => {
  const atMs = Date.now() + 2000;
  await repeat(DELAYED_JOBS, 64, (i) => s.sendAt(i, atMs));
  await sleep(Math.max(0, atMs - Date.now()));
  let done = 0;
  return t.once(() => new Promise((resolve) => s.workDelayed(() => void (++done === DELAYED_JOBS && resolve(undefined)))));
});
row('queue: job of three steps', 'workflows', (s, t) => t.each(s.workflows()));
shortRow('queue: job of three steps, 64 callers', 'workflows', (s, t) => t.each(s.workflows(), 64));

// Indexes.
/** @type {(measure: Measure) => Measure} */
const indexed = (measure) => async (s, t) => {
  await s.index();
  return measure(s, t);
};
shortRow('index: build two', 'index', (s, t) => t.once(s.index));
row(
  'index: migrate, nothing to do',
  'index',
  indexed((s, t) => t.each(s.index)),
);
shortRow(
  'index: find',
  'index',
  indexed((s, t) => t.each(() => s.find(`user${below(t.keys)}@example.com`))),
);
row(
  'index: page of 100',
  'index',
  indexed((s, t) => t.each(() => s.indexPage(below(100), 100))),
);
row(
  'index: count a hundredth',
  'index',
  indexed((s, t) => t.each((i) => s.indexCount(i % 100, (i % 100) + 1))),
);
row(
  'index: count all',
  'index',
  indexed(async (s, t) => {
    assert.equal(await s.indexCount(0, 100), t.keys);
    return t.each(() => s.indexCount(0, 100));
  }),
);
shortRow(
  'index: verify',
  'index',
  indexed((s, t) => t.once(s.verify)),
);
shortRow(
  'index: set',
  'index',
  indexed((s, t) => t.each(() => s.setIndexed([movedRecord(t)]))),
);
row(
  'index: setMany of 25',
  'index',
  indexed((s, t) => t.each(() => s.setIndexed(times(25, () => movedRecord(t))))),
);
row(
  'index: clear a hundredth',
  'index',
  indexed((s, t) => t.once(() => s.indexClear(7))),
);
row('index: rollback', 'rollBackIndexes', indexed(offline((s, t) => t.once(s.rollBackIndexes))));

// Queries on a tenth as many invoices as there are records, of which each tenant has a thousand.
/** @type {(query: (invoices: Invoices, tenant: number) => unknown) => Measure} */
const invoiced = (query) => async (s, t) => {
  const invoices = await s.invoices();
  const tenants = t.keys / 10_000;
  /** @type {(pair: Pairs[number]) => Pairs[number]} */
  const invoiceOf = ([k]) => [k, { ...record(0), tenant: Number(k) % tenants, cents: Math.floor(Number(k) / tenants) % 10 }];
  await prepare(t, 'invoices', () => load((pairs) => invoices.setMany(pairs.map(invoiceOf)), t.keys / 10));
  return t.each(() => query(invoices, below(tenants)));
};
row(
  'index: page of 20, one in ten matches',
  'invoices',
  invoiced(async (invoices, tenant) => assert.equal((await invoices.pageWith(tenant, 9, 20)).length, 20)),
);
row(
  'index: sum of 1,000',
  'invoices',
  invoiced(async (invoices, tenant) => assert.equal(await invoices.sum(tenant), 4500)),
);

// Deletions.
/** @type {Measure} */
async function clearHalf(s, t) {
  await s.dropIndexes?.();
  return prepare(t, 'clear', () => s.clear(key(t.keys / 2)));
}
shortRow('clear half', 'clear', clearHalf);
shortRow('purge after that', 'purge', async (s, t) => {
  await clearHalf(s, t);
  // The store may have had a backup in an earlier row, and has none now.
  fs.rmSync(join(t.directory, 'data/BACKED_UP'), { force: true });
  return t.once(s.purge);
});
row('command: del --prefix', 'command', (s, t) => t.once(() => s.command('del', 'users/', '--prefix')));
