// The access control scenario. With authentication enabled, no unauthorized request may succeed at any point in a
// member's lifecycle.
//
// An authorized client must get either the cluster's data or a retryable status. It must never see an empty store,
// UNIMPLEMENTED, or the rejection of a token that was just issued.
import { fromUtf8, utf8 } from '@distrokv/base';
import { GrpcError } from '@distrokv/grpc';
import { authpb, etcdserverpb as pb } from '@distrokv/proto';
import type { StorageSizes } from '@distrokv/server';
import { pick, shuffled } from '../random-choice.ts';
import { Violation } from '../violation.ts';
import { untilHealthy, untilLeader } from '../world/health.ts';
import { Session } from '../world/session.ts';
import type { World } from '../world/world.ts';
import { LIFECYCLE_EVENTS } from './lifecycle-events.ts';
import type { Machine } from '../world/machine.ts';
import { withPeerSecret } from '../world/members-file.ts';
import { SECRET, SECRET_KEY, SECRET_LEASE, expectDenied } from '../workload/access-probes.ts';

const PASSWORD = 'correct horse';
const VALUE = 'for root only';
const TIMEOUT_MS = 8000;
const PROBE_PERIOD_MS = 25;
const READ_PERIOD_MS = 100;
const RETRYABLE: readonly string[] = ['unavailable', 'deadline-exceeded'];

export async function accessScenario(cluster: World): Promise<void> {
  const { random } = cluster;
  // With a long log, a new member replays entries from before authentication was enabled. With a short log, it receives
  // a snapshot.
  const sizes: StorageSizes = {
    memtableBytes: pick(random, [4 << 10, 1 << 20]),
    segmentBytes: 4 << 10,
    recentBytes: 16 << 10,
    keptEntries: pick(random, [5, 5000]),
  };
  for (let index = 0; index < 3; index++) withPeerSecret(cluster.addMachine(3, sizes)).start();
  await untilHealthy(cluster);
  await enableAuthentication(cluster);
  // A member cannot enforce authentication until it has applied the entry that enables it.
  await untilHealthy(cluster);
  cluster.yields.start();
  const clients = new Clients(cluster);
  clients.start();
  for (const [name, runEvent] of shuffled(random, Object.entries(LIFECYCLE_EVENTS)).slice(0, 2)) {
    cluster.trace.note('fault', name);
    await runEvent({ cluster, sizes, focusOn: (machine) => (clients.focus = machine) });
    await untilHealthy(cluster);
  }
}

/**
 * Also creates a guest user whose permission for the secret is granted and then revoked, so that an earlier part of the
 * log still allows access.
 */
async function enableAuthentication(cluster: World): Promise<void> {
  const leader = await untilLeader(cluster);
  const { channel } = leader;
  const auth = pb.Auth.methods;
  const range = { key: utf8(SECRET), rangeEnd: utf8(`${SECRET}~`) };
  await channel.unary(pb.Lease.methods.leaseGrant, { id: SECRET_LEASE, ttl: 3600 });
  await channel.unary(pb.KV.methods.put, pb.PutRequest.create({ key: SECRET_KEY, value: utf8(VALUE), lease: SECRET_LEASE }));
  for (const name of ['root', 'guest']) {
    await channel.unary(auth.userAdd, pb.AuthUserAddRequest.create({ name, password: PASSWORD }));
    await channel.unary(auth.roleAdd, { name });
    await channel.unary(auth.userGrantRole, { user: name, role: name });
  }
  await channel.unary(auth.roleGrantPermission, { name: 'guest', perm: { ...range, permType: authpb.PermissionType.READWRITE } });
  await channel.unary(auth.authEnable, {});
  cluster.operator.credentials = { name: 'root', password: PASSWORD };
  await cluster.operator.unary(leader, auth.roleRevokePermission, { role: 'guest', ...range }, TIMEOUT_MS);
}

class Clients {
  /** The member that the current lifecycle event affects. Most requests go to it. */
  focus: Machine | undefined;
  readonly #cluster: World;
  readonly #guest = new Session();

  constructor(cluster: World) {
    this.#cluster = cluster;
    this.#guest.credentials = { name: 'guest', password: PASSWORD };
  }

  start(): void {
    const cluster = this.#cluster;
    const every = (periodMs: number, call: () => Promise<void>): unknown => cluster.time.timers.every(periodMs, () => cluster.spawn(call));
    every(PROBE_PERIOD_MS, () => expectDenied(cluster, this.#target(), this.#guest));
    every(READ_PERIOD_MS, () => this.#read(this.#target()));
  }

  #target(): Machine {
    const { random, machines } = this.#cluster;
    return this.focus && random.chance(0.8) ? this.focus : pick(random, machines);
  }

  async #read(machine: Machine): Promise<void> {
    const request = pb.RangeRequest.create({ key: SECRET_KEY, serializable: true });
    try {
      const { kvs } = await this.#cluster.operator.unary(machine, pb.KV.methods.range, request, TIMEOUT_MS);
      if (kvs.map(({ value }) => fromUtf8(value)).join() !== VALUE)
        throw new Violation('readiness', `${machine.name} served a read from a store that lacks the cluster's data`);
    } catch (error) {
      if (!(error instanceof GrpcError)) throw error;
      // A rejoining member is a learner until it has caught up. etcd's client retries this error on another member.
      if (RETRYABLE.includes(error.code) || error.message.includes('not supported for learner')) return;
      throw new Violation(
        'readiness',
        `a read by root on ${machine.name} failed with ${error.code}, which clients do not retry: ${error.message}`,
      );
    }
  }
}
