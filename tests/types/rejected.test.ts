// Checks that mistakes with indexes, schemas and steps do not compile, and that their correct neighbors do.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { repository } from '../support/cluster.ts';
import { compile } from './compile.ts';
import { entryPointsIn } from './public-api.ts';

const PREAMBLE = `import { type Space, type StandardSchemaV1, type Store, indexed, json, strict, text } from 'distrokv';
import { cbor } from 'distrokv/cbor';
declare const kv: Store;
type Task = { title: string; status: 'open' | 'done'; due: Date };
declare const schema: StandardSchemaV1<{ title: string; status?: Task['status']; due: Date }, Task>;
declare const link: StandardSchemaV1<{ url: string }, { url: URL }>;
declare const untyped: StandardSchemaV1<unknown, Task>;
const [space, due] = [kv.space('tasks/', json(schema)), new Date()];
const tasks = indexed(space, { version: 1, indexes: { due: { key: (task) => [task.status, task.due], unique: true } } });
const sizes = indexed(space, { version: 1, indexes: { a: { key: (task) => [task.status, task.due, task.title.length], sum: 'bigint' } } }).by.a;
const flows = kv.queue('flows', text, { steps: true, messages: { rating: json<number>(), note: text } });`.split('\n');

/** Each row is a statement, and a part of the compiler's error, if it must have one. */
const ROWS: readonly (readonly [code: string, error?: string])[] = [
  ['indexed(space, { version: 1, indexes: { a: { key: (task) => task.title, uniqe: true } } });', 'uniqe'],
  ['indexed(space, { version: 1, indexes: { a: { keys: () => [due], uniqe: true } } });', 'uniqe'],
  ['indexed(space, { version: 1, indexes: { a: { keys: (task) => [task.due], unique: false } } });'],
  ['indexed(space, { version: 1, indexes: { a: { key: (task) => task.titel } } });', 'titel'],
  ['indexed(space, { version: 1, indexes: {}, rewite: (task: Task) => task });', 'rewite'],
  [
    "const a = { key: (task: Task) => [task.status, task.due] }; indexed(space, { version: 1, indexes: { a } }).by.a.list({ prefix: ['open'] });",
  ],
  ['tasks.migrate({ dryRun: due > new Date() }).then((result) => result?.errors.length);'],
  ['tasks.migrate({ signal: undefined }) satisfies Promise<void>;'],
  ["tasks.increment('a');", 'call update or set'],
  ["tasks.space('inner/', text);", 'use a separate prefix'],
  ["tasks.transaction(async (tx) => tx.increment('a'));", 'call update or set'],
  ["kv.transaction(async (tx) => tx.in(tasks).increment('a'));", 'call update or set'],
  ['tasks satisfies Space<Task>;'],
  ["kv.transaction(async (tx) => (await tx.in(tasks).by.due.find(['open', due]))?.[1].status.length);"],
  ['kv.transaction(async (tx) => tx.in(space).by);', "'by'"],
  ['tasks.transaction((tx) => tx.by.due.list({ at: 1 }));', "'at'"],
  ["tasks.by.due.count({ prefix: ['open'], lt: ['open', due] });"],
  ["tasks.by.due.list({ where: (task, id) => task.status === 'open' && id > 'a' }).page(null, { scanLimit: 9 });"],
  ['tasks.list({ where: (task) => task.titel });', 'titel'],
  ['tasks.list({ where: async () => true });', 'Promise'],
  ['tasks.keys({ where: () => true });', "'where'"],
  ['tasks.by.due.sum();', "'sum'"],
  ['indexed(space, { version: 1, indexes: { a: { key: (task) => [task.title, task.due.getTime()] } } }).by.a.sum();', "'sum'"],
  ["indexed(space, { version: 1, indexes: { a: { key: (task) => [task.title, task.due], sum: 'number' } } }).by.a.sum();", "'sum'"],
  ["indexed(space, { version: 1, indexes: { a: { keys: () => [1], sum: 'number' } } });", 'sum'],
  ["sizes.sum({ prefix: ['open'], lt: ['open', due] }) satisfies Promise<bigint>;"],
  ["sizes.totals({ groupBy: 2 }) satisfies Promise<{ key: [Task['status'], number]; sum: bigint }[]>;"],
  ["sizes.sum({ lte: ['open'] });", "'lte'"],
  ["kv.set('a', '', { ttl: Temporal.Now.zonedDateTimeISO() });", 'ZonedDateTime'],
  ["kv.lock('a', { wait: Temporal.Now.instant() });", 'Instant'],
  [
    "indexed(space, { version: 1, indexes: { a: { key: (task) => Temporal.Instant.from(task.title), sum: 'number' } } }).by.a.sum();",
    "'sum'",
  ],
  ["tasks.by.due.clear({ key: ['open', 'today'] });", 'Date'],
  ["tasks.set('a', { title: '', due });"],
  ["kv.space('tasks/', cbor(schema)).set('a', { title: '', due });"],
  ["tasks.set('a', { due });", 'title'],
  ["kv.space('tasks/', json(untyped)).set('a', { title: '', due });", 'status'],
  ["kv.space('tasks/', strict(schema, { format: cbor() })).set('a', { title: '', due });"],
  ["kv.space('links/', strict(link, { encode: ({ url }) => ({ url: url.href }) })).set('a', { url: new URL('') });"],
  ["kv.space('links/', strict(link, { encode: ({ url }) => ({ url: url.href }) })).set('a', { url: '' });", 'URL'],
  ["strict({} as StandardSchemaV1<['y' | 'n'], boolean>, { encode: (is) => [is ? 'y' : 'n'] });"],
  ["flows.work(async (_, job) => (await job.step('a', async () => ({ n: [1] }))).n[0]?.toFixed());"],
  ["flows.work(async (_, job) => job.transaction('a', async (tx) => tx.set('a', 'b')));"],
  ["flows.work(async (_, job) => job.step('a', () => ({ due })));", 'Date'],
  ["flows.work(async (_, job) => job.sleep('b', (await job.step('a', () => ({ at: Temporal.Now.instant() }))).at));"],
  ["flows.work(async (_, job) => job.sleep('b', await job.step('a', async () => Temporal.Now.instant())));"],
  ["kv.space('times/', json<{ at: Temporal.Instant }>());", 'Instant'],
  ["flows.work(async (_, job) => (await job.receive('rating', { timeout: '1d' }))?.toFixed());"],
  ["flows.work(async (_, job) => job.receive('ratng', { timeout: '1d' }));", 'ratng'],
  ["flows.notify('id', 'rating', 'five');", 'number'],
  [
    "flows.work(async (_, job) => job.waitFor('w', ['rating', 'note'], { timeout: '1d' }).then((m) => m?.name === 'note' && m.value.trim()));",
  ],
  ["flows.work(async (_, job) => (await job.waitFor('w', ['rating', 'note'], { timeout: '1d' }))?.value.trim());", 'trim'],
  ["flows.work(async (_, job) => (await job.waitFor('w', 'rating', { timeout: '1d' }))?.value.toFixed());"],
  ["flows.work(async (_, job) => job.waitFor('w', ['ratng'], { timeout: '1d' }));", 'ratng'],
  ["kv.transaction((tx) => tx.notify(flows, tx.send(flows, ''), 'rating', 'five'));", 'number'],
  ["kv.queue('plain', text).work((_, job) => job.sleep('a', '1s'));", 'sleep'],
  ['strict(link);', 'not assignable'],
  ['strict(link, { encode: (value) => value });', 'URL'],
];

test('a misspelled option and a call that an indexed space rejects do not compile', () => {
  const program = [...PREAMBLE, ...ROWS.map(([code]) => code)];
  const diagnostics = compile(new Map([['program.ts', program.join('\n')]]), entryPointsIn(repository));
  for (const [i, code] of program.entries()) {
    const wanted = ROWS[i - PREAMBLE.length]?.[1];
    const messages = diagnostics.flatMap(({ line, message }) => (line === i + 1 ? message : [])).join('\n');
    assert.ok(wanted === undefined ? messages === '' : messages.includes(wanted), `${code}\n${messages}`);
  }
});
