// Tests watchers with prev_kv on commands that replace a lot of data: each read and delivery is bounded, and no events
// are lost.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fromUtf8, logIndex, seededRandom, term, utf8 } from '@distrokv/base';
import { type mvccpb, etcdserverpb as pb } from '@distrokv/proto';
import type { Command } from '../commands/table.ts';
import { keyRange } from '../key-range.ts';
import type { StoreMemory } from '../store.ts';
import { StoreFixture } from '../test-support/fixture.ts';
import { del, put, txn } from '../test-support/requests.ts';
import { RecordingSink, showEvent, watch } from '../test-support/watching.ts';
import { type EventBatch, eventBytes } from './event-batch.ts';
import type { StreamableRevision, Watcher } from './watcher.ts';
import { isSampled, isSoak, slowTest } from '../test-support/tier.ts';

const LARGE = 'x'.repeat(300_000);
const KEYS = Array.from({ length: 30 }, (_, i) => `k${String(i).padStart(2, '0')}`);
/**
 * Upper bounds on the bytes delivered per log entry, per catch-up slice and per response. Each allows for one extra
 * large event.
 */
const [ENTRY_BYTES, SLICE_BYTES, RESPONSE_BYTES] = [4.6e6, 1.7e6, 1.1e6];
/** With the fixture's default, every large value would cause a flush and an LSM compaction. */
const MEMTABLE_BYTES = 4 << 20;
const all = keyRange(utf8('k'), utf8('l'));

const shape = ({ type, kv, prevKv }: mvccpb.Event): unknown[] => [
  type,
  kv?.modRevision,
  kv?.key[1],
  kv?.value.length,
  prevKv?.value.length,
];
const bytesOf = (batches: readonly EventBatch[]): number =>
  batches.flatMap(({ events }) => events).reduce((sum, event) => sum + eventBytes(event), 0);

async function filled(memory: StoreMemory = {}): Promise<StoreFixture> {
  const f = await StoreFixture.open(1, memory);
  for (const key of KEYS) await f.put(put(key, LARGE));
  return f;
}

test('large previous values from one entry are delivered incrementally, in responses split at revision boundaries', async () => {
  const f = await filled();
  const { watches } = f.store;
  const [withPrevKv, withoutPrevKv] = [new RecordingSink(watches), new RecordingSink(watches)];
  watches.create(watch(all, { prevKv: true }), withPrevKv);
  watches.create(watch(all), withoutPrevKv);
  const baseRevision = f.store.state.revision;
  const later = new RecordingSink(watches);
  watches.create(watch(all, { prevKv: true, startRevision: baseRevision + KEYS.length - 1 }), later);
  await f.apply(...KEYS.map((key): Command => ({ kind: 'delete-range', request: del(key) })));
  assert.ok(bytesOf(withPrevKv.batches) > 0 && bytesOf(withPrevKv.batches) < ENTRY_BYTES, `${bytesOf(withPrevKv.batches)} bytes at once`);
  for (let before = withPrevKv.batches.length; watches.step(); before = withPrevKv.batches.length)
    assert.ok(bytesOf(withPrevKv.batches.slice(before)) < SLICE_BYTES, 'in a step');
  for (const batch of withPrevKv.batches) assert.ok(bytesOf([batch]) < RESPONSE_BYTES, `${bytesOf([batch])} bytes in a response`);
  const deletions = KEYS.map((key, i) => `${baseRevision + 1 + i} delete ${key}`);
  assert.deepEqual(
    withPrevKv.all.map(showEvent),
    deletions.map((text) => `${text} (${LARGE})`),
  );
  assert.deepEqual(withoutPrevKv.all.map(showEvent), deletions);
  assert.deepEqual(later.all.map(showEvent), withPrevKv.all.slice(-2).map(showEvent));
});

test('for a sink that cannot stream, a large revision is delivered atomically, is read in steps, and is abandoned if it is compacted', async () => {
  const f = await filled();
  const { watches } = f.store;
  const sink = new RecordingSink(watches);
  const current = watches.create(watch(all, { prevKv: true }), sink);
  await f.del(del('k', { end: 'l' }));
  assert.equal(sink.batches.length, 0);
  let steps = 0;
  while (watches.step()) steps++;
  assert.ok(steps > 6, `${steps} steps`);
  const [batch, ...others] = sink.batches;
  assert.deepEqual([batch?.events.length, others.length], [KEYS.length, 0]);

  for (const key of KEYS) await f.put(put(key, LARGE));
  while (watches.step());
  watches.remove(current);
  await f.del(del('k', { end: 'l' }));
  const { revision } = f.store.state;
  watches.create(watch(all, { prevKv: true, startRevision: revision }), sink);
  for (let i = 0; i < 3; i++) void watches.step();
  await f.put(put('elsewhere'));
  await f.compact(revision + 1);
  while (watches.step());
  assert.equal(sink.compactedAt, revision + 1);
  assert.equal(sink.all.at(-1)?.type, 0, 'no part of an incompletely read revision is delivered');
});

class StreamingSink extends RecordingSink {
  readonly streamed: StreamableRevision[] = [];

  stream(_watcher: Watcher, revision: StreamableRevision): void {
    this.streamed.push(revision);
  }
}

const eventsOf = (large: StreamableRevision): mvccpb.Event[] =>
  large.parts.flatMap((part) => pb.WatchResponse.decode(large.read(part)).events);

test('a revision above the size limit is streamed in small parts, which the watchers of a group share', async () => {
  const f = await filled({ answerBytes: 2 << 20 });
  const { watches } = f.store;
  const sinks = [0, 1, 2].map(() => new StreamingSink(watches));
  for (const [i, sink] of sinks.entries()) watches.create(watch(i < 2 ? all : keyRange(utf8('k1'), utf8('k2')), { prevKv: true }), sink);
  await f.del(del('k', { end: 'l' }));
  await f.put(put('k15', 'later'));
  while (watches.step());
  const [first, second, narrow] = sinks.map(({ streamed }) => streamed[0]) as [StreamableRevision, StreamableRevision, StreamableRevision];
  assert.equal(first, second);
  for (const [large, keys] of [
    [first, KEYS],
    [narrow, KEYS.slice(10, 20)],
  ] as const) {
    assert.ok(large.isOverSizeLimit && large.parts.every(({ byteLength }) => byteLength < LARGE.length + 100));
    assert.deepEqual(
      eventsOf(large).map(showEvent),
      keys.map((key) => `${large.revision} delete ${key} (${LARGE})`),
    );
  }
  for (const sink of sinks) assert.deepEqual(sink.all.map(showEvent), [`${first.revision + 1} put k15=later`]);
});

slowTest('a streamed revision outlasts history compactions, and its changes go with the first one after its release', async () => {
  const f = await StoreFixture.open(1, { answerBytes: 1 << 20 });
  const { watches, keys } = f.store;
  const names = Array.from({ length: 3000 }, (_, i) => `k${1000 + i}`);
  await f.apply(...names.map((key): Command => ({ kind: 'put', request: put(key, 'v'.repeat(500)) })));
  const sink = new StreamingSink(watches);
  watches.create(watch(all, { prevKv: true }), sink);
  await f.del(del('k', { end: 'l' }));
  while (watches.step());
  const large = sink.streamed[0] as StreamableRevision;
  const compactAll = async (): Promise<void> => {
    await f.apply(...names.map((key): Command => ({ kind: 'put', request: put(`other/${key}`) })));
    await f.compact(f.store.state.revision);
    await f.store.reclaim();
  };
  assert.equal(large.delaysCompaction, false);
  await compactAll();
  await compactAll();
  assert.equal(large.delaysCompaction, true);
  assert.deepEqual(
    eventsOf(large).map(({ prevKv }) => prevKv?.value.length),
    names.map(() => 500),
  );
  large.release();
  await compactAll();
  assert.deepEqual([...keys.history.between(0, large.revision)], []);
});

for (const Sink of [RecordingSink, StreamingSink])
  for (const stepsBefore of isSampled ? [1] : [undefined, 0, 1, 3])
    test(`a current watcher of a ${Sink.name} gets a large revision that is compacted after ${stepsBefore ?? 'no'} steps`, async () => {
      const f = await filled();
      const { watches, keys } = f.store;
      const [sink, blocked, late] = [new Sink(watches), new Sink(watches), new Sink(watches)];
      blocked.hasRoom = false;
      for (const each of [sink, blocked]) watches.create(watch(all, { prevKv: true }), each);
      const revision = f.store.state.revision + 1;
      const rewrite: Command = {
        kind: 'txn',
        request: txn(
          [],
          KEYS.map((key) => put(key, LARGE)),
        ),
      };
      const compaction = (at: number): Command[] => [
        { kind: 'put', request: put('elsewhere') },
        { kind: 'compact', request: { revision: at, physical: false } },
      ];
      if (stepsBefore === undefined) await f.apply(rewrite, ...compaction(revision + 1));
      else {
        await f.apply(rewrite);
        for (let i = 0; i < stepsBefore; i++) void watches.step();
        await f.apply(...compaction(revision + 1));
      }
      await f.apply(...compaction(revision + 2));
      await f.store.reclaim();
      watches.create(watch(all, { startRevision: revision }), late);
      blocked.resume();
      while (watches.step());

      const streamed = sink instanceof StreamingSink ? sink.streamed : [];
      assert.deepEqual(
        [...sink.all, ...streamed.flatMap(eventsOf)].map(shape),
        KEYS.map((key) => [0, revision, key.charCodeAt(1), LARGE.length, LARGE.length]),
      );
      // From the start of a stream on, a watcher waits for its client, and nothing later is kept for it.
      assert.equal(sink.compactedAt, streamed.length === 0 ? undefined : revision + 2);
      for (const other of [blocked, late]) assert.deepEqual([other.compactedAt, other.all], [revision + 2, []]);
      for (const large of streamed) large.release();
      await f.del(del('k', { end: 'l' }));
      while (watches.step());
      await f.apply(...compaction(revision + 4));
      await f.store.reclaim();
      assert.deepEqual([...keys.history.between(0, revision)], []);
      assert.ok(f.store.sizeBytes < LARGE.length, `${f.store.sizeBytes} bytes are kept`);
    });

slowTest('the events of one revision for many groups are read a few groups at a time', async () => {
  const f = await StoreFixture.open(1, {}, MEMTABLE_BYTES);
  const { watches } = f.store;
  const names = Array.from({ length: 80 }, (_, i) => `k${100 + i}`);
  for (const key of names) await f.put(put(key, LARGE));
  await f.del(del('k', { end: 'l' }));
  const sink = new StreamingSink(watches);
  for (const key of names)
    watches.create(watch(keyRange(utf8(key), utf8('')), { prevKv: true, startRevision: f.store.state.revision }), sink);
  for (let before = 0; watches.step(); before = sink.batches.length) assert.ok(bytesOf(sink.batches.slice(before)) < 9e6);
  assert.deepEqual(sink.all.map(({ kv }) => fromUtf8(kv?.key ?? utf8(''))).sort(), names);
});

test('changes that overflow the change buffer are read from the history', async () => {
  const f = await StoreFixture.open(1, {}, MEMTABLE_BYTES);
  const { watches } = f.store;
  const [early, late] = [new RecordingSink(watches), new RecordingSink(watches)];
  const keys = Array.from({ length: 10_050 }, (_, i) => `k${i}`);
  const puts = keys.map((key): Command => ({ kind: 'put', request: put(key) }));
  watches.create(watch(all), early);
  await f.apply(...puts);
  while (watches.step());
  watches.remove(watches.create(watch(all), late));
  assert.deepEqual(
    early.all.map((event) => event.kv?.modRevision),
    keys.map((_, i) => i + 2),
  );
  const g = await StoreFixture.open(1, {}, MEMTABLE_BYTES);
  for (const { request } of puts as { readonly request: pb.PutRequest }[]) {
    g.store.apply({ kind: 'put', request });
    if (request === puts[0]?.request) g.store.watches.create(watch(all), late);
  }
  await g.store.commit(logIndex(1), term(1));
  while (g.store.watches.step());
  assert.equal(late.all.length, keys.length);
});

for (const seed of isSoak ? [1, 2] : [1])
  slowTest(`lagging watchers receive all events of large entries, atomically and in order (seed ${seed})`, async () => {
    const random = seededRandom(seed);
    const f = await StoreFixture.open(seed, {}, MEMTABLE_BYTES);
    const { watches } = f.store;
    const watchers = Array.from({ length: 8 }, (_, i) => {
      const options = watch(i % 3 === 0 ? keyRange(utf8('k'), utf8('k4')) : all, { prevKv: i % 2 === 0, startRevision: i * 20 });
      const sink = new RecordingSink(watches);
      watches.create(options, sink);
      return { options, sink };
    });
    for (let entry = 0; entry < 6; entry++) {
      const commands = Array.from({ length: random.between(1, 80) }, (): Command => {
        const key = `k${random.below(10)}`;
        if (random.chance(0.8))
          return { kind: 'put', request: put(key, String(random.below(10)).repeat(random.chance(0.7) ? 120_000 : 1)) };
        return { kind: 'delete-range', request: random.chance(0.3) ? del('k', { end: 'l' }) : del(key) };
      });
      await f.apply(...commands);
      for (const { sink } of watchers) {
        if (random.chance(0.1)) sink.hasRoom = false;
        else if (!sink.hasRoom && random.chance(0.4)) sink.resume();
      }
      for (let n = random.below(12); n > 0; n--) void watches.step();
    }
    for (const { sink } of watchers) sink.resume();
    while (watches.step());
    for (const { options, sink } of watchers) {
      const again = new RecordingSink(watches);
      watches.create({ ...options, startRevision: Math.max(2, options.startRevision) }, again);
      while (watches.step());
      assert.ok(sink.all.length > 0);
      assert.deepEqual(sink.all.map(shape), again.all.map(shape));
      const revisions = sink.batches.flatMap(({ events }) => [...new Set(events.map(({ kv }) => kv?.modRevision ?? 0))]);
      assert.deepEqual(
        revisions,
        [...new Set(revisions)].sort((a, b) => a - b),
        'each revision arrives in one response, in order',
      );
    }
  });
