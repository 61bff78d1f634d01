// Tests a member's background tasks: space reclamation, and disarming the NOSPACE alarm.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterId, memberId, utf8 } from '@distrokv/base';
import { silentLogger } from '@distrokv/env';
import { etcdserverpb as pb } from '@distrokv/proto';
import type { ServerConfig } from '../../common/config/config.ts';
import { Replicas } from '../../test-support/replicas.ts';
import { Compactor } from './compactor.ts';
import type { ServiceContext } from '../handlers/context.ts';
import { NospaceAlarm } from './nospace-alarm.ts';
import { anonymousCall } from '../../test-support/anonymous-call.ts';
import { servedKv, serviceContext } from '../../test-support/service-context.ts';

async function member(config: Partial<ServerConfig>): Promise<{ replicas: Replicas; context: ServiceContext; put: () => Promise<void> }> {
  const replicas = new Replicas(1, 1);
  await replicas.start(1);
  await replicas.time.settle();
  const { replica } = replicas.member(1);
  const onFatal = (error: unknown): void => assert.fail(String(error));
  const ids = { clusterId: clusterId(1n), memberId: memberId(1n) };
  const context = serviceContext({
    ...replicas.member(1),
    config: Object.assign(config, { dataDirectory: '/' }),
    logger: silentLogger,
    ...ids,
    onFatal,
  });
  const put = async (): Promise<void> => {
    const done = replica.propose({ kind: 'put', request: pb.PutRequest.create({ key: utf8('k') }) });
    await replicas.time.settle();
    await done;
  };
  return { replicas, context, put };
}

test('Compact responds at once, and a physical Compact waits until space is reclaimed, including for later compactions', async () => {
  const { replicas, context, put } = await member({ quotaBytes: Infinity });
  const kv = servedKv(context, new Compactor(context));
  for (let i = 0; i < 5; i++) await put();
  const runs: PromiseWithResolvers<void>[] = [];
  context.store.reclaim = async () => {
    const run = Promise.withResolvers<void>();
    runs.push(run);
    await run.promise;
  };
  const completed: number[] = [];
  const compact = async (revision: number, physical: boolean): Promise<void> => {
    void Promise.resolve(kv.handlers.compact({ revision, physical }, anonymousCall)).then(() => completed.push(revision));
    await replicas.time.settle();
  };
  await compact(2, true);
  await compact(3, false);
  await compact(4, true);
  assert.deepEqual([completed, runs.length], [[3], 1]);
  runs[0]?.resolve();
  await replicas.time.settle();
  assert.deepEqual([completed, runs.length], [[3], 2], 'a compaction during a run causes another run');
  runs[1]?.resolve();
  await replicas.time.settle();
  assert.deepEqual(completed, [3, 2, 4]);
});

for (const autoDisarm of [true, false])
  test(`exceeding the quota raises the alarm, which ${autoDisarm ? 'is disarmed when space is available' : 'stays active if automatic disarming is off'}`, async () => {
    const config = { quotaBytes: 1, autoDisarm };
    const { replicas, context } = await member(config);
    const alarm = new NospaceAlarm(context);
    void alarm.start();
    assert.equal(context.admission.quota.admits(1), false);
    await replicas.time.advance(5000);
    const isRaised = (): boolean => context.store.alarms.has(pb.AlarmType.NOSPACE);
    assert.equal(isRaised(), true);
    config.quotaBytes = 1 << 30;
    await replicas.time.advance(5000);
    assert.equal(isRaised(), !autoDisarm);
    alarm.stop();
  });
