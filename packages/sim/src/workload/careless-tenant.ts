// A tenant that stays within its permissions, but uses as much of each shared resource as it can get. What happens to
// its own calls does not matter here; in a plan, the API checkers verify those that succeed.
import type { Random } from '@distrokv/base';
import { keyspb, etcdserverpb as pb } from '@distrokv/proto';
import type { CallOutcome } from '../api/api-history.ts';
import type { Call } from '../api/calls.ts';
import { range } from '../random-choice.ts';
import type { Machine } from '../world/machine.ts';
import { ignoreStatus } from '../world/session.ts';
import type { World } from '../world/world.ts';
import { type Send, Tenant, TenantWatch } from './tenant.ts';

/** The ways in which the tenant overuses a shared resource. */
export const HABITS = ['flood', 'sorted-lists', 'mass-expiry', 'large-key', 'leases', 'watches', 'outdated-password'] as const;
export type Habit = (typeof HABITS)[number];

const KEY_TTL_MS = 1000;
const LEASE_TTL = 3;
/** Above the lease IDs of the applications. */
const FIRST_LEASE = 100_000_000;
const WATCH_MS = 1000;
const LOGIN_TIMEOUT_MS = 3000;

export interface CarelessOptions {
  readonly world: World;
  readonly random: Random;
  readonly send: Send;
  /** The number of calls, leases or watches in a burst. */
  readonly burst: number;
  /** The number of keys with a TTL in each write of a burst. */
  readonly expiringKeys: number;
  readonly largeValueBytes: number;
}

export class CarelessTenant extends Tenant {
  readonly #options: CarelessOptions;
  #count = 0;

  constructor(options: CarelessOptions) {
    super('careless', 'c/');
    this.#options = options;
  }

  /** Resolves when one burst has ended, with the number of its calls or watches that succeeded. */
  async runHabit(habit: Habit, machine: Machine): Promise<number> {
    const { world, send, burst } = this.#options;
    world.trace.note(this.name, `${habit} at ${machine.name}`);
    if (habit === 'watches') return this.#hoardWatches(machine);
    if (habit === 'outdated-password') return this.#retryOutdatedPassword(machine);
    const outcomes: CallOutcome[] = [];
    const call = async (i: number): Promise<unknown> => outcomes.push(await send(this.#callOf(habit, i), machine, this.session));
    if (habit === 'large-key') for (const i of range(burst)) await call(i);
    else await Promise.all(range(burst).map(call));
    if (habit === 'mass-expiry') await world.sleep(2 * KEY_TTL_MS);
    return outcomes.filter((outcome) => outcome.kind === 'answered' && outcome.reply.kind === 'response').length;
  }

  #callOf(habit: Exclude<Habit, 'watches' | 'outdated-password'>, i: number): Call {
    const { random, expiringKeys, largeValueBytes } = this.#options;
    const put = (key: Uint8Array, bytes: number): Call => ({
      kind: 'put',
      request: pb.PutRequest.create({ key, value: random.bytes(bytes) }),
    });
    switch (habit) {
      case 'flood':
        return i % 2 === 0 ? put(this.key(i), 16) : { kind: 'range', request: pb.RangeRequest.create({ key: this.key(i - 1) }) };
      case 'sorted-lists': {
        const order = { sortTarget: pb.SortTarget.VALUE, sortOrder: pb.SortOrder.DESCEND };
        return { kind: 'range', request: pb.RangeRequest.create({ ...this.range, ...order }) };
      }
      case 'mass-expiry': {
        const changes = range(expiringKeys).map((j) => keyspb.KeyChange.create({ key: this.key(`${i}/${j}`), ttlMs: KEY_TTL_MS }));
        return { kind: 'write', request: keyspb.WriteRequest.create({ changes }) };
      }
      case 'large-key':
        return put(this.key('large'), largeValueBytes);
      case 'leases':
        return { kind: 'lease-grant', request: { id: BigInt(FIRST_LEASE + this.#count++), ttl: LEASE_TTL } };
    }
  }

  async #hoardWatches(machine: Machine): Promise<number> {
    const { world, burst } = this.#options;
    const options = await this.session.streamOptions(machine).catch(ignoreStatus);
    if (options === undefined) return 0;
    const watch = new TenantWatch(world, machine, this, options, burst);
    await world.sleep(WATCH_MS);
    watch.close();
    return watch.created;
  }

  async #retryOutdatedPassword({ channel }: Machine): Promise<number> {
    const logIn = (): Promise<unknown> =>
      channel
        .unary(pb.Auth.methods.authenticate, { name: this.name, password: 'outdated' }, { timeoutMs: LOGIN_TIMEOUT_MS })
        .catch(ignoreStatus);
    return (await Promise.all(range(this.#options.burst).map(logIn))).filter(Boolean).length;
  }
}
