// The entry point of all benchmarks: `npm run bench -- NAME [options]`.
//
// Each benchmark is a module in benchmarks/ that exports `description`, `options` (see lib/options.mjs) and `run`. One
// that also exports `format` adds its rounds to a `Results`, which gives it the option `--save`.
import { UsageError, formatOptions, parseOptions } from './lib/options.mjs';
import { Results, roundsByRow, saveOption } from './lib/results.mjs';

const summaries = {
  fleet: "a Kubernetes control plane's load through compaction, slow disks, a crash and gray failures, compared with etcd",
  'large-fleet': 'the same on a store of 1.5 GB',
  'control-plane': 'a real Kubernetes control plane with simulated nodes through incidents, compared with etcd',
  'control-plane-soak': 'two hours of that control plane: memory, disk, watch caches and errors, compared with etcd',
  kubeadm: "the manual's procedures on that control plane, and a hung disk on three stacked nodes, compared with etcd",
  clients: 'what real clients, proxies and Patroni lose through each failure of a member, compared with etcd',
  tenants: 'what each kind of careless tenant does to a quiet one',
  honest: 'the burst of a well-behaved client for every method, compared with etcd and an earlier version',
  workloads: "typical workloads through etcd's Go client, compared with etcd",
  light: 'light loads and an idle cluster in alternating blocks, compared with etcd or with a commit',
  memory: 'the memory of a cluster that is never busy and never idle, compared with etcd',
  'embedded-memory': 'the memory of an application whose embedded store is lightly used',
  bucket: 'the latency, the cost and the deployments of a store whose writes wait for a bucket',
  'embedded-backup': "an embedded store's backups through kills, the cost of a snapshot, and a start without either",
  restart: 'the time until members serve again after a crash, compared with etcd on the same data',
  migration: 'the pause of writes while a running etcd is moved to three members',
  large: 'what grows with the data: 50 million small values, and 30 GB of large ones, beside a hundredth of each',
  'large-cluster': 'three members with a large store through a killed leader, a Raft snapshot and a history compaction',
  throughput: 'requests per second under concurrent load, compared with etcd',
  kubernetes: 'pause of writes while a Helm release is resized, repaired, upgraded and restored',
  app: 'starts, listings and single calls of the TypeScript API, compared with SQLite and Redis',
  breadth: 'every feature of the TypeScript API and the main commands, at two sizes, compared with SQLite, Redis and etcd',
  queue: 'jobs per second compared with BullMQ, the cost of a job after a million others, groups, and listings',
  mechanisms: 'CPU time saved by the row cache and cached counts',
  engine: 'the storage engine, compared with LevelDB and LMDB',
  manual: 'all benchmarks that the README and docs/performance.md show, on one commit',
  report: 'not a benchmark: updates the tables and the charts in the docs from the saved results',
};

const isHelp = (argument) => argument === '--help' || argument === '-h';

async function main([name, ...args]) {
  if (name === undefined || isHelp(name)) {
    const lines = Object.entries(summaries).map(([each, summary]) => `  ${each.padEnd(20)}${summary}`);
    console.log(`Usage: npm run bench -- NAME [options]\n\nBenchmarks:\n${lines.join('\n')}\n\nUse NAME --help to list its options.`);
    return;
  }
  if (!Object.hasOwn(summaries, name)) throw new UsageError(`unknown benchmark "${name}"; "npm run bench" lists the benchmarks`);
  const { description, options: ownOptions, run, format } = await import(`./benchmarks/${name}.mjs`);
  const options = { ...ownOptions, ...(format && { save: saveOption }) };
  if (args.some(isHelp)) {
    console.log(`Usage: npm run bench -- ${name} [options]\n\n${description}\n\nOptions:\n${formatOptions(options)}`);
    return;
  }
  const settings = parseOptions(options, args);
  const results = new Results(name, args, settings);
  await run(settings, results);
  if (Object.keys(results.rows).length > 0) console.log(format(roundsByRow(results.rows)));
}

// Exit explicitly, so that the `exit` handlers in lib/ kill child processes and remove temporary directories.
process.once('SIGINT', () => process.exit(130));
process.once('SIGTERM', () => process.exit(143));

try {
  await main(process.argv.slice(2));
} catch (error) {
  console.error(error instanceof UsageError ? `Error: ${error.message}` : error);
  process.exitCode = error instanceof UsageError ? 2 : 1;
}
process.exit();
