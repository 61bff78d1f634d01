// Differential tests of the compare-and-swap fast path against the general path.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Random, seededRandom, utf8 } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import { BorrowedTxn } from './compare-and-swap.ts';
import { isSteps, runSteps } from '../steps.ts';
import { StoreFixture } from '../test-support/fixture.ts';
import { compare, del, put, range, txn } from '../test-support/requests.ts';
import { isSampled, isSoak } from '../test-support/tier.ts';

const FIELDS = ['version', 'create', 'mod'] as const;

function swap(random: Random, key: string, expected: number, lease: bigint): pb.TxnRequest {
  const compared = compare(key, FIELDS[random.below(3)] ?? 'mod', '=', expected);
  return txn([compared], [put(key, 'v'.repeat(random.below(300)), { lease })], random.chance(0.7) ? [range(key)] : []);
}

/** Parses a request that is embedded in a larger buffer. */
function parseFastPath(bytes: Uint8Array): BorrowedTxn | undefined {
  const fast = new BorrowedTxn();
  return fast.read(Buffer.concat([utf8('<<'), bytes, bytes]), 2, 2 + bytes.length) ? fast : undefined;
}

test('any mutated request that the fast path accepts decodes to the same compare-and-swap', () => {
  const random = seededRandom(1);
  const rounds = isSoak ? 50_000 : isSampled ? 2000 : 10_000;
  let accepted = 0;
  for (let i = 0; i < rounds; i++) {
    const lease = random.chance(0.3) ? 0n : Buffer.from(random.bytes(8)).readBigUInt64BE() >> BigInt(random.between(1, 63));
    const encoded = pb.TxnRequest.encode(swap(random, 'k'.repeat(random.between(1, 200)), random.below(2 ** random.below(32)), lease));
    assert.ok(parseFastPath(encoded), 'the request qualifies for the fast path');
    const bytes = new Uint8Array(random.chance(0.2) ? encoded.subarray(0, random.below(encoded.length)) : encoded);
    for (let n = random.below(3); n > 0; n--) bytes[random.below(bytes.length)] = random.chance(0.5) ? random.below(50) : random.below(256);
    const fast = parseFastPath(bytes);
    if (fast === undefined) continue;
    accepted++;
    const { target, expected, readsElse } = fast;
    const [key, value] = [fast.put.key, fast.put.value];
    const request = pb.TxnRequest.decode(bytes);
    const compared = { ...compare('', FIELDS[target] ?? 'lease', '=', expected), key };
    // An omitted operand means 0.
    const compares = request.compare.map((each) => ({
      ...each,
      targetUnion: each.targetUnion ?? (expected === 0 ? compared.targetUnion : undefined),
    }));
    const expectedRequest = txn([compared], [put('', '', { key, value, lease: fast.put.lease })], readsElse ? [{ ...range(''), key }] : []);
    assert.ok(
      Buffer.from(pb.TxnRequest.encode({ ...request, compare: compares })).equals(pb.TxnRequest.encode(expectedRequest)),
      `round ${i}`,
    );
    assert.ok(Buffer.from(pb.TxnRequest.encode(fast)).equals(pb.TxnRequest.encode(expectedRequest)), `the view of round ${i}`);
  }
  assert.ok(accepted > 0.3 * rounds && accepted < 0.9 * rounds, `${accepted}`);
});

test('a transaction of any other shape does not qualify for the fast path', () => {
  const [equal, write] = [compare('k', 'mod', '=', 5), put('k', 'v')];
  for (const request of [
    txn([], [write]),
    txn([equal], []),
    txn([equal, equal], [write]),
    txn([compare('k', 'mod', '>', 5)], [write]),
    txn([compare('k', 'mod', '=', -1)], [write]),
    txn([compare('k', 'mod', '=', 2 ** 50)], [write]),
    txn([compare('k', 'mod', '=', 5, 'l')], [write]),
    txn([compare('k', 'lease', '=', 5)], [write]),
    txn([{ ...equal, target: pb.CompareTarget.CREATE }], [write]),
    txn([equal], [put('l', 'v')]),
    txn([equal], [put('k', 'v', { lease: -1n })]),
    txn([equal], [put('k', 'v', { prevKv: true })]),
    txn([equal], [write, range('k')]),
    txn([equal], [write], [range('l')]),
    txn([equal], [write], [range('k', { keysOnly: true })]),
    txn([equal], [write], [range('k'), range('k')]),
    txn([equal], [write], [del('k')]),
  ])
    assert.equal(parseFastPath(pb.TxnRequest.encode(request)), undefined);
});

test('the fast path gives the same responses, counters and state as the general path', async () => {
  const random = seededRandom(2);
  const [fast, general] = [await StoreFixture.open(), await StoreFixture.open()];
  for (const each of [fast, general]) await each.grant(1n, 1000);
  const outcomes = { swapped: 0, failed: 0 };
  const rounds = isSoak ? 1500 : isSampled ? 300 : 600;
  for (let i = 0; i < rounds; i++) {
    const key = `key ${random.below(4)}`.padEnd(random.chance(0.5) ? 120 : 0);
    const [now] = fast.range(range(key)).kvs;
    const request = swap(
      random,
      key,
      [now?.version, now?.createRevision, now?.modRevision, 0][random.below(4)] ?? 0,
      BigInt(random.below(2)),
    );
    const parsed = parseFastPath(pb.TxnRequest.encode(request)) ?? assert.fail('the request qualifies for the fast path');
    const holds = fast.store.holds(parsed);
    const read = holds === false ? runSteps(fast.store.reads.failedTxn(parsed.put.key, parsed.readsElse)) : undefined;
    const twice = { ...request, compare: [...request.compare, ...request.compare] };
    // Repeating the compare forces the general path. The second command of an entry sees the writes of the first.
    const responses = await general.apply({ kind: 'txn', request: twice }, { kind: 'txn', request: twice });
    assert.deepEqual(await fast.apply({ kind: 'txn', request }, { kind: 'txn', request }), responses);
    const response = responses[0] as pb.TxnResponse;
    if (holds !== undefined) assert.equal(holds, response.succeeded);
    if (read) assert.deepEqual(read, response);
    outcomes[response.succeeded ? 'swapped' : 'failed']++;
    const other = random.below(40);
    for (const each of [fast, general]) {
      if (other < 4) await each.del(del(key));
      if (other === 4) await each.put(put(key, 'leased', { lease: 1n }));
      if (other === 5) await each.flush();
      if (other === 6) await each.crashAndRecover();
    }
  }
  assert.ok(outcomes.swapped > rounds / 5 && outcomes.failed > rounds / 5, JSON.stringify(outcomes));
  assert.deepEqual(runSteps(fast.store.reads.hash(0)), runSteps(general.store.reads.hash(0)));
  assert.equal(fast.store.counts.txns, general.store.counts.txns);
});

test('the fast path does not evaluate a compare while another command is partly applied', async () => {
  const fixture = await StoreFixture.open();
  await fixture.apply(...Array.from({ length: 1000 }, (_, i) => ({ kind: 'put', request: put(`key ${i}`, 'v') }) as const));
  const { store } = fixture;
  const ifAbsent = parseFastPath(pb.TxnRequest.encode(txn([compare('key 0', 'version', '=', 0)], [put('key 0', 'v')]))) as BorrowedTxn;
  const deletion = store.applyInSteps({ kind: 'delete-range', request: del('key', { end: 'kez' }) });
  assert.ok(isSteps(deletion));
  const observed = new Set([store.holds(ifAbsent)]);
  while (deletion.next().done !== true) observed.add(store.holds(ifAbsent));
  assert.deepEqual([...observed, store.holds(ifAbsent)], [false, undefined, true]);
});
