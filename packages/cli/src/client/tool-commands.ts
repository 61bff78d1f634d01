// Defines the `check`, `make-mirror`, `mirror`, `upgrade`, `du` and `top` commands. Handlers are imported on demand.
import type { Command } from 'commander';
import type { Host } from '../host.ts';
import { INVALIDATE_INDEXES } from '../indexes/flag.ts';
import type { CheckFlags } from '../check/check.ts';
import type { MirrorFlags } from '../mirror/mirror.ts';
import type { MirrorFromFlags } from '../mirror/mirror-from.ts';
import type { TopFlags } from '../top/run.ts';
import type { LevelFlags } from '../usage/level.ts';

export function addToolCommands(program: Command, host: Host): void {
  addCheck(program, host);
  addMakeMirror(program, host);
  addMirrorFrom(program, host);
  addUpgrade(program, host);
  addDu(program, host);
  addTop(program, host);
}

function addDu(program: Command, host: Host): void {
  const du = program
    .command('du')
    .description('show the live data, keys and history of each folder under a prefix, and its quota')
    .argument('[prefix]', 'measure only the keys with this prefix (default: all keys)')
    .option('--delimiter <text>', 'text that ends a folder name (default: /)')
    .option('--limit <n>', 'number of folders to show, largest first (default: 20)');
  du.action(async (prefix: string | undefined, flags: LevelFlags) => {
    const [{ runDu }, { readGlobals }] = await Promise.all([import('../usage/du.ts'), import('./globals.ts')]);
    await runDu(host, readGlobals(du, host), prefix ?? '', flags);
  });
}

function addTop(program: Command, host: Host): void {
  const top = program
    .command('top')
    .description("show the cluster's health, load and busiest clients and prefixes live (once, if not on a terminal)")
    .argument('[prefix]', 'count only the requests for keys with this prefix (default: all requests)')
    .option('--delimiter <text>', 'text that ends a folder name (default: /)')
    .option('--limit <n>', 'number of clients and of prefixes to show, busiest first (default: 10)')
    .option('--by-connection', 'list clients without a user by connection instead of by host');
  top.addHelpText(
    'after',
    '\nWith --write-out, only the clients and prefixes are printed, once. "-w simple" separates their columns with tabs.\n',
  );
  top.action(async (prefix: string | undefined, flags: TopFlags) => {
    const [{ runTop }, { readGlobals }] = await Promise.all([import('../top/run.ts'), import('./globals.ts')]);
    await runTop(host, readGlobals(top, host), prefix ?? '', flags);
  });
}

function addUpgrade(program: Command, host: Host): void {
  const check = program
    .command('upgrade')
    .description('check readiness for a rolling upgrade')
    .command('check')
    .description('check whether it is safe to stop a member now, and print the upgrade order')
    .option('--rollback', 'list the members that still run the newer version instead');
  check.action(async (flags: { readonly rollback?: boolean }) => {
    const [{ runUpgradeCheck }, { readGlobals }] = await Promise.all([import('../admin/upgrade.ts'), import('./globals.ts')]);
    await runUpgradeCheck(host, readGlobals(check, host), flags.rollback === true);
  });
}

function addCheck(program: Command, host: Host): void {
  const check = program.command('check').description('run performance and memory checks against a cluster');
  const perf = check.command('perf').description('send puts at a fixed rate, and check throughput and latency');
  perf
    .option('--load <size>', 'workload size: s, m, l or xl for 150, 1000, 8000 or 15000 puts per second (default: s)')
    .option('--prefix <text>', 'prefix of the test keys, which are deleted afterwards (default: /etcdctl-check-perf/)')
    .option('--duration <time>', 'duration of the check (default: 60s)')
    .option('--auto-compact', 'compact the history after the check')
    .option('--auto-defrag', 'defragment after the check');
  perf.action(async (flags: CheckFlags) => {
    const [{ runCheckPerf }, { readGlobals }] = await Promise.all([import('../check/check.ts'), import('./globals.ts')]);
    await runCheckPerf(host, readGlobals(perf, host), flags);
  });
  const scale = check
    .command('datascale')
    .description('write many key-value pairs, and report how much memory the first endpoint uses for them');
  scale
    .option('--load <size>', 'workload size: s, m, l or xl for 10,000, 100,000, 1,000,000 or 3,000,000 pairs of 1 KiB (default: s)')
    .option('--prefix <text>', 'prefix of the test keys, which are deleted afterwards (default: /etcdctl-check-datascale/)')
    .option('--auto-compact', 'compact the history after the check')
    .option('--auto-defrag', 'defragment after the check');
  scale.action(async (flags: CheckFlags) => {
    const [{ runCheckDatascale }, { readGlobals }] = await Promise.all([import('../check/datascale.ts'), import('./globals.ts')]);
    await runCheckDatascale(host, readGlobals(scale, host), flags);
  });
}

/**
 * Adds the connection flags for the remote cluster: the destination of `make-mirror`, or the source of `mirror --from`.
 */
function addRemoteClusterOptions(command: Command, side: 'dest' | 'from'): void {
  for (const [flag, description] of [
    ['cacert <file>', 'PEM file of CA certificates for verifying the remote cluster'],
    ['cert <file>', 'PEM file of the TLS client certificate for the remote cluster'],
    ['key <file>', `PEM file of the private key for --${side}-cert`],
    ['user <name>', 'user for the remote cluster, as NAME or NAME:PASSWORD'],
    ['password <text>', `password for --${side}-user (prompted for if omitted)`],
    [
      'insecure-transport [bool]',
      `if false, connect to the remote cluster with TLS (default: true, unless --${side}-cacert or --${side}-cert is set)`,
    ],
  ]) {
    command.option(`--${side}-${flag}`, description);
  }
}

function addMirrorFrom(program: Command, host: Host): void {
  const mirror = program
    .command('mirror')
    .description('migrate from another cluster: copy its keys and follow its changes until cutover')
    .option('--from <endpoints>', 'endpoints of the remote source cluster, etcd or DistroKV')
    .option('--switch', 'cut over once all writers have stopped: copy the remaining changes and the leases, then exit');
  addRemoteClusterOptions(mirror, 'from');
  mirror.action(async (flags: MirrorFromFlags) => {
    const [{ runMirrorFrom }, { readGlobals }] = await Promise.all([import('../mirror/mirror-from.ts'), import('./globals.ts')]);
    await runMirrorFrom(host, readGlobals(mirror, host), flags);
  });
}

function addMakeMirror(program: Command, host: Host): void {
  const mirror = program.command('make-mirror').description('copy keys to another cluster, and replicate every change until interrupted');
  mirror
    .argument('<destination>', 'comma-separated endpoints of the remote destination cluster')
    .option('--prefix <text>', 'mirror only the keys with this prefix (default: all keys)')
    .option('--dest-prefix <text>', 'replace --prefix with this prefix at the destination (default: keep it)')
    .option('--no-dest-prefix', 'strip --prefix from the keys at the destination')
    .option('--rev <n>', 'skip the initial copy, and replicate changes from this revision on (default: 0, copy all keys)')
    .option('--max-txn-ops <n>', 'maximum number of operations per transaction (default: 128)')
    .option(...INVALIDATE_INDEXES);
  addRemoteClusterOptions(mirror, 'dest');
  mirror.addHelpText(
    'after',
    `
Mirroring resumes automatically after an outage of either cluster. Leases, users and roles are not copied.

Example:
  distrokv make-mirror --endpoints old:2379 new:2379
`,
  );
  mirror.action(async (destination: string, flags: MirrorFlags) => {
    const [{ runMirror }, { readGlobals }] = await Promise.all([import('../mirror/mirror.ts'), import('./globals.ts')]);
    await runMirror(host, readGlobals(mirror, host), destination, flags);
  });
}
