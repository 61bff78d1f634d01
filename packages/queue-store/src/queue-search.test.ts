import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EMPTY, compareBytes, equalBytes, fromUtf8, utf8 } from '@distrokv/base';
import type { QueueReader } from './queue-reading.ts';
import { type QueueSearchSource, findQueues, isQueue } from './queue-search.ts';

const REASON = JSON.stringify({ message: '', stack: '', timeMs: 0, attempts: 1, lane: '' });
const SCHEDULE = '{"cron":"@daily","timeZone":"UTC","priority":0,"nextMs":1}\nvalue';

/** Only the value `leased` has a lease. */
function sourceOf(values: Readonly<Record<string, string>>): QueueSearchSource & { requests: number } {
  const pairs = Object.entries(values)
    .map(([key, value]) => ({ key: utf8(key), value: utf8(value), lease: BigInt(value === 'leased') }))
    .map((pair) => ({ ...pair, createRevision: 1, modRevision: 1, version: 1 }))
    .sort((a, b) => compareBytes(a.key, b.key));
  const byKey = new Map(pairs.map((pair) => [fromUtf8(pair.key), pair]));
  const read: QueueReader = async ({ key, rangeEnd }, { limit = Infinity, keysOnly = false } = {}) => {
    source.requests++;
    const isBeforeEnd = (each: Uint8Array): boolean => equalBytes(rangeEnd, Uint8Array.of(0)) || compareBytes(each, rangeEnd) < 0;
    const all = pairs.filter((pair) =>
      rangeEnd.length === 0 ? equalBytes(pair.key, key) : compareBytes(pair.key, key) >= 0 && isBeforeEnd(pair.key),
    );
    const kvs = all.slice(0, limit).map((pair) => (keysOnly ? { ...pair, value: EMPTY } : pair));
    return { header: undefined, kvs, more: all.length > limit, count: all.length };
  };
  const getAll: QueueSearchSource['getAll'] = async (keys) => {
    source.requests++;
    return { revision: 1, pairs: keys.map((key) => byKey.get(fromUtf8(key))) };
  };
  const source = { read, getAll, requests: 0 };
  return source;
}

test('every queue is found by any key that only a queue writes, and no other folder is', async () => {
  const queues = {
    mails: { 'todo/000000000000001/a': '', settings: '' },
    'mails/bulk': { 'todo/p-1/000000000000001/a/todo/b': '' },
    'mails/dead': { 'todo/g/000000000000001/0/ada/a': '' },
    'a/b/c': { [`dead/${'0'.repeat(24)}`]: '' },
    app: { 'schedule/x': SCHEDULE },
    'app/schedule': { 'dead/x': '', 'reason/x': REASON },
    'zzz/é/': { paused: '', other: '' },
    limited: { window: '{"startMs":1,"used":1,"lease":"0"}' },
    grouped: { 'result/01a2e74f544e000087f05007f7680e3b': 'leased' },
    finished: { [`result/${'0'.repeat(24)}-1`]: 'leased' },
  };
  const others = {
    builds: { 'result/log': 'leased', [`result/${'0'.repeat(24)}`]: 'leased' },
    api: { window: '{"startMs":1,"used":1}' },
    links: { 'dead/x': '' },
    game: { 'dead/bob': '', 'reason/bob': 'fell', paused: 'true', window: '{}', 'result/bob': '3' },
    shop: { 'schedule/nightly': '{"cron":"@daily"}' },
    users: Object.fromEntries(Array.from({ length: 12_000 }, (_, i) => [`${i}/todo/groceries`, ''])),
  };
  const entries = Object.entries({ ...queues, ...others }).flatMap(([name, keys]) =>
    Object.entries(keys).map(([key, value]) => [`${name}/${key}`, value] as const),
  );
  const read = sourceOf(Object.fromEntries(entries));
  const found: string[] = [];
  for await (const { names } of findQueues(read, EMPTY)) found.push(...names);
  assert.deepEqual(found.sort(), Object.keys(queues).sort());
  for (const name of Object.keys(queues)) assert.equal(await isQueue(read, name), name !== 'zzz/é/', name);
  for (const name of [...Object.keys(others), 'mails/', 'mail', 'a/b', 'users/1', '']) assert.ok(!(await isQueue(read, name)), name);
});

test('folders that only look like those of a queue do not cost a request each', async () => {
  const plain = Array.from({ length: 5000 }, (_, i) => [`users/${i}/schedule/mon`, 'gym'] as const);
  const source = sourceOf({ ...Object.fromEntries(plain), 'users/2500/a/schedule/x': SCHEDULE });
  const found: string[] = [];
  for await (const { names } of findQueues(source, EMPTY)) found.push(...names);
  assert.deepEqual(found, ['users/2500/a']);
  assert.ok(source.requests < 100, `${source.requests} requests`);
});
