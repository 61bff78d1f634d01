// Cluster discovery: how a new member finds its peers without `--initial-cluster`. It either looks up DNS SRV records
// or registers with a discovery service, which is a cluster that is already running. Both methods use the same records
// and keys as etcd. Discovery runs only at a member's first start.
import { hexId, messageOf } from '@distrokv/base';
import type { Env, Logger } from '@distrokv/env';
import { type EndpointUrl, bootstrapOf, hasStartedBefore, parseInitialCluster, type ServerConfig } from '@distrokv/server';
import { parseLogin, readConnection } from '../client/globals.ts';
import { CommandError } from '../errors.ts';
import type { Host } from '../host.ts';
import { findServices } from '../dns-srv.ts';
import type { Discovery } from './discovery-settings.ts';
import { registerMember } from './discovery-registry.ts';

/** Returns `config` with the discovered members in `initialCluster`. Throws CommandError `failed`. */
export async function discover(
  host: Host,
  { env, logger }: { readonly env: Env; readonly logger: Logger },
  config: ServerConfig,
  discovery: Discovery,
): Promise<ServerConfig> {
  if (await hasStartedBefore(env.fs, config.dataDirectory, config.configuredPaths)) return config;
  if (discovery.kind === 'srv')
    return discoverBySrv(env, config, await findServices(host, 'etcd-server', discovery.domain, discovery.suffix));
  const { token, registry } = discovery;
  const { memberId } = bootstrapOf({ ...config, initialClusterToken: token }).identity;
  const member = config.initialAdvertisePeerUrls.map(({ text }) => `${config.name}=${text}`).join();
  const login = parseLogin(host, registry.user, registry.password);
  const connection = await readConnection({ ...registry, login, format: undefined, hex: false, env: host.env });
  const found = await registerMember(connection, { token, id: hexId(memberId), member }, logger);
  logger.info('discovered the members of the new cluster', { members: found });
  return { ...config, initialCluster: parseInitialCluster(found), initialClusterToken: token };
}

/** SRV records do not contain member names. The peers' names are not needed, so they are numbered. */
async function discoverBySrv(env: Env, config: ServerConfig, urls: readonly string[]): Promise<ServerConfig> {
  const members = parseInitialCluster(urls.map((url, i) => `${i}=${url}`).join());
  const selfIndex = await findOwnRecord(
    env,
    config.initialAdvertisePeerUrls,
    members.flatMap(({ peerUrls }) => peerUrls),
  );
  const { peerUrls } = members[selfIndex] as (typeof members)[number];
  const initialCluster = members.map((member, i) => (i === selfIndex ? { name: config.name, peerUrls } : member));
  // Advertise the URL as the record spells it, because all members identify each other by URL.
  return { ...config, initialCluster, initialAdvertisePeerUrls: peerUrls };
}

/** Returns as soon as a record matches, so that the dead name of a peer does not stop this member. */
async function findOwnRecord(env: Env, own: readonly EndpointUrl[], records: readonly EndpointUrl[]): Promise<number> {
  const verbatim = records.findIndex((record) => own.some(({ text }) => text === record.text));
  if (verbatim >= 0) return verbatim;
  const local = (await Promise.all(own.map((url) => resolveAddresses(env, url)))).flat();
  const found = Promise.withResolvers<number>();
  const checks = records.map(async (record, i) => {
    if ((await resolveAddresses(env, record)).some((address) => local.includes(address))) found.resolve(i);
  });
  void Promise.allSettled(checks).then((results) => {
    const [advertised, listed] = [own, records].map((urls) => urls.map(({ text }) => text).join(', '));
    const mismatch = `discovery-srv: this member advertises ${advertised}, which matches none of the SRV records (${listed})`;
    found.reject(results.find((result) => result.status === 'rejected')?.reason ?? new CommandError('failed', mismatch));
  });
  return found.promise;
}

/** Resolves a URL to its addresses, so that a host name and its IP address compare equal. */
async function resolveAddresses({ net }: Env, { host, port, isSecure }: EndpointUrl): Promise<string[]> {
  try {
    const addresses = (await net.resolve?.(host)) ?? [host];
    return addresses.map((address) => `${isSecure} ${address} ${port}`);
  } catch (error) {
    throw new CommandError('failed', `discovery-srv: cannot resolve ${host}: ${messageOf(error)}; check the name and the name servers`, {
      cause: error,
    });
  }
}
