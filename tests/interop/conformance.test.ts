// The etcd API conformance suite. It runs every case against a single member, against a follower in a three-member
// cluster, and against a real etcd if one is installed. The leaderless cases run against the last surviving member of a
// three-member cluster, for both DistroKV and etcd.
//
// To test another server, set DISTROKV_CONFORMANCE_ENDPOINT=host:port, and set DISTROKV_CONFORMANCE_VERSION to the etcd
// version that it implements (3.7 by default). Start that server with --watch-progress-notify-interval=200ms.
import { after, before, describe, test } from 'node:test';
import type { Case } from './conformance/case.ts';
import { EtcdApi } from './conformance/etcd-api.ts';
import { alarmEdgeCases, kvEdgeCases, otherEdgeCases } from './conformance/edge-cases.ts';
import { emptyStoreCases } from './conformance/empty-store.ts';
import { generalCases } from './conformance/general.ts';
import { budgetCases, compactionCases, putCases, rangeCases, txnCases } from './conformance/kv.ts';
import { combinationCases } from './conformance/kv-combinations.ts';
import { checkQuorumLoss, leaderlessCases } from './conformance/leaderless.ts';
import { leaseCases } from './conformance/lease.ts';
import { lockCases } from './conformance/lock.ts';
import { compactedRangeStreamCases, rangeStreamCases } from './conformance/range-stream.ts';
import { watchCases } from './conformance/watch.ts';
import { PROGRESS_MS, slowWatcherCases, watchProgressCases } from './conformance/watch-progress.ts';
import { TestCluster } from '../support/cluster.ts';
import { RealEtcd } from '../support/etcd.ts';
import { installHint, installEtcdHint, isBefore } from '../support/programs.ts';
import { findLeader } from '../support/verify.ts';

const cases: readonly Case[] = [
  ...generalCases,
  ...rangeCases,
  ...rangeStreamCases,
  ...putCases,
  ...txnCases,
  ...budgetCases,
  ...combinationCases,
  ...kvEdgeCases,
  ...watchCases,
  ...watchProgressCases,
  ...leaseCases,
  ...lockCases,
  ...otherEdgeCases,
  // These cases run last, because they compact the history or raise alarms, which affects the whole store.
  ...slowWatcherCases,
  ...compactedRangeStreamCases,
  ...compactionCases,
  ...alarmEdgeCases,
];

interface Target extends AsyncDisposable {
  readonly endpoint: string;
  /** The version of the etcd API that the server implements. Cases that need a later version are skipped. */
  readonly version: string;
  /** If true, the cases in which DistroKV intentionally differs from etcd are skipped. */
  readonly isEtcd: boolean;
}

const progressFlag = `--watch-progress-notify-interval=${PROGRESS_MS}ms`;

async function distrokv(size: number): Promise<Target> {
  const cluster = await TestCluster.start(size, [progressFlag]);
  const leader = await findLeader(cluster.endpoints);
  const endpoint = cluster.endpoints.find((_, i) => size === 1 || i !== leader) as string;
  return { endpoint, version: '3.7', isEtcd: false, [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose]() };
}

async function realEtcd(): Promise<Target | undefined> {
  const etcd = await RealEtcd.start(1, [progressFlag]);
  if (!etcd) return undefined;
  const endpoint = etcd.endpoints[0] as string;
  return { endpoint, version: etcd.version, isEtcd: true, [Symbol.asyncDispose]: () => etcd[Symbol.asyncDispose]() };
}

function externalServer(): Promise<Target> {
  const version = process.env['DISTROKV_CONFORMANCE_VERSION'] ?? '3.7';
  return Promise.resolve({ endpoint, version, isEtcd: true, [Symbol.asyncDispose]: () => Promise.resolve() });
}

function suite(name: string, start: () => Promise<Target | undefined>, suiteCases: readonly Case[]): void {
  describe(`the etcd API on ${name}`, { concurrency: 1 }, () => {
    let target: Target | undefined;
    let api: EtcdApi;
    before(async () => {
      target = await start();
      if (target) api = new EtcdApi(target.endpoint);
    });
    after(async () => {
      api?.[Symbol.dispose]();
      await target?.[Symbol.asyncDispose]();
    });
    for (const [i, testCase] of suiteCases.entries()) {
      test(testCase.title, async (t) => {
        if (!target) return t.skip(installHint('etcd'));
        if (testCase.since && isBefore(target.version, testCase.since)) return t.skip(installEtcdHint(testCase.since));
        if (testCase.etcdDiffers && target.isEtcd) return t.skip(`intentional difference from etcd: ${testCase.etcdDiffers}`);
        await testCase.run(api, `conformance/${String(i).padStart(3, '0')}/`);
      });
    }
  });
}

/** Starts a three-member cluster. `breakQuorum` kills the two members that are not behind `endpoint`. */
async function threeMembers(): Promise<Target & { breakQuorum(): Promise<void> }> {
  const cluster = await TestCluster.start(3);
  return {
    endpoint: cluster.endpoints[0] as string,
    version: '3.7',
    isEtcd: false,
    breakQuorum: async () => void (await Promise.all([cluster.kill(1), cluster.kill(2)])),
    [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose](),
  };
}

async function threeEtcdMembers(): Promise<(Target & { breakQuorum(): Promise<void> }) | undefined> {
  const etcd = await RealEtcd.start(3);
  if (!etcd) return undefined;
  return {
    endpoint: etcd.endpoints[0] as string,
    version: etcd.version,
    isEtcd: true,
    breakQuorum: async () => void (await Promise.all([etcd.kill(1), etcd.kill(2)])),
    [Symbol.asyncDispose]: () => etcd[Symbol.asyncDispose](),
  };
}

/** Runs the leaderless cases. Setup opens watch streams while there is still a leader, then breaks the quorum. */
function leaderlessSuite(name: string, start: typeof threeEtcdMembers): void {
  const startLeaderless = async (): Promise<Target | undefined> => {
    const target = await start();
    if (!target) return undefined;
    using api = new EtcdApi(target.endpoint);
    try {
      await checkQuorumLoss(api, () => target.breakQuorum());
    } catch (error) {
      // Running servers would keep this process alive.
      await target[Symbol.asyncDispose]();
      throw error;
    }
    return target;
  };
  suite(name, startLeaderless, leaderlessCases);
}

const endpoint = process.env['DISTROKV_CONFORMANCE_ENDPOINT'] ?? '';
if (endpoint !== '') suite(endpoint, externalServer, cases);
else
  // Each suite has its own servers and spends most of its time waiting for them, so three can run at once.
  describe('conformance', { concurrency: 3 }, () => {
    suite('a single member', () => distrokv(1), [...emptyStoreCases, ...cases]);
    suite('a follower in a three-member cluster', () => distrokv(3), [...emptyStoreCases, ...cases]);
    suite('etcd', realEtcd, [...emptyStoreCases, ...cases]);
    leaderlessSuite('a member without a leader', threeMembers);
    leaderlessSuite('an etcd member without a leader', threeEtcdMembers);
  });
