// Conformance cases for the Lease service.
import assert from 'node:assert/strict';
import { fromUtf8 } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import { type Case, rejectsWith } from './case.ts';
import { prefixEnd, op, formatEvent } from './etcd-api.ts';
import { waitUntil } from '../../support/wait.ts';

const NOT_FOUND = 'requested lease not found';

/** Asserts that a lease has lost no more of its TTL than the time since `sinceMs`, when it was granted or renewed. */
function assertRemainingTtl(remaining: number, granted: number, sinceMs: number): void {
  const least = Math.floor(granted - (performance.now() - sinceMs) / 1000);
  assert.ok(remaining >= least && remaining <= granted, `the remaining TTL is ${remaining} s, expected ${least} to ${granted} s`);
}

export const leaseCases: readonly Case[] = [
  {
    title: 'Grant: ID 0 makes the server choose a positive ID; a client may choose a negative ID; a duplicate ID is ErrLeaseExist',
    async run(api) {
      const { id, ttl, error } = await api.grant(60);
      assert.ok(id > 0n);
      assert.deepEqual([ttl, error], [60, '']);
      const chosen = -(BigInt(Date.now()) << 8n) - BigInt(process.pid % 256);
      assert.equal((await api.grant(60, chosen)).id, chosen);
      await rejectsWith(api.grant(60, chosen), 'failed-precondition', 'lease already exists');
      for (const one of [id, chosen]) await api.revoke(one);
    },
  },
  {
    title: 'Grant: a TTL above 9e9 is rejected; a short TTL is raised to 1.5 election timeouts (2 s)',
    async run(api) {
      await rejectsWith(api.grant(9_000_000_001), 'out-of-range', 'too large lease TTL');
      for (const ttl of [1, 0, -5]) {
        const granted = await api.grant(ttl);
        assert.equal(granted.ttl, 2);
        await api.revoke(granted.id);
      }
    },
  },
  {
    title:
      'Revoke: deletes the keys in key order in one revision; a lease without keys creates no revision; an unknown lease is ErrLeaseNotFound',
    async run(api, p) {
      const { id } = await api.grant(60);
      for (const key of ['b', 'a', 'c']) await api.put(p + key, '', { lease: id });
      const before = await api.revision();
      using watchStream = api.watch();
      await watchStream.create(p, { end: prefixEnd(p) });
      assert.equal((await api.revoke(id)).header?.revision, before + 1);
      const { events } = await watchStream.next();
      assert.deepEqual(events.map(formatEvent), [`-${p}a`, `-${p}b`, `-${p}c`]);
      const empty = await api.grant(60);
      await api.revoke(empty.id);
      assert.equal(await api.revision(), before + 1);
      await rejectsWith(api.revoke(id), 'not-found', NOT_FOUND);
    },
  },
  {
    title: 'A put with another lease moves the key to that lease, and a put without a lease detaches it',
    async run(api, p) {
      const [one, two] = [(await api.grant(60)).id, (await api.grant(60)).id];
      await api.put(`${p}moved`, '', { lease: one });
      await api.put(`${p}moved`, '', { lease: two });
      await api.put(`${p}free`, '', { lease: one });
      await api.put(`${p}free`);
      await api.revoke(one);
      assert.deepEqual(await api.list(p), [`${p}free=`, `${p}moved=`]);
      assert.deepEqual((await api.timeToLive(two, true)).keys.map(fromUtf8), [`${p}moved`]);
      await api.revoke(two);
      assert.deepEqual(await api.list(p), [`${p}free=`]);
    },
  },
  {
    title: 'KeepAlive: returns the TTL; an unknown lease returns TTL 0, and the stream stays open',
    async run(api) {
      const { id } = await api.grant(60);
      using keepAlive = api.keepAlive();
      const renewed = await keepAlive.renew(id);
      assert.deepEqual([renewed.id, renewed.ttl, (renewed.header?.revision ?? 0) > 0], [id, 60, true]);
      assert.equal((await keepAlive.renew(123_456n)).ttl, 0);
      assert.equal((await keepAlive.renew(id)).ttl, 60);
      await api.revoke(id);
      assert.equal((await keepAlive.renew(id)).ttl, 0);
    },
  },
  {
    title: 'TimeToLive: returns the remaining TTL, the granted TTL and optionally the keys; an unknown lease returns TTL -1, not an error',
    async run(api, p) {
      const grantedMs = performance.now();
      const { id } = await api.grant(60);
      for (const key of ['x', 'y']) await api.put(p + key, '', { lease: id });
      const { ttl, grantedTTL, keys } = await api.timeToLive(id, true);
      assertRemainingTtl(ttl, 60, grantedMs);
      assert.deepEqual([grantedTTL, keys.map(fromUtf8).sort()], [60, [`${p}x`, `${p}y`]]);
      assert.deepEqual((await api.timeToLive(id)).keys, []);
      await api.revoke(id);
      const unknown = await api.timeToLive(id, true);
      assert.deepEqual([unknown.ttl, unknown.grantedTTL, unknown.id], [-1, 0, id]);
    },
  },
  {
    title: 'Leases: lists lease IDs in order of expiry',
    async run(api) {
      const [late, soon] = [(await api.grant(9000)).id, (await api.grant(1000)).id];
      const { leases } = await api.call(pb.Lease.methods.leaseLeases, {});
      const ids = leases.map((lease) => lease.id).filter((id) => id === late || id === soon);
      assert.deepEqual(ids, [soon, late]);
      for (const id of ids) await api.revoke(id);
    },
  },
  {
    title: 'A lease that is not renewed expires no earlier than its TTL, and its keys are deleted in one revision',
    async run(api, p) {
      using watchStream = api.watch();
      await watchStream.create(p, { end: prefixEnd(p) });
      const startedMs = performance.now();
      const { id } = await api.grant(2);
      for (const key of ['a', 'b']) await api.put(p + key, '', { lease: id });
      assert.equal((await watchStream.events(2)).length, 2);
      const { events } = await watchStream.next();
      assert.ok(performance.now() - startedMs >= 2000);
      assert.deepEqual(events.map(formatEvent), [`-${p}a`, `-${p}b`]);
      assert.equal((await api.timeToLive(id)).ttl, -1);
      await rejectsWith(api.put(`${p}a`, '', { lease: id }), 'not-found', NOT_FOUND);
    },
  },
  {
    title: 'Grant, KeepAlive and TimeToLive create no revision; a TTL of exactly 9e9 is accepted',
    async run(api) {
      const before = await api.revision();
      const { id, ttl, header } = await api.grant(9_000_000_000);
      assert.deepEqual([ttl, header?.revision], [9_000_000_000, before]);
      using keepAlive = api.keepAlive();
      await keepAlive.renew(id);
      await api.timeToLive(id, true);
      await api.revoke(id);
      assert.equal(await api.revision(), before);
    },
  },
  {
    title: 'A deleted key is detached from its lease, and stays detached when it is recreated',
    async run(api, p) {
      const { id } = await api.grant(60);
      for (const key of ['gone', 'back']) await api.put(p + key, '1', { lease: id });
      await api.del(p, prefixEnd(p));
      assert.deepEqual((await api.timeToLive(id, true)).keys, []);
      await api.put(`${p}back`, '2');
      await api.revoke(id);
      assert.deepEqual(await api.list(p), [`${p}back=2`]);
    },
  },
  {
    title: 'A key that is deleted and then put with the same lease is deleted when the lease is revoked',
    async run(api, p) {
      const { id } = await api.grant(60);
      await api.put(p, '1', { lease: id });
      await api.del(p);
      await api.put(p, '2', { lease: id });
      assert.deepEqual((await api.timeToLive(id, true)).keys.map(fromUtf8), [p]);
      await api.revoke(id);
      assert.deepEqual(await api.list(p), []);
    },
  },
  {
    title: 'KeepAlive: renews the full TTL; several leases can share a stream, and each response carries its lease ID',
    async run(api) {
      const ids = [(await api.grant(60)).id, (await api.grant(600)).id];
      using keepAlive = api.keepAlive();
      for (const [i, id] of [...ids, ...ids].entries()) {
        const { id: responseId, ttl } = await keepAlive.renew(id);
        assert.deepEqual([responseId, ttl], [id, i % 2 === 0 ? 60 : 600]);
      }
      for (const id of ids) await api.revoke(id);
    },
  },
  {
    title: 'Revoke: deletes keys that transactions attached, with one event per key in one revision and the latest value in prev_kv',
    async run(api, p) {
      const { id } = await api.grant(60);
      await api.txn([], [op.put(`${p}a`, '1', { lease: id }), op.txn([], [op.put(`${p}b`, '1', { lease: id })])]);
      await api.put(`${p}a`, '2', { lease: id });
      await api.put(`${p}b`, '', { ignoreValue: true, ignoreLease: true });
      using watchStream = api.watch();
      await watchStream.create(p, { end: prefixEnd(p), prevKv: true });
      const rev = (await api.revoke(id)).header?.revision;
      const { events } = await watchStream.next();
      assert.deepEqual(events.map(formatEvent), [`-${p}a (2)`, `-${p}b (1)`]);
      assert.ok(events.every(({ kv }) => kv?.modRevision === rev));
    },
  },
  {
    title: 'A lease without keys expires without creating a revision',
    async run(api, p) {
      const { id } = await api.grant(2);
      const before = (await api.put(p)).header?.revision;
      await waitUntil('the lease has expired', async () => (await api.timeToLive(id)).ttl < 0);
      assert.equal(await api.revision(), before);
    },
  },
  {
    title: 'KeepAlive: a renewed lease outlives its TTL, and expires when the renewals stop',
    async run(api, p) {
      const { id } = await api.grant(2);
      await api.put(p, '', { lease: id });
      using keepAlive = api.keepAlive();
      const startedMs = performance.now();
      while (performance.now() - startedMs < 5000) {
        assert.equal((await keepAlive.renew(id)).ttl, 2);
        await new Promise((resolve) => setTimeout(resolve, 200));
      }
      assert.equal((await api.range(p)).count, 1);
      await waitUntil('the key has expired', async () => (await api.range(p)).count === 0);
      assert.equal((await keepAlive.renew(id)).ttl, 0);
    },
  },
  {
    title: 'TimeToLive: lists all attached keys; the remaining TTL decreases, and a renewal resets it',
    async run(api, p) {
      const { id } = await api.grant(100);
      for (const key of ['c', 'a', 'b']) await api.put(p + key, '', { lease: id });
      assert.deepEqual(
        (await api.timeToLive(id, true)).keys.map(fromUtf8).sort(),
        ['a', 'b', 'c'].map((key) => p + key),
      );
      // The TTL is rounded down, so it can be 99 right after a renewal. Only a lower value shows that it is reset.
      await waitUntil('the TTL has decreased', async () => (await api.timeToLive(id)).ttl <= 98);
      using keepAlive = api.keepAlive();
      const renewedMs = performance.now();
      assert.equal((await keepAlive.renew(id)).ttl, 100);
      assertRemainingTtl((await api.timeToLive(id)).ttl, 100, renewedMs);
      await api.revoke(id);
    },
  },
];
