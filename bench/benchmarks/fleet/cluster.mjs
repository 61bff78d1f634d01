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
 * @param {{ directory?: string, firstCommand?: string[] }} options With `firstCommand`, a member's first restart upgrades it.
 */
export async function startRestartableCluster(command, flags, cleanup, options = {}) {
  const { directory = cleanup.use(temporaryDirectory()).path, firstCommand = command } = options;
  const peers = (await allocateAddresses(3)).map((address) => ({ ...address, ...(canCutOff && { gid: groupOf(address) }) }));
  const tls = createMutualTls(directory);
  const cluster = cleanup.use(await startCluster(firstCommand, { addresses: peers, directory, flags, tls }));
  /** @param {import('../../lib/cluster.mjs').Member} member */
  function restart(member) {
    const i = cluster.members.indexOf(member);
    return (cluster.members[i] = cleanup.use(startMember(command, { directory, address: peers[i], peers, flags, tls })));
  }
  return { ...cluster, addresses: peers, restart };
}
