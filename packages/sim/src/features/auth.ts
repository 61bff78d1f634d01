// Authentication. The workload runs as a user who may access all keys, and the operator as root. During the faults,
// no call without a valid token may succeed.
import { authpb, etcdserverpb as pb } from '@distrokv/proto';
import { pick } from '../random-choice.ts';
import { expectDenied } from '../workload/access-probes.ts';
import { untilHealthy, untilLeader } from '../world/health.ts';
import { withPeerSecret } from '../world/members-file.ts';
import type { World } from '../world/world.ts';
import type { Feature } from './feature.ts';

/** The user of the workload. */
export const USER = 'app';
const PASSWORD = 'correct horse';
const PROBE_PERIOD_MS = 200;

export const auth: Feature = ({ world, plan, random }) => {
  // The direct transport treats every peer as proven, and automatic membership brings its own secret.
  if (plan.features.includes('grpc') && !plan.features.includes('auto-membership')) world.machines.forEach(withPeerSecret);
  return {
    setUp: () => enableAuthentication(world),

    async run() {
      for (; !world.isHealing; await world.sleep(PROBE_PERIOD_MS)) world.spawn(() => expectDenied(world, pick(random, world.machines)));
    },
  };
};

/** Adds root and `USER`, and gives their credentials to the world's sessions. */
export async function enableAuthentication(world: World): Promise<void> {
  const { channel } = await untilLeader(world);
  const { userAdd, roleAdd, userGrantRole, roleGrantPermission, authEnable } = pb.Auth.methods;
  for (const name of ['root', USER]) {
    await channel.unary(userAdd, pb.AuthUserAddRequest.create({ name, password: PASSWORD }));
    await channel.unary(roleAdd, { name });
    await channel.unary(userGrantRole, { user: name, role: name });
  }
  const perm = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0), permType: authpb.PermissionType.READWRITE };
  await channel.unary(roleGrantPermission, { name: USER, perm });
  await channel.unary(authEnable, {});
  world.operator.credentials = { name: 'root', password: PASSWORD };
  world.user.credentials = { name: USER, password: PASSWORD };
  // A member cannot enforce authentication until it has applied the entry that enables it.
  await untilHealthy(world);
}
