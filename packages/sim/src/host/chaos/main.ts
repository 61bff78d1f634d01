// The entry point of `npm run chaos`, which runs the chaos test or the failover benchmark on real processes.
import { parseArgs } from 'node:util';
import { runChaos } from './chaos.ts';
import { measureFailover } from './failover.ts';
import type { Program } from './process-cluster.ts';

const HELP = `Runs a cluster of real server processes on this machine under load, injects faults (SIGKILL, SIGSTOP, cut and
delayed peer connections), and verifies the history with the simulator's checkers.

Usage:
  npm run chaos -- [options]

Options:
  --nodes N       cluster size (default 3)
  --seconds N     duration of the workload (default 30)
  --seed N        seed of the workload and the faults (default: derived from the current time)
  --program etcd  test an installed etcd instead of DistroKV
  --failover N    measure failover time instead: kill the leader N times under the load of ten writers
  --versus        with --failover, alternate between DistroKV and an installed etcd`;

function describeLatencies(times: readonly number[]): string {
  const sorted = times.toSorted((a, b) => a - b);
  const percentile = (fraction: number): string =>
    (sorted[Math.min(sorted.length - 1, Math.floor(fraction * sorted.length))] ?? 0).toFixed(0);
  return `median ${percentile(0.5)} ms, p99 ${percentile(0.99)} ms, min ${percentile(0)} ms`;
}

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      nodes: { type: 'string', default: '3' },
      seconds: { type: 'string', default: '30' },
      seed: { type: 'string', default: `${Math.floor(Date.now() / 1000) % 1_000_000}` },
      failover: { type: 'string' },
      versus: { type: 'boolean', default: false },
      program: { type: 'string', default: 'distrokv' },
      help: { type: 'boolean', default: false },
    },
  });
  const print = (text: string): void => void process.stdout.write(`${text}\n`);
  const program: Program = values.program === 'etcd' ? 'etcd' : 'distrokv';
  if (values.help) {
    print(HELP);
    return 0;
  }
  if (values.failover !== undefined) {
    const programs: readonly Program[] = values.versus ? ['distrokv', 'etcd'] : [program];
    const results = await measureFailover(programs, Number(values.failover), ({ program: which, firstMs, allMs, writesBefore }) =>
      print(
        `${which}: first write after ${firstMs.toFixed(0)} ms, all writers after ${allMs.toFixed(0)} ms (before: ${writesBefore} writes/s)`,
      ),
    );
    for (const each of programs) {
      const ofProgram = results.filter((failover) => failover.program === each);
      print(
        `${each}: ${ofProgram.length} failovers; first write ${describeLatencies(ofProgram.map(({ firstMs }) => firstMs))}; all writers ${describeLatencies(ofProgram.map(({ allMs }) => allMs))}`,
      );
    }
    return 0;
  }
  const options = { nodes: Number(values.nodes), seconds: Number(values.seconds), seed: Number(values.seed), program };
  print(`${program}: ${options.nodes} nodes, ${options.seconds} s, seed ${options.seed}`);
  const report = await runChaos({ ...options, onEvent: print });
  print(
    `passed: ${report.answered} of ${report.operations} operations completed, ${report.unknown} indeterminate, ${report.revision} revisions; ${JSON.stringify(report.faults)}`,
  );
  print(`linearizability: ${report.judged} operations judged, ${report.undecided} keys undecided`);
  return 0;
}

for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(130));
process.exitCode = await main();
