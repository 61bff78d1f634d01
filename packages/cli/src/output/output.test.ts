// Golden tests of the output formats. `simple`, `json` and `fields` were compared with etcdctl's output for the same
// store.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fromUtf8, utf8 } from '@distrokv/base';
import { etcdserverpb, type mvccpb } from '@distrokv/client';
import { goQuote, hexBytes, escapeBytes } from './escape.ts';
import { type FormatName, formatSize, loadFormat } from './format.ts';
import type { EndpointStatus, Format } from './formatter.ts';

const header = { clusterId: 15875391935852295136n, memberId: 7383792418829112008n, revision: 9, raftTerm: 2 };
const foo: mvccpb.KeyValue = { key: utf8('foo'), createRevision: 2, modRevision: 7, version: 5, value: utf8('baz'), lease: 0n };
const binary: mvccpb.KeyValue = {
  key: utf8('bin'),
  createRevision: 9,
  modRevision: 9,
  version: 1,
  value: Uint8Array.of(0x61, 0, 0x62, 0x22, 0xff),
  lease: 0n,
};
const both: etcdserverpb.RangeResponse = { header, kvs: [binary, foo], more: false, count: 2 };
const empty: etcdserverpb.RangeResponse = { header, kvs: [], more: false, count: 0 };
const plain = { valueOnly: false, countOnly: false };
const format = async (name: FormatName, hex = false): Promise<Format> => loadFormat(name, { hex });
const text = (rendered: string | Uint8Array): string => (typeof rendered === 'string' ? rendered : fromUtf8(rendered));

test('simple: put, get and del match etcdctl', async () => {
  const simple = await format('simple');
  assert.equal(text(simple.put({ header, prevKv: undefined })), 'OK\n');
  assert.equal(text(simple.put({ header, prevKv: foo })), 'OK\nfoo\nbaz\n');
  assert.deepEqual(simple.get(both, plain), new Uint8Array(Buffer.from('bin\na\0b"\xff\nfoo\nbaz\n', 'latin1')));
  assert.equal(text(simple.get(empty, plain)), '');
  assert.equal(text(simple.get({ ...both, kvs: [foo] }, { ...plain, valueOnly: true })), 'baz\n');
  assert.equal(text(simple.get({ ...empty, count: 2 }, { ...plain, countOnly: true })), '2\n');
  assert.equal(text(simple.delete({ header, deleted: 1, prevKvs: [foo] })), '1\nfoo\nbaz\n');
});

test('simple --hex escapes every byte of keys and values', async () => {
  const simple = await format('simple', true);
  assert.equal(text(simple.get(both, plain)), '\\x62\\x69\\x6e\n\\x61\\x00\\x62\\x22\\xff\n\\x66\\x6f\\x6f\n\\x62\\x61\\x7a\n');
});

test('json: 64-bit integers are exact, bytes are base64, and zero values are omitted', async () => {
  const json = await format('json');
  const head = '{"cluster_id":15875391935852295136,"member_id":7383792418829112008,"revision":9,"raft_term":2}';
  const kv = '{"key":"Zm9v","create_revision":2,"mod_revision":7,"version":5,"value":"YmF6"}';
  assert.equal(json.put({ header, prevKv: undefined }), `{"header":${head}}\n`);
  assert.equal(json.put({ header, prevKv: foo }), `{"header":${head},"prev_kv":${kv}}\n`);
  assert.equal(json.get({ ...both, kvs: [foo], count: 1 }, plain), `{"header":${head},"kvs":[${kv}],"count":1}\n`);
  assert.equal(json.get(empty, plain), `{"header":${head}}\n`);
  assert.equal(
    json.get({ ...both, kvs: [{ ...foo, lease: -5n }], more: true, count: 3 }, plain),
    `{"header":${head},"kvs":[${kv.slice(0, -1)},"lease":-5}],"more":true,"count":3}\n`,
  );
  assert.equal(json.delete({ header, deleted: 1, prevKvs: [foo] }), `{"header":${head},"deleted":1,"prev_kvs":[${kv}]}\n`);
});

test('protobuf: responses are encoded in wire format, for the commands where etcdctl supports it', async () => {
  const protobuf = await format('protobuf');
  assert.deepEqual(etcdserverpb.RangeResponse.decode(protobuf.get(both, plain) as Uint8Array), both);
  assert.throws(() => protobuf.record({ text: '', header, fields: [] }), { code: 'usage' });
});

test('fields: one field per line, with strings quoted as in Go', async () => {
  const fields = await format('fields');
  const head = '"ClusterID" : 15875391935852295136\n"MemberID" : 7383792418829112008\n"Revision" : 9\n"RaftTerm" : 2\n';
  assert.equal(
    fields.get({ ...both, kvs: [binary], count: 1 }, plain),
    `${head}"Key" : "bin"\n"CreateRevision" : 9\n"ModRevision" : 9\n"Version" : 1\n"Value" : "a\\x00b\\"\\xff"\n"Lease" : 0\n"More" : false\n"Count" : 1\n`,
  );
  assert.equal(
    fields.put({ header, prevKv: foo }),
    `${head}"PrevKey" : "foo"\n"PrevCreateRevision" : 2\n"PrevModRevision" : 7\n"PrevVersion" : 5\n"PrevValue" : "baz"\n"PrevLease" : 0\n`,
  );
  assert.equal(fields.delete({ header, deleted: 0, prevKvs: [] }), `${head}"Deleted" : 0\n`);
});

test('fields --hex: IDs are hexadecimal, and responses in a transaction have their own headers', async () => {
  const hex = await format('fields', true);
  const head = '"ClusterID" : dc50b8daae93b3e0\n"MemberID" : 667880157b8812c8\n"Revision" : 9\n"RaftTerm" : 2\n';
  const put = { case: 'responsePut', value: { header: { ...header, clusterId: 0n, memberId: 0n }, prevKv: undefined } } as const;
  assert.equal(
    hex.txn({ header, succeeded: true, responses: [{ response: put }] }),
    `${head}"Succeeded" : true\n"ClusterID" : 0\n"MemberID" : 0\n"Revision" : 9\n"RaftTerm" : 2\n`,
  );
  assert.match(text(hex.get({ ...both, kvs: [{ ...foo, lease: 18n }] }, plain)), /"Value" : "baz"\n"Lease" : 0000000000000012\n/);
});

test('table: unprintable bytes are escaped and long values are truncated', async () => {
  const table = await format('table');
  assert.equal(
    text(table.get(both, plain)),
    `+-----+-------------+---------+----------+---------+-------+
| KEY | VALUE       | CREATED | MODIFIED | VERSION | LEASE |
+-----+-------------+---------+----------+---------+-------+
| bin | a\\x00b"\\xff |       9 |        9 |       1 |       |
| foo | baz         |       2 |        7 |       5 |       |
+-----+-------------+---------+----------+---------+-------+
`,
  );
  assert.equal(text(table.get(empty, plain)), '');
  const long = text(table.get({ ...both, kvs: [{ ...foo, value: utf8('ä\x1b[31m'.repeat(1000)) }] }, plain));
  assert.match(long, /ä\\x1b\[31mä.*… \(7000 bytes\)/);
  assert.ok(!long.includes('\x1b'));
});

const status: etcdserverpb.StatusResponse = {
  header: { ...header, revision: 11 },
  version: '3.4.23',
  dbSize: 24576,
  leader: 7383792418829112008n,
  raftIndex: 14,
  raftTerm: 2,
  raftAppliedIndex: 14,
  errors: [],
  dbSizeInUse: 16384,
  isLearner: false,
  storageVersion: '',
  dbSizeQuota: 0,
  olderMembers: [],
  warnings: [],
  membershipProgress: [],
  featureLevel: 0,
  unreachablePeers: [],
  downgradeInfo: { enabled: false, targetVersion: '' },
};
const endpoints: EndpointStatus[] = [
  { endpoint: '127.0.0.1:42379', status },
  { endpoint: '127.0.0.1:1', status: new Error('connection refused') },
];

test('endpoint status prints in every format, and the table includes endpoints that failed', async () => {
  assert.equal(
    (await format('simple')).endpointStatus(endpoints),
    '127.0.0.1:42379, 667880157b8812c8, 3.4.23, 25 kB, true, false, 2, 14, 14, \n',
  );
  assert.equal(
    (await format('json')).endpointStatus(endpoints),
    '[{"Endpoint":"127.0.0.1:42379","Status":{"header":{"cluster_id":15875391935852295136,"member_id":7383792418829112008,"revision":11,"raft_term":2},' +
      '"version":"3.4.23","dbSize":24576,"leader":7383792418829112008,"raftIndex":14,"raftTerm":2,"raftAppliedIndex":14,"dbSizeInUse":16384,"downgradeInfo":{}}}]\n',
  );
  assert.match(
    (await format('fields')).endpointStatus(endpoints),
    /"StorageVersion" : ""\n"DBSize" : 24576\n"DBSizeInUse" : 16384\n.*"RaftIndex" : 14\n"RaftAppliedIndex" : 14\n.*"DowngradeEnabled" : false\n\n$/s,
  );
  const table = (await format('table')).endpointStatus(endpoints).split('\n');
  assert.match(table[3] ?? '', /^\| 127.0.0.1:42379 \| 667880157b8812c8 \| 3.4.23 +\| 25 kB +\| true +\| false /);
  assert.match(table[4] ?? '', /^\| 127.0.0.1:1 .*\| connection refused \|$/);
});

test('a table that is wider than the terminal is transposed', async () => {
  const at = async (columns: number): Promise<string[]> =>
    (await loadFormat('table', { hex: false, columns })).endpointStatus(endpoints).trimEnd().split('\n');
  assert.deepEqual(await at(200), (await format('table')).endpointStatus(endpoints).trimEnd().split('\n'));
  const sideBySide = await at(80);
  assert.match(sideBySide[1] ?? '', /^\| ENDPOINT +\| 127\.0\.0\.1:42379 +\| 127\.0\.0\.1:1 +\|$/);
  assert.match(sideBySide.at(-2) ?? '', /^\| ERRORS +\| +\| connection refused \|$/);
  const stacked = await at(45);
  assert.equal(stacked.filter((line) => line.startsWith('| ENDPOINT')).length, 2);
  for (const line of [...sideBySide.map((each) => each.slice(35)), ...stacked]) assert.ok(line.length <= 45, line);
});

test('endpoint health and member list match etcdctl', async () => {
  const health = [
    { endpoint: 'a:1', tookMs: 3.4312934, error: undefined },
    { endpoint: 'b:1', tookMs: 1500, error: new Error('no answer') },
  ];
  assert.equal(
    (await format('simple')).endpointHealth(health),
    'a:1 is healthy: successfully committed proposal: took = 3.431ms\nb:1 is unhealthy: failed to commit proposal: no answer\n',
  );
  assert.equal(
    (await format('json')).endpointHealth(health),
    '[{"endpoint":"a:1","health":true,"took":"3.431ms"},{"endpoint":"b:1","health":false,"took":"1.5s","error":"no answer"}]\n',
  );
  const urls = { peerURLs: ['http://127.0.0.1:42380'], clientURLs: ['http://127.0.0.1:42379'] };
  const members = { header: { ...header, revision: 0 }, members: [{ id: header.memberId, name: 'default', ...urls, isLearner: false }] };
  assert.equal(
    (await format('simple')).memberList(members),
    '667880157b8812c8, started, default, http://127.0.0.1:42380, http://127.0.0.1:42379, false\n',
  );
  assert.equal(
    (await format('json')).memberList(members),
    '{"header":{"cluster_id":15875391935852295136,"member_id":7383792418829112008,"raft_term":2},"members":[{"ID":7383792418829112008,"name":"default",' +
      '"peerURLs":["http://127.0.0.1:42380"],"clientURLs":["http://127.0.0.1:42379"]}]}\n',
  );
});

test('printable text is kept, and control characters and invalid UTF-8 are escaped', () => {
  assert.equal(escapeBytes(utf8('héllo 世界 🙂 "q" \\')), 'héllo 世界 🙂 "q" \\');
  assert.equal(escapeBytes(utf8('a\n\x1b[2J\u202e\u{e0001}')), 'a\\n\\x1b[2J\\u202e\\U000e0001');
  assert.equal(escapeBytes(Uint8Array.of(0xe4, 0xb8, 0x41, 0xff, 0xf0)), '\\xe4\\xb8A\\xff\\xf0');
  // An overlong encoding, a surrogate and a code point beyond Unicode: each starts like a valid sequence.
  assert.equal(
    escapeBytes(Uint8Array.of(0xc0, 0x80, 0xed, 0xa0, 0x80, 0xf5, 0x80, 0x80, 0x80)),
    '\\xc0\\x80\\xed\\xa0\\x80\\xf5\\x80\\x80\\x80',
  );
  assert.equal(goQuote(utf8('"\\\t')), '"\\"\\\\\\t"');
  assert.equal(hexBytes(Uint8Array.of(0, 0xab)), '\\x00\\xab');
});

test('sizes are formatted in SI units', () => {
  assert.deepEqual([0, 999, 1000, 9949, 9950, 20480, 24576, 2 ** 31, 1.5e15].map(formatSize), [
    '0 B',
    '999 B',
    '1.0 kB',
    '9.9 kB',
    '10 kB',
    '20 kB',
    '25 kB',
    '2.1 GB',
    '1.5 PB',
  ]);
});
