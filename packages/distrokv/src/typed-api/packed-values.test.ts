// Tests `getMany` through `Keys.Values`, and its fallback to transactions.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { GrpcError } from '@distrokv/grpc';
import { bytes, json } from '@distrokv/kv';
import { type Fixture, setUp } from '../test-support/store-fixture.ts';

type Send = () => Promise<unknown>;

const namesOf = (count: number): string[] => Array.from({ length: count }, (_, i) => `k${i}`);

/** `requestsOf` returns the result of a call, and the methods of its reads. */
async function setUpCounting(
  t: TestContext,
  onValues: (send: Send) => Promise<unknown> = (send) => send(),
): Promise<Fixture & { readonly requestsOf: (call: Send) => Promise<[unknown, string[]]> }> {
  let methods: string[] = [];
  const fixture = await setUp(t, (path, send) => {
    const method = path.slice(path.lastIndexOf('/') + 1);
    if (method === 'Values' || method === 'Txn') methods.push(method);
    return method === 'Values' ? onValues(send) : send();
  });
  const requestsOf = async (call: Send): Promise<[unknown, string[]]> => {
    methods = [];
    return [await call(), methods];
  };
  return { ...fixture, requestsOf };
}

test('one request reads hundreds of keys, now or at a revision, and tells an empty value from none', async (t) => {
  const { kv, admin, requestsOf } = await setUpCounting(t);
  const names = namesOf(300);
  const at = await kv.setMany(names.map((name) => [name, name]));
  await kv.set('k1', '', { ttl: '1h' });
  await kv.delete('k2');
  const keys = ['absent', ...names, 'k0'];
  assert.deepEqual(await requestsOf(() => kv.getMany(keys)), [[undefined, 'k0', '', undefined, ...names.slice(3), 'k0'], ['Values']]);
  assert.deepEqual(await requestsOf(() => kv.getMany(keys, { at })), [[undefined, ...names, 'k0'], ['Values']]);

  const few = names.slice(10, 20);
  const revision = await kv.set('json/k12', 'not JSON');
  await assert.rejects(kv.space('json/', json()).getMany(few), { code: 'unreadable', revision });
  await assert.rejects(kv.getMany([...few, '']), /key is not provided/);
  await assert.rejects(kv.getMany(few, { at: at + 100 }), /future revision/);
  await admin.compact(at + 1);
  await assert.rejects(kv.getMany(few, { at }), { code: 'compacted' });
});

test('large values come in several responses from one revision, even if that is compacted meanwhile', async (t) => {
  let between: Send = async () => undefined;
  const { kv, admin, requestsOf } = await setUpCounting(t, (send) => send().finally(() => between()));
  const names = namesOf(6);
  const blobs = kv.space('b/', bytes);
  for (const [i, name] of names.entries()) await blobs.set(name, new Uint8Array(i === 0 ? 1 : 1 << 20).fill(i));
  const lastBytes = async (): Promise<unknown> => (await blobs.getMany(names)).map((value) => value?.at(-1));

  between = () => admin.put('b/k5', Uint8Array.of(50));
  assert.deepEqual(await requestsOf(lastBytes), [
    [0, 1, 2, 3, 4, 5],
    ['Values', 'Values'],
  ]);
  between = async () => admin.compact((await admin.put('b/k0', Uint8Array.of(10))).header?.revision ?? 0);
  assert.deepEqual(await requestsOf(lastBytes), [
    [10, 1, 2, 3, 4, 50],
    ['Values', 'Values', 'Txn'],
  ]);
});

test('keys that do not fit in one request are read by transactions', async (t) => {
  const { kv } = await setUpCounting(t);
  const long = namesOf(30).map((name) => name.padEnd(100_000, '.'));
  await kv.set(long[29] as string, 'last');
  assert.deepEqual(await kv.getMany(long), [...Array<undefined>(29).fill(undefined), 'last']);
});

test('a server without the method is asked for it once a minute', async (t) => {
  let isUpgraded = false;
  const { kv, advance, requestsOf } = await setUpCounting(t, (send) =>
    isUpgraded ? send() : Promise.reject(new GrpcError('unimplemented', 'unknown method Values for service distrokv.Keys')),
  );
  const names = namesOf(10);
  await kv.setMany(names.map((name) => [name, name]));
  assert.deepEqual(await requestsOf(() => kv.getMany(names)), [names, ['Values', 'Txn']]);
  isUpgraded = true;
  assert.deepEqual(await requestsOf(() => kv.getMany(names)), [names, ['Txn']]);
  await advance(60_000);
  assert.deepEqual(await requestsOf(() => kv.getMany(names)), [names, ['Values']]);
});
