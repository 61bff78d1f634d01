// Tests live maps and workers whose server restarts empty, and reaches their revision before they have reconnected.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Store, text } from '@distrokv/kv';
import { type Fixture, setUp } from '../test-support/store-fixture.ts';

/** Each write is `key=value`, or `-key` for a delete. */
async function write(kv: Store, writes: string): Promise<void> {
  for (const [key = '', value] of writes.split(' ').map((each) => each.split('=')))
    await (value === undefined ? kv.delete(key.slice(1)) : kv.set(key, value));
}

async function restart(fixture: Fixture, disk: 'kept' | 'empty', meanwhile: (kv: Store) => Promise<unknown>): Promise<void> {
  fixture.disconnect();
  await fixture.restart(disk);
  await meanwhile(fixture.connect());
  fixture.reconnect();
}

const HISTORIES = {
  'another key': ['s/a=1 s/b=1', 's/c=1 s/b=1'],
  'another value at the same revision': ['s/a=1 s/b=1', 's/a=2 s/b=1 other=1'],
  'a key where the map had none': ['other=1 other=2', 's/a=1 other=2'],
  'a key where the map had only a deleted one': ['s/a=1 -s/a', 's/b=1 other=1'],
  'no key': ['s/a=1', 'other=1 other=2'],
} as const;

for (const [name, [before, after]] of Object.entries(HISTORIES))
  for (const learns of ['load', 'events'])
    for (const waits of ['sync', 'time'])
      test(`a live map notices a new store with ${name} (it learns by ${learns}, and waits for ${waits})`, async (t) => {
        const fixture = await setUp(t);
        const space = fixture.kv.space('s/', text);
        if (learns === 'load') await write(fixture.kv, before);
        await using live = await space.live();
        if (learns === 'events') await write(fixture.kv, before);
        await live.sync();
        await restart(fixture, 'empty', (kv) => write(kv, after));
        await (waits === 'sync' ? live.sync() : fixture.until(() => !live.stale));
        assert.deepEqual(new Map(live), new Map(await space.list().toArray()));
      });

test('a live map notices other values at the same revisions, even if the new store has been compacted', async (t) => {
  const fixture = await setUp(t);
  await write(fixture.kv, 's/a=1 s/b=1');
  await using live = await fixture.kv.space('s/', text).live();
  await restart(fixture, 'empty', async (kv) => {
    await write(kv, 's/a=2 s/b=2 other=1 other=2');
    await fixture.admin.compact((await kv.entry('other')).revision);
  });
  await live.sync();
  assert.deepEqual([...live.values()], ['2', '2']);
});

test('a live map that has had a large change notices a new store, and only that', async (t) => {
  for (const disk of ['kept', 'empty'] as const) {
    const paths: string[] = [];
    const fixture = await setUp(t, (path, send) => {
      paths.push(path);
      return send();
    });
    const space = fixture.connect().space('s/', text);
    await space.set('a', 'old');
    await using live = await fixture.kv.space('s/', text).live();
    await space.setMany(Array.from({ length: 20 }, (_, i) => [`b${i}`, 'old']));
    await space.clear({ lt: 'b9' });
    await live.sync();
    await restart(fixture, disk, (kv) => write(kv, 's/c=new other=1 other=2'));
    paths.length = 0;
    await fixture.until(() => live.has('c'));
    assert.deepEqual([live.has('b9'), paths.includes('/etcdserverpb.KV/Range')], [disk === 'kept', disk === 'empty']);
  }
});

test('a worker runs the jobs that were sent to a new store before it reconnected', async (t) => {
  for (const hasRunJobs of [false, true]) {
    const fixture = await setUp(t);
    const queue = fixture.kv.queue('jobs', text);
    await write(fixture.kv, 'other=1 other=2');
    const done: string[] = [];
    await using _worker = queue.work((value) => void done.push(value));
    if (hasRunJobs) await queue.wait(await queue.send('old'));
    await fixture.advance(1000);
    await restart(fixture, 'empty', async (kv) => {
      await kv.queue('jobs', text).send('new');
      for (let i = 0; i < 10; i++) await kv.set('other', 'x');
    });
    await fixture.until(() => done.includes('new'));
  }
});

test('after an ordinary restart, a live map and a worker each make one request, and load nothing', async (t) => {
  const paths: string[] = [];
  const fixture = await setUp(t, (path, send) => {
    paths.push(path);
    return send();
  });
  await write(fixture.kv, 's/a=1 s/b=1');
  const { header } = await fixture.admin.put('other', '1');
  await fixture.admin.compact(header?.revision ?? 0);
  await using live = await fixture.kv.space('s/', text).live();
  const queue = fixture.kv.queue('jobs', text);
  await using _worker = queue.work(() => {});
  await queue.wait(await queue.send('old'));
  await fixture.advance(1000);
  await restart(fixture, 'kept', async (kv) => {
    await write(kv, 's/a=2');
    paths.length = 0;
  });
  await fixture.advance(10_000);
  assert.deepEqual([live.stale, live.get('a')], [false, '2']);
  assert.deepEqual(
    paths.filter((path) => path.includes('.KV/')),
    ['/etcdserverpb.KV/Txn', '/etcdserverpb.KV/Txn'],
  );
});
