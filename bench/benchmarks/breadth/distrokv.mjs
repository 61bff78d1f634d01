// The operations of the `breadth` benchmark on DistroKV, and the commands on etcd. A store lacks those that its users would not attempt.
import { EventEmitter } from 'node:events';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { key, record, runCommand, runProgram, times } from './records.mjs';

/** @import { Call, Invoices, Job, Store } from './types.js' */

/** @type {(job: Job) => Promise<Partial<Store>>} */
export async function openStore({ store, directory, server, packageDirectory }) {
  /** @param {string} name */
  const urlOf = (name) => pathToFileURL(createRequire(join(packageDirectory, 'package.json')).resolve(name)).href;
  /** @param {string} name */
  const importPart = (name) => import(urlOf(name));
  const library = await importPart('distrokv');
  const [data, snapshot, restored, backup, exported] = ['data', 'snapshot', 'restored', 'backup', 'export'].map((name) =>
    join(directory, name),
  );
  /** @param {string[]} args */
  const distrokv = (...args) => runCommand(process.execPath, join(packageDirectory, 'bin/distrokv.mjs'), ...args);

  const endpoint = server?.endpoint ?? '';
  const [method, place] = store === 'open' || store === 'guest' ? ['open', data] : ['connect', endpoint];
  const options = store === 'guest' ? { shared: true } : {};
  const kv = await library[method](place, options);
  const calls = typedCalls(kv, library, importPart);
  /** @param {object} more */
  const startWith = (more) => () =>
    runProgram(`
      const library = await import(${JSON.stringify(urlOf('distrokv'))});
      const kv = await library.${method}(${JSON.stringify(place)}, ${JSON.stringify({ ...options, ...more })});
      await kv.get('users/${key(1)}')`);

  if (store === 'command' || store === 'etcd') {
    const [online, offline] = store === 'etcd' ? ['etcdctl', 'etcdutl'].map((tool) => runCommand.bind(null, tool)) : [distrokv, distrokv];
    /** @param {string[]} args */
    const command = (...args) => online(...args, '--endpoints', endpoint, '--command-timeout', '10m');
    return {
      setMany: calls.setMany,
      close: calls.close,
      command,
      saveSnapshot: () => command('snapshot', 'save', snapshot),
      restoreSnapshot: () => offline('snapshot', 'restore', snapshot, '--data-dir', restored),
    };
  }
  const common = { ...calls, start: startWith({}), purge: () => kv.purge(), workflows: () => workflows(kv, library) };
  if (store !== 'open') return common;
  return {
    ...common,
    isEmbedded: true,
    du: () => distrokv('du', '--data-dir', data),
    saveSnapshot: () => kv.saveSnapshot(snapshot),
    restoreSnapshot: () => distrokv('snapshot', 'restore', snapshot, '--data-dir', restored),
    export: () => distrokv('export', 'users/', '-o', exported, '--data-dir', data),
    createEmpty: () =>
      runProgram(`
        const { open } = await import(${JSON.stringify(urlOf('distrokv'))});
        await (await open(${JSON.stringify(restored)})).close()`),
    import: () => distrokv('import', exported, '--data-dir', restored),
    backUp: async () => (await library.open(data, { backup: { to: backup } })).close(),
    restoreBackup: () => distrokv('restore', backup, '--data-dir', restored),
    startReadOnly: startWith({ readOnly: true }),
    rollBackIndexes: () => distrokv('index', 'rollback', 'users/', '--data-dir', data),
  };
}

/** @type {(kv: any, library: any, importPart: (name: string) => Promise<any>) => Partial<Store>} */
function typedCalls(kv, { json, bytes, strict, indexed, sessionStore }, importPart) {
  const [users, misc, expiring] = ['users/', 'misc/', 'ttl/'].map((prefix) => kv.space(prefix, json()));
  /** @type {Record<string, { key: (user: any) => unknown, unique?: boolean }>} */
  const indexes = { email: { key: (user) => user.email, unique: true }, team: { key: (user) => user.team } };
  const table = indexed(users, { version: 1, indexes });
  const [jobs, delayed] = ['jobs', 'delayed'].map((name) => kv.queue(name, json()));
  const sessions = sessionStore({ Store: EventEmitter }, kv);
  const codecs = { bytes: () => bytes, strict, cbor: async () => (await importPart('distrokv/cbor')).cbor() };
  return {
    close: () => kv.close(),
    get: (k) => users.get(k),
    getMany: (keys) => users.getMany(keys),
    set: (k, value) => users.set(k, value),
    setMany: (pairs) => users.setMany(pairs),
    count: (prefix) => users.count(prefix === undefined ? {} : { prefix }),
    scan: (reverse) => users.list({ reverse }),
    keys: () => users.keys(),
    search: (text) => users.search(text),
    page: async (from, limit, reverse) => (await users.list({ [reverse ? 'lte' : 'gte']: from, limit, reverse }).page()).items,
    live: (lt) => users.live({ lt }),
    update: (k, change) => users.update(k, change),
    updateBoth: (first, second, change) =>
      users.transaction(async (/** @type {any} */ tx) => {
        for (const k of [first, second]) tx.set(k, change(await tx.get(k)));
      }),
    increment: (k) => misc.increment(k),
    clear: (gte) => users.clear({ gte }),
    space: async (codec, schema) => kv.space(`${codec}/`, await codecs[codec](schema)),

    setExpiring: (pairs, atMs) => expiring.setMany(pairs, { ttl: new Date(atMs) }),
    async expire() {
      // A count can time out on an earlier commit.
      const countLeft = () =>
        expiring.count({ lt: 'long' }).catch((/** @type {any} */ error) => (error.code === 'no-answer' ? 1 : Promise.reject(error)));
      while ((await countLeft()) > 0) await sleep(20);
    },
    async fanOut(watchers) {
      const watches = times(watchers, () => misc.watch({ key: 'news' }));
      const loops = watches.map((watch) => watch[Symbol.asyncIterator]());
      await Promise.all(watches.map((watch) => watch.ready));
      return () => Promise.all([...loops.map((loop) => loop.next()), misc.set('news', record(0))]);
    },
    lock: async (k) => (await kv.lock(`locks/${k}`)).release(),
    semaphore: async (k, limit) => (await kv.semaphore(`slots/${k}`, limit)).release(),
    rateLimit: (k, limit) => kv.rateLimit(`limits/${k}`, { limit, window: '1h' }),
    sessions: Object.fromEntries(['get', 'set', 'touch'].map((name) => [name, promisify(sessions[name])])),
    keyv: async () => new (await importPart('distrokv/keyv')).DistroKeyv(kv),
    unstorage: async () => (await importPart('distrokv/unstorage')).distroDriver({ store: kv }),

    send: (i, group) => jobs.send({ i }, { group }),
    jobCounts: () => jobs.counts(),
    jobPage: (limit) => jobs.list('waiting', { limit }).page(),
    groupCounts: (group) => jobs.counts({ group }),
    groupPage: (group, limit) => jobs.list('waiting', { group, limit }).page(),
    async firstJob() {
      const started = Promise.withResolvers();
      const worker = jobs.work(started.resolve);
      await started.promise;
      return () => worker[Symbol.asyncDispose]();
    },
    sendAt: (i, atMs) => delayed.send({ i }, { delay: new Date(atMs) }),
    workDelayed: (handler) => delayed.work(handler, { concurrency: 50 }),

    index: () => table.migrate(),
    verify: () => table.verify(),
    find: (email) => table.by.email.find(email),
    setIndexed: (pairs) => table.setMany(pairs),
    indexPage: (team, limit) => table.by.team.list({ key: team, limit }).toArray(),
    indexCount: (gte, lt) => table.by.team.count({ gte, lt }),
    indexClear: (team) => table.by.team.clear({ key: team }),
    dropIndexes: () => kv.clear({ prefix: 'users.index/' }),
    // The previous release has neither filters nor totals.
    ...('sum' in table.by.team && { invoices: () => invoices(kv, { indexed, json }) }),
  };
}

/** @type {(kv: any, library: any) => Promise<Invoices>} */
async function invoices(kv, { indexed, json }) {
  /** @type {Record<string, { key: (invoice: any) => unknown, sum?: string }>} */
  const indexes = {
    tenant: { key: (invoice) => invoice.tenant },
    revenue: { key: (invoice) => [invoice.tenant, invoice.cents], sum: 'number' },
  };
  const table = indexed(kv.space('invoices/', json()), { version: 1, indexes });
  await table.migrate();
  return {
    // An indexed space takes at most 127 records in one call.
    async setMany(pairs) {
      for (let i = 0; i < pairs.length; i += 100) await table.setMany(pairs.slice(i, i + 100));
    },
    pageWith: (tenant, cents, limit) =>
      table.by.tenant.list({ key: tenant, limit, where: (/** @type {any} */ invoice) => invoice.cents === cents }).toArray(),
    sum: (tenant) => table.by.revenue.sum({ prefix: [tenant] }),
  };
}

/** @type {(kv: any, library: any) => Call} */
function workflows(kv, { json }) {
  const queue = kv.queue('workflows', json(), { steps: true, results: json() });
  queue.work(
    /** @type {(value: number, job: any) => Promise<number>} */
    async (value, job) => {
      for (const name of ['charge', 'issue', 'mail']) await job.step(name, () => value);
      return value;
    },
    { concurrency: 64 },
  );
  return async (i) => queue.wait(await queue.send(i));
}
