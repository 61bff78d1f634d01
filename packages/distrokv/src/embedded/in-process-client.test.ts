// Tests that a call which takes the direct way to a member has the same outcome as one through the in-process stream.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { type CallOptions, type Client, ClientError, etcdserverpb as pb } from '@distrokv/client';
import { MemoryFileSystem } from '@distrokv/env';
import { keyspb } from '@distrokv/proto';
import { clientEnv, createTestEnvironment, startMember } from '../testing/memory-member.ts';
import { createInProcessClient } from './in-process-client.ts';

const key = utf8('a');
const put = (fields: Partial<pb.PutRequest>): pb.RequestOp => ({
  request: { case: 'requestPut', value: pb.PutRequest.create({ key, ...fields }) },
});
const get = (name: string): pb.RequestOp => ({ request: { case: 'requestRange', value: pb.RangeRequest.create({ key: utf8(name) }) } });
const remove: pb.RequestOp = { request: { case: 'requestDeleteRange', value: pb.DeleteRangeRequest.create({ key: utf8('b') }) } };
const nested: pb.RequestOp = { request: { case: 'requestTxn', value: pb.TxnRequest.create({ success: [put({})] }) } };
const fails = pb.Compare.create({ key, result: pb.CompareResult.GREATER, targetUnion: { case: 'version', value: 99 } });
const increment = keyspb.KeyChange.create({ kind: keyspb.KeyChangeKind.INCREMENT, key: utf8('n'), by: 2 });

const CALLS: readonly ((client: Client, options: CallOptions) => Promise<unknown>)[] = [
  (client, options) => client.put('a', 'one', options),
  (client, options) => client.put('a', new Uint8Array(100_000), { ...options, prevKv: true }),
  (client, options) => client.get('a', options),
  (client, options) => client.put('a', 'two', { ...options, prevKv: true }),
  (client, options) => client.txn({ success: [put({}), get('absent'), remove] }, options),
  (client, options) => client.txn({ success: [nested] }, options),
  (client, options) => client.txn({ success: [put({ prevKv: true }), get('a')] }, options),
  (client, options) => client.txn({ compare: [fails], success: [put({})], failure: [get('a')] }, options),
  (client, options) => client.txn({ compare: [fails], success: [put({})] }, options),
  (client, options) => client.write({ txn: undefined, changes: [increment] }, options),
  (client, options) => client.write({ txn: pb.TxnRequest.create({ success: [get('a')] }), changes: [increment] }, options),
  (client, options) => client.delete('n', { ...options, prevKv: true }),
  (client, options) => client.delete('a', options),
  // The transport, the chain, admission and the state machine each refuse one of these.
  (client, options) => client.put('a', new Uint8Array(8 << 20), options),
  (client, options) => client.txn({ success: [put({}), put({})] }, options),
  (client, options) => client.put('a', new Uint8Array(1_600_000), options),
  (client, options) => client.put('a', '', { ...options, lease: 7n }),
  (client, options) => Promise.all([client.put('a', 'in flight', options), client.close()]),
  (client, options) => client.put('a', 'too late', options),
];

/** Returns the outcome of each call on a new member, and how many calls have reached its channel without options. */
async function play(t: TestContext, options: CallOptions): Promise<{ outcomes: unknown[]; direct: number }> {
  const testEnv = createTestEnvironment();
  const server = await startMember(testEnv, { fs: new MemoryFileSystem() });
  await testEnv.time.until(server.ready);
  testEnv.host.stay?.begin();
  t.after(async () => {
    await testEnv.time.until(server.stop({ graceMs: 0 }));
    testEnv.time.close();
    testEnv.host.stay?.end();
  });
  const channel = server.connect('store');
  const unary = t.mock.method(channel, 'unary');
  const client = createInProcessClient({ ...server, connect: () => channel }, { name: 'store', env: clientEnv(testEnv) });
  await client.get('first');
  const outcomes: unknown[] = [];
  for (const call of CALLS)
    outcomes.push(
      await call(client, options).catch((error: unknown) => {
        assert.ok(error instanceof ClientError, String(error));
        return { error: error.code, message: error.message, status: error.status, maybeApplied: error.maybeApplied };
      }),
    );
  return { outcomes, direct: unary.mock.calls.filter((call) => call.arguments[2] === undefined).length };
}

test('responses and errors are the same on the direct way as through a stream', async (t) => {
  const direct = await play(t, {});
  const streamed = await play(t, { signal: new AbortController().signal });
  assert.deepEqual([direct.direct, streamed.direct], [CALLS.length - 1, 0]);
  assert.deepEqual(direct.outcomes, streamed.outcomes);
  const errors = direct.outcomes.flatMap((outcome) => (outcome as { error?: string }).error ?? []);
  assert.deepEqual(errors, ['refused', 'refused', 'refused', 'refused', 'closed', 'closed']);
});
