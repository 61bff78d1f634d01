// The operations of the `breadth` benchmark on node:sqlite, in WAL mode with every commit synced.
import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import fs from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { handMade } from './hand-made.mjs';
import { key, record, runProgram } from './records.mjs';

/** @import { Job, Pairs, Store } from './types.js' */

const { DatabaseSync, backup: backUp } = createRequire(import.meta.url)('node:sqlite');

const USERS = 'users (k text primary key, v text) without rowid';
const SCHEMA = `
  pragma journal_mode=wal;
  pragma synchronous=full;
  create table if not exists ${USERS};
  create table if not exists misc (k text primary key, v, expires);
  create index if not exists due on misc (expires) where expires is not null;
  create table if not exists holders (name, holder, primary key (name, holder)) without rowid;
  create table if not exists jobs (id integer primary key, grp, due, v);
  create index if not exists groups on jobs (grp);
  create index if not exists waiting on jobs (due);`;
const INVOICES = `
  create table if not exists invoices (k text primary key, v text) without rowid;
  create index if not exists tenant on invoices (v->>'tenant');
  create index if not exists revenue on invoices (v->>'tenant', v->>'cents');`;
const DROP_INDEXES = 'drop index if exists email; drop index if exists team';
const HOUR_MS = 3_600_000;

/** @param {string} path */
function syncFile(path) {
  const descriptor = fs.openSync(path, 'r');
  fs.fsyncSync(descriptor);
  fs.closeSync(descriptor);
}

/**
 * Runs the `sqlite3` command from a Node process, because DistroKV's commands have to start Node too.
 *
 * @param {string[]} args
 */
const shell = (...args) => runProgram(`process.getBuiltinModule('node:child_process').execFileSync('sqlite3', ${JSON.stringify(args)})`);

/** @type {(job: Job) => Partial<Store>} */
export function openStore({ directory }) {
  fs.mkdirSync(join(directory, 'data'), { recursive: true });
  const [file, snapshot, restored, backup, exported] = ['data/db', 'snapshot', 'restored', 'backup', 'export'].map((name) =>
    join(directory, name),
  );
  const db = new DatabaseSync(file);
  db.exec(SCHEMA);
  /** @type {Record<string, any>} */
  const statements = {};
  /** @param {string} text */
  const sql = (text) => (statements[text] ??= db.prepare(text));
  /** @type {(text: string, ...args: unknown[]) => any} */
  const single = (text, ...args) => Object.values(sql(text).get(...args))[0];
  /** @param {{ k: string, v: string }} row */
  const pairOf = ({ k, v }) => [k, JSON.parse(v)];
  /** @param {() => void} work */
  function atomically(work) {
    db.exec('begin immediate');
    work();
    db.exec('commit');
  }
  /** @type {(pairs: Pairs, put: (k: string, v: any) => unknown) => void} */
  const inOneTransaction = (pairs, put) => atomically(() => pairs.forEach(([k, v]) => put(k, v)));

  /** @param {string} k */
  const get = (k) => JSON.parse(single('select v from users where k = ?', k));
  /** @type {(k: string, v: unknown) => unknown} */
  const set = (k, v) => sql('replace into users values (?, ?)').run(k, JSON.stringify(v));
  /** @param {Pairs} pairs */
  const setMany = (pairs) => inOneTransaction(pairs, set);
  /** @param {string} k */
  const read = (k) => sql('select v from misc where k = ?').get(k)?.v;
  /** @type {(k: string, v: unknown, expires?: number | null) => unknown} */
  const write = (k, v, expires = null) => sql('replace into misc values (?, ?, ?)').run(k, v, expires);
  /** @type {(k: string, expires?: number | null) => number} */
  const increment = (k, expires = null) =>
    single('insert into misc values (?, 1, ?) on conflict do update set v = v + 1 returning v', k, expires);
  /** @type {(i: number, group: string | null, due: number) => unknown} */
  const send = (i, group, due) => sql('insert into jobs values (null, ?, ?, ?)').run(group, due, JSON.stringify({ i }));
  /** @param {number} from */
  const take = (from) => sql('delete from jobs where id = (select id from jobs where due >= ? order by due limit 1) returning v').get(from);
  /** @param {object} options */
  const startWith = (options) => () =>
    runProgram(`
      const db = new (await import('node:sqlite')).DatabaseSync(${JSON.stringify(file)}, ${JSON.stringify(options)});
      db.prepare('select v from users where k = ?').get('${key(1)}')`);
  /** @type {(name: string, limit: number) => void} */
  function holdAndRelease(name, limit) {
    const taken = sql('insert into holders select ?1, ?2 where (select count(*) from holders where name = ?1) < ?3').run(
      name,
      process.pid,
      limit,
    );
    assert.equal(taken.changes, 1);
    sql('delete from holders where name = ? and holder = ?').run(name, process.pid);
  }

  // SQLite neither writes nor syncs a row that stays the same, so each touch needs a new deadline.
  let touches = 0;

  return {
    ...handMade({
      read,
      write,
      writeMany: (pairs) => inOneTransaction(pairs, write),
      touch: (k) => sql('update misc set expires = ? where k = ?').run(Date.now() + HOUR_MS + ++touches, k),
    }),
    isEmbedded: true,
    close: () => db.isOpen && db.close(),
    get,
    getMany: (keys) => keys.map(get),
    set,
    setMany,
    count: (prefix = '') => single('select count(*) from users where k >= ? and k < ?', prefix, `${prefix}~`),
    scan: (reverse) =>
      sql(`select k, v from users order by k ${reverse ? 'desc' : ''}`)
        .iterate()
        .map(pairOf),
    keys: () => sql('select k from users order by k').iterate(),
    search: (text) => sql('select k, v from users where instr(v, ?)').iterate(text).map(pairOf),
    page: (from, limit, reverse) =>
      sql(`select k, v from users where k ${reverse ? '<= ? order by k desc' : '>= ? order by k'} limit ?`)
        .all(from, limit)
        .map(pairOf),
    live: (lt) => new Map(sql('select k, v from users where k < ?').iterate(lt).map(pairOf)),
    update: (k, change) => atomically(() => set(k, change(get(k)))),
    updateBoth: (first, second, change) => atomically(() => [first, second].forEach((k) => set(k, change(get(k))))),
    increment: (k) => increment(k),
    clear: (gte) => sql('delete from users where k >= ?').run(gte),
    purge: () => db.exec('vacuum; pragma wal_checkpoint(truncate)'),

    setExpiring: (pairs, atMs) => inOneTransaction(pairs, (k, v) => write(`ttl${k}`, JSON.stringify(v), atMs)),
    expire: () => sql('delete from misc where expires <= ?').run(Date.now()),
    fanOut(watchers) {
      const news = new EventEmitter().setMaxListeners(0);
      for (let i = 0; i < watchers; i++) news.on('news', JSON.parse);
      return () => {
        const text = JSON.stringify(record(0));
        write('news', text);
        news.emit('news', text);
      };
    },
    lock: (k) => holdAndRelease(`lock${k}`, 1),
    semaphore: (k, limit) => holdAndRelease(`slots${k}`, limit),
    rateLimit(k, limit) {
      const hour = Math.floor(Date.now() / HOUR_MS);
      return read(`limit${k}/${hour}`) >= limit || increment(`limit${k}/${hour}`, (hour + 1) * HOUR_MS);
    },

    send: (i, group) => send(i, group, 0),
    jobCounts: () => single('select count(*) from jobs where due <= ?', Date.now()),
    jobPage: (limit) => sql('select * from jobs order by due limit ?').all(limit),
    groupCounts: (group) => single('select count(*) from jobs where grp = ?', group),
    groupPage: (group, limit) => sql('select * from jobs where grp = ? limit ?').all(group, limit),
    firstJob: () => void take(0),
    sendAt: (i, atMs) => send(i, null, atMs),
    workDelayed(handler) {
      while (take(1)) handler();
    },
    workflows: () => (i) => {
      for (const checkpoint of ['sent', 'charge', 'issue', 'mail', 'result']) write(`workflow${i}/${checkpoint}`, i);
    },

    index: () =>
      db.exec("create unique index if not exists email on users (v->>'email'); create index if not exists team on users (v->>'team')"),
    verify: () => assert.equal(single('pragma integrity_check(users)'), 'ok'),
    find: (email) => sql("select k, v from users where v->>'email' = ?").all(email).map(pairOf),
    setIndexed: setMany,
    indexPage: (team, limit) => sql("select k, v from users where v->>'team' = ? limit ?").all(team, limit).map(pairOf),
    indexCount: (gte, lt) => single("select count(*) from users where v->>'team' >= ? and v->>'team' < ?", gte, lt),
    indexClear: (team) => sql("delete from users where v->>'team' = ?").run(team),
    dropIndexes: () => db.exec(DROP_INDEXES),
    rollBackIndexes: () => shell(file, DROP_INDEXES),
    invoices() {
      db.exec(INVOICES);
      return {
        setMany: (pairs) => inOneTransaction(pairs, (k, v) => sql('replace into invoices values (?, ?)').run(k, JSON.stringify(v))),
        pageWith: (tenant, cents, limit) =>
          sql("select k, v from invoices indexed by tenant where v->>'tenant' = ? and v->>'cents' = ? order by k limit ?")
            .all(tenant, cents, limit)
            .map(pairOf),
        sum: (tenant) => single("select sum(v->>'cents') from invoices indexed by revenue where v->>'tenant' = ?", tenant),
      };
    },

    start: startWith({}),
    startReadOnly: startWith({ readOnly: true }),
    du: () => shell(file, 'select count(*), sum(length(k) + length(v)) from users'),
    saveSnapshot() {
      sql('vacuum into ?').run(snapshot);
      syncFile(snapshot);
    },
    restoreSnapshot: () => shell(restored, `.restore ${snapshot}`),
    export() {
      shell('-csv', file, `.output ${exported}`, 'select * from users');
      syncFile(exported);
    },
    createEmpty: () => shell(restored, `pragma journal_mode=wal; create table ${USERS}`),
    import: () => shell('-csv', restored, `.import ${exported} users`),
    async backUp() {
      using source = new DatabaseSync(file);
      await backUp(source, backup, { rate: 2 ** 30 });
      syncFile(backup);
    },
    restoreBackup: () => shell(restored, `.restore ${backup}`),
  };
}
