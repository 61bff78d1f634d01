// Implements `--discovery-srv` for the client commands: finds endpoints in DNS SRV records, as etcdctl does. Discovered
// endpoints take precedence over `--endpoints`.
import type { Command } from 'commander';
import { reportHangs } from '../command-env.ts';
import type { Host } from '../host.ts';
import { findServices } from '../dns-srv.ts';
import { parseBoolean } from '../boolean.ts';

/** Commands that skip discovery, because they do not use `--endpoints` or are servers themselves. */
const LOCAL_COMMANDS: ReadonlySet<string> = new Set(['client', 'cluster', 'completion', 'lsm', 'repair', 'restore', 'server', 'version']);

interface DiscoveryFlags {
  readonly discoverySrv?: string;
  readonly discoverySrvName?: string;
  readonly insecureDiscovery?: string;
}

/**
 * If a discovery domain is set, replaces the program's `--endpoints` with the discovered ones. Throws CommandError
 * `failed`.
 */
export async function discoverEndpoints(host: Host, program: Command, command: Command): Promise<void> {
  if (LOCAL_COMMANDS.has(command.name()) || LOCAL_COMMANDS.has(command.parent?.name() ?? '')) return;
  const flags: DiscoveryFlags = command.optsWithGlobals();
  // Only the ETCDCTL_ variables apply here, because DISTROKV_DISCOVERY_SRV configures servers.
  const flagOrEnv = (flag: string | undefined, name: string): string | undefined => flag ?? (host.env[`ETCDCTL_${name}`] || undefined);
  const domain = flagOrEnv(flags.discoverySrv, 'DISCOVERY_SRV');
  if (domain === undefined) return;
  reportHangs(host);
  const found = await findServices(host, 'etcd-client', domain, flagOrEnv(flags.discoverySrvName, 'DISCOVERY_SRV_NAME'));
  const isSecureOnly = parseBoolean(flagOrEnv(flags.insecureDiscovery, 'INSECURE_DISCOVERY') ?? 'true') === false;
  const endpoints = found.filter((url) => !isSecureOnly || url.startsWith('https:'));
  if (endpoints.length > 0) program.setOptionValue('endpoints', endpoints.join());
}
