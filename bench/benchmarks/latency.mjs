// Compares the latency of DistroKV and etcd for a client that sends one request at a time.
import { comparisonOptions, membersOption, startCluster } from '../lib/cluster.mjs';
import { integer, number } from '../lib/options.mjs';
import { printComparison } from '../lib/report.mjs';
import { grantLease, openChannel, openKeepAliveStream, put } from '../lib/rpc.mjs';
import { percentiles } from '../lib/statistics.mjs';

const SLICE_MS = 200;

export const description = `Measures the latency of puts and lease renewals, sent one at a time. Both servers run throughout, and the client
switches between them every ${SLICE_MS} ms, so that drift in the machine's speed affects both alike. In a cluster,
requests go to a follower, as most do in production. The first round of puts measures members that have just started.`;

export const options = {
  members: membersOption,
  seconds: number('seconds per server, request type and round', 10),
  rounds: integer('rounds per request type, reported separately', 2),
  ...comparisonOptions,
};

export async function run(settings) {
  await using cleanup = new AsyncDisposableStack();
  const { servers } = settings;
  const clients = [];
  // DistroKV starts last, so that it does not warm up while etcd starts.
  for (const server of servers.toReversed()) clients.unshift(await startClient(settings[server], settings, cleanup));
  const results = servers.map(() => ({}));
  const labels = {};
  for (const type of Object.keys(clients[0])) {
    const senders = clients.map((client) => client[type]);
    for (let round = 1; round <= settings.rounds; round++) {
      const summaries = await measureInterleaved(senders, settings.seconds);
      for (const percentile of ['p50', 'p99']) {
        const label = `${type}, round ${round}: ${percentile} (ms)`;
        labels[label] = label;
        for (const [i, summary] of summaries.entries()) results[i][label] = summary[percentile];
      }
    }
  }
  printComparison(Object.fromEntries(servers.map((server, i) => [server, [results[i]]])), labels);
}

/** Starts a cluster and returns, for each request type, a function that sends one request. */
async function startClient(serverCommand, { members }, cleanup) {
  const cluster = cleanup.use(await startCluster(serverCommand, { size: members }));
  const { endpoint } = await cluster.findMember(members > 1 ? 'follower' : 'leader');
  const channel = cleanup.use(openChannel(endpoint));
  const { id } = await grantLease(channel, { ttl: 3600 });
  const keepAlive = openKeepAliveStream(channel);
  const value = Buffer.alloc(256, 'value');
  let count = 0;
  return {
    put: () => put(channel, { key: Buffer.from(`key-${count++ % 100_000}`), value }),
    'lease renewal': () => keepAlive.renew(id),
  };
}

/** Returns the latency percentiles of each sender, in milliseconds. */
async function measureInterleaved(senders, seconds) {
  const latenciesMs = senders.map(() => []);
  for (let slice = 0; slice < (seconds * 1000) / SLICE_MS; slice++)
    for (const [i, send] of senders.entries())
      for (const endMs = performance.now() + SLICE_MS; performance.now() < endMs;) {
        const startMs = performance.now();
        await send();
        latenciesMs[i].push(performance.now() - startMs);
      }
  return latenciesMs.map(percentiles);
}
