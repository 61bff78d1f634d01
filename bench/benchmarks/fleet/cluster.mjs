// The cluster that incidents strike: three members with mutual TLS.
import { allocateAddresses, createMutualTls, startCluster, startMember } from '../../lib/cluster.mjs';
import { temporaryDirectory } from '../../lib/processes.mjs';
import { canCutOff, groupOf } from './incidents.mjs';

/** @typedef {Awaited<ReturnType<typeof startRestartableCluster>>} Cluster */

/**
 * Returns a cluster with a method `restart`, which replaces a member that has exited.
 *
 * @param {string[]} command
 * @param {object} flags
 * @param {AsyncDisposableStack} cleanup
 */
export async function startRestartableCluster(command, flags, cleanup, directory = cleanup.use(temporaryDirectory()).path) {
  const peers = (await allocateAddresses(3)).map((address) => ({ ...address, ...(canCutOff && { gid: groupOf(address) }) }));
  const tls = createMutualTls(directory);
  const cluster = cleanup.use(await startCluster(command, { addresses: peers, directory, flags, tls }));
  function restart(member) {
    const i = cluster.members.indexOf(member);
    return (cluster.members[i] = cleanup.use(startMember(command, { directory, address: peers[i], peers, flags, tls })));
  }
  return { ...cluster, addresses: peers, restart };
}
