// The application of the `app` benchmark's rows on indexes. Each job is one step on one store, in a new process.
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { rate } from './rate.mjs';

const BATCH = 1000;
const PAGE = 100;
const TEAMS = 10;
const job = JSON.parse(process.argv[2]);
const any = (count = job.keys) => Math.floor(Math.random() * count);
const key = (i) => `user/${String(i).padStart(8, '0')}`;
// Multiplying by a prime scatters the order of each index against that of the keys.
const email = (i) => `user${(i * 7919) % job.keys}@example.com`;
const record = (i) => ({ email: email(i), team: `team ${i % TEAMS}`, seen: any(), note: Math.random().toString(36).repeat(18) });

const stores = {
  async open() {
    const { indexed, json, open } = await import(pathToFileURL(join(job.packageDirectory, 'dist/index.js')).href);
    const kv = await open(job.place);
    const space = kv.space('app/', json());
    const indexes = { email: { key: (user) => user.email, unique: true }, team: { key: (user) => [user.team, user.seen] } };
    const users = indexed(space, { version: 1, indexes });
    return {
      load: (pairs) => space.setMany(pairs),
      createIndexes: () => users.migrate(),
      find: (address) => users.by.email.find(address),
      page: async (team, seen) => (await users.by.team.list({ prefix: [team], gte: [team, seen], limit: PAGE }).page()).items,
      set: (k, value) => users.set(k, value),
      close: () => kv.close(),
    };
  },
  sqlite() {
    const db = new (process.getBuiltinModule('node:sqlite').DatabaseSync)(join(job.place, 'db'));
    db.exec('pragma journal_mode=wal; pragma synchronous=full');
    db.exec('create table if not exists users (k text primary key, email text, team text, seen integer, v text) without rowid');
    const byEmail = db.prepare('select k, v from users where email = ?');
    const byTeam = db.prepare(`select k, v from users where team = ? and seen >= ? order by seen, k limit ${PAGE}`);
    const write = db.prepare(`insert into users values (?, ?, ?, ?, ?)
      on conflict (k) do update set email = excluded.email, team = excluded.team, seen = excluded.seen, v = excluded.v`);
    const pairOf = ({ k, v }) => [k, JSON.parse(v)];
    const set = (k, value) => write.run(k, value.email, value.team, value.seen, JSON.stringify(value));
    return {
      load(pairs) {
        db.exec('begin immediate');
        for (const [k, value] of pairs) set(k, value);
        db.exec('commit');
      },
      createIndexes: () => db.exec('create unique index email on users (email); create index team on users (team, seen)'),
      find: (address) => pairOf(byEmail.get(address)),
      page: (team, seen) => byTeam.all(team, seen).map(pairOf),
      set,
      close: () => db.close(),
    };
  },
};

const steps = {
  async load(store) {
    for (let i = 0; i < job.keys; i += BATCH) await store.load(Array.from({ length: BATCH }, (_, j) => [key(i + j), record(i + j)]));
    return {};
  },
  async backfill(store) {
    const [startMs, startCpu] = [performance.now(), process.cpuUsage()];
    await store.createIndexes();
    const { user, system } = process.cpuUsage(startCpu);
    return {
      backfillS: (performance.now() - startMs) / 1000,
      backfillCpuS: (user + system) / 1e6,
      backfillMiB: process.resourceUsage().maxRSS / 1024,
    };
  },
  async run(store) {
    const find = async () => {
      const address = email(any());
      if ((await store.find(address))[1].email !== address) throw new Error('found a wrong record');
    };
    const page = async () => {
      if ((await store.page(`team ${any(TEAMS)}`, any(job.keys - 2 * TEAMS * PAGE))).length !== PAGE)
        throw new Error('a page is too short');
    };
    // Each write moves the record in both indexes.
    let writes = 0;
    const write = (i = any()) => store.set(key(i), { ...record(i), email: `${any()}.${writes++}@example.org` });
    return { find: await rate(job.seconds, 1, find), page: await rate(job.seconds, 1, page), write64: await rate(job.seconds, 64, write) };
  },
};

const store = await stores[job.store]();
console.log(JSON.stringify(await steps[job.step](store)));
await store.close();
