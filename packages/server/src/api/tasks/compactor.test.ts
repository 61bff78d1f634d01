// Tests that a member frees the space of deleted and overwritten values after a history compaction.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { seededRandom, utf8 } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import type { ServerConfig } from '../../common/config/config.ts';
import { Members } from '../../test-support/members.ts';
import { isSampled, slowTest } from '../../test-support/tier.ts';

const EMPTY_STORE_BYTES = 16 << 10;
const kv = pb.KV.methods;
const maintenance = pb.Maintenance.methods;

async function startMember(t: TestContext, settings: Partial<ServerConfig> = {}) {
  const [members, random] = [new Members(1), seededRandom(1)];
  const start = () => members.waitFor(members.start('n1', 'http://n1:2380', 'n1=http://n1:2380', settings));
  let server = await start();
  let channel = members.channel('n1');
  const stop = (): Promise<void> => {
    channel.close();
    return members.stop(server);
  };
  t.after(stop);
  await members.time.advance(5000);
  const status = () => members.waitFor(channel.unary(maintenance.status, {}));
  const put = (key: string, bytes: number) => channel.unary(kv.put, pb.PutRequest.create({ key: utf8(key), value: random.bytes(bytes) }));
  return {
    advance: (ms: number) => members.time.advance(ms),
    nowMs: () => members.time.monotonicMs(),
    put: (sizes: readonly number[], prefix = 'k') => members.waitFor(Promise.all(sizes.map((bytes, i) => put(`${prefix}${i}`, bytes)))),
    deleteAll: () => members.waitFor(channel.unary(kv.deleteRange, { key: utf8('k'), rangeEnd: utf8('l'), prevKv: false })),
    defragment: () => members.waitFor(channel.unary(maintenance.defragment, {})),
    async compact(physical = false) {
      await members.waitFor(channel.unary(kv.compact, { revision: (await status()).header?.revision ?? 0, physical }));
    },
    async disarm() {
      const request = { action: pb.AlarmAction.DEACTIVATE, memberID: (await status()).header?.memberId ?? 0n, alarm: pb.AlarmType.NOSPACE };
      await members.waitFor(channel.unary(maintenance.alarm, request));
    },
    async restart() {
      await stop();
      server = await start();
      channel = members.channel('n1');
    },
    sizeBytes: async () => Number((await status()).dbSize),
    async expectEmpty() {
      const { dbSize } = await status();
      assert.ok(dbSize < EMPTY_STORE_BYTES, `the store has ${dbSize} bytes`);
    },
  };
}

type Member = Awaited<ReturnType<typeof startMember>>;

const mixes = {
  small: Array.from({ length: 60 }, () => 900),
  large: [100_000, 100_000, 100_000],
  mixed: Array.from({ length: 60 }, (_, i) => (i % 30 === 0 ? 100_000 : 10)),
};

const triggers: Record<string, (member: Member) => Promise<unknown>> = {
  'by itself': (member) => member.compact().then(() => member.advance(7000)),
  'after a restart': async (member) => {
    await member.compact();
    await member.restart();
    await member.advance(7000);
  },
  'before a physical compaction returns': (member) => member.compact(true),
  'before a defragmentation returns': (member) => member.compact().then(() => member.defragment()),
};

for (const [when, reclaim] of Object.entries(triggers).slice(0, isSampled ? 1 : undefined)) {
  test(`the space of deleted and overwritten values comes back ${when}`, async (t) => {
    const member = await startMember(t);
    for (const sizes of Object.values(mixes)) {
      for (const discard of [() => member.put(sizes.map(() => 1)), () => member.deleteAll()]) {
        await member.put(sizes);
        await member.compact(true); // This moves the values from the memtable to disk.
        await discard();
        await reclaim(member);
        await member.expectEmpty();
      }
    }
  });
}

/** Returns how long after the start of the full compaction that follows a history compaction its space is back. */
async function reclaimMs(member: Member, hurry?: () => Promise<unknown>): Promise<number> {
  const sizes = Array.from({ length: 1500 }, () => 900);
  await member.put(sizes);
  await member.put(sizes.slice(0, 200));
  await member.defragment();
  const beforeBytes = await member.sizeBytes();
  await member.advance(1000);
  await member.compact();
  const startMs = member.nowMs();
  await hurry?.();
  while ((await member.sizeBytes()) > 0.95 * beforeBytes) await member.advance(20);
  return member.nowMs() - startMs;
}

slowTest('only a server with plenty of space, for which nobody waits, reclaims space slowly', async (t) => {
  const unhurriedMs = await reclaimMs(await startMember(t));
  for (const settings of [{ isEmbedded: true }, { quotaBytes: 2_500_000 }])
    assert.ok((await reclaimMs(await startMember(t, settings))) <= unhurriedMs - 400, JSON.stringify(settings));
  const member = await startMember(t);
  assert.ok((await reclaimMs(member, member.defragment)) < 400);
});

/** Starts a member whose store is at 95% of its quota. */
async function startNearlyFull(t: TestContext, autoDisarm = true): Promise<Member> {
  const member = await startMember(t, { quotaBytes: 400_000, autoDisarm });
  await member.put([190_000, 190_000]);
  await member.compact(true);
  return member;
}

test('a nearly full store reclaims space without delay', async (t) => {
  const member = await startNearlyFull(t);
  await member.put([1, 1]);
  await member.compact();
  await member.advance(1100);
  await member.expectEmpty();
});

test('a NOSPACE alarm ends by itself after a small part of a value file is deleted', async (t) => {
  const member = await startMember(t, { quotaBytes: 400_000 });
  await member.put([50_000]);
  await member.put([330_000], 'live');
  await member.compact(true);
  await assert.rejects(member.put([50_000]), /database space exceeded/);
  await member.deleteAll();
  await member.compact();
  await member.advance(2200);
  await member.put([50_000]);
});

test("etcd's procedure for NOSPACE works: compact, defragment and disarm", async (t) => {
  const member = await startNearlyFull(t, false);
  await assert.rejects(member.put([50_000]), /database space exceeded/);
  await member.deleteAll();
  await member.compact();
  await member.defragment();
  await member.disarm();
  await member.put([300_000]);
});
