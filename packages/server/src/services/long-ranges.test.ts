// A member with little memory beside one with much: the same answers, whole or in pieces.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { utf8 } from '@distrokv/base';
import type { Channel } from '@distrokv/grpc';
import { etcdserverpb as pb, usage } from '@distrokv/proto';
import { DEFAULT_MEMORY_BYTES, LEAST_MEMORY_BYTES, budgetOf } from '../memory-budget.ts';
import { Members } from '../testing/members.ts';

const { put, range, compact, deleteRange } = pb.KV.methods;
const ALL = { key: utf8('k/'), rangeEnd: utf8('k0') };
const VALUE_BYTES = 100_000;
/** More than a small member gathers for any answer. */
const KEYS = Math.ceil(budgetOf(LEAST_MEMORY_BYTES).wholeAnswerBytes / VALUE_BYTES) + 20;

interface Filled {
  readonly members: Members;
  readonly channel: Channel;
  readonly list: (fields?: Partial<pb.RangeRequest>) => Promise<pb.RangeResponse>;
}

async function filled(t: TestContext, memoryLimitBytes: number): Promise<Filled> {
  const members = new Members(1);
  const server = await members.when(members.start('a', 'http://a:2380', 'a=http://a:2380', { memoryLimitBytes }));
  await members.when(server.ready);
  const channel = members.channel('a');
  t.after(() => (channel.close(), members.stop(server)));
  for (let i = 0; i < KEYS; i++) {
    const key = utf8(`k/${String((i * 37) % KEYS).padStart(3, '0')}`);
    await members.when(channel.unary(put, pb.PutRequest.create({ key, value: Buffer.alloc(VALUE_BYTES, i % 7) })));
  }
  return { members, channel, list: (fields) => members.when(channel.unary(range, pb.RangeRequest.create({ ...ALL, ...fields }))) };
}

test('a list that memory has no room for is the same as one that is gathered whole', async (t) => {
  const [small, large] = [await filled(t, LEAST_MEMORY_BYTES), await filled(t, DEFAULT_MEMORY_BYTES)];
  const { ASCEND, DESCEND } = pb.SortOrder;
  const asked: Partial<pb.RangeRequest>[] = [
    {},
    { limit: KEYS - 5 },
    { limit: KEYS, sortOrder: ASCEND },
    { revision: KEYS - 3 },
    { limit: 3, sortOrder: DESCEND },
    { limit: 3, sortTarget: pb.SortTarget.MOD, sortOrder: DESCEND },
  ];
  for (const fields of asked) assert.deepEqual(await small.list(fields), await large.list(fields), JSON.stringify(fields));
  assert.equal((await small.list()).kvs.length, KEYS);

  const refusal = { code: 'resource-exhausted', message: /memory-limit of this member.*ask for less/ };
  await assert.rejects(small.list({ sortOrder: DESCEND }), refusal);
  assert.equal((await large.list({ sortOrder: DESCEND })).kvs.length, KEYS);
  const deleted = small.channel.unary(deleteRange, pb.DeleteRangeRequest.create({ ...ALL, prevKv: true }));
  await assert.rejects(small.members.when(deleted), { code: 'resource-exhausted', message: /the keys are deleted/ });
  assert.equal((await small.list()).count, 0);
});

test('while a list leaves in pieces little of it waits, and a delete and a compaction change nothing in it', async (t) => {
  const { members, channel, list } = await filled(t, LEAST_MEMORY_BYTES);
  const before = await list();
  const other = members.channel('a');
  t.after(() => other.close());
  const bytesOf = async (part: string): Promise<number | undefined> => {
    const { parts } = await other.unary(usage.Usage.methods.memory, {});
    return parts.find(({ name }) => name === part)?.bytes;
  };
  let isThere = false;
  const listed = channel.unary(range, pb.RangeRequest.create(ALL)).finally(() => (isThere = true));
  const meanwhile = async (): Promise<void> => {
    let bytes = 0;
    while (bytes === 0 && !isThere) bytes = (await bytesOf('answers')) ?? 0;
    assert.ok(bytes > 0 && bytes < 2 << 20, `${bytes} bytes wait`);
    const { header } = await other.unary(deleteRange, pb.DeleteRangeRequest.create(ALL));
    await other.unary(compact, pb.CompactionRequest.create({ revision: header?.revision ?? 0 }));
    assert.equal(isThere, false);
  };
  await members.when(meanwhile());
  assert.deepEqual(await members.when(listed), before);
  assert.equal(await members.when(bytesOf('lists')), 0);
});
