// Tests that a member with a low memory limit, which streams and queues ranges, returns the same responses as one with
// the default limit.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { utf8 } from '@distrokv/base';
import type { Channel, GrpcError } from '@distrokv/grpc';
import { etcdserverpb as pb, usage } from '@distrokv/proto';
import { DEFAULT_MEMORY_BYTES, LEAST_MEMORY_BYTES, budgetOf } from '../../../common/config/memory-budget.ts';
import { Members } from '../../../test-support/members.ts';

const { put, range, compact, deleteRange } = pb.KV.methods;
const ALL = { key: utf8('k/'), rangeEnd: utf8('k0') };
const VALUE_BYTES = 100_000;
/** Enough keys to exceed the largest response that a member with the minimum memory limit buffers. */
const KEYS = Math.ceil(budgetOf(LEAST_MEMORY_BYTES).maxResponseBytes / VALUE_BYTES) + 20;

interface Fixture {
  readonly members: Members;
  readonly channel: Channel;
  readonly list: (fields?: Partial<pb.RangeRequest>) => Promise<pb.RangeResponse>;
}

async function startWithData(t: TestContext, memoryLimitBytes: number): Promise<Fixture> {
  const members = new Members(1);
  const server = await members.waitFor(members.start('a', 'http://a:2380', 'a=http://a:2380', { memoryLimitBytes }));
  await members.waitFor(server.ready);
  const channel = members.channel('a');
  t.after(() => {
    channel.close();
    return members.stop(server);
  });
  for (let i = 0; i < KEYS; i++) {
    const key = utf8(`k/${String((i * 37) % KEYS).padStart(3, '0')}`);
    await members.waitFor(channel.unary(put, pb.PutRequest.create({ key, value: Buffer.alloc(VALUE_BYTES, i % 7) })));
  }
  return { members, channel, list: (fields) => members.waitFor(channel.unary(range, pb.RangeRequest.create({ ...ALL, ...fields }))) };
}

test('a chunked range returns the same response as a buffered one', async (t) => {
  const [small, large] = [await startWithData(t, LEAST_MEMORY_BYTES), await startWithData(t, DEFAULT_MEMORY_BYTES)];
  const { ASCEND, DESCEND } = pb.SortOrder;
  const requests: Partial<pb.RangeRequest>[] = [
    {},
    { limit: KEYS - 5 },
    { limit: KEYS, sortOrder: ASCEND },
    { revision: KEYS - 3 },
    { limit: 3, sortOrder: DESCEND },
    { limit: 3, sortTarget: pb.SortTarget.MOD, sortOrder: DESCEND },
  ];
  for (const fields of requests) assert.deepEqual(await small.list(fields), await large.list(fields), JSON.stringify(fields));
  assert.equal((await small.list()).kvs.length, KEYS);

  const tooLarge = { code: 'resource-exhausted', message: /the member's memory limit.*request less data/ };
  await assert.rejects(small.list({ sortOrder: DESCEND }), tooLarge);
  const whole = await large.list();
  assert.deepEqual(await large.list({ sortOrder: DESCEND }), { ...whole, kvs: whole.kvs.toReversed() });
  const deleted = small.channel.unary(deleteRange, pb.DeleteRangeRequest.create({ ...ALL, prevKv: true }));
  await assert.rejects(small.members.waitFor(deleted), { code: 'resource-exhausted', message: /the keys were deleted/ });
  assert.equal((await small.list()).count, 0);
});

test('a chunked range buffers little, and is unaffected by a concurrent delete and compaction', async (t) => {
  const { members, channel, list } = await startWithData(t, LEAST_MEMORY_BYTES);
  const before = await list();
  const other = members.channel('a');
  t.after(() => other.close());
  const bytesOf = async (part: string): Promise<number | undefined> => {
    const { parts } = await other.unary(usage.Usage.methods.memory, {});
    return parts.find(({ name }) => name === part)?.bytes;
  };
  let isComplete = false;
  const listed = channel.unary(range, pb.RangeRequest.create(ALL)).finally(() => (isComplete = true));
  const writeDuringRead = async (): Promise<void> => {
    let bytes = 0;
    while (bytes === 0 && !isComplete) bytes = (await bytesOf('answers')) ?? 0;
    assert.ok(bytes > 0 && bytes < 2 << 20, `${bytes} bytes are buffered`);
    const { header } = await other.unary(deleteRange, pb.DeleteRangeRequest.create(ALL));
    await other.unary(compact, pb.CompactionRequest.create({ revision: header?.revision ?? 0 }));
    assert.equal(isComplete, false);
  };
  await members.waitFor(writeDuringRead());
  assert.deepEqual(await members.waitFor(listed), before);
  assert.equal(await members.waitFor(bytesOf('lists')), 0);
});

test('reads queued by admission control return the same responses and errors as immediate reads', async (t) => {
  const [small, large] = [await startWithData(t, LEAST_MEMORY_BYTES), await startWithData(t, DEFAULT_MEMORY_BYTES)];
  const kinds: Partial<pb.RangeRequest>[] = [
    { key: utf8('k/007'), rangeEnd: utf8('') },
    { key: utf8('none'), rangeEnd: utf8('') },
    { limit: 2 },
    { limit: 3, sortOrder: pb.SortOrder.DESCEND },
    { keysOnly: true, sortOrder: pb.SortOrder.DESCEND },
    { revision: 1000 },
  ];
  const requests = [...Array.from({ length: 5 }, () => kinds).flat(), {}, { limit: 50, sortOrder: pb.SortOrder.DESCEND }];
  const outcomesAt = ({ members, channel }: Fixture): Promise<unknown[]> => {
    const calls = requests.map((fields) => channel.unary(range, pb.RangeRequest.create({ ...ALL, ...fields })));
    return members.waitFor(Promise.all(calls.map((call) => call.catch((error: GrpcError) => `${error.code}: ${error.message}`))));
  };
  assert.deepEqual(await outcomesAt(small), await outcomesAt(large));
});

test('concurrent sorted ranges and transactions pause at their share of memory, and all succeed', async (t) => {
  const { members, channel } = await startWithData(t, LEAST_MEMORY_BYTES);
  const other = members.channel('a');
  t.after(() => other.close());
  const sorted = pb.RangeRequest.create({ ...ALL, limit: 60, sortOrder: pb.SortOrder.DESCEND });
  const txn = pb.TxnRequest.create({ success: [{ request: { case: 'requestRange', value: sorted } }] });
  const listInTxn = async (): Promise<unknown> => (await channel.unary(pb.KV.methods.txn, txn)).responses[0]?.response?.value;
  for (const list of [() => channel.unary(range, sorted), listInTxn]) {
    const state = { isComplete: false, peakBytes: 0 };
    const lists = Promise.all(Array.from({ length: 8 }, list)).finally(() => (state.isComplete = true));
    const observe = async (): Promise<void> => {
      while (!state.isComplete) {
        const { parts } = await other.unary(usage.Usage.methods.memory, {});
        const bytes = parts.reduce((sum, part) => sum + (['lists', 'answers'].includes(part.name) ? part.bytes : 0), 0);
        state.peakBytes = Math.max(state.peakBytes, bytes);
      }
    };
    await members.waitFor(observe());
    for (const response of await lists) assert.equal((response as pb.RangeResponse).kvs.length, 60);
    assert.ok(state.peakBytes > 0 && state.peakBytes < 16 << 20, `${state.peakBytes} bytes were held`);
  }
});

test('a learner also serves chunked and queued serializable ranges', async (t) => {
  const { members, channel } = await startWithData(t, LEAST_MEMORY_BYTES);
  const add = pb.MemberAddRequest.create({ peerURLs: ['http://b:2380'], isLearner: true });
  await members.waitFor(channel.unary(pb.Cluster.methods.memberAdd, add));
  const config = { memoryLimitBytes: LEAST_MEMORY_BYTES, initialClusterState: 'existing' } as const;
  const learner = await members.waitFor(members.start('b', 'http://b:2380', 'a=http://a:2380,b=http://b:2380', config));
  const other = members.channel('b');
  t.after(() => {
    other.close();
    return members.stop(learner);
  });
  await members.waitFor(learner.ready);
  const lists = Array.from({ length: 7 }, () => other.unary(range, pb.RangeRequest.create({ ...ALL, serializable: true })));
  for (const { kvs } of await members.waitFor(Promise.all(lists))) assert.equal(kvs.length, KEYS);
});
