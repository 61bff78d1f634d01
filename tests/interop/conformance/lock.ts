// Conformance cases for the Lock and Election services.
import assert from 'node:assert/strict';
import { fromUtf8, utf8 } from '@distrokv/base';
import { v3electionpb, v3lockpb } from '@distrokv/proto';
import type { Case } from './case.ts';
import { type EtcdApi, op, when } from './etcd-api.ts';
import { waitUntil } from '../../support/wait.ts';

const NOT_FOUND = 'requested lease not found';

export const lockCases: readonly Case[] = [
  {
    title:
      'Lock: the key is the name, a slash and the lease ID in hex; locking again with the same lease is a no-op; Unlock deletes the key',
    async run(api, p) {
      const { id } = await api.grant(60);
      const { key, header } = await api.lock(p, id);
      assert.equal(fromUtf8(key), `${p}/${id.toString(16)}`);
      assert.deepEqual((await api.lock(p, id)).key, key);
      const [kv] = (await api.range(fromUtf8(key))).kvs;
      assert.deepEqual([kv?.lease, kv?.version, kv?.createRevision === header?.revision], [id, 1, true]);
      await api.unlock(key);
      assert.deepEqual(await api.list(p), []);
      await api.revoke(id);
    },
  },
  {
    title: 'Lock: a second client waits until the first unlocks, and each holder has a higher create revision',
    async run(api, p) {
      const [one, two] = [(await api.grant(60)).id, (await api.grant(60)).id];
      const first = await api.lock(p, one);
      let isHeld = false;
      const waiting = api.lock(p, two).then((response) => {
        isHeld = true;
        return response;
      });
      await waitUntil('2 clients are in the queue', async () => (await api.list(p)).length >= 2);
      assert.equal(isHeld, false);
      await api.unlock(first.key);
      const second = await waiting;
      const [kv] = (await api.range(fromUtf8(second.key))).kvs;
      assert.ok((kv?.createRevision ?? 0) > (first.header?.revision ?? 0));
      await api.revoke(two);
      await api.revoke(one);
    },
  },
  {
    title: 'Lock: an unknown lease is rejected; lease 0 makes the server grant a 60-second lease',
    async run(api, p) {
      // etcd forwards only the message, with status Unknown, and clients match on the message.
      await assert.rejects(api.lock(`${p}x`, 123_456_789n), { message: `etcdserver: ${NOT_FOUND}` });
      const { key } = await api.lock(`${p}y`, 0n);
      const lease = BigInt(`0x${fromUtf8(key).slice(p.length + 2)}`);
      assert.equal((await api.timeToLive(lease)).grantedTTL, 60);
      await api.revoke(lease);
    },
  },
  {
    title: 'Campaign, Leader, Proclaim, Observe, Resign: the next candidate is elected when the leader resigns, and an observer sees both',
    async run(api, p) {
      const election = v3electionpb.Election.methods;
      const name = utf8(p);
      await assert.rejects(api.call(election.leader, { name }), { code: 'unknown', message: 'election: no leader' });
      const [one, two] = [(await api.grant(60)).id, (await api.grant(60)).id];
      const first = await api.campaign(p, one, 'one');
      assert.deepEqual([fromUtf8(first.leader?.name ?? name), first.leader?.lease], [p, one]);
      assert.equal(fromUtf8((await api.call(election.leader, { name })).kv?.value ?? name), 'one');
      const observing = api.channel.stream(election.observe);
      observing.send({ name });
      observing.finish();
      const observed = observing.responses[Symbol.asyncIterator]();
      const next = async (): Promise<string> => {
        const result = await observed.next();
        assert.ok(result.done !== true);
        return fromUtf8(result.value.kv?.value ?? name);
      };
      assert.equal(await next(), 'one');
      await api.call(election.proclaim, { leader: first.leader, value: utf8('uno') });
      assert.equal(await next(), 'uno');
      const waiting = api.campaign(p, two, 'two');
      await waitUntil('2 clients are in the queue', async () => (await api.list(p)).length >= 2);
      await api.call(election.resign, { leader: first.leader });
      const second = await waiting;
      assert.equal(await next(), 'two');
      observing.cancel();
      await assert.rejects(api.call(election.proclaim, { leader: first.leader, value: name }), {
        code: 'unknown',
        message: 'election: not leader',
      });
      await assert.rejects(api.call(election.resign, { leader: undefined }), {
        code: 'unknown',
        message: '"leader" field must be provided',
      });
      await api.call(election.resign, { leader: second.leader });
      for (const id of [one, two]) await api.revoke(id);
    },
  },
  {
    title: 'Lock: is released when its lease ends; different names are independent; unlocking twice succeeds',
    async run(api, p) {
      const [one, two] = [(await api.grant(60)).id, (await api.grant(60)).id];
      await api.lock(`${p}x`, one);
      await api.lock(`${p}y`, two);
      const waiting = api.lock(`${p}x`, two);
      await waitUntil('2 clients are in the queue', async () => (await api.list(`${p}x`)).length >= 2);
      await api.revoke(one);
      const { key } = await waiting;
      assert.equal(fromUtf8(key), `${p}x/${two.toString(16)}`);
      await api.unlock(key);
      await api.unlock(key);
      await api.revoke(two);
    },
  },
  {
    title: 'Lock: clients that create lock keys with plain transactions share the same wait queue',
    async run(api, p) {
      const [one, two] = [(await api.grant(60)).id, (await api.grant(60)).id];
      const ownKey = `${p}/${one.toString(16)}`;
      await api.txn([when(ownKey, 'create', '=', 0)], [op.put(ownKey, '', { lease: one })], [op.get(ownKey)]);
      let isHeld = false;
      const waiting = api.lock(p, two).then((response) => {
        isHeld = true;
        return response;
      });
      await waitUntil('2 clients are in the queue', async () => (await api.list(`${p}/`)).length >= 2);
      assert.equal(isHeld, false);
      await api.del(ownKey);
      await api.unlock((await waiting).key);
      for (const id of [one, two]) await api.revoke(id);
    },
  },
  {
    title:
      "Campaign: campaigning again with the same lease proclaims the new value; the next candidate is elected when the leader's lease ends",
    async run(api, p) {
      const [one, two] = [(await api.grant(60)).id, (await api.grant(60)).id];
      const first = await api.campaign(p, one, 'one');
      const again = await api.campaign(p, one, 'uno');
      assert.deepEqual([again.leader?.key, again.leader?.rev], [first.leader?.key, first.leader?.rev]);
      const leader = await api.call(v3electionpb.Election.methods.leader, { name: utf8(p) });
      assert.equal(fromUtf8(leader.kv?.value ?? utf8('none')), 'uno');
      const waiting = api.campaign(p, two, 'two');
      await waitUntil('2 clients are in the queue', async () => (await api.list(p)).length >= 2);
      await api.revoke(one);
      assert.equal((await waiting).leader?.lease, two);
      await api.revoke(two);
    },
  },
  {
    title: 'Election: a leader that rewrites its key without the lease remains the leader',
    async run(api, p) {
      const [one, two] = [(await api.grant(60)).id, (await api.grant(60)).id];
      const ownKey = `${p}/${one.toString(16)}`;
      await api.campaign(p, one, 'one');
      await api.put(ownKey, 'uno');
      const waiting = api.campaign(p, two, 'two');
      await waitUntil('2 clients are in the queue', async () => (await api.list(p)).length >= 2);
      const { kv } = await api.call(v3electionpb.Election.methods.leader, { name: utf8(p) });
      assert.equal(fromUtf8(kv?.value ?? utf8('none')), 'uno');
      await api.del(ownKey);
      await waiting;
      for (const id of [one, two]) await api.revoke(id);
    },
  },
  {
    title: 'Lock: when a waiter leaves the middle of the queue, the next waiter still waits for the holder',
    async run(api, p) {
      const leases = await Promise.all([1, 2, 3].map(async () => (await api.grant(60)).id));
      const [one, two, three] = leases as [bigint, bigint, bigint];
      const first = await api.lock(p, one);
      const middle = api.lock(p, two).catch((error: unknown) => error);
      await waitUntil('2 clients are in the queue', async () => (await api.list(p)).length >= 2);
      let isHeld = false;
      const last = api.lock(p, three).then((response) => {
        isHeld = true;
        return response;
      });
      await waitUntil('3 clients are in the queue', async () => (await api.list(p)).length >= 3);
      await api.revoke(two);
      // No response shows when the last waiter has seen the delete and moved on to wait for the holder, so unrelated
      // writes give it time.
      for (let i = 0; i < 20; i++) await api.put(`${p}-elsewhere`);
      assert.equal(isHeld, false);
      await api.unlock(first.key);
      assert.equal(fromUtf8((await last).key), `${p}/${three.toString(16)}`);
      await middle;
      for (const id of [one, three]) await api.revoke(id);
    },
  },
  {
    title: 'Lock: a waiter whose lease ends does not acquire the lock',
    since: '3.5',
    async run(api, p) {
      const [one, two] = [(await api.grant(60)).id, (await api.grant(60)).id];
      const first = await api.lock(p, one);
      const waiting = assert.rejects(api.lock(p, two), { code: 'unknown', message: 'mutex: session is expired' });
      await waitUntil('2 clients are in the queue', async () => (await api.list(p)).length >= 2);
      await api.revoke(two);
      await api.unlock(first.key);
      await waiting;
      await api.revoke(one);
    },
  },
  {
    title: 'Lock, Campaign: a waiter that cancels its call leaves the queue',
    async run(api, p) {
      const [one, two] = [(await api.grant(60)).id, (await api.grant(60)).id];
      for (const [name, acquire] of [
        [`${p}lock`, lockCall],
        [`${p}election`, campaignCall],
      ] as const) {
        await acquire(api, name, one, undefined);
        const controller = new AbortController();
        const waiting = assert.rejects(acquire(api, name, two, controller.signal), { code: 'cancelled' });
        await waitUntil('2 clients are in the queue', async () => (await api.list(name)).length >= 2);
        controller.abort();
        await waiting;
        await waitUntil('the waiter has left the queue', async () => (await api.list(name)).length <= 1);
      }
      for (const id of [one, two]) await api.revoke(id);
    },
  },
  {
    title: 'Observe: waits for the first leader, ignores waiting candidates, and continues after a period without a leader',
    async run(api, p) {
      const election = v3electionpb.Election.methods;
      const observing = api.channel.stream(election.observe);
      observing.send({ name: utf8(p) });
      observing.finish();
      const observed = observing.responses[Symbol.asyncIterator]();
      const next = async (): Promise<string> => {
        const result = await observed.next();
        assert.ok(result.done !== true);
        return fromUtf8(result.value.kv?.value ?? utf8('none'));
      };
      const [one, two] = [(await api.grant(60)).id, (await api.grant(60)).id];
      const first = await api.campaign(p, one, 'one');
      assert.equal(await next(), 'one');
      const waiting = api.campaign(p, two, 'two');
      await waitUntil('2 clients are in the queue', async () => (await api.list(p)).length >= 2);
      await api.call(election.proclaim, { leader: first.leader, value: utf8('uno') });
      assert.equal(await next(), 'uno');
      await api.call(election.resign, { leader: first.leader });
      assert.equal(await next(), 'two');
      const second = await waiting;
      await api.call(election.resign, { leader: second.leader });
      await assert.rejects(api.call(election.leader, { name: utf8(p) }), { code: 'unknown', message: 'election: no leader' });
      await api.campaign(p, one, 'once more');
      assert.equal(await next(), 'once more');
      observing.cancel();
      for (const id of [one, two]) await api.revoke(id);
    },
  },
  {
    title: "Resign: a repeated resignation succeeds and does not affect the new leader; Proclaim updates only the leader's key",
    async run(api, p) {
      const election = v3electionpb.Election.methods;
      const [one, two] = [(await api.grant(60)).id, (await api.grant(60)).id];
      const first = await api.campaign(p, one, 'one');
      await api.call(election.resign, { leader: first.leader });
      const second = await api.campaign(p, two, 'two');
      await api.call(election.resign, { leader: first.leader });
      const before = await api.revision();
      const { header } = await api.call(election.proclaim, { leader: second.leader, value: utf8('dos') });
      assert.equal(header?.revision, before + 1);
      const { kv } = await api.call(election.leader, { name: utf8(p) });
      assert.deepEqual(
        [fromUtf8(kv?.value ?? utf8('none')), kv?.createRevision, kv?.lease, kv?.version],
        ['dos', second.leader?.rev, two, 2],
      );
      for (const id of [one, two]) await api.revoke(id);
    },
  },
  {
    title: 'Election: an unknown lease is rejected; lease 0 makes the server grant a 60-second lease; different names are independent',
    async run(api, p) {
      await assert.rejects(api.campaign(`${p}x`, 123_456_789n, 'v'), { message: `etcdserver: ${NOT_FOUND}` });
      const { leader } = await api.campaign(`${p}y`, 0n, 'v');
      assert.equal(fromUtf8(leader?.key ?? utf8('')), `${p}y/${(leader?.lease ?? 0n).toString(16)}`);
      assert.equal((await api.timeToLive(leader?.lease ?? 0n)).grantedTTL, 60);
      const other = await api.campaign(`${p}z`, 0n, 'w');
      assert.notEqual(other.leader?.lease, leader?.lease);
      for (const lease of [leader?.lease, other.leader?.lease]) await api.revoke(lease ?? 0n);
    },
  },
];

function lockCall(api: EtcdApi, name: string, lease: bigint, signal: AbortSignal | undefined): Promise<unknown> {
  return api.channel.unary(v3lockpb.Lock.methods.lock, { name: utf8(name), lease }, { ...(signal && { signal }) });
}

function campaignCall(api: EtcdApi, name: string, lease: bigint, signal: AbortSignal | undefined): Promise<unknown> {
  const request = { name: utf8(name), lease, value: utf8('v') };
  return api.channel.unary(v3electionpb.Election.methods.campaign, request, { ...(signal && { signal }) });
}
