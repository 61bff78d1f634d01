// Fuzz and round-trip tests of the transcoding between JSON and protobuf.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom } from '@distrokv/base';
import { GrpcError } from '@distrokv/grpc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { endOfValue, skipSpace } from './json-syntax.ts';
import { JsonToWire } from './json-to-wire.ts';
import { type MessageSchema, methodSchema } from './schema.ts';
import { WireBuffer } from './wire-buffer.ts';
import { jsonOf, jsonParts } from './wire-to-json.ts';

const seed = Number(process.env['DISTROKV_TEST_SEED'] ?? 1);
const wire = new WireBuffer();
const reader = new JsonToWire(wire);

function toWire(schema: MessageSchema, json: string): Uint8Array {
  wire.clear();
  reader.read(schema, Buffer.from(json).toString('latin1'), 0);
  return wire.written.slice();
}

const examples = [
  '{"key":"YQ==","range_end":"Yg==","limit":"5","sort_order":"DESCEND","keys_only":true,"x":[1.5e-3,{"y":null},"\\u00e9\\n"]}',
  '{"compare":[{"target":"MOD","key":"YQ==","mod_revision":"0"}],"success":[{"request_put":{"key":"YQ==","lease":"-7"}}],"failure":[]}',
  ' [ true , false , -0.5E+7 , "\\\\\\"" , [ ] , { } ] ',
];

test(`mutated JSON is valid exactly when JSON.parse accepts it, and fails only with invalid-argument (seed ${seed})`, () => {
  const random = seededRandom(seed);
  const alphabet = '{}[]",:\\/ \n0123456789-+.eEutrfalsn\u0001é';
  const schemas = ['/etcdserverpb.KV/Range', '/etcdserverpb.KV/Txn'].map((path) => methodSchema(path).request);
  let rejected = 0;
  for (let i = 0; i < 3000; i++) {
    const characters = (examples[random.below(examples.length)] as string).split('');
    for (let n = 1 + random.below(3); n > 0; n--) {
      const at = random.below(characters.length);
      characters.splice(at, random.below(3), alphabet[random.below(alphabet.length)] as string);
    }
    const text = characters.join('');
    const isJson = ((): boolean => {
      try {
        JSON.parse(text);
        return true;
      } catch {
        return false;
      }
    })();
    const bytes = Buffer.from(text).toString('latin1');
    let end = -1;
    try {
      end = skipSpace(bytes, endOfValue(bytes, skipSpace(bytes, 0)));
    } catch (error) {
      assert.ok(error instanceof GrpcError, text);
      rejected++;
    }
    assert.equal(end === bytes.length, isJson, text);
    for (const schema of schemas) {
      try {
        toWire(schema, text);
        assert.ok(end >= 0, `${text} is invalid JSON but was accepted`);
      } catch (error) {
        assert.ok(error instanceof GrpcError && error.code === 'invalid-argument', `${text}: ${String(error)}`);
      }
    }
  }
  assert.ok(rejected > 500);
});

test('a message survives a round trip through JSON, including 64-bit numbers and chunked output', () => {
  const { response } = methodSchema('/etcdserverpb.KV/Range');
  const numbers = [0, 1, 127, 128, 2 ** 31, 2 ** 32, 2 ** 53 - 1, -1, -(2 ** 53) + 1];
  const ids = [0n, 1n, 2n ** 63n - 1n, 2n ** 63n, 2n ** 64n - 1n, 0xffff_ffffn, 0x1_0000_0000n];
  const kvs = numbers.flatMap((modRevision, i) =>
    [0, 1, 2, 3, 200, 20_000].map((length) => ({
      ...{ key: Buffer.alloc(length, i), value: Buffer.alloc(length, 255 - i), createRevision: 1, modRevision, version: i },
      lease: BigInt.asIntN(64, ids[i % ids.length] as bigint),
    })),
  );
  for (const clusterId of ids) {
    const header = { clusterId, memberId: ids[2] as bigint, revision: 5, raftTerm: 2 };
    const bytes = pb.RangeResponse.encode({ header, kvs, more: true, count: kvs.length });
    const text = jsonOf(response, bytes);
    const parts: string[] = [];
    for (const step of jsonParts(response, bytes, (part) => parts.push(part))) assert.equal(step, undefined);
    assert.equal(parts.join(''), text);
    assert.ok(parts.length > 1);
    assert.deepEqual(pb.RangeResponse.decode(toWire(response, text)), pb.RangeResponse.decode(bytes));
  }
});
