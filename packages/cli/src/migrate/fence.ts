// Implements `migrate --fence` and `--unfence`. The fence is a CORRUPT alarm that makes etcd refuse all writes. Each new member runs
// its own `migrate`, called a copy here, which follows etcd until it sees the fence, and then cuts over.
import { messageOf } from '@distrokv/base';
import { CommandError } from '../errors.ts';
import type { Host } from '../host.ts';
import { type EtcdConnection, FENCE, isBefore } from './etcd-connection.ts';
import { FenceError } from './etcd-members.ts';

/** Prints `fields` with `-w json`, and otherwise `text`. */
export type Print = (fields: object, text: string) => void;

const CONCURRENT_LEASES = 128;
const NAMED_LEASES = 10;

/** Succeeds only once every member has rejected a write. */
export async function raiseFence(host: Host, etcd: EtcdConnection, print: Print): Promise<void> {
  // No copy cuts over while a member is out of reach, so the fence would stop all writes in vain.
  const members = await etcd.reachMembers();
  try {
    await raiseAndTest(etcd).catch(async (error: unknown) => {
      if (!(error instanceof FenceError && error.code === 'accepts-writes')) throw error;
      host.stderr.write('Warning: an earlier fence had stopped working: a copy that has cut over may lack writes, so run it again.\n');
      // etcd 3.5 ignores an alarm that it already lists.
      await etcd.client.disarm(FENCE);
      await raiseAndTest(etcd);
    });
  } catch (cause) {
    const problem = `the fence could not be confirmed (${messageOf(cause)})`;
    throw new CommandError('failed', `${problem}; etcd may be rejecting writes: run this again, or pass --unfence`, { cause });
  }
  const liftedBy = ['--unfence', '"etcdctl alarm disarm"'];
  if (members.some(({ status }) => isBefore(status.version, '3.6'))) liftedBy.push('a NOSPACE alarm that is raised or disarmed');
  print(
    { isFenced: true, members: members.length, liftedBy },
    `etcd is fenced: each of its members has rejected a write, and each running "distrokv migrate" now cuts over
stop etcd as soon as the new cluster runs, because any of these lifts the fence: ${liftedBy.join(', ')}`,
  );
}

async function raiseAndTest(etcd: EtcdConnection): Promise<void> {
  await etcd.raiseAlarm(FENCE);
  await etcd.testFence();
}

/** Warns of the leases that have run out under the fence, which etcd revokes as soon as it is lifted. */
export async function liftFence(host: Host, etcd: EtcdConnection, print: Print): Promise<void> {
  let expired: bigint[];
  try {
    expired = await expiredLeases(etcd);
  } finally {
    // Clients are waiting, so a failure to read the leases must not keep the fence up.
    await etcd.client.disarm(FENCE);
  }
  const ids = expired.map((id) => BigInt.asUintN(64, id).toString(16));
  const named = ids.slice(0, NAMED_LEASES).join(', ') + (ids.length > NAMED_LEASES ? ', …' : '');
  if (ids.length > 0)
    host.stderr.write(
      `Warning: etcd now ends ${ids.length} leases that were not renewed on it in time, with their keys and locks (${named}): restart their holders.\n`,
    );
  print({ isFenced: false, expiredLeases: ids }, 'etcd is not fenced; run "distrokv migrate" again before you start a server on a copy');
}

async function expiredLeases(etcd: EtcdConnection): Promise<bigint[]> {
  const ids = (await etcd.status()).isFenced ? await etcd.leaseIds() : [];
  const expired: bigint[] = [];
  for (let at = 0; at < ids.length; at += CONCURRENT_LEASES) {
    const leases = await Promise.all(ids.slice(at, at + CONCURRENT_LEASES).map((id) => etcd.client.leaseTimeToLive(id)));
    for (const { id, ttl } of leases) if (ttl <= 0) expired.push(id);
  }
  return expired;
}
