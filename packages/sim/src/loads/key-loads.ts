// The careless loads of the methods that read and write keys.
//
// A load is the most expensive use that a tenant may make of a method (careless.ts). `flood(method, fieldsOf, inFlight, pauseMs)`
// keeps `inFlight` calls running, and pauses after each one that fails. `hoard` opens streams and never reads them. The sizes
// follow from `tenant.size`, and each label gives them for the benchmark.
import { utf8 } from '@distrokv/base';
import { browse, keyspb, kvservice, etcdserverpb as pb, usage } from '@distrokv/proto';
import { type Load, putOp } from './careless.ts';

const { range, rangeStream, put, deleteRange, txn } = pb.KV.methods;
const MAX_CHANGES = 4096;
/** The time to write each of the keys that expire together, with room to spare. */
const LOAD_MS_PER_KEY = 0.06;

export const sortedLists: Load = {
  name: 'sorted-lists',
  label: '30 sorted lists of 40 MB at once',
  async start(tenant) {
    await tenant.prepare({ valueBytes: 800 }, tenant.size.keys / 8);
    tenant.flood(range, () => ({ ...tenant.keys(), sortTarget: pb.SortTarget.MOD, sortOrder: pb.SortOrder.ASCEND }), 30, 100);
  },
};

export const largeGets: Load = {
  name: 'large-gets',
  label: '1,000 gets of the largest value',
  async start(tenant) {
    await tenant.prepare({ valueBytes: tenant.size.valueBytes }, 20);
    tenant.flood(range, (i) => ({ key: tenant.key(`data/${i % 20}`) }));
  },
};

export const unreadStreams: Load = {
  name: 'unread-streams',
  label: '1,000 streamed lists, never read',
  async start(tenant) {
    await tenant.prepare({ valueBytes: 800 }, tenant.size.keys / 8);
    tenant.hoard(tenant.size.calls, () => tenant.stream(rangeStream, tenant.keys(), tenant.host.connect()));
  },
};

export const smallWrites: Load = {
  name: 'small-calls',
  label: '1,000 small puts, gets and deletes',
  start(tenant) {
    const { get, put: legacyPut, delete: legacyDelete } = kvservice.KVService.methods;
    const value = tenant.host.randomBytes(256);
    const inFlight = tenant.size.calls / 5;
    const keyOf = (i: number): string => `${tenant.host.name}/${i % 10_000}`;
    tenant.flood(put, (i) => ({ key: utf8(keyOf(i)), value }), inFlight);
    tenant.flood(range, (i) => ({ key: utf8(keyOf(i)) }), inFlight);
    tenant.flood(legacyPut, (i) => ({ key: keyOf(i), value }), inFlight);
    tenant.flood(get, (i) => ({ key: keyOf(i) }), inFlight);
    tenant.flood(legacyDelete, (i) => ({ key: keyOf(i) }), inFlight);
  },
};

export const largePuts: Load = {
  name: 'large-puts',
  label: '300 puts of the largest value',
  start(tenant) {
    const value = tenant.host.randomBytes(tenant.size.valueBytes);
    tenant.flood(put, () => ({ key: tenant.key('state'), value, prevKv: true }), 0.3 * tenant.size.calls, 100);
  },
};

export const prefixDeletes: Load = {
  name: 'prefix-deletes',
  label: 'Deleting 400,000 keys, again and again, while writing there',
  async start(tenant) {
    await tenant.prepare();
    tenant.flood(deleteRange, () => tenant.keys(), 20, 100);
    tenant.flood(put, (i) => ({ key: tenant.key(`data/${i}`) }), 20, 100);
  },
};

export const rangeCompares: Load = {
  name: 'range-compares',
  label: 'Writes that compare 400,000 keys',
  async start(tenant) {
    await tenant.prepare();
    const targetUnion = { case: 'version', value: 0 } as const;
    const compare = [pb.Compare.create({ ...tenant.keys(), result: pb.CompareResult.GREATER, targetUnion })];
    tenant.flood(txn, () => ({ compare, success: [putOp({ key: tenant.key('total') })] }), 20, 100);
  },
};

export const expiry: Load = {
  name: 'expiry',
  label: '400,000 keys that expire at once',
  async start(tenant) {
    const { host, size } = tenant;
    const expiresAtMs = Math.round(host.wallMs() + 3000 + size.keys * LOAD_MS_PER_KEY);
    await tenant.fill('data', size.keys, { expiresAtMs });
    await host.sleep(Math.max(0, expiresAtMs - host.wallMs()));
    tenant.flood(range, () => ({ ...tenant.keys(), limit: 1 }), 1, 100);
  },
};

export const batches: Load = {
  name: 'batches',
  label: 'Writes and TTL lookups of 4,096 keys each',
  start(tenant) {
    const keys = Array.from({ length: Math.min(MAX_CHANGES, tenant.size.keys / 10) }, (_, i) => tenant.key(i));
    const changes = keys.map((key) => keyspb.KeyChange.create({ key, ttlMs: 60_000 }));
    tenant.flood(keyspb.Keys.methods.write, () => ({ changes }), 10, 100);
    tenant.flood(keyspb.Keys.methods.expiries, () => ({ keys }), 10, 100);
    tenant.flood(keyspb.Keys.methods.values, () => ({ keys }), 10, 100);
  },
};

export const browsing: Load = {
  name: 'browsing',
  label: 'Searching, counting and measuring 400,000 keys',
  async start(tenant) {
    await tenant.prepare();
    const { list, count, search } = browse.Browse.methods;
    const prefix = tenant.keys().key;
    tenant.flood(list, () => ({ prefix, delimiter: utf8('/'), foldersOnly: true }), 25, 100);
    tenant.flood(count, () => ({ prefix }), 25, 100);
    tenant.flood(search, () => ({ prefix, text: utf8('absent'), ignoreCase: true }), 25, 100);
    tenant.flood(usage.Usage.methods.prefixes, () => ({ prefix }), 25, 100);
  },
};
