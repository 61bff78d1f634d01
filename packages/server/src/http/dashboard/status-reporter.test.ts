// Tests the disk latency that a member reports to `top` and the dashboard.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterId, logIndex, memberId, term } from '@distrokv/base';
import { createMemoryEnv, silentLogger } from '@distrokv/env';
import { RaftLog } from '../../consensus/raft-log/raft-log.ts';
import { RecentSyncs } from './status-reporter.ts';

test('the latency of a stalled disk is the time that its write has waited', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const identity = { clusterId: clusterId(7n), memberId: memberId(1n) };
  const onFatal = (error: unknown): void => assert.fail(String(error));
  const log = await RaftLog.open({ env, logger: silentLogger, directory: '/raft', identity, segmentBytes: 600, onFatal });
  const syncs = new RecentSyncs(log);
  const [healed, durable] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  env.fs.delayBy((kind) => (kind === 'write' ? healed.promise : undefined));
  log.write({ hardState: { term: term(1), vote: undefined, commit: logIndex(0) }, entries: [], onDurable: () => durable.resolve() });
  await env.time.advance(7000);
  assert.equal(syncs.at(env.clock.monotonicMs()), 7);
  healed.resolve();
  await durable.promise;
  await env.time.advance(3000);
  assert.equal(syncs.at(env.clock.monotonicMs()), 0);
});
