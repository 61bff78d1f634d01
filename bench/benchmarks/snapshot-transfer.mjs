// Compares how fast DistroKV and etcd transfer a Raft snapshot over a link with a long round trip.
import { randomBytes } from 'node:crypto';
import { etcdserverpb as pb } from '@distrokv/proto';
import { forEachConcurrently, secondsSince, sleep, trackPeak } from '../lib/async.mjs';
import { allocateAddresses, alternateServers, comparisonOptions, startMember } from '../lib/cluster.mjs';
import { startTcpProxy } from '../lib/network.mjs';
import { command, integer, number } from '../lib/options.mjs';
import { temporaryDirectory } from '../lib/processes.mjs';
import { memoryMiB } from '../lib/procfs.mjs';
import { printComparison } from '../lib/report.mjs';
import { openChannel, put, range } from '../lib/rpc.mjs';
import { percentiles } from '../lib/statistics.mjs';

const VALUE_BYTES = 10_000;
const CONCURRENT_PUTS = 100;
const PUT_INTERVAL_MS = 20;
/** A socket read of at least this size is snapshot data. Smaller ones may be heartbeats. */
const BULK_BYTES = 16_000;

export const description = `Fills one member and adds a learner, which connects through a loopback proxy that delays every byte. Meanwhile, a
client puts a key every ${PUT_INTERVAL_MS} ms. Use etcd 3.7: with its default settings, etcd 3.4 sends the log instead of a snapshot.
With too little data, both servers do.`;

export const options = {
  mb: number('megabytes of incompressible values', 300),
  rttMs: number('round-trip time in milliseconds', 60, { min: 0 }),
  windowMib: number("MiB per connection and round trip; the default is Linux's limit for a TCP send buffer", 4),
  rounds: integer('rounds per server', 1),
  learner: command("command that starts DistroKV's learner, to test another version"),
  ...comparisonOptions,
};

export async function run(settings) {
  const results = await alternateServers(settings, (server) =>
    measure(settings[server], (server === 'distrokv' && settings.learner) || settings[server], settings),
  );
  printComparison(results, {
    megabytes: 'data transferred (MB)',
    transferSeconds: 'transfer time (s)',
    catchUpSeconds: "from the learner's start until it serves (s)",
    p50: 'concurrent puts: p50 latency (ms)',
    max: 'concurrent puts: maximum latency (ms)',
    leaderMiB: 'peak anonymous memory, leader (MiB)',
    learnerMiB: 'peak anonymous memory, learner (MiB)',
  });
}

const keyFor = (index) => Buffer.from(`key/${String(index).padStart(8, '0')}`);

async function measure(leaderCommand, learnerCommand, settings) {
  await using cleanup = new AsyncDisposableStack();
  const directory = cleanup.use(temporaryDirectory()).path;
  const peers = await allocateAddresses(2);
  // Both links count, because the learner opens connections of its own for a large snapshot.
  const traffic = { bytes: 0, firstBulkMs: undefined, lastBulkMs: undefined };
  const links = await Promise.all(peers.map(async ({ peerPort }) => cleanup.use(await startSlowLink(peerPort, settings, traffic))));
  for (const [i, { url }] of links.entries()) peers[i].peerUrl = url;

  const leader = cleanup.use(startMember(leaderCommand, { directory, address: peers[0] }));
  await leader.ready();
  const channel = cleanup.use(openChannel(leader.endpoint));
  const keys = Math.round((settings.mb * 1e6) / VALUE_BYTES);
  await forEachConcurrently(keys, CONCURRENT_PUTS, (i) => put(channel, { key: keyFor(i), value: randomBytes(VALUE_BYTES) }));
  await channel.unary(pb.Cluster.methods.memberAdd, pb.MemberAddRequest.create({ peerURLs: [peers[1].peerUrl], isLearner: true }));

  const startMs = performance.now();
  const flags = { 'initial-cluster-state': 'existing' };
  const learner = cleanup.use(startMember(learnerCommand, { directory, address: peers[1], peers, flags }));
  const [leaderMiB, learnerMiB] = [leader, learner].map(({ pid }) => cleanup.use(trackPeak(() => memoryMiB(pid).anonymous, 50)));
  const state = { isDone: false };
  const catchUp = waitForKey(learner, keyFor(keys - 1)).finally(() => (state.isDone = true));
  const [latenciesMs] = await Promise.all([putUntilDone(channel, state), catchUp]);
  const { bytes, firstBulkMs, lastBulkMs } = traffic;
  return {
    megabytes: bytes / 1e6,
    transferSeconds: (lastBulkMs - firstBulkMs) / 1000,
    catchUpSeconds: secondsSince(startMs),
    ...percentiles(latenciesMs),
    leaderMiB: leaderMiB.peak(),
    learnerMiB: learnerMiB.peak(),
  };
}

/** Proxies `port`. Data arrives after half a round trip, and frees its share of the window after a full one. */
async function startSlowLink(port, { rttMs, windowMib }, traffic) {
  const windowBytes = windowMib * 2 ** 20;
  return await startTcpProxy(port, (from, to) => {
    let unacknowledged = 0;
    from.on('close', () => setTimeout(() => to.end(), rttMs / 2));
    from.on('data', (data) => {
      traffic.bytes += data.length;
      if (data.length >= BULK_BYTES) {
        traffic.lastBulkMs = performance.now();
        traffic.firstBulkMs ??= traffic.lastBulkMs;
      }
      if ((unacknowledged += data.length) >= windowBytes) from.pause();
      const acknowledge = () => (unacknowledged -= data.length) < windowBytes && from.resume();
      setTimeout(() => to.write(data, () => setTimeout(acknowledge, rttMs / 2)), rttMs / 2);
    });
  });
}

/** Puts one key at a time and returns the latencies. Without these writes, etcd's learner never becomes ready. */
async function putUntilDone(channel, state) {
  const latenciesMs = [];
  for (; !state.isDone; await sleep(PUT_INTERVAL_MS)) {
    const startMs = performance.now();
    await put(channel, { key: Buffer.from('trickle') });
    latenciesMs.push(performance.now() - startMs);
  }
  return latenciesMs;
}

function waitForKey(member, key) {
  const hasKey = async () => {
    // Each attempt opens a new channel, so that reconnect backoff does not add to the result.
    using channel = openChannel(member.endpoint);
    const response = await range(channel, { key, serializable: true, keysOnly: true }, { timeoutMs: 1000 }).catch(() => undefined);
    return response?.kvs.length === 1;
  };
  return member.waitWhileRunning('the learner to catch up', hasKey, { timeoutMs: 120_000, intervalMs: 50 });
}
