// Round-trip tests of every generated message, and differential tests against protobufjs.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import type protobuf from 'protobufjs';
import { hex, seededRandom } from '@distrokv/base';
import * as proto from './index.ts';
import type { MessageType } from './message.ts';
import { loadRoot, MessageGenerator, messageTypes } from './test-support/random-message.ts';

const { authpb, browse, etcdserverpb, health, keyspb, kvservice, mvccpb, peer, quotapb, reflection, usage } = proto;
const groups = [authpb, browse, etcdserverpb, health, keyspb, kvservice, mvccpb, peer, quotapb, reflection, usage];
const SEED = Number(process.env['DISTROKV_TEST_SEED'] ?? 1);
const types = messageTypes(loadRoot());

/** Returns the generated type with the given fully qualified name. */
function generated(fullName: string): MessageType<unknown> {
  for (const group of groups) {
    for (const item of Object.values(group))
      if ('typeName' in item && 'decode' in item && `.${item.typeName}` === fullName) return item as MessageType<unknown>;
  }
  throw new assert.AssertionError({ message: `${fullName} is not generated` });
}

/** Runs `check` on random messages of every type. */
function forAll(
  count: number,
  check: (ours: MessageType<unknown>, theirs: protobuf.Type, message: ReturnType<MessageGenerator['message']>) => void,
): void {
  types.forEach((theirs, i) => {
    const ours = generated(theirs.fullName);
    const maker = new MessageGenerator(seededRandom(SEED * 1000 + i));
    for (let n = 0; n < count; n++) {
      try {
        check(ours, theirs, maker.message(theirs));
      } catch (error) {
        throw new Error(`${theirs.fullName}, message ${n} of DISTROKV_TEST_SEED=${SEED}`, { cause: error });
      }
    }
  });
}

test('the generated types are exactly the messages of the .proto files', () => {
  assert.ok(types.length > 120, `${types.length} types`);
  const names = new Set(types.map((type) => type.fullName.slice(1)));
  for (const group of groups) {
    for (const item of Object.values(group)) if ('decode' in item) assert.ok(names.has(item.typeName), item.typeName);
  }
  assert.equal(new Set(types.map((type) => generated(type.fullName))).size, types.length);
});

test('every message round-trips', () => {
  forAll(30, (ours, _theirs, message) => {
    assert.deepEqual(ours.decode(ours.encode(message.ours)), ours.create(message.ours));
  });
});

test('messages encoded by protobufjs are decoded correctly', () => {
  forAll(30, (ours, theirs, message) => {
    assert.deepEqual(ours.decode(theirs.encode(message.theirs).finish()), ours.create(message.ours));
  });
});

test('protobufjs decodes every encoded message correctly', () => {
  forAll(30, (ours, theirs, message) => {
    const reencoded = theirs.encode(theirs.decode(ours.encode(message.ours))).finish();
    assert.deepEqual(ours.decode(reencoded), ours.create(message.ours));
  });
});

test('concatenated encodings are merged: the last scalar wins, lists are appended and embedded messages are merged', () => {
  const { PutResponse, RangeResponse, ResponseHeader, RequestOp, RangeRequest, PutRequest } = etcdserverpb;
  const merged = <T>(type: MessageType<T>, ...parts: readonly Partial<T>[]): T =>
    type.decode(Buffer.concat(parts.map((chunk) => type.encode(type.create(chunk)))));
  const header = ResponseHeader.create({ clusterId: 1n, memberId: 2n });
  const later = ResponseHeader.create({ memberId: 3n, revision: 4 });
  assert.deepEqual(merged(PutResponse, { header }, { header: later }).header, { clusterId: 1n, memberId: 3n, revision: 4, raftTerm: 0 });
  const [a, b] = [mvccpb.KeyValue.create({ version: 1 }), mvccpb.KeyValue.create({ version: 2 })];
  const ranges = merged(RangeResponse, { kvs: [a], count: 1 }, { kvs: [b, a], count: 2 });
  assert.deepEqual([ranges.kvs, ranges.count], [[a, b, a], 2]);
  const range = { case: 'requestRange', value: RangeRequest.create({ limit: 1 }) } as const;
  const more = { case: 'requestRange', value: RangeRequest.create({ revision: 2 }) } as const;
  const put = { case: 'requestPut', value: PutRequest.create({ lease: 3n }) } as const;
  const both = RangeRequest.create({ limit: 1, revision: 2 });
  assert.deepEqual(merged(RequestOp, { request: range }, { request: more }).request, { case: 'requestRange', value: both });
  assert.deepEqual(merged(RequestOp, { request: range }, { request: put }).request, put);
  const statuses = (...entries: [string, number][]) => ({ statuses: new Map(entries.map(([name, status]) => [name, { status }])) });
  assert.deepEqual(merged(health.HealthListResponse, statuses(['a', 1], ['b', 1]), statuses(['b', 2])), statuses(['a', 1], ['b', 2]));
});

test('generated services match the methods, kinds and types in the .proto files', () => {
  let services = 0;
  for (const [fullName, group] of [
    ['etcdserverpb', etcdserverpb],
    ['proto', kvservice],
    ['grpc.health.v1', health],
    ['distrokv.peer', peer],
    ['distrokv', browse],
    ['distrokv', keyspb],
    ['distrokv', quotapb],
    ['distrokv', usage],
  ] as const) {
    for (const item of Object.values(group)) {
      if (!('methods' in item)) continue;
      const service: proto.Service = item;
      const theirs = loadRoot().lookupService(service.typeName);
      services++;
      assert.ok(service.typeName.startsWith(`${fullName}.`));
      for (const method of Object.values(service.methods)) {
        const name = method.path.split('/').at(-1) as string;
        const theirMethod = theirs.methods[name] as protobuf.Method;
        assert.equal(method.path, `/${service.typeName}/${name}`);
        assert.equal(method.kind.startsWith('bidi') || method.kind.startsWith('client'), theirMethod.requestStream === true);
        assert.equal(method.kind.startsWith('bidi') || method.kind.startsWith('server'), theirMethod.responseStream === true);
        theirMethod.resolve();
        assert.equal(`.${method.request.typeName}`, (theirMethod.resolvedRequestType as protobuf.Type).fullName);
        assert.equal(`.${method.response.typeName}`, (theirMethod.resolvedResponseType as protobuf.Type).fullName);
      }
      assert.equal(Object.keys(service.methods).length, theirs.methodsArray.length);
    }
  }
  assert.ok(services >= 10);
});

test('the encoded bytes follow the protobuf encoding guide', () => {
  const request = etcdserverpb.PutRequest.create({ key: Buffer.from('k'), value: Buffer.from('v'), lease: -1n, prevKv: true });
  assert.equal(hex(etcdserverpb.PutRequest.encode(request)), '0a016b120176' + '18ffffffffffffffffff01' + '2001');
});

test('the peer protocol example in packages/server/DESIGN.md matches the encoder', () => {
  const { AppendEntries, EntryKind, PeerBatch, PeerHello } = peer;
  const entry = { index: 301, term: 5, kind: EntryKind.COMMAND, data: Buffer.from('put') };
  const append = AppendEntries.create({ prevLogIndex: 300, prevLogTerm: 4, entries: [entry], leaderCommit: 300 });
  const batches = [
    PeerBatch.create({ hello: PeerHello.create({ clusterId: 0x1234n, memberId: 1n, formatVersion: 1 }) }),
    PeerBatch.create({ messages: [{ from: 1n, to: 2n, term: 5, body: { case: 'appendEntries', value: append } }] }),
  ];
  const page = readFileSync(new URL('../../server/DESIGN.md', import.meta.url), 'utf8');
  const blocks = [...page.matchAll(/```hex\n([^`]*)```/g)];
  // Each line has hex bytes, at least two spaces and then an explanation.
  const bytes = blocks.map(([, block]) => (block as string).replace(/(?<=\S) {2,}.*$/gm, '').replace(/\s/g, ''));
  assert.deepEqual(
    bytes,
    batches.map((batch) => hex(PeerBatch.encode(batch))),
  );
});

test('chunked encoding does not copy large byte fields, and the chunks concatenate to the message', () => {
  const { EntryKind, PeerBatch } = peer;
  const dataOf = (length: number): Uint8Array => new Uint8Array(length).fill(length);
  for (const lengths of [[], [10], [100_000], [10, 100_000], [100_000, 10], [70_000, 80_000], [100, 70_000, 200, 80_000, 300]]) {
    const entries = lengths.map((length, i) => ({ index: 300 + i, term: 5, kind: EntryKind.COMMAND, data: dataOf(length) }));
    const value = { prevLogIndex: 299, prevLogTerm: 4, entries, leaderCommit: 300, needsNoAnswer: true };
    const batch = PeerBatch.create({ messages: [{ from: 1n, to: 2n, term: 5, body: { case: 'appendEntries', value } }] });
    const rest: Uint8Array[] = [];
    const first = PeerBatch.encode(batch, 3, undefined, rest);
    assert.equal(hex(Buffer.concat([first.subarray(3), ...rest])), hex(PeerBatch.encode(batch)));
    const long = entries.filter(({ data }) => data.length > 1 << 16).map(({ data }) => data);
    assert.deepEqual(
      rest.filter((chunk) => long.includes(chunk)),
      long,
    );
    assert.ok(first.length + rest.reduce((sum, chunk) => sum + (long.includes(chunk) ? 0 : chunk.length), 0) < 1000);
  }
});

test('a message that omits the fields added since a release encodes as if they had their defaults', () => {
  const { StatusResponse } = etcdserverpb;
  const complete = StatusResponse.create({ version: '3.7.0' });
  const { featureLevel: _level, unreachablePeers: _peers, ...released } = complete;
  assert.deepEqual(StatusResponse.decode(StatusResponse.encode(released)), complete);
});
