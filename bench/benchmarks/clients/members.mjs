// The three members of a trial, one of which is the target of the failure.
import fs from 'node:fs';
import { join } from 'node:path';
import { etcdserverpb as pb } from '@distrokv/proto';
import { sleep, waitFor } from '../../lib/async.mjs';
import { allocateAddresses, startCluster, startMember } from '../../lib/cluster.mjs';
import { status } from '../../lib/rpc.mjs';
import { canCutOff, groupOf } from '../fleet/incidents.mjs';

/** Leaves the flags that `npm run cluster` passes. Only etcd has to be told which addresses to advertise. */
const COMMON_FLAGS = { 'initial-cluster-token': 'distrokv-local', 'quota-backend-bytes': undefined, 'log-level': undefined };
const FLAGS = {
  etcd: COMMON_FLAGS,
  distrokv: { ...COMMON_FLAGS, 'advertise-client-urls': undefined, 'initial-advertise-peer-urls': undefined },
};

/** @typedef {Awaited<ReturnType<typeof startMembers>>} Members */

/**
 * @param {{ server: 'distrokv' | 'etcd', command: string[], directory: string, role: string }} options `role` is the
 * target's.
 */
export async function startMembers({ server, command: serverCommand, directory, role }) {
  await using cleanup = new AsyncDisposableStack();
  const addresses = (await allocateAddresses(3)).map((address) => ({ ...address, gid: canCutOff ? groupOf(address) : undefined }));
  const flags = FLAGS[server];
  // As with `npm run cluster`, each member leads a session. Linux shares the CPU by session, so the clients cannot starve it.
  const command = ['setsid', ...serverCommand];
  const { members, findMember } = cleanup.use(await startCluster(command, { addresses, directory, flags }));
  const target = await findMember(role);
  const others = members.filter((member) => member !== target);
  const idOf = async (member) => (await statusOf(member)).header.memberId;
  const targetId = await idOf(target);
  const hasRole = async () => ((await statusOf(target)).leader === targetId) === (role === 'leader');

  const resources = cleanup.move();
  return {
    members,
    addresses,
    directory,
    target,
    targetId,
    others,
    hasRole,
    /** Starting the clients can keep the machine busy enough to change the leader. */
    async restoreRole() {
      if (await hasRole()) return;
      using channel = (await findMember('leader')).connect();
      const request = { targetId: role === 'leader' ? targetId : await idOf(others[0]) };
      await channel.unary(pb.Maintenance.methods.moveLeader, pb.MoveLeaderRequest.create(request), { timeoutMs: 10_000 });
      await waitFor(`the target to be a ${role}`, hasRole, { timeoutMs: 5000, intervalMs: 100 });
    },
    async restartTarget(signal, downMs) {
      await target.stop(signal);
      fs.renameSync(join(directory, `${target.name}.log`), join(directory, `${target.name}-before.log`));
      await sleep(downMs);
      const address = addresses[members.indexOf(target)];
      await resources.use(startMember(command, { directory, address, peers: addresses, flags })).ready();
    },
    [Symbol.asyncDispose]: () => resources.disposeAsync(),
  };
}

async function statusOf(member) {
  using channel = member.connect();
  return await status(channel);
}
