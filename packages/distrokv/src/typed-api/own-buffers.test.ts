// Every byte array that a store or the low-level client hands out has a buffer of its own, so that a transfer or a clone of it
// neither empties nor reveals another.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createClient, etcdserverpb as pb } from '@distrokv/client';
import { bytes, connect, json } from '@distrokv/kv';
import { startRealServer } from '../test-support/real-server.ts';

/** Empty, on V8's heap, in a slab, allocated alone, and a view of its message. */
const LENGTHS = [0, 10, 100, 5000, 100_000];
const PREFIX = `${'long'.repeat(20)}/` as const;

/** Transfers each array in `value`, and returns their number. A shared buffer is too long, or cannot be transferred twice. */
function transferAll(value: unknown): number {
  if (value instanceof Uint8Array) {
    const { length } = value;
    assert.equal(structuredClone(value, { transfer: [value.buffer as ArrayBuffer] }).buffer.byteLength, length);
    return 1;
  }
  return typeof value === 'object' && value !== null ? Object.values(value).reduce<number>((sum, each) => sum + transferAll(each), 0) : 0;
}

test('the low-level client returns arrays with their own buffers', async (t) => {
  const server = await startRealServer();
  t.after(() => server.close());
  await using client = createClient({ endpoints: [server.endpoint] });
  for (const length of LENGTHS) {
    const [key, value] = [`${PREFIX}${length}`, new Uint8Array(length)];
    const { header } = await client.put(key, value);
    const range = pb.RangeRequest.create({ key: new TextEncoder().encode(key) });
    const watch = client.watch(key, { startRevision: header?.revision ?? 0 });
    const responses = [
      await client.get(key),
      await client.put(key, value, { prevKv: true }),
      await client.txn({ success: [{ request: { case: 'requestRange', value: range } }] }),
      (await watch.next()).value?.events[0],
      await client.delete(key, { prevKv: true }),
    ];
    await watch.return();
    assert.deepEqual(responses.map(transferAll), [2, 2, 2, 2, 2]);
  }
});

test('a store returns values, and the keys of errors, with their own buffers', async (t) => {
  const server = await startRealServer();
  t.after(() => server.close());
  await using kv = await connect(server.endpoint);
  const [blobs, records] = [kv.space(PREFIX, bytes), kv.space(PREFIX, json())];
  for (const length of LENGTHS) {
    const from = await blobs.set('a', new Uint8Array(length));
    const firstChange = async (watch: AsyncIterable<unknown>): Promise<unknown> => {
      for await (const change of watch) return change;
      return undefined;
    };
    const results = [
      await blobs.get('a'),
      await blobs.list().toArray(),
      await firstChange(blobs.watch({ from })),
      await records.get('a').catch((error: unknown) => error),
      await firstChange(records.watch({ from })),
    ];
    assert.deepEqual(results.map(transferAll), [1, 1, 1, 1, 2]);
  }
});
