// Conformance cases for the Watch service.
import assert from 'node:assert/strict';
import { etcdserverpb as pb } from '@distrokv/proto';
import type { Case } from './case.ts';
import { type EtcdApi, prefixEnd, op, formatEvent, when } from './etcd-api.ts';

export const watchCases: readonly Case[] = [
  {
    title: 'Watch: the `created` response precedes events; watch IDs on a stream count up from 0',
    async run(api, p) {
      using watchStream = api.watch();
      const first = await watchStream.create(`${p}a`);
      const second = await watchStream.create(`${p}b`);
      assert.deepEqual([first.watchId, first.created, second.watchId], [0, true, 1]);
      await api.put(`${p}b`, '1');
      const seen = await watchStream.next();
      assert.deepEqual([seen.watchId, seen.events.map(formatEvent)], [1, [`+${p}b=1`]]);
    },
  },
  {
    title: 'Watch: a client can choose watch IDs, and automatic IDs skip those in use',
    async run(api, p) {
      using watchStream = api.watch();
      const ids: number[] = [];
      for (const watchId of [1, 0, 0, 5, 0]) ids.push((await watchStream.create(p, { watchId })).watchId);
      assert.deepEqual(ids, [1, 0, 2, 5, 3]);
    },
  },
  {
    title: 'Watch: a duplicate ID returns created and canceled with ID -1 and a reason, and the stream stays open',
    async run(api, p) {
      using watchStream = api.watch();
      await watchStream.create(p, { watchId: 7 });
      const { created, canceled, watchId, cancelReason } = await watchStream.create(p, { watchId: 7 });
      assert.deepEqual(
        [created, canceled, watchId, cancelReason],
        [true, true, -1, 'mvcc: duplicate watch ID provided on the WatchStream'],
      );
      await api.put(p, '1');
      assert.equal((await watchStream.next()).watchId, 7);
    },
  },
  {
    title: 'Watch: key ≥ range_end returns created and canceled with ID -1 and "mvcc: watcher range is empty"',
    async run(api, p) {
      using watchStream = api.watch();
      for (const end of [`${p}b`, `${p}a`]) {
        const { created, canceled, watchId, cancelReason } = await watchStream.create(`${p}b`, { end });
        assert.deepEqual([created, canceled, watchId, cancelReason], [true, true, -1, 'mvcc: watcher range is empty']);
      }
      assert.equal((await watchStream.create(p)).canceled, false);
    },
  },
  {
    title: 'Watch: a negative start revision returns created and canceled with ID -1 and the ErrCompacted message',
    since: '3.5',
    async run(api, p) {
      using watchStream = api.watch();
      const { created, canceled, watchId, cancelReason } = await watchStream.create(p, { startRevision: -1 });
      assert.deepEqual(
        [created, canceled, watchId, cancelReason],
        [true, true, -1, 'etcdserver: mvcc: required revision has been compacted'],
      );
    },
  },
  {
    title: 'Watch: an empty key starts the range at \\0; range_end \\0 watches all keys from the key onward',
    async run(api, p) {
      using watchStream = api.watch();
      await watchStream.create('', { end: '\0' });
      await watchStream.create(`${p}b`, { end: '\0' });
      await api.put(`${p}a`, '1');
      await api.put(`${p}c`, '2');
      const seen = new Map<number, string[]>([
        [0, []],
        [1, []],
      ]);
      for (let count = 0; count < 3;) {
        const { watchId, events } = await watchStream.next();
        const matching = events.map(formatEvent).filter((text) => text.startsWith(`+${p}`));
        seen.get(watchId)?.push(...matching);
        count += matching.length;
      }
      assert.deepEqual([...seen.values()], [[`+${p}a=1`, `+${p}c=2`], [`+${p}c=2`]]);
    },
  },
  {
    title: 'Watch: a past start revision replays history, with all events of a revision in one response and in transaction order',
    async run(api, p) {
      const first = (await api.put(`${p}a`, '1')).header?.revision ?? 0;
      await api.txn([], [op.put(`${p}c`, '2'), op.put(`${p}b`, '2'), op.del(`${p}a`)]);
      await api.put(`${p}d`, '3');
      using watchStream = api.watch();
      await watchStream.create(p, { end: prefixEnd(p), startRevision: first });
      const { header, events } = await watchStream.next();
      assert.deepEqual(events.map(formatEvent), [`+${p}a=1`, `+${p}c=2`, `+${p}b=2`, `-${p}a`, `+${p}d=3`]);
      assert.ok((header?.revision ?? 0) >= first + 2, 'the header must carry the store revision');
    },
  },
  {
    title: 'Watch: a future start revision is allowed, and earlier events are not delivered',
    async run(api, p) {
      const rev = (await api.put(`${p}k`, '0')).header?.revision ?? 0;
      using watchStream = api.watch();
      await watchStream.create(`${p}k`, { startRevision: rev + 3 });
      for (const value of ['1', '2', '3', '4']) await api.put(`${p}k`, value);
      assert.deepEqual((await watchStream.events(2)).map(formatEvent), [`+${p}k=3`, `+${p}k=4`]);
    },
  },
  {
    title: 'Watch: a delete event has only key and mod_revision, while a put event has all fields',
    async run(api, p) {
      using watchStream = api.watch();
      await watchStream.create(`${p}k`);
      const put = (await api.put(`${p}k`, 'v')).header?.revision ?? 0;
      await api.del(`${p}k`);
      const [first, second] = await watchStream.events(2);
      assert.deepEqual([first?.kv?.createRevision, first?.kv?.modRevision, first?.kv?.version], [put, put, 1]);
      assert.deepEqual(
        [second?.type, second?.kv?.createRevision, second?.kv?.modRevision, second?.kv?.version, second?.kv?.value.length],
        [1, 0, put + 1, 0, 0],
      );
    },
  },
  {
    title: 'Watch: prev_kv has the previous value, and is omitted for new keys and when not requested',
    async run(api, p) {
      using watchStream = api.watch();
      await watchStream.create(`${p}k`, { prevKv: true });
      await watchStream.create(`${p}k`);
      await api.put(`${p}k`, '1');
      await api.put(`${p}k`, '2');
      await api.del(`${p}k`);
      const seen: string[][] = [[], []];
      for (let count = 0; count < 6;) {
        const { watchId, events } = await watchStream.next();
        seen[watchId]?.push(...events.map(formatEvent));
        count += events.length;
      }
      assert.deepEqual(seen, [
        [`+${p}k=1`, `+${p}k=2 (1)`, `-${p}k (2)`],
        [`+${p}k=1`, `+${p}k=2`, `-${p}k`],
      ]);
    },
  },
  {
    title: 'Watch: filtered events produce no response',
    async run(api, p) {
      using watchStream = api.watch();
      await watchStream.create(`${p}k`, { filters: [pb.FilterType.NOPUT] });
      await watchStream.create(`${p}k`, { filters: [pb.FilterType.NODELETE] });
      await api.put(`${p}k`, '1');
      await api.del(`${p}k`);
      const seen: string[][] = [[], []];
      for (let count = 0; count < 2; count++) {
        const { watchId, events } = await watchStream.next();
        seen[watchId]?.push(...events.map(formatEvent));
      }
      assert.deepEqual(seen, [[`-${p}k`], [`+${p}k=1`]]);
    },
  },
  {
    title: 'Watch: a cancel is acknowledged without a reason, and no events follow; canceling an unknown ID gets no response',
    async run(api, p) {
      using watchStream = api.watch();
      const { watchId } = await watchStream.create(`${p}k`);
      await api.put(`${p}k`, '1');
      assert.equal((await watchStream.next()).events.length, 1);
      watchStream.cancel(99);
      watchStream.cancel(watchId);
      const { canceled, cancelReason, compactRevision, watchId: id } = await watchStream.next();
      assert.deepEqual([canceled, cancelReason, compactRevision, id], [true, '', 0, watchId]);
      await api.put(`${p}k`, '2');
      const next = await watchStream.create(`${p}other`);
      assert.equal(next.created, true, 'no event may precede the response to the next request');
    },
  },
  {
    title: 'Watch: a progress request gets one response with ID -1 once all watchers on the stream are synced',
    async run(api, p) {
      const first = (await api.put(`${p}k`, '1')).header?.revision ?? 0;
      using watchStream = api.watch();
      await watchStream.create(`${p}other`);
      await watchStream.create(`${p}k`, { startRevision: first });
      await watchStream.events(1);
      const now = (await api.put(`${p}elsewhere`)).header?.revision ?? 0;
      for (;;) {
        watchStream.requestProgress();
        const { watchId, events, header, created, canceled } = await watchStream.next();
        assert.deepEqual([watchId, events.length, created, canceled], [-1, 0, false, false]);
        if ((header?.revision ?? 0) >= now) break;
      }
    },
  },
  {
    title:
      'Watch: no progress is reported while a watcher on the stream has a future start revision, and progress is ordered with events (etcd #15220)',
    since: '3.6',
    async run(api, p) {
      const rev = (await api.put(`${p}k`, '0')).header?.revision ?? 0;
      using watchStream = api.watch();
      await watchStream.create(`${p}k`, { startRevision: rev + 2 });
      watchStream.requestProgress();
      await api.put(`${p}k`, '1');
      await api.put(`${p}k`, '2');
      const { watchId, events } = await watchStream.next();
      assert.deepEqual([watchId, events.map(formatEvent)], [0, [`+${p}k=2`]], 'the first response must be the event');
      watchStream.requestProgress();
      const progress = await watchStream.next();
      assert.deepEqual([progress.watchId, (progress.header?.revision ?? 0) >= rev + 2], [-1, true]);
    },
  },
  {
    title: 'Watch: an oversized response is fragmented only on request, and all fragments but the last have the fragment flag',
    run: (api, p) => checkFragments(api, p, 'live'),
  },
  {
    title: 'Watch: an oversized response from the history is fragmented in the same way',
    etcdDiffers: 'etcd does not fragment a response that is ready before it has announced the watcher',
    run: (api, p) => checkFragments(api, p, 'history'),
  },
  {
    title: 'Watch: a watcher that is 1,500 revisions behind catches up in order and continues with concurrent writes',
    async run(api, p) {
      const first = (await api.put(`${p}k`, '0')).header?.revision ?? 0;
      await Promise.all(Array.from({ length: 1500 }, (_, i) => api.put(`${p}k`, String(i))));
      using watchStream = api.watch();
      await watchStream.create(p, { end: prefixEnd(p), startRevision: first });
      const writing = Promise.all(Array.from({ length: 200 }, (_, i) => api.put(`${p}k`, String(i))));
      const events = await watchStream.events(1701);
      await writing;
      assert.deepEqual(
        events.map((event) => event.kv?.version),
        Array.from({ length: 1701 }, (_, i) => i + 1),
      );
    },
  },
  {
    title: 'Watch: a half-closed stream keeps delivering events, and a canceled stream ends',
    async run(api, p) {
      const watchStream = api.watch();
      await watchStream.create(`${p}k`);
      watchStream.finish();
      await api.put(`${p}k`, '1');
      assert.equal((await watchStream.next()).events.length, 1);
      watchStream[Symbol.dispose]();
      await assert.rejects(watchStream.next(), { code: 'cancelled' });
    },
  },
  {
    title: 'Watch: a stream with `hasleader` is served while there is a leader',
    async run(api, p) {
      using watchStream = api.watch({ hasleader: 'true' });
      assert.equal((await watchStream.create(p)).created, true);
    },
  },
  {
    title: 'Watch: `created` carries the store revision, and a watcher without a start revision sees only later events',
    async run(api, p) {
      const rev = (await api.put(p, 'before')).header?.revision ?? 0;
      using watchStream = api.watch();
      assert.ok(((await watchStream.create(p)).header?.revision ?? 0) >= rev);
      await api.put(p, 'after');
      assert.deepEqual((await watchStream.events(1)).map(formatEvent), [`+${p}=after`]);
    },
  },
  {
    title: 'Watch: is resumable: restarting at the revision after the last event delivers each remaining event exactly once',
    async run(api, p) {
      const first = (await api.put(p, '0')).header?.revision ?? 0;
      for (let i = 1; i < 10; i++) await api.put(p, String(i));
      const seen: string[] = [];
      for (let from = first; seen.length < 10;) {
        using watchStream = api.watch();
        await watchStream.create(p, { startRevision: from });
        const { events } = await watchStream.next();
        // Simulate a connection that breaks after three events.
        for (const event of events.slice(0, 3)) {
          seen.push(formatEvent(event));
          from = (event.kv?.modRevision ?? 0) + 1;
        }
      }
      assert.deepEqual(
        seen,
        Array.from({ length: 10 }, (_, i) => `+${p}=${i}`),
      );
    },
  },
  {
    title: 'Watch: a client can reuse a canceled watch ID',
    async run(api, p) {
      using watchStream = api.watch();
      await watchStream.create(p, { watchId: 7 });
      watchStream.cancel(7);
      assert.equal((await watchStream.next()).canceled, true);
      const { watchId, canceled } = await watchStream.create(p, { watchId: 7 });
      assert.deepEqual([watchId, canceled], [7, false]);
      await api.put(p, '1');
      assert.deepEqual((await watchStream.events(1)).map(formatEvent), [`+${p}=1`]);
    },
  },
  {
    title: 'Watch: NOPUT with NODELETE filters out every event; filters work with prev_kv and a past start revision',
    async run(api, p) {
      const first = (await api.put(p, '1')).header?.revision ?? 0;
      await api.put(p, '2');
      await api.del(p);
      using watchStream = api.watch();
      const { NOPUT, NODELETE } = pb.FilterType;
      await watchStream.create(p, { startRevision: first, filters: [NOPUT, NODELETE] });
      await watchStream.create(p, { startRevision: first, filters: [NOPUT], prevKv: true });
      const { watchId, events } = await watchStream.next();
      assert.deepEqual([watchId, events.map(formatEvent)], [1, [`-${p} (2)`]]);
    },
  },
  {
    title: 'Watch: a range delete produces one event per key, in key order and in one revision',
    async run(api, p) {
      for (const key of ['b', 'a', 'c']) await api.put(p + key, '1');
      using watchStream = api.watch();
      await watchStream.create(p, { end: prefixEnd(p), prevKv: true });
      const rev = (await api.del(p, prefixEnd(p))).header?.revision ?? 0;
      const { events } = await watchStream.next();
      assert.deepEqual(events.map(formatEvent), [`-${p}a (1)`, `-${p}b (1)`, `-${p}c (1)`]);
      assert.ok(events.every(({ kv }) => kv?.modRevision === rev));
    },
  },
  {
    title: 'Watch: reads and deletes that match no key produce no events',
    async run(api, p) {
      using watchStream = api.watch();
      await watchStream.create(p, { end: prefixEnd(p) });
      await api.del(p, prefixEnd(p));
      await api.txn([when(p, 'version', '>', 0)], [op.put(p)], [op.get(p), op.del(p)]);
      await api.put(p, 'first');
      assert.deepEqual((await watchStream.next()).events.map(formatEvent), [`+${p}=first`]);
    },
  },
];

/** Two watchers, of which one accepts fragments, receive a delete with 4 MB of previous values. */
async function checkFragments(api: EtcdApi, p: string, source: 'live' | 'history'): Promise<void> {
  const end = prefixEnd(p);
  for (let i = 0; i < 8; i++) await api.put(`${p}${i}`, 'x'.repeat(500_000));
  const startRevision = source === 'history' ? ((await api.del(p, end)).header?.revision ?? 0) : 0;
  using watchStream = api.watch();
  await watchStream.create(p, { end, startRevision, prevKv: true, fragment: true });
  if (source === 'live') await api.del(p, end);
  const fragments: pb.WatchResponse[] = [];
  do fragments.push(await watchStream.next());
  while (fragments.at(-1)?.fragment === true);
  assert.ok(fragments.length > 1);
  const events = fragments.flatMap((fragment) => fragment.events);
  assert.equal(events.length, 8);
  assert.ok(fragments.every((fragment) => fragment.watchId === 0));
  await watchStream.create(p, { end, startRevision: events[0]?.kv?.modRevision ?? 0, prevKv: true });
  const unfragmented = await watchStream.next();
  assert.deepEqual([unfragmented.fragment, unfragmented.events.length], [false, 8]);
}
