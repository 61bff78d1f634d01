// Compares the memory that DistroKV and etcd need for many watches that get no events.
import { etcdserverpb as pb } from '@distrokv/proto';
import { sleep } from '../lib/async.mjs';
import { alternateServers, comparisonOptions, startCluster } from '../lib/cluster.mjs';
import { integer, number } from '../lib/options.mjs';
import { memoryMiB } from '../lib/procfs.mjs';
import { printComparison } from '../lib/report.mjs';
import { createWatch, openChannel } from '../lib/rpc.mjs';

const WATCHES_PER_STREAM = 1000;

export const description = `Creates watches of different keys on one member, ${WATCHES_PER_STREAM} per connection, and measures its resident memory.`;

export const options = {
  watches: integer('watches', 200_000),
  seconds: number('seconds between the last watch and the measurement', 5),
  rounds: integer('rounds per server', 3),
  ...comparisonOptions,
};

export async function run(settings) {
  const results = await alternateServers(settings, (server) => measure(settings[server], settings));
  printComparison(results, {
    before: 'resident memory without watches (MiB)',
    after: 'resident memory with the watches (MiB)',
    peak: 'peak resident memory (MiB)',
  });
}

async function measure(command, { watches, seconds }) {
  await using cluster = await startCluster(command);
  using channels = new DisposableStack();
  const [{ endpoint, pid }] = cluster.members;
  const before = memoryMiB(pid).rss;
  for (let first = 0; first < watches; first += WATCHES_PER_STREAM) {
    const stream = channels.use(openChannel(endpoint)).stream(pb.Watch.methods.watch);
    const count = Math.min(WATCHES_PER_STREAM, watches - first);
    for (let i = 0; i < count; i++) createWatch(stream, { key: Buffer.from(`key/${first + i}`) });
    const responses = stream.responses[Symbol.asyncIterator]();
    for (let i = 0; i < count; i++) {
      const { value } = await responses.next();
      if (value?.created !== true || value.canceled) throw new Error(`watch ${first + i} was not created: ${value?.cancelReason}`);
    }
  }
  await sleep(1000 * seconds);
  const { rss, peak } = memoryMiB(pid);
  return { before, after: rss, peak };
}
