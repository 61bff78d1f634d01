// Conformance cases for unusual input: out-of-range numbers, contradictory fields, repeated requests, and requests
// during an alarm.
import assert from 'node:assert/strict';
import { fromUtf8, utf8 } from '@distrokv/base';
import { GrpcError } from '@distrokv/grpc';
import { etcdserverpb as pb, v3electionpb } from '@distrokv/proto';
import { type Case, rejectsWith } from './case.ts';
import { type EtcdApi, type Op, prefixEnd, op, formatEvent, formatKv, when } from './etcd-api.ts';
import { waitUntil } from '../../support/wait.ts';

const NOT_FOUND = 'requested lease not found';
const KEY_NOT_FOUND = 'key not found';
const DUPLICATE = 'duplicate key given in txn request';
const MODIFIES_TWICE = 'etcd modifies the key twice in one revision';

const revisionOf = ({ header }: { readonly header: pb.ResponseHeader | undefined }): number => header?.revision ?? 0;

const holds = async (api: EtcdApi, compare: pb.Compare): Promise<boolean> => (await api.txn([compare], [])).succeeded;

/** Wraps an operation in `depth` nested transactions. */
const nested = (depth: number, innermost: Op): Op => (depth === 0 ? innermost : op.txn([], [nested(depth - 1, innermost)]));

export const kvEdgeCases: readonly Case[] = [
  {
    title: 'Range: a negative limit means no limit, but a negative revision filter is applied',
    async run(api, p) {
      for (const key of 'ab') await api.put(p + key);
      const all = await api.range(p, { end: prefixEnd(p), limit: -1 });
      assert.deepEqual([all.kvs.length, all.more, all.count], [2, false, 2]);
      const none = await api.range(p, { end: prefixEnd(p), maxModRevision: -5 });
      assert.deepEqual([none.kvs.length, none.more, none.count], [0, false, 2]);
      const one = await api.range(`${p}a`, { minModRevision: 2 ** 50 });
      assert.deepEqual([one.kvs.length, one.more, one.count], [0, false, 1]);
    },
  },
  {
    title: 'Range: ties stay in key order, in both sort directions',
    async run(api, p) {
      for (const key of 'cab') await api.put(p + key, 'same');
      for (const sortOrder of [pb.SortOrder.ASCEND, pb.SortOrder.DESCEND])
        assert.deepEqual(await api.list(p, { sortTarget: pb.SortTarget.VALUE, sortOrder, keysOnly: true }), [`${p}a=`, `${p}b=`, `${p}c=`]);
    },
  },
  {
    title:
      'Put: ignore_value works with prev_kv and a lease; ignore_value with ignore_lease on a missing key is ErrKeyNotFound; a lease ID may be negative',
    async run(api, p) {
      const { id } = await api.grant(60, -(BigInt(Date.now()) << 8n) - 17n);
      await api.put(p, 'v');
      const { prevKv } = await api.put(p, '', { ignoreValue: true, prevKv: true, lease: id });
      assert.equal(prevKv && formatKv(prevKv), `${p}=v`);
      const [kv] = (await api.range(p)).kvs;
      assert.deepEqual([kv && formatKv(kv), kv?.lease], [`${p}=v`, id]);
      await api.revoke(id);
      assert.deepEqual(await api.list(p), []);
      await rejectsWith(api.put(p, '', { ignoreValue: true, ignoreLease: true }), 'invalid-argument', KEY_NOT_FOUND);
      await rejectsWith(api.put(p, '', { lease: -77n }), 'not-found', NOT_FOUND);
    },
  },
  {
    title: 'Put: an unknown lease is reported before a missing key, also in a transaction',
    since: '3.7',
    async run(api, p) {
      const both = { ignoreValue: true, lease: 77n };
      await rejectsWith(api.put(p, '', both), 'not-found', NOT_FOUND);
      await rejectsWith(api.txn([], [op.put(p, '', both)]), 'not-found', NOT_FOUND);
    },
  },
  {
    title: 'Txn: ignore_value and ignore_lease require the key to exist before the transaction, and later reads see the kept value',
    async run(api, p) {
      const ignoring = { ignoreValue: true } as const;
      await rejectsWith(api.txn([], [op.put(`${p}a`), op.put(`${p}b`, '', ignoring)]), 'invalid-argument', KEY_NOT_FOUND);
      await rejectsWith(api.txn([], [op.put(p, '', { ignoreLease: true })]), 'invalid-argument', KEY_NOT_FOUND);
      await api.put(`${p}b`, 'kept');
      const { responses } = await api.txn([], [op.put(`${p}b`, '', ignoring), op.get(`${p}b`)]);
      assert.ok(responses[1]?.response?.case === 'responseRange');
      assert.deepEqual(responses[1].response.value.kvs.map(formatKv), [`${p}b=kept`]);
    },
  },
  {
    title:
      'Txn: a compare with an unknown result succeeds, as does EQUAL on an unknown target; a target_union that does not match the target counts as 0',
    async run(api, p) {
      await api.put(p, '1');
      assert.equal(await holds(api, { ...when(p, 'version', '=', 5), result: 9 }), true);
      assert.equal(await holds(api, { ...when(p, 'version', '=', 0), target: 9 }), true);
      assert.equal(await holds(api, { ...when(p, 'version', '=', 1), targetUnion: { case: 'value', value: utf8('1') } }), false);
    },
  },
  {
    title: 'Txn: LEASE compares all 64 bits; a range that ends before its key compares as one missing key',
    async run(api, p) {
      const { id } = await api.grant(60);
      await api.put(p, '', { lease: id });
      assert.equal(await holds(api, when(p, 'lease', '=', id)), true);
      assert.equal(await holds(api, when(p, 'lease', '>', id - 1n)), true);
      assert.equal(await holds(api, when(p, 'lease', '<', id)), false);
      await api.put(`${p}b`);
      assert.equal(await holds(api, when(`${p}b`, 'version', '=', 0, `${p}a`)), true);
      await api.revoke(id);
    },
  },
  {
    title: 'Txn: a read at the current revision sees the state before the transaction; a read at the next revision is ErrFutureRev',
    async run(api, p) {
      const revision = revisionOf(await api.put(p, 'old'));
      const { responses } = await api.txn([], [op.put(p, 'new'), op.get(p, { revision }), op.get(p)]);
      const read = responses.slice(1).map(({ response }) => {
        assert.ok(response?.case === 'responseRange');
        return [response.value.kvs.map(formatKv), response.value.header?.revision];
      });
      assert.deepEqual(read, [
        [[`${p}=old`], revision + 1],
        [[`${p}=new`], revision + 1],
      ]);
      await rejectsWith(
        api.txn([], [op.put(p), op.get(p, { revision: revision + 2 })]),
        'out-of-range',
        'mvcc: required revision is a future revision',
      );
    },
  },
  {
    title: 'Txn: operation headers carry the old revision until the first write, and the new revision from then on',
    async run(api, p) {
      const before = revisionOf(await api.put(p));
      const { responses } = await api.txn([], [op.get(p), op.del(`${p}none`), op.put(`${p}b`), op.get(p), op.del(`${p}none`)]);
      const seen = responses.map(({ response }) => (response && 'header' in response.value ? (response.value.header?.revision ?? 0) : 0));
      assert.deepEqual(seen, [before, before, before + 1, before + 1, before + 1]);
    },
  },
  {
    title: 'Txn: an empty transaction succeeds, and so do 40 levels of nesting',
    async run(api, p) {
      const { succeeded, responses } = await api.txn([], []);
      assert.deepEqual([succeeded, responses], [true, []]);
      await api.txn([], [nested(40, op.put(p, 'deep'))]);
      assert.deepEqual(await api.list(p), [`${p}=deep`]);
    },
  },
  {
    title: 'Txn: more than 48 levels of nesting are rejected during decoding',
    etcdDiffers: 'etcd allows as much nesting as max-txn-ops permits',
    run: (api, p) =>
      assert.rejects(api.txn([], [nested(60, op.put(p))]), { code: 'internal', message: /messages are nested more than 100 deep/ }),
  },
  {
    title: 'Txn: duplicate keys are detected across sibling transactions, in the branch that is not taken, and in nested range deletes',
    async run(api, p) {
      const bad: readonly (readonly Op[])[] = [
        [op.txn([], [op.put(p)]), op.txn([], [], [op.put(p)])],
        [op.put(p), op.txn([], [], [op.put(p)])],
        [op.txn([], [op.del(p)]), op.put(p)],
        [op.put(`${p}b`), op.txn([], [op.del(p, prefixEnd(p))])],
        [op.put(p), op.txn([], [op.txn([], [], [op.put(p)])])],
      ];
      for (const ops of bad) {
        await rejectsWith(api.txn([], ops), 'invalid-argument', DUPLICATE);
        await rejectsWith(api.txn([], [], ops), 'invalid-argument', DUPLICATE);
      }
      await api.txn([], [op.put(`${p}b`), op.del(`${p}b`, `${p}a`), op.txn([], [op.get(`${p}b`)])]);
      await api.txn([], [op.del(p, prefixEnd(p)), op.txn([], [op.del(`${p}b`)], [op.del(p)])]);
    },
  },
  {
    title: 'Txn: a put and an open-ended delete (range_end \\0) that covers its key are a duplicate',
    etcdDiffers: MODIFIES_TWICE,
    run: (api, p) => rejectsWith(api.txn([when(p, 'version', '>', 0)], [op.put(`${p}b`), op.del(p, '\0')]), 'invalid-argument', DUPLICATE),
  },
  {
    title: 'Txn: a put in one nested transaction and a delete of the key in a later one are a duplicate',
    etcdDiffers: MODIFIES_TWICE,
    run: (api, p) => rejectsWith(api.txn([], [op.txn([], [op.put(p)]), op.txn([], [op.del(p)])]), 'invalid-argument', DUPLICATE),
  },
  {
    title: 'Txn: max-request-bytes applies to the transaction as a whole',
    run: (api, p) =>
      rejectsWith(
        api.txn([], [op.put(`${p}a`, 'x'.repeat(800_000)), op.put(`${p}b`, 'x'.repeat(800_000))]),
        'invalid-argument',
        'request is too large',
      ),
  },
];

export const otherEdgeCases: readonly Case[] = [
  {
    title: 'Watch: key \\0 or an empty key without range_end watches only the key \\0; unknown filters are ignored',
    async run(api) {
      using watchStream = api.watch();
      await watchStream.create('\0', { filters: [5] });
      await watchStream.create('');
      await api.put('\0\0', 'another');
      await api.put('\0', 'that');
      for (let i = 0; i < 2; i++) assert.deepEqual((await watchStream.next()).events.map(formatEvent), ['+\0=that']);
      await api.del('\0', '\0\0\0');
    },
  },
  {
    title: 'Watch: an empty request is ignored; a repeated cancel gets no response; a canceled ID is not reassigned',
    async run(api, p) {
      using watchStream = api.watch();
      watchStream.sendEmpty();
      assert.equal((await watchStream.create(p)).watchId, 0);
      watchStream.cancel(0);
      watchStream.cancel(0);
      assert.equal((await watchStream.next()).canceled, true);
      const { created, watchId } = await watchStream.create(p);
      assert.deepEqual([created, watchId], [true, 1]);
    },
  },
  {
    title: 'Watch: a watch ID may be negative',
    async run(api, p) {
      using watchStream = api.watch();
      assert.equal((await watchStream.create(p, { watchId: -7 })).watchId, -7);
      await api.put(p, '1');
      const { watchId, events } = await watchStream.next();
      assert.deepEqual([watchId, events.map(formatEvent)], [-7, [`+${p}=1`]]);
    },
  },
  {
    title: 'Watch: a progress request on a stream without watchers gets no response',
    since: '3.6',
    async run(api, p) {
      using watchStream = api.watch();
      watchStream.requestProgress();
      assert.equal((await watchStream.create(p)).created, true);
    },
  },
  {
    title: 'Watch: no progress response is sent until every watcher on the stream has caught up',
    since: '3.6',
    async run(api, p) {
      const first = revisionOf(await api.put(p, '0'));
      const large = 'x'.repeat(100_000);
      for (let i = 0; i < 40; i++) await api.put(p, large);
      using watchStream = api.watch();
      for (const start of [0, first]) watchStream.sendCreate(p, { startRevision: start });
      watchStream.requestProgress();
      let seen = 0;
      for (let progressCount = 0; progressCount === 0 || seen < 41;) {
        const { watchId, events, created } = await watchStream.next();
        if (watchId === 1) seen += events.length;
        if (watchId === -1 && !created) {
          assert.equal(seen, 41, 'all historical events must precede the progress response');
          progressCount++;
        }
        if (seen === 41 && progressCount === 0) watchStream.requestProgress();
      }
    },
  },
  {
    title: 'Grant: an excessive TTL is reported before a duplicate ID; lease 0 never exists',
    async run(api) {
      const { id } = await api.grant(60);
      await rejectsWith(api.grant(9_000_000_001, id), 'out-of-range', 'too large lease TTL');
      await api.revoke(id);
      await rejectsWith(api.revoke(0n), 'not-found', NOT_FOUND);
      const { ttl, grantedTTL } = await api.timeToLive(0n);
      assert.deepEqual([ttl, grantedTTL], [-1, 0]);
      using keepAlive = api.keepAlive();
      const renewed = await keepAlive.renew(0n);
      assert.deepEqual([renewed.ttl, renewed.id], [0, 0n]);
    },
  },
  {
    title: 'KeepAlive: a stream that the client half-closes after its last response ends without an error',
    async run(api) {
      const { id } = await api.grant(60);
      using keepAlive = api.keepAlive();
      assert.equal((await keepAlive.renew(id)).ttl, 60);
      keepAlive.finish();
      await assert.rejects(keepAlive.next(), /the stream ended/);
      await api.revoke(id);
    },
  },
  {
    title: 'Grant: the ID of a revoked lease can be reused, and the new lease has none of the old keys',
    async run(api, p) {
      const { id } = await api.grant(60);
      await api.put(p, '1', { lease: id });
      await api.revoke(id);
      assert.equal((await api.grant(600, id)).ttl, 600);
      const { grantedTTL, keys } = await api.timeToLive(id, true);
      assert.deepEqual([grantedTTL, keys], [600, []]);
      await api.revoke(id);
    },
  },
  {
    title: 'Lock: after a wait, the header has the revision at which the lock was acquired, not requested',
    async run(api, p) {
      const [one, two] = [(await api.grant(60)).id, (await api.grant(60)).id];
      const first = await api.lock(p, one);
      const waiting = api.lock(p, two);
      await waitUntil('2 clients are in the queue', async () => (await api.list(p)).length >= 2);
      const unlocked = await api.unlock(first.key);
      assert.ok(revisionOf(await waiting) >= revisionOf(unlocked));
      for (const id of [one, two]) await api.revoke(id);
    },
  },
  {
    title: 'Campaign: a candidate whose lease ends while it waits is not elected',
    etcdDiffers: 'etcd reports that the candidate was elected',
    async run(api, p) {
      const [one, two] = [(await api.grant(60)).id, (await api.grant(60)).id];
      await api.campaign(p, one, 'one');
      const waiting = assert.rejects(api.campaign(p, two, 'two'), { code: 'unknown', message: 'election: session is expired' });
      await waitUntil('2 clients are in the queue', async () => (await api.list(p)).length >= 2);
      await api.revoke(two);
      await api.revoke(one);
      await waiting;
    },
  },
  {
    title: 'Observe: delivers every proclaimed value in order, even in a burst',
    async run(api, p) {
      const { proclaim, observe } = v3electionpb.Election.methods;
      const { id } = await api.grant(60);
      const { leader } = await api.campaign(p, id, 'first');
      const observing = api.channel.stream(observe);
      observing.send({ name: utf8(p) });
      observing.finish();
      const seen: string[] = [];
      const versions: number[] = [];
      for await (const { kv } of observing.responses) {
        seen.push(fromUtf8(kv?.value ?? utf8('')));
        versions.push(kv?.version ?? 0);
        if (seen.length === 1) {
          await Promise.all(Array.from({ length: 20 }, (_, i) => api.call(proclaim, { leader, value: utf8(String(i)) })));
          await api.call(proclaim, { leader, value: utf8('last') });
        }
        if (seen.at(-1) === 'last') break;
      }
      observing.cancel();
      assert.deepEqual(
        versions,
        Array.from({ length: 22 }, (_, i) => i + 1),
      );
      await api.revoke(id);
    },
  },
  {
    title: 'Unlock, Proclaim, Resign: an empty key or a missing leader field is rejected',
    async run(api) {
      const { proclaim, resign } = v3electionpb.Election.methods;
      await assert.rejects(api.unlock(utf8('')), { message: 'etcdserver: key is not provided' });
      const noLeader = { code: 'unknown', message: '"leader" field must be provided' };
      await assert.rejects(api.call(proclaim, { leader: undefined, value: utf8('') }), noLeader);
      await assert.rejects(api.call(resign, { leader: undefined }), noLeader);
    },
  },
];

/** Alarms affect the whole cluster, so these cases run last, with the compaction cases, while no other case writes. */
export const alarmEdgeCases: readonly Case[] = [
  {
    title:
      'Alarm: NOSPACE rejects lease grants and puts in either transaction branch, but allows reads, deletes, revocations and compactions',
    async run(api, p) {
      await api.put(p, '1');
      const { id } = await api.grant(60);
      const space = 'mvcc: database space exceeded';
      await withAlarm(api, pb.AlarmType.NOSPACE, async () => {
        const calls = [
          api.put(p),
          api.txn([], [op.del(p)], [op.put(p)]),
          api.txn([when(p, 'version', '=', 0)], [op.get(p)], [op.put(p)]),
          api.grant(60),
        ];
        await Promise.all(calls.map((call) => rejectsWith(call, 'resource-exhausted', space)));
        await assert.rejects(api.lock(p, 0n), { message: `etcdserver: ${space}` });
        assert.equal((await api.txn([], [op.get(p)])).succeeded, true);
        assert.equal((await api.txn([], [op.del(`${p}none`)])).succeeded, true);
        assert.deepEqual(await api.list(p), [`${p}=1`]);
        using keepAlive = api.keepAlive();
        assert.equal((await keepAlive.renew(id)).ttl, 60);
        await api.compact(await api.revision());
        await api.revoke(id);
      });
      await api.put(p, '2');
    },
  },
  {
    title: 'Alarm: NOSPACE rejects puts in either branch of a nested transaction',
    since: '3.7',
    run: (api, p) =>
      withAlarm(api, pb.AlarmType.NOSPACE, async () => {
        for (const ops of [[op.txn([], [op.put(p)])], [op.txn([], [], [op.txn([], [op.put(p)])])]])
          await rejectsWith(api.txn([], ops), 'resource-exhausted', 'mvcc: database space exceeded');
      }),
  },
  {
    title: 'Alarm: CORRUPT rejects all writes with DataLoss, but allows reads',
    async run(api, p) {
      await api.put(p, '1');
      const { id } = await api.grant(60);
      await withAlarm(api, pb.AlarmType.CORRUPT, async () => {
        const revision = await api.revision();
        const calls = [api.put(p), api.del(p), api.txn([], [op.put(p)]), api.grant(60), api.revoke(id), api.compact(revision)];
        await Promise.all(calls.map((call) => rejectsWith(call, 'data-loss', 'corrupt cluster')));
        assert.deepEqual(await api.list(p), [`${p}=1`]);
        assert.equal((await api.txn([], [op.get(p)])).succeeded, true);
      });
      await api.revoke(id);
    },
  },
  {
    title: 'Alarm: GET filters by type, and NONE lists all; activation is idempotent; deactivating an inactive alarm succeeds',
    async run(api) {
      const { GET, DEACTIVATE, ACTIVATE } = pb.AlarmAction;
      const { NONE, NOSPACE, CORRUPT } = pb.AlarmType;
      const sendAlarm = async (action: number, alarm: number): Promise<readonly pb.AlarmMember[]> =>
        (await api.call(pb.Maintenance.methods.alarm, { action, memberID: ALARM_MEMBER_ID, alarm })).alarms;
      await withAlarm(api, NOSPACE, async () => {
        const alarms = [{ memberID: ALARM_MEMBER_ID, alarm: NOSPACE }];
        assert.deepEqual(await sendAlarm(ACTIVATE, NOSPACE), alarms);
        assert.deepEqual([await sendAlarm(GET, NONE), await sendAlarm(GET, NOSPACE), await sendAlarm(GET, CORRUPT)], [alarms, alarms, []]);
        assert.deepEqual(await sendAlarm(DEACTIVATE, CORRUPT), []);
      });
      assert.deepEqual(await sendAlarm(GET, NONE), []);
    },
  },
];

const ALARM_MEMBER_ID = 4712n;

async function withAlarm(api: EtcdApi, alarm: pb.AlarmType, work: () => Promise<void>): Promise<void> {
  const sendAlarm = (action: number): Promise<pb.AlarmResponse> =>
    api.call(pb.Maintenance.methods.alarm, { action, memberID: ALARM_MEMBER_ID, alarm });
  await sendAlarm(pb.AlarmAction.ACTIVATE);
  try {
    await work();
  } finally {
    await sendAlarm(pb.AlarmAction.DEACTIVATE).catch((error: unknown) => assert.ok(error instanceof GrpcError, String(error)));
  }
}
