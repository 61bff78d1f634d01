// Tests the Keyv and unstorage adapters against an embedded store, and against the same store over the network.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { after, afterEach, before, beforeEach, describe, it } from 'node:test';
import { DistroKeyv } from '@distrokv/keyv';
import { distroDriver } from '@distrokv/unstorage';
import keyvSuite, { keyvIteratorTests } from '@keyv/test-suite';
import { type Store, connect, open } from 'distrokv';
import Keyv from 'keyv';
import { Keyv as Keyv6, KeyvBridgeAdapter } from 'keyv6';
import { type Storage, createStorage } from 'unstorage';
import { freePorts, temporaryDirectory } from '../support/cluster.ts';
import { withExpect } from '../support/expect.ts';
import { waitUntil } from '../support/wait.ts';

const directory = temporaryDirectory();
const stores = new Map<string, Store>();

before(async () => {
  const [port] = await freePorts(1);
  stores.set('in this process', await open(directory, { listen: `http://127.0.0.1:${port}` }));
  stores.set('over the network', await connect(`127.0.0.1:${port}`));
});

after(async () => {
  for (const store of [...stores.values()].reverse()) await store.close();
  fs.rmSync(directory, { recursive: true });
});

/** The test runner interface that Keyv's test suite expects. */
const runner = {
  it: (name: string, run: (t: object) => unknown) => it(name, () => withExpect(run)),
  beforeEach,
  afterEach,
};
type Suite = (test: object, keyv: typeof Keyv, store: () => DistroKeyv) => void;

for (const mode of ['in this process', 'over the network']) {
  const store = (): Store => stores.get(mode) as Store;

  describe(`Keyv ${mode}`, () => {
    for (const suite of [keyvSuite, keyvIteratorTests]) (suite as unknown as Suite)(runner, Keyv, () => new DistroKeyv(store()));

    it('stores keys under its prefix, and clears only its own namespace', async () => {
      const [one, other] = ['one', 'other'].map(
        (namespace) => new Keyv({ store: new DistroKeyv(store(), { prefix: 'cache/' }), namespace }),
      );
      assert.ok(one && other);
      await store().set('cache', 'not its own');
      await one.set('a', 1);
      await other.set('a', 2);
      assert.deepEqual(
        await store()
          .space('cache/', { encode: (all: Uint8Array) => all, decode: (all) => all })
          .keys()
          .toArray(),
        ['one:a', 'other:a'],
      );
      await one.clear();
      assert.deepEqual([await one.get('a'), await other.get('a'), await store().get('cache')], [undefined, 2, 'not its own']);
    });

    it('keeps namespaces apart without useKeyPrefix, reads bare keys of earlier releases, and accepts an infinite TTL', async () => {
      const [one, other] = ['one', 'other'].map(
        (namespace) => new Keyv({ store: new DistroKeyv(store(), { prefix: 'bare/' }), namespace, useKeyPrefix: false }),
      );
      assert.ok(one && other);
      await store().set('bare/a', '{"value":0}');
      assert.equal(await one.get('a'), 0);
      assert.deepEqual([await one.set('a', 1, Infinity), await other.set('a', 2)], [true, true]);
      const entries: unknown[] = [];
      for await (const entry of one.iterator?.(undefined) ?? []) entries.push(entry);
      assert.deepEqual(entries, [['a', 1]]);
      await one.clear();
      assert.deepEqual([await one.get('a'), await other.get('a')], [undefined, 2]);
      await other.clear();
    });

    it("does not read or delete another namespace's entry through a key with a separator", async () => {
      const pages = new Keyv({ store: new DistroKeyv(store(), { prefix: 'apart/' }), namespace: 'pages', useKeyPrefix: false });
      for (const key of ['users:1', 'users;1']) {
        await store().set(`apart/${key}`, '{"value":0}');
        assert.deepEqual([await pages.get(key), await pages.set(key, 1), await pages.delete(key)], [undefined, true, true]);
        assert.equal(await store().delete(`apart/${key}`), true);
      }
    });

    for (const [options, namespace, namespaceSeparator] of [
      [{ namespace: 'pages' }, 'pages', ':'],
      [{}, 'keyv', ':'],
      [{ namespace: 'pages', useKeyPrefix: false }, 'pages', ';'],
    ] as const)
      it(`lets Keyv 6 continue with the values of Keyv 5 and ${JSON.stringify(options)}, as the README says`, async () => {
        const adapter = (): DistroKeyv => new DistroKeyv(store(), { prefix: 'upgraded/' });
        const [old, neighbor] = [new Keyv({ store: adapter(), ...options }), new Keyv6({ store: adapter(), namespace: 'other' })];
        await Promise.all([old.set('a', { bytes: Buffer.from('1') }), old.set('b', 2, 3_600_000), neighbor.set('a', 3)]);
        const cache = new Keyv6({ store: new KeyvBridgeAdapter(adapter(), { namespaceSeparator }), namespace });
        assert.deepEqual(await cache.get(['a', 'b']), [{ bytes: Buffer.from('1') }, 2]);
        await cache.set('b', 4);
        assert.equal(await old.get('b'), 4);
        await cache.clear();
        assert.deepEqual([await old.get('a'), await old.get('b'), await neighbor.get('a')], [undefined, undefined, 3]);
      });
  });

  describe(`unstorage ${mode}`, () => {
    let storage: Storage;
    beforeEach(async () => {
      storage = createStorage({ driver: distroDriver({ store: store() }) });
      await storage.clear();
    });
    afterEach(() => storage.dispose());

    it('accepts an infinite TTL', async () => {
      await storage.setItem('a', 'b', { ttl: Infinity });
      assert.deepEqual([await storage.getItem('a'), (await storage.getMeta('a'))['expires']], ['b', undefined]);
    });

    it('stores strings, numbers, booleans, objects and raw bytes', async () => {
      for (const value of ['text', 0, false, { deep: ['list'] }]) {
        await storage.setItem('a:b', value);
        assert.deepEqual(await storage.getItem('a:b'), value);
      }
      const bytes = Uint8Array.of(0, 255, 128);
      await storage.setItemRaw('raw', bytes);
      assert.deepEqual(new Uint8Array((await storage.getItemRaw<Uint8Array>('raw')) ?? []), bytes);
      assert.deepEqual(
        [await storage.getItem('none'), await storage.getItemRaw('none'), await storage.hasItem('none')],
        [null, null, false],
      );
    });

    it('lists, clears and removes items by prefix', async () => {
      await storage.setItems(['a', 'u:1', 'u:2:x', 'users'].map((key) => ({ key, value: key })));
      assert.deepEqual((await storage.getKeys()).sort(), ['a', 'u:1', 'u:2:x', 'users']);
      assert.deepEqual((await storage.getKeys('u')).sort(), ['u:1', 'u:2:x']);
      assert.deepEqual((await storage.getKeys('', { maxDepth: 1 })).sort(), ['a', 'u:1', 'users']);
      assert.deepEqual(await storage.getItems(['a', 'users']), [
        { key: 'a', value: 'a' },
        { key: 'users', value: 'users' },
      ]);
      await storage.getMount().driver.clear?.('u:', {});
      await storage.removeItem('a');
      assert.deepEqual(await storage.getKeys(), ['users']);
    });

    it('reports when an item expires', async () => {
      await storage.setItem('short', 1, { ttl: 100 });
      const { expires } = await storage.getMeta('short');
      assert.ok(expires instanceof Date && expires.getTime() > Date.now() + 90_000);
    });

    it('reports changes made by other clients until unwatch is called', async () => {
      const events: string[] = [];
      const unwatch = await storage.watch((event, key) => events.push(`${event} ${key}`));
      const other = createStorage({ driver: distroDriver({ store: stores.get('in this process') as Store }) });
      await other.setItem('u:1', 'x');
      await other.removeItem('u:1');
      await waitUntil('both changes are reported', () => events.length >= 2);
      await unwatch();
      await other.setItem('u:2', 'x');
      const unwatchAgain = await storage.watch((event, key) => events.push(`again ${event} ${key}`));
      await other.setItem('u:3', 'x');
      await storage.getItem('u:3');
      await unwatchAgain();
      assert.deepEqual(events.slice(0, 2), ['update u:1', 'remove u:1']);
      assert.ok(!events.includes('update u:2'));
    });
  });
}

it("unstorage's watch reports what differs after its history was compacted, and goes on", async () => {
  await using stack = new AsyncDisposableStack();
  const own = stack.adopt(temporaryDirectory(), (path) => fs.rmSync(path, { recursive: true }));
  const listen = `http://127.0.0.1:${(await freePorts(1))[0]}`;
  let store = await open(own, { listen });
  stack.defer(() => store.close());
  const set = (key: string): Promise<void> => distroDriver({ store }).setItem(key, 'a');
  await Promise.all(['kept', 'changed', 'removed'].map(set));
  const heard: string[] = [];
  await distroDriver({ store: stack.use(await connect(listen)) }).watch((event, key) => heard.push(`${event} ${key}`));
  await set('heard');
  await waitUntil('the first event', () => heard.length === 1);
  await store.close();
  store = await open(own);
  await Promise.all([set('added'), set('changed'), distroDriver({ store }).removeItem('removed')]);
  await store.set('other', 'a');
  await store.purge();
  await store.close();
  store = await open(own, { listen });
  await waitUntil('the differences', () => heard.length >= 4);
  await set('later');
  await waitUntil('a later event', () => heard.length >= 5);
  assert.deepEqual(heard, ['update heard', 'remove removed', 'update added', 'update changed', 'update later']);
});
