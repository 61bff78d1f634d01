// Root adds one short-lived user after another, lets it watch another tenant's keys, and then takes that permission away
// in one of the ways that the API offers. The watches are recorded for checkers/tenants.ts.
import type { Random } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import { pick } from '../random-choice.ts';
import type { Machine } from '../world/machine.ts';
import { ignoreStatus } from '../world/session.ts';
import type { World } from '../world/world.ts';
import { Tenant, TenantWatch } from './tenant.ts';

const WATCH_TIMEOUT_MS = 3000;
const { userChangePassword, userDelete, userRevokeRole, roleDelete, roleRevokePermission } = pb.Auth.methods;

type Revoke = (world: World, machine: Machine, guest: Tenant) => Promise<{ readonly header: pb.ResponseHeader | undefined }>;

const REVOCATIONS: Readonly<Record<string, Revoke>> = {
  'its user was deleted': ({ operator }, machine, { name }) => operator.unary(machine, userDelete, { name }),
  'its role was deleted': ({ operator }, machine, { name }) => operator.unary(machine, roleDelete, { role: name }),
  'its role was revoked': ({ operator }, machine, { name }) => operator.unary(machine, userRevokeRole, { name, role: name }),
  'its permission was revoked': ({ operator }, machine, { name, range }) =>
    operator.unary(machine, roleRevokePermission, { role: name, ...range }),
};

export interface RevokedWatch {
  readonly user: string;
  readonly how: string;
  /** The revision in the response to the revocation. Every later one was written after it. */
  readonly revision: number;
  readonly watch: Pick<TenantWatch, 'machine' | 'revision' | 'ending' | 'close'>;
}

/** A guest is such a short-lived user, and `host` is the tenant whose keys it watches. */
export class Guests {
  /** These watches stay open until `close`. */
  readonly revoked: RevokedWatch[] = [];
  readonly #world: World;
  readonly #random: Random;
  readonly #host: Tenant;
  #count = 0;

  constructor(world: World, random: Random, host: Tenant) {
    this.#world = world;
    this.#random = random;
    this.#host = host;
  }

  /** A guest is abandoned at its first failure, because the API model assumes that every committed change succeeds. */
  async next(machines: readonly Machine[]): Promise<void> {
    await this.#visit(new Tenant(`guest-${++this.#count}`, this.#host.prefix), machines).catch(ignoreStatus);
  }

  close(): void {
    for (const { watch } of this.revoked) watch.close();
  }

  async #visit(guest: Tenant, machines: readonly Machine[]): Promise<void> {
    const world = this.#world;
    const random = this.#random;
    // The guest watches on one member, and root makes its changes on another, or on the same.
    const watched = pick(random, machines);
    const administered = pick(random, machines);
    await guest.add(world, administered);
    if (random.chance(0.3))
      await world.operator.unary(administered, userChangePassword, pb.AuthUserChangePasswordRequest.create(guest.credentials));
    const watch = new TenantWatch(world, watched, guest, await guest.session.streamOptions(watched));
    let isKept = false;
    try {
      if (!(await watch.until(() => watch.isCreated, WATCH_TIMEOUT_MS))) return;
      await world.sleep(random.below(300));
      const [how, revoke] = pick(random, Object.entries(REVOCATIONS));
      const { header } = await revoke(world, administered, guest);
      world.trace.note(guest.name, `watches on ${watched.name}, and ${how} at revision ${header?.revision}`);
      this.revoked.push({ user: guest.name, how, revision: header?.revision ?? 0, watch });
      isKept = true;
    } finally {
      if (!isKept) watch.close();
    }
  }
}
