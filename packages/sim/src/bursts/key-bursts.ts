// The honest bursts of the methods that read and write keys.
//
// A burst is what a well-behaved client does when it is busiest (honest-client.ts). `prepare` writes the data and returns the
// part that is measured. The counts follow from `client.size`, and each label gives them for the benchmark's size.
import { fromUtf8, utf8 } from '@distrokv/base';
import { browse, keyspb, kvservice, type mvccpb, etcdserverpb as pb, usage } from '@distrokv/proto';
import { putOp } from '../loads/careless.ts';
import { type Burst, expectCount } from './honest-client.ts';

const { range, put, deleteRange, txn } = pb.KV.methods;
const SMALL_BYTES = 256;

const deleteOp = (fields: Partial<pb.DeleteRangeRequest>): pb.RequestOp => ({
  request: { case: 'requestDeleteRange', value: pb.DeleteRangeRequest.create(fields) },
});

const hasVersion = (keys: Partial<pb.Compare>, value: number): pb.Compare =>
  pb.Compare.create({ ...keys, target: pb.CompareTarget.VERSION, targetUnion: { case: 'version', value } });

export const smallCalls: Burst = {
  name: 'small-calls',
  label: '1,000 clients each put, get, swap and delete a key',
  prepare(client) {
    const value = client.host.randomBytes(SMALL_BYTES);
    return () =>
      client.atOnce(client.size.calls, async (i) => {
        const key = client.key(i);
        await client.call(put, { key, value }, i);
        expectCount((await client.call(range, { key }, i)).count, 1, 'keys');
        const swapped = await client.call(txn, { compare: [hasVersion({ key }, 1)], success: [putOp({ key, value })] }, i);
        expectCount(swapped.responses.length, 1, 'swaps');
        expectCount((await client.call(deleteRange, { key }, i)).deleted, 1, 'deleted keys');
      });
  },
};

export const trims: Burst = {
  name: 'trims',
  label: '1,000 transactions that compare and trim a small range',
  prepare: (client) => () =>
    client.atOnce(client.size.calls, (i) => {
      const old = client.keys(`old/${i % 10}`);
      const success = [deleteOp(old), putOp({ key: client.key(`new/${i}`) })];
      return client.call(txn, { compare: [hasVersion(old, 0)], success }, i).then(() => client.call(deleteRange, old, i));
    }),
};

export const largeValues: Burst = {
  name: 'large-values',
  label: '20 puts of 1 MB, and then 100 gets of them',
  prepare(client) {
    const value = client.host.randomBytes(1_000_000);
    const count = Math.ceil(client.size.calls / 50);
    return async () => {
      await client.atOnce(count, (i) => client.call(put, { key: client.key(i), value }, i));
      await client.atOnce(5 * count, async (i) =>
        expectCount((await client.call(range, { key: client.key(i % count) }, i)).count, 1, 'keys'),
      );
    };
  },
};

export const previousValues: Burst = {
  name: 'previous-values',
  label: '140 transactions, puts and deletes that each return a value of 1 MB',
  async prepare(client) {
    const value = client.host.randomBytes(1_000_000);
    const count = Math.ceil(client.size.calls / 50);
    for (let i = 0; i < 2 * count; i++) await client.call(put, { key: client.key(i), value }, 0, client.login.root);
    const expectValue = (pair: mvccpb.KeyValue | undefined): void => expectCount(pair?.value.length ?? 0, value.length, 'bytes');
    const writeAndRead = async (i: number): Promise<void> => {
      const get: pb.RequestOp = { request: { case: 'requestRange', value: pb.RangeRequest.create({ key: client.key(i % count) }) } };
      const found = (await client.call(txn, { success: [get, putOp({ key: client.key('read') })] }, i)).responses[0]?.response;
      expectValue(found?.case === 'responseRange' ? found.value.kvs[0] : undefined);
    };
    return async () => {
      await client.atOnce(5 * count, writeAndRead);
      await client.atOnce(count, async (i) => {
        expectValue((await client.call(put, { key: client.key(i), prevKv: true }, i)).prevKv);
        expectValue((await client.call(deleteRange, { key: client.key(count + i), prevKv: true }, i)).prevKvs[0]);
      });
    };
  },
};

export const besideLongCalls: Burst = {
  name: 'beside-long-calls',
  label: 'Lists, compares and a delete of 10,000 keys, amid 1,000 small calls',
  async prepare(client) {
    await client.fill(client.size.keys);
    const data = client.keys();
    const long = async (): Promise<void> => {
      await client.atOnce(4, async (i) => {
        await client.call(range, { ...data, sortTarget: pb.SortTarget.MOD, sortOrder: pb.SortOrder.DESCEND });
        await client.call(txn, { compare: [hasVersion(data, 1)], success: [putOp({ key: client.key(`total/${i}`) })] });
      });
      await Promise.all([client.call(deleteRange, data), client.call(put, { key: client.key('data/next') })]);
    };
    const short = async (i: number): Promise<void> => {
      for (let step = 0; step < 5; step++) {
        await client.call(put, { key: client.key(`own/${i}/${step}`) });
        expectCount((await client.call(range, client.keys(`own/${i}`))).count, step + 1, 'keys');
      }
    };
    return () => Promise.all([long(), client.atOnce(client.size.calls / 10, short)]);
  },
};

export const legacyCalls: Burst = {
  name: 'legacy-calls',
  label: '1,000 clients of the legacy API',
  prepare: (client) => () =>
    client.atOnce(client.size.calls, async (i) => {
      const { methods } = kvservice.KVService;
      const key = fromUtf8(client.key(i));
      await client.call(methods.put, { key, value: utf8('value') }, i);
      expectCount(Number((await client.call(methods.get, { key }, i)).found), 1, 'keys');
      await client.call(methods.delete, { key }, i);
    }),
};

export const expiringKeys: Burst = {
  name: 'expiring-keys',
  label: '1,000 clients each write a key with a TTL, and look it up',
  prepare: (client) => () =>
    client.atOnce(client.size.calls, async (i) => {
      const key = client.key(i);
      await client.call(keyspb.Keys.methods.write, { changes: [keyspb.KeyChange.create({ key, ttlMs: 600_000 })] }, i);
      await client.call(keyspb.Keys.methods.expiries, { keys: [key] }, i);
      expectCount((await client.call(keyspb.Keys.methods.values, { keys: [key] }, i)).lengths.length, 1, 'keys');
    }),
};

export const sessions: Burst = {
  name: 'sessions',
  label: '100 clients each resolve a write in a new session',
  prepare: (client) => () =>
    client.atOnce(client.size.calls / 10, async (i) => {
      const { openSession, resolveWrite, closeSession } = keyspb.Keys.methods;
      const { id } = await client.call(openSession, {}, i);
      await client.call(resolveWrite, { session: id, sequence: 1 }, i);
      await client.call(closeSession, { id }, i);
    }),
};

export const browsing: Burst = {
  name: 'browsing',
  label: '20 dashboards browse 10,000 keys',
  async prepare(client) {
    await client.fill(client.size.keys, 10);
    const { list, count, search, author } = browse.Browse.methods;
    const prefix = client.keys().key;
    return () =>
      client.atOnce(Math.ceil(client.size.calls / 50), async (i) => {
        await client.call(list, { prefix, delimiter: utf8('/'), limit: 100 }, i);
        await client.call(count, { prefix }, i);
        await client.call(search, { prefix, text: utf8('absent') }, i);
        await client.call(author, { key: client.key('data/0') }, i);
        await client.call(usage.Usage.methods.prefixes, { prefix }, i);
      });
  },
};
