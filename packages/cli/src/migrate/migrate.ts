// Implements `migrate`, which turns a running etcd into the data directory of a DistroKV member.
import { Throttle, hasUrlCredentials } from '@distrokv/base';
import { type MigrateOptions, type Migrated, MigrationError, type MigrationStatus, migrateFromEtcd } from '@distrokv/server';
import { commandEnv } from '../command-env.ts';
import { warningLogger } from '../backup/source.ts';
import { type Globals, readConnection } from '../client/globals.ts';
import { stopSignal } from '../client/stop-signal.ts';
import { CommandError, usage } from '../errors.ts';
import type { Host } from '../host.ts';
import { type RestoreFlags, newMember } from '../snapshot/restore.ts';
import { dryRun } from './dry-run.ts';
import { EtcdConnection } from './etcd-connection.ts';
import { type Print, liftFence, raiseFence } from './fence.ts';

export interface MigrateFlags extends RestoreFlags {
  readonly from?: string;
  readonly dryRun?: true;
  readonly fence?: true;
  readonly unfence?: true;
  readonly cutover?: true;
}

const REPORT_INTERVAL_MS = 5000;

export async function runMigrate(host: Host, globals: Globals, flags: MigrateFlags): Promise<void> {
  const endpoints = parseSource(flags);
  const { member } = newMember(flags);
  const options = await readConnection({ ...globals, endpoints });
  const signal = stopSignal(host);
  const isJson = globals.format === 'json';
  const print: Print = (fields, text) => host.stdout.write(`${isJson ? JSON.stringify(fields) : text}\n`);
  await using source = new EtcdConnection(options, signal);
  await source.identify();
  if (flags.dryRun) return await dryRun(host, source, member.dataDirectory, { isJson, signal });
  if (flags.fence) return await raiseFence(host, source, print);
  if (flags.unfence) return await liftFence(host, source, print);
  const migrated = await follow(host, { source, member, signal, cutsOverNow: flags.cutover === true }, print);
  print({ phase: 'complete', ...migrated, dataDir: member.dataDirectory }, describeResult(migrated, member));
}

function parseSource({ from = '', dryRun: isDryRun, fence, unfence, cutover, dataDir, name }: MigrateFlags): string[] {
  const endpoints = from.split(',').filter((endpoint) => endpoint.trim() !== '');
  if (endpoints.length === 0) throw usage("--from is required: specify etcd's endpoints as --from HOST:2379");
  if (hasUrlCredentials(from)) throw usage('--from: an endpoint must not contain a user name or password: pass them with --user');
  if ([isDryRun, fence, unfence, cutover].filter(Boolean).length > 1)
    throw usage('--dry-run, --fence, --unfence and --cutover are mutually exclusive');
  if (fence && (dataDir ?? name) !== undefined)
    throw usage('--fence stops all writes and copies nothing: run it without --name and --data-dir, once every copy is ready');
  return endpoints;
}

/** Runs the migration until its cutover, and prints its progress. */
async function follow(
  host: Host,
  options: Pick<MigrateOptions, 'source' | 'member' | 'signal' | 'cutsOverNow'>,
  print: Print,
): Promise<Migrated> {
  const env = commandEnv(host);
  const reports = new Throttle(REPORT_INTERVAL_MS);
  const report = (phase: string, fields: object, text: string, isFailing = false): void => {
    // A change of the phase, or between failing and working, is printed at once. Repeats of the same state are throttled.
    const state = `${phase} ${isFailing}`;
    reports.keepOnly([state]);
    if (reports.admit(host.nowMs(), state)) print({ phase, ...fields }, `${phase}: ${text}`);
  };
  const onStatus = ({ phase, revision, sourceRevision, timeMs, error }: MigrationStatus): void => {
    const lagRevisions = Math.max(0, sourceRevision - revision);
    const lagSeconds = timeMs === 0 ? null : Math.round(Math.max(0, env.clock.wallMs() - timeMs) / 100) / 10;
    const lag = `${lagRevisions} revisions${lagSeconds === null ? '' : ` and ${lagSeconds} s`} behind`;
    report(
      phase,
      { revision, lagRevisions, lagSeconds, error },
      `revision ${revision}, ${lag}${error ? `: ${error}` : ''}`,
      error !== undefined,
    );
  };
  const onProgress = (fraction: number): void => report('loading', { fraction }, `${Math.floor(100 * fraction)}% of the snapshot`);
  try {
    return await migrateFromEtcd({ ...options, env, onStatus, onProgress, logger: warningLogger(host) });
  } catch (error) {
    if (!(error instanceof MigrationError)) throw error;
    const state = "etcd's data is unchanged; if it is fenced and no client uses the new cluster, --unfence lets it accept writes again";
    throw new CommandError('failed', `${error.message}. ${state}`, { cause: error });
  }
}

function describeResult(
  { revision, leases, users, isFenced, checksum }: Migrated,
  { dataDirectory, initialCluster }: MigrateOptions['member'],
): string {
  const others =
    isFenced || initialCluster.length === 1 ? '' : ', start the others on empty data directories with --initial-cluster-state existing';
  const contents = checksum === undefined ? '' : `; every copy must report checksum ${checksum}`;
  return `cutover complete: ${dataDirectory} equals etcd at revision ${revision}, with ${leases} leases and ${users} users${contents}
start this member with the same --name and --data-dir${others}, and move all clients off etcd`;
}
