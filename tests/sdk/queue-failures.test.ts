// Workers report each failure once while the leader of a real cluster is killed again and again, on DistroKV and on etcd.
// The soak has 10,000 jobs. packages/distrokv/src/typed-api/queue-failures.test.ts tests each rule.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect, text } from '@distrokv/kv';
import { READY, TestCluster } from '../support/cluster.ts';
import { RealEtcd } from '../support/etcd.ts';
import { unless } from '../support/programs.ts';
import { isSoak } from '../support/tier.ts';
import { findLeader } from '../support/verify.ts';
import { HANG_MS } from '../support/wait.ts';

const [KILLS, JOBS_PER_KILL] = isSoak ? [5, 2000] : [1, 300];
const OPTIONS = { connectTimeout: '60s', requestTimeout: '60s', onWarning: () => undefined } as const;

for (const kind of ['distrokv', 'etcd'] as const) {
  const options = { timeout: KILLS * HANG_MS, skip: kind === 'etcd' && unless('etcd') };
  test(`each failure of ${KILLS * JOBS_PER_KILL} jobs is reported once through kills of the leader of ${kind}`, options, async () => {
    await using cluster = (await (kind === 'etcd' ? RealEtcd.start(3) : TestCluster.start(3))) ?? assert.fail();
    await using first = await connect(cluster.endpoints, OPTIONS);
    await using second = await connect(cluster.endpoints, OPTIONS);
    const reports: string[] = [];
    const milestones = new Map<number, () => void>();
    const untilReports = (count: number): Promise<void> => new Promise((resolve) => void milestones.set(count, resolve));
    for (const kv of [first, second])
      kv.queue('jobs', text).work(() => Promise.reject(new Error('as planned')), {
        ...({ concurrency: 50, attempts: 2, backoff: () => '1ms', ttl: '5m' } as const),
        onFailure: ({ job, isDead }) => milestones.get(reports.push(`${job.id} ${job.attempt} ${isDead}`))?.(),
      });

    const [queue, ids] = [first.queue('jobs', text), [] as string[]];
    for (let kill = 0; kill < KILLS; kill++) {
      await queue.pause();
      for (let sent = 0; sent < JOBS_PER_KILL; sent += 100)
        ids.push(...(await Promise.all(Array.from({ length: 100 }, () => queue.send('')))));
      const leader = await findLeader(cluster.endpoints);
      const [midway, all] = [untilReports(2 * ids.length - JOBS_PER_KILL), untilReports(2 * ids.length)];
      await queue.resume();
      await midway;
      await cluster.kill(leader);
      await all;
      await (cluster instanceof RealEtcd ? cluster.restart(leader) : cluster.launch(leader).waitForOutput(READY));
    }
    await Promise.all([first.close(), second.close()]);
    assert.deepEqual(reports.toSorted(), ids.flatMap((id) => [`${id} 1 false`, `${id} 2 true`]).toSorted());
  });
}
