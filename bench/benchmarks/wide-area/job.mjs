// One measurement of one server. It runs in network and PID namespaces of its own, and prints its figures as JSON.
import { randomBytes } from 'node:crypto';
import { etcdserverpb as pb } from '@distrokv/proto';
import { forEachConcurrently, repeatUntil, secondsSince, sleep, waitFor } from '../../lib/async.mjs';
import { put, range, status } from '../../lib/rpc.mjs';
import { median } from '../../lib/statistics.mjs';
import { CASES, LARGE_PUT_BYTES } from './cases.mjs';
import { createSites, startAt } from './sites.mjs';

const KEY = Buffer.from('key');
const WARM_UP_MS = 2000;
const SNAPSHOT_VALUE_BYTES = 10_000;

const job = JSON.parse(process.argv[2]);
const { kind, size, link, bursts } = CASES[job.name];
const { sites, shape } = await createSites(size, job);
console.log(JSON.stringify(await { latency, elections, snapshot }[kind]()));
process.exit();

/** Returns a channel to each member. The first one leads. */
async function startLedByFirst() {
  const channels = await Promise.all(sites.map((site) => startAt(site, { ...job, peers: sites })));
  await waitFor('the first member to lead', async () => {
    const statuses = await Promise.all(channels.map(status));
    const leader = statuses.findIndex(({ header, leader: id }) => header.memberId === id);
    const request = pb.MoveLeaderRequest.create({ targetID: statuses[0].header.memberId });
    if (leader > 0) await channels[leader].unary(pb.Maintenance.methods.moveLeader, request);
    return leader === 0;
  });
  return channels;
}

async function latency() {
  const channels = await startLedByFirst();
  const requests = {
    put: (channel) => put(channel, { key: KEY, value: randomBytes(100) }),
    read: (channel) => range(channel, { key: KEY }),
  };
  await repeatUntil(AbortSignal.timeout(WARM_UP_MS), size, (_, i) => requests.put(channels[i]).then(() => requests.read(channels[i])));
  await shape(link);
  const figures = {};
  for (const [name, request] of Object.entries(requests)) {
    const latenciesMs = channels.map(() => []);
    await repeatUntil(AbortSignal.timeout(1000 * job.seconds), size, async (_, i) => {
      const startMs = performance.now();
      await request(channels[i]);
      latenciesMs[i].push(performance.now() - startMs);
    });
    for (const [i, samples] of latenciesMs.entries()) figures[`${name}${i}`] = median(samples);
  }
  return figures;
}

async function elections() {
  const channels = await startLedByFirst();
  const term = async () => Math.max(...(await Promise.all(channels.map(status))).map(({ raftTerm }) => Number(raftTerm)));
  await shape(link);
  const before = await term();
  let failures = 0;
  const putLarge = (i) => put(channels[0], { key: Buffer.from(`large/${i}`), value: randomBytes(LARGE_PUT_BYTES) }, { timeoutMs: 10_000 });
  for (let i = 0; i < bursts; i++) await forEachConcurrently(2, 2, (n) => putLarge(n).catch(() => failures++));
  return { elections: (await term()) - before, failures };
}

async function snapshot() {
  const leader = await startAt(sites[0], { ...job, peers: sites.slice(0, 1) });
  const keyFor = (i) => Buffer.from(`key/${String(i).padStart(8, '0')}`);
  const keys = Math.round((job.mb * 1e6) / SNAPSHOT_VALUE_BYTES);
  await forEachConcurrently(keys, 100, (i) => put(leader, { key: keyFor(i), value: randomBytes(SNAPSHOT_VALUE_BYTES) }));
  await leader.unary(pb.Cluster.methods.memberAdd, pb.MemberAddRequest.create({ peerURLs: [sites[1].peerUrl], isLearner: true }));
  await shape(link);
  // Without writes, etcd's learner never becomes ready.
  void repeatUntil(new AbortController().signal, 1, () => put(leader, { key: KEY }).then(() => sleep(20)));
  const startMs = performance.now();
  const probe = { key: keyFor(keys - 1), serializable: true, keysOnly: true };
  const flags = { 'initial-cluster-state': 'existing' };
  await startAt(sites[1], { ...job, peers: sites, flags, probe, isReady: ({ kvs }) => kvs.length === 1 });
  return { seconds: secondsSince(startMs) };
}
