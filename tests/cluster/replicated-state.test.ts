// Tests the tools that must cover the whole replicated state, with real members: restores, the consistency check across
// feature levels, `backup verify` and `lsm repair`.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { utf8 } from '@distrokv/base';
import { createAuthClient, createClient, moveLeader } from '@distrokv/client';
import { createNodeEnv } from '@distrokv/env';
import { openStoreEngine } from '@distrokv/mvcc';
import { OLDEST_PEER, OWN_LEVEL } from '@distrokv/server';
import { connect } from 'distrokv';
import { Distrokv, LONG_TIMEOUTS, READY, TestCluster, distrokv, outputOf } from '../support/cluster.ts';
import { waitForFeatureLevel } from '../support/verify.ts';
import { waitUntil } from '../support/wait.ts';

const CHECK_MS = 100;
const NEXT_RELEASE = join(import.meta.dirname, '../support/next-level.js');

const run = (args: readonly string[], program = distrokv): Promise<string> => outputOf(new Distrokv(args, { program, env: LONG_TIMEOUTS }));

test('members that are restored from one backup', async (t) => {
  await using cluster = await TestCluster.start(0, ['--corrupt-check-time', `${CHECK_MS}ms`], 4);
  const [members, source, backup] = [[0, 1, 2], 3, join(cluster.directory, 'backup')];
  const clusterFlags = ['--initial-cluster', members.map((i) => `n${i + 1}=${cluster.peerUrl(i)}`).join()];
  await cluster.launch(source, ['--backup-to', backup]).waitForOutput(READY);
  await waitUntil('the backup is restorable', async () => (await new Distrokv(['backup', 'status', backup]).exited).code === 0);
  await using client = createClient({ endpoints: [cluster.endpoint(source)] });
  await using auth = createAuthClient({ endpoints: [cluster.endpoint(source)] });
  const changes = [{ key: btoa('app/session'), value: btoa('x'), expires_at_ms: Date.now() + 3_600_000 }];
  const written = await fetch(`http://${cluster.endpoint(source)}/v3/keys/write`, { method: 'POST', body: JSON.stringify({ changes }) });
  assert.equal(written.status, 200, await written.text());
  assert.notEqual((await client.get('app/session')).kvs[0]?.lease ?? 0n, 0n, 'the key has a deadline');
  await client.setQuota('app/', { maxKeys: 1000 });
  await auth.addUser('ada');
  const positionWithRate = async (requestsPerSecond: number): Promise<number> => {
    await client.setRateLimit('ada', { requestsPerSecond });
    return (await client.status(cluster.endpoint(source))).raftAppliedIndex;
  };
  const [earlier, later] = [await positionWithRate(5), await positionWithRate(6)];
  await cluster.kill(source, 'SIGTERM');

  const restore = async (member: number, position: number, program = distrokv): Promise<Distrokv> => {
    const directory = cluster.dataDirectory(member);
    fs.rmSync(directory, { recursive: true, force: true });
    const identity = ['--name', `n${member + 1}`, '--data-dir', directory, '--initial-advertise-peer-urls', cluster.peerUrl(member)];
    // Skipping revisions would raise the store's feature level.
    await run(['restore', backup, '--position', `${position}`, '--bump-revision=0', ...identity, ...clusterFlags], program);
    cluster.program = program;
    return cluster.launch(member, clusterFlags);
  };

  await t.test('reject each other if only a rate limit differs', async () => {
    const both = await Promise.all([restore(0, earlier), restore(1, later)]);
    await waitUntil('the members have met', () => both.some(({ output }) => output.includes(READY) || output.includes('rejected a peer')));
    await Promise.all([cluster.kill(0), cluster.kill(1)]);
    assert.match(both.map(({ output }) => output).join(), /was restored to a different state/);
  });

  await t.test('work at two feature levels, and raise no alarm, at any stage of an upgrade and under any leader', async () => {
    await Promise.all(members.map((member) => restore(member, later, member === 0 ? NEXT_RELEASE : distrokv)));
    await using all = createClient({ endpoints: members.map((member) => cluster.endpoint(member)), requestTimeoutMs: 30_000 });
    await using newest = createClient({ endpoints: [cluster.endpoint(0)], requestTimeoutMs: 30_000 });
    cluster.program = NEXT_RELEASE;
    const useNextLevel = (): Promise<unknown> => newest.setRateLimit('ada', { requestsPerSecond: 6, limits: { maxLeases: 1 } });
    for (const upgraded of members) {
      if (upgraded > 0) {
        await cluster.kill(upgraded, 'SIGTERM');
        cluster.launch(upgraded, clusterFlags);
      }
      await Promise.all(members.map((member) => cluster.process(member).waitForOutput(READY)));
      await all.put('app/upgraded', `${upgraded}`);
      for (const leader of [2, 0]) {
        const { header } = await all.status(cluster.endpoint(leader));
        await moveLeader({ endpoints: all.endpoints, to: header?.memberId ?? assert.fail() });
        await sleep(5 * CHECK_MS);
      }
      const isMixed = upgraded < 2;
      await waitForFeatureLevel([cluster.endpoint(0), cluster.endpoint(2)], isMixed ? OWN_LEVEL : OWN_LEVEL + 1);
      if (isMixed) await assert.rejects(useNextLevel(), /runs an older version \(n[23]\)/);
      for (const member of members) assert.doesNotMatch(cluster.process(member).output, /inconsisten|rejected a peer/);
    }
    assert.deepEqual((await all.listQuotas()).rateLimits, [{ user: 'ada', requestsPerSecond: 6, burst: 6, limits: undefined }]);

    // A member that is down could return with an older version, unless the cluster has already reached the level.
    await cluster.kill(2, 'SIGTERM');
    await waitForFeatureLevel([cluster.endpoint(0)], OLDEST_PEER.level);
    await assert.rejects(useNextLevel(), /member n3 is not connected, and may run an older version/);
    await cluster.launch(2, clusterFlags).waitForOutput(READY);
    await waitForFeatureLevel([cluster.endpoint(0)], OWN_LEVEL + 1);
    await useNextLevel();
    await cluster.kill(2, 'SIGTERM');
    await useNextLevel();
  });
});

test('backup verify finds a difference outside the keys, and says when it can compare only the keys', async () => {
  await using cluster = await TestCluster.start(0, [], 1);
  const backup = join(cluster.directory, 'backup');
  const verify = ['backup', 'verify', backup, '--endpoints', cluster.endpoint(0)];
  await using client = createClient({ endpoints: [cluster.endpoint(0)] });
  const startAndBackUp = async (key: string): Promise<void> => {
    await cluster.launch(0, ['--backup-to', backup]).waitForOutput(READY);
    await client.put(key, '');
    await waitUntil(`the backup has ${key}`, async () => (await new Distrokv(['backup', 'get', backup, key]).exited).code === 0);
  };
  await startAndBackUp('first');
  const [, position = assert.fail()] = /has the same leases.* at position (\d+)/.exec(await run(verify)) ?? [];
  await client.put('second', '');
  await cluster.kill(0, 'SIGTERM');

  const engine = await openStoreEngine({ env: createNodeEnv(), directory: join(cluster.dataDirectory(0), 'db') });
  engine.unlogged().put(engine.keyspace('meta'), utf8('rate-limit/ada'), Uint8Array.of(5, 5));
  await engine.unlogged().commit();
  await engine.flush();
  await engine.close();
  await startAndBackUp('third');
  await assert.rejects(run(verify), /digest mismatch/);
  assert.match(await run([...verify, '--position', position]), /only the keys were compared/);
});

test('lsm repair removes the deadline, the lease attachment and the quota usage of the keys that it drops', async () => {
  await using cluster = await TestCluster.start(1);
  await using client = createClient({ endpoints: cluster.endpoints });
  await using kv = await connect(cluster.endpoints);
  const [value, db] = ['x'.repeat(4000), join(cluster.dataDirectory(0), 'db')];
  await client.setQuota('', { maxKeys: 2 });
  const { id } = await client.leaseGrant(3600);
  await client.put('leased', value, { lease: id });
  await kv.set('expiring', value, { ttl: '1h' });
  await cluster.kill(0, 'SIGTERM');
  const loseValuesAndRepair = (): Promise<string> => {
    for (const name of fs.readdirSync(db)) if (name.endsWith('.val')) fs.rmSync(join(db, name));
    return run(['lsm', 'repair', cluster.dataDirectory(0)]);
  };
  // The first repair still has the whole log.
  assert.match(await loseValuesAndRepair(), /^lost: no writes$/m);
  assert.match(
    await loseValuesAndRepair(),
    /^lost key: "expiring" \(revision 3\)\nlost key: "leased" \(revision 2\)\n.*^the revision is now \d{10,}$/ms,
  );
  assert.match(await run(['lsm', 'repair', db]), /is intact; nothing was changed/);
  await cluster.startAll();
  for (const key of ['leased', 'expiring']) await client.put(key, 'permanent');
  await client.leaseRevoke(id);
  assert.equal((await client.get('', { prefix: true })).count, 2);
});
