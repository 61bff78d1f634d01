// Waits for a cluster as an operator would, through the Status call.
import { etcdserverpb as pb } from '@distrokv/proto';
import type { ServerConfig, StorageSizes } from '@distrokv/server';
import type { Machine } from './machine.ts';
import { ignoreStatus } from './session.ts';
import type { World } from './world.ts';

const STATUS_TIMEOUT_MS = 1000;
/** How long a fault-free cluster may take to elect a leader and bring every member up to date. */
const RECOVERY_MS = 30_000;

/** Starts a new cluster and resolves when all its members are serving. */
export async function startCluster(
  world: World,
  size: number,
  sizes: StorageSizes,
  settingsOf: (index: number) => Partial<ServerConfig> = () => ({}),
): Promise<void> {
  for (let index = 0; index < size; index++) world.addMachine(size, sizes, settingsOf(index)).start();
  await untilHealthy(world);
}

/** Waits until a member reports that it is the leader, and returns that member. */
export function untilLeader(world: World): Promise<Machine> {
  const find = async (): Promise<Machine | undefined> => world.machines[(await statusesOf(world, world.machines)).findIndex(isLeader)];
  return world.until(RECOVERY_MS, find, 'no leader was elected');
}

/** Waits until every member has a leader and has applied what was committed when the wait began. */
export async function untilHealthy(world: World): Promise<void> {
  let index: number | undefined;
  const isHealthy = async (): Promise<boolean> => {
    const statuses = await statusesOf(
      world,
      world.machines.filter(({ isSpare }) => !isSpare),
    );
    index ??= statuses.find(isLeader)?.raftIndex;
    return statuses.every((status) => status && status.leader !== 0n && status.raftAppliedIndex >= (index ?? Infinity));
  };
  await world.until(RECOVERY_MS, isHealthy, 'some members did not catch up');
}

const isLeader = (status: pb.StatusResponse | undefined): boolean => status !== undefined && status.leader === status.header?.memberId;

export function statusesOf({ operator }: World, machines: readonly Machine[]): Promise<(pb.StatusResponse | undefined)[]> {
  return Promise.all(
    machines.map((machine) => operator.unary(machine, pb.Maintenance.methods.status, {}, STATUS_TIMEOUT_MS).catch(ignoreStatus)),
  );
}
