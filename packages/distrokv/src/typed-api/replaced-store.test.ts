// Tests watches, live maps and workers whose server restarts empty or on an old copy, and reaches their revision before they have reconnected.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { type Store, text } from '@distrokv/kv';
import { type Fixture, type Interceptor, setUp, track } from '../test-support/store-fixture.ts';

/** Each write is `key=value`, or `-key` for a delete. */
async function write(kv: Store, writes: string): Promise<void> {
  for (const [key = '', value] of writes.split(' ').map((each) => each.split('=')))
    await (value === undefined ? kv.delete(key.slice(1)) : kv.set(key, value));
}

async function restart(
  fixture: Fixture,
  disk: Parameters<Fixture['restart']>[0],
  meanwhile: (kv: Store) => Promise<unknown>,
): Promise<void> {
  fixture.disconnect();
  await fixture.restart(disk);
  await meanwhile(fixture.connect());
  fixture.reconnect();
}

async function synced(fixture: Fixture, live: { sync(): Promise<void> }): Promise<void> {
  const sync = track(live.sync());
  await fixture.until(() => sync.state !== 'pending');
  assert.equal(sync.state, 'resolved');
}

/** More keys than a view compares on a store without an ID. */
const SAME = Array.from({ length: 20 }, (_, i) => `same${i}=1`).join(' ');

const HISTORIES = {
  'another key': ['s/a=1 s/b=1', 's/c=1 s/b=1'],
  'another value at the same revision': ['s/a=1 s/b=1', 's/a=2 s/b=1 other=1'],
  'a key where the map had none': ['other=1 other=2', 's/a=1 other=2'],
  'a key where the map had only a deleted one': ['s/a=1 -s/a', 's/b=1 other=1'],
  'no key': ['s/a=1', 'other=1 other=2'],
} as const;

/** Starts a watch. Its function waits for `count` outcomes in all, each of which is a changed key or the code of the error. */
async function watchKeys(fixture: Fixture): Promise<(count: number) => Promise<string>> {
  const watch = fixture.kv.watch();
  await watch.ready;
  const keys: string[] = [];
  const loop = track(Array.fromAsync(watch, ({ key }) => keys.push(String(key))));
  return async (count) => {
    await fixture.until(() => keys.length >= count || loop.state !== 'pending');
    return [...keys, ...(loop.state === 'pending' ? [] : [loop.state])].join(' ');
  };
}

test('a watch fails with compacted on a new store, and continues after an ordinary restart', async (t) => {
  for (const disk of ['kept', 'empty'] as const) {
    const fixture = await setUp(t);
    const outcomes = await watchKeys(fixture);
    await write(fixture.kv, 'old=1');
    await outcomes(1);
    await restart(fixture, disk, (kv) => write(kv, 'first=1 second=1'));
    assert.equal(await outcomes(3), disk === 'kept' ? 'old first second' : 'old compacted');
  }
});

// With a restart before the lost write, the store and its copy both go on in the same Raft term.
for (const restarts of ['never', 'before the lost write', 'after the new writes']) {
  const putBackCopy = async (fixture: Fixture, loseWrite: () => Promise<unknown>, meanwhile: (kv: Store) => Promise<unknown>) => {
    const copy = fixture.copyDisk();
    if (restarts === 'before the lost write') await fixture.restart('kept');
    await loseWrite();
    await restart(fixture, copy, async (kv) => {
      await meanwhile(kv);
      if (restarts === 'after the new writes') await fixture.restart('kept');
    });
  };

  test(`a watch fails with compacted on an old copy that has passed its revision (restart: ${restarts})`, async (t) => {
    const fixture = await setUp(t);
    const outcomes = await watchKeys(fixture);
    await write(fixture.kv, 'kept=1');
    const loseWrite = () => write(fixture.connect(), 'lost=1').then(() => outcomes(2));
    await putBackCopy(fixture, loseWrite, (kv) => write(kv, 'first=1 second=1'));
    assert.equal(await outcomes(3), 'kept lost compacted');
  });

  test(`a live map notices another value at the same revision in an old copy (restart: ${restarts})`, async (t) => {
    const fixture = await setUp(t);
    await write(fixture.kv, 'a=kept');
    await using live = await fixture.kv.live();
    const loseWrite = () => write(fixture.connect(), 'a=lost').then(() => synced(fixture, live));
    await putBackCopy(fixture, loseWrite, (kv) => write(kv, `a=new ${SAME}`));
    await synced(fixture, live);
    assert.equal(live.get('a'), 'new');
  });

  test(`a worker runs a job that was sent to an old copy before it reconnected (restart: ${restarts})`, async (t) => {
    const fixture = await setUp(t);
    const done: string[] = [];
    await using _worker = fixture.kv.queue('jobs', text).work((value) => void done.push(value));
    const run = async (value: string) => {
      await fixture.connect().queue('jobs', text).send(value);
      await fixture.until(() => done.includes(value));
      await fixture.advance(1000);
    };
    await run('kept');
    await putBackCopy(
      fixture,
      () => run('lost'),
      (kv) =>
        kv
          .queue('jobs', text)
          .send('new')
          .then(() => write(kv, SAME)),
    );
    await fixture.until(() => done.includes('new'));
  });
}

test('a watch continues on a copy that has all that it has seen', async (t) => {
  const fixture = await setUp(t);
  const outcomes = await watchKeys(fixture);
  await write(fixture.kv, 'kept=1');
  await outcomes(1);
  await restart(fixture, fixture.copyDisk(), (kv) => write(kv, 'first=1'));
  assert.equal(await outcomes(2), 'kept first');
});

test('a live map notices an old copy that is put back after it has had to load again', async (t) => {
  let beforeRead: (() => Promise<void>) | undefined;
  const fixture = await setUp(t, async (path, send) => {
    if (path === '/etcdserverpb.KV/Range') await beforeRead?.();
    return send();
  });
  await write(fixture.kv, 'a=kept');
  const copy = fixture.copyDisk();
  await write(fixture.kv, 'a=lost');
  await using live = await fixture.kv.live();
  await synced(fixture, live);
  beforeRead = async () => {
    beforeRead = undefined;
    await restart(fixture, copy, (kv) => write(kv, `a=new ${SAME}`));
  };
  await restart(fixture, 'kept', async (kv) => {
    await write(kv, 'other=1 other=2 other=3');
    await fixture.admin.compact((await kv.entry('other')).revision);
  });
  await fixture.until(() => live.get('a') === 'new');
});

for (const waits of ['sync', 'time'])
  test(`a live map notices a new store whose newest keys are the same (it waits for ${waits})`, async (t) => {
    const fixture = await setUp(t);
    await write(fixture.kv, `a=old ${SAME}`);
    await using live = await fixture.kv.live();
    await fixture.advance(1000);
    await restart(fixture, 'empty', (kv) => write(kv, `a=new ${SAME}`));
    await (waits === 'sync' ? synced(fixture, live) : fixture.until(() => !live.stale));
    assert.equal(live.get('a'), 'new');
  });

test('a live map notices a store that was replaced between its load and its first watch', async (t) => {
  let afterRead: (() => Promise<void>) | undefined;
  const fixture = await setUp(t, async (path, send) => {
    const response = await send();
    if (path === '/etcdserverpb.KV/Range') await afterRead?.();
    return response;
  });
  await write(fixture.kv, `a=old ${SAME}`);
  afterRead = async () => {
    afterRead = undefined;
    await restart(fixture, 'empty', (kv) => write(kv, `a=new ${SAME}`));
    fixture.disconnect();
  };
  await using live = await fixture.kv.live();
  await fixture.until(() => live.stale);
  fixture.reconnect();
  await fixture.until(() => !live.stale);
  assert.equal(live.get('a'), 'new');
});

test('a live map stays right while it moves between members with and without the ID', async (t) => {
  const fixture = await setUp(t);
  await write(fixture.kv, 'a=old');
  await using live = await fixture.kv.live();
  await fixture.advance(1000);
  fixture.hideStoreId();
  await restart(fixture, 'empty', (kv) => write(kv, '-a b=1 -b'));
  await synced(fixture, live);
  assert.equal(live.size, 0);
});

for (const server of ['with an ID', 'without an ID']) {
  const start = async (t: TestContext, interceptor?: Interceptor): Promise<Fixture> => {
    const fixture = await setUp(t, interceptor);
    if (server === 'without an ID') fixture.hideStoreId();
    return fixture;
  };

  for (const [name, [before, after]] of Object.entries(HISTORIES))
    for (const learns of ['load', 'events'])
      for (const waits of ['sync', 'time'])
        test(`${server}: a live map notices a new store with ${name} (it learns by ${learns}, and waits for ${waits})`, async (t) => {
          const fixture = await start(t);
          const space = fixture.kv.space('s/', text);
          if (learns === 'load') await write(fixture.kv, before);
          await using live = await space.live();
          if (learns === 'events') await write(fixture.kv, before);
          await live.sync();
          await restart(fixture, 'empty', (kv) => write(kv, after));
          await (waits === 'sync' ? synced(fixture, live) : fixture.until(() => !live.stale));
          assert.deepEqual(new Map(live), new Map(await space.list().toArray()));
        });

  test(`${server}: a live map notices other values at the same revisions, even if the new store has been compacted`, async (t) => {
    const fixture = await start(t);
    await write(fixture.kv, 's/a=1 s/b=1');
    await using live = await fixture.kv.space('s/', text).live();
    await restart(fixture, 'empty', async (kv) => {
      await write(kv, 's/a=2 s/b=2 other=1 other=2');
      await fixture.admin.compact((await kv.entry('other')).revision);
    });
    await synced(fixture, live);
    assert.deepEqual([...live.values()], ['2', '2']);
  });

  test(`${server}: a live map that has had a large change notices a new store, and only that`, async (t) => {
    for (const disk of ['kept', 'empty'] as const) {
      const paths: string[] = [];
      const fixture = await start(t, (path, send) => {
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

  test(`${server}: a worker runs the jobs that were sent to a new store before it reconnected`, async (t) => {
    for (const hasRunJobs of [false, true]) {
      const fixture = await start(t);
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

  test(`${server}: after an ordinary restart, a live map and a worker load nothing`, async (t) => {
    const paths: string[] = [];
    const fixture = await start(t, (path, send) => {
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
      server === 'with an ID' ? [] : ['/etcdserverpb.KV/Txn', '/etcdserverpb.KV/Txn'],
    );
  });
}
