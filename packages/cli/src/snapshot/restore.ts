// Implements `snapshot restore`: parses etcdutl's flags for the new member, restores the file, and prints the next
// steps.
import { resolve } from 'node:path';
import { type RestoreOptions, parseEndpointUrls, restoreEtcdSnapshot, serverDefaults } from '@distrokv/server';
import { commandEnv } from '../command-env.ts';
import { integerFlag } from '../kv/kv.ts';
import { usage } from '../errors.ts';
import type { Host } from '../host.ts';
import { withProgress } from './progress.ts';
import { initialClusterFor } from '../member-name.ts';

export interface RestoreFlags {
  readonly dataDir?: string;
  readonly walDir?: string;
  readonly name?: string;
  readonly initialCluster?: string;
  readonly initialClusterToken?: string;
  readonly initialAdvertisePeerUrls?: string;
  readonly skipHashCheck?: true;
  readonly bumpRevision?: string;
  readonly markCompacted?: true;
}

/** The same default as that of `distrokv server`. */
const PEER_URL = 'http://127.0.0.1:2380';

export type NewMember = Pick<RestoreOptions, 'member' | 'bumpRevision' | 'marksCompacted'>;

/** Parses the flags that describe the restored member. Throws CommandError `usage` or ServerError `invalid-config`. */
export function newMember(flags: RestoreFlags): NewMember {
  const { name = serverDefaults.name, initialClusterToken = serverDefaults.initialClusterToken } = flags;
  const bumpRevision = flags.bumpRevision === undefined ? undefined : integerFlag(flags.bumpRevision, '--bump-revision');
  const marksCompacted = flags.markCompacted === true;
  if (bumpRevision === 0 && marksCompacted) throw usage('--mark-compacted cannot be combined with --bump-revision 0');
  const initialAdvertisePeerUrls = parseEndpointUrls(flags.initialAdvertisePeerUrls ?? PEER_URL, 'initial-advertise-peer-urls');
  const initialCluster = initialClusterFor(name, initialAdvertisePeerUrls, flags.initialCluster);
  const dataDirectory = resolve(flags.dataDir || `${name}.distrokv`);
  const walDirectory = flags.walDir ? resolve(flags.walDir) : undefined;
  const member = { name, dataDirectory, walDirectory, initialCluster, initialClusterToken, initialAdvertisePeerUrls };
  return { member, bumpRevision, marksCompacted };
}

/** Says how to use a restored directory without peers. One with the default name may be an embedded store, which has no member to start. */
export function soleMemberAdvice({ name }: NewMember['member']): string {
  return name === serverDefaults.name
    ? 'pass the directory to open(), or to "distrokv server" as --data-dir'
    : 'start this member with the same --name and --data-dir; it forms a single-member cluster';
}

export async function runRestore(host: Host, path: string, flags: RestoreFlags): Promise<void> {
  const target = newMember(flags);
  const { member } = target;
  const { name, dataDirectory, initialCluster } = member;
  const env = commandEnv(host);
  const { revision } = await withProgress(host, env.timers, `no data was left in ${dataDirectory}`, (onProgress) =>
    restoreEtcdSnapshot({ env, path, ...target, skipHashCheck: flags.skipHashCheck === true, onProgress }),
  );
  const others = initialCluster.filter((other) => other.name !== name).map((other) => other.name);
  const next =
    others.length === 0
      ? soleMemberAdvice(member)
      : `restore the same file for ${others.join(' and ')} before starting them; start this member with the same --name and --data-dir`;
  host.stdout.write(`restored revision ${revision} to ${dataDirectory}\n${next}\n`);
}
