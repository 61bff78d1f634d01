// The configuration from which every simulated member starts.
import { type ServerConfig, parseEndpointUrls, parseInitialCluster, serverDefaults } from '@distrokv/server';

export const machineName = (index: number): string => `n${index + 1}`;
export const peerUrlOf = (name: string): string => `http://${name}:2380`;

/** The initial cluster consists of the first `size` machines, and of the member itself. */
export function memberConfig(index: number, size: number): ServerConfig {
  const name = machineName(index);
  const names = new Set([...Array.from({ length: size }, (_, i) => machineName(i)), name]);
  return hostConfig(name, peerUrlOf(name), [...names].map((each) => `${each}=${peerUrlOf(each)}`).join());
}

/** Configures a member on the host of the same name. `cluster` has the format of `--initial-cluster`. */
export function hostConfig(name: string, peerUrl: string = peerUrlOf(name), cluster: string = `${name}=${peerUrl}`): ServerConfig {
  const [client, peer] = [parseEndpointUrls(`http://${name}:2379`, 'client'), parseEndpointUrls(peerUrl, 'peer')];
  const { heartbeatMs, electionMs, maxRequestBytes, maxTxnOps, initialClusterToken } = serverDefaults;
  return {
    name,
    dataDirectory: '/data',
    listenClientUrls: client,
    advertiseClientUrls: client,
    listenPeerUrls: peer,
    initialAdvertisePeerUrls: peer,
    initialCluster: parseInitialCluster(cluster),
    initialClusterState: 'new',
    initialClusterToken,
    heartbeatMs,
    electionMs,
    maxRequestBytes,
    maxTxnOps,
    quotaBytes: Infinity,
    bcryptCost: 4,
  };
}
