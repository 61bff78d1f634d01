// A client for interactive simulations that demonstrates lease expiry. It puts a key with a lease, never renews the
// lease, and polls until the key is gone.
import { utf8 } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import type { Machine } from '../world/machine.ts';
import type { World } from '../world/world.ts';
import { callMember } from './call-member.ts';
import type { Client } from './client.ts';
import type { Operation } from './operations.ts';

const KEY = 'guest';
const POLL_MS = 100;
const TIMEOUT_MS = 1000;
const READ_KEY: Operation = { kind: 'step', step: { kind: 'range', key: KEY, end: undefined, limit: 0 }, serializable: false };

export interface LeaseExpiryOptions {
  /** How long the client waits before it puts the key. */
  readonly comesMs: number;
  readonly ttlSeconds: number;
}

export class LeaseExpiryClient {
  readonly #world: World;
  readonly #client: Client;
  #machineIndex = 0;

  /** `client` performs the reads that poll for the key. */
  constructor(world: World, client: Client) {
    this.#world = world;
    this.#client = client;
  }

  async run({ comesMs, ttlSeconds }: LeaseExpiryOptions): Promise<void> {
    const { time, trace } = this.#world;
    await time.timers.sleep(comesMs);
    while (!(await this.#put(ttlSeconds))) await this.#switchMember();
    trace.note(KEY, `put a key with a lease of ${ttlSeconds} s`);
    while (await this.#keyExists()) await time.timers.sleep(POLL_MS);
    trace.note(KEY, 'the leased key has expired');
  }

  async #put(ttlSeconds: number): Promise<boolean> {
    const { channel } = this.#machine;
    const put = await callMember(this.#world.user, this.#machine, TIMEOUT_MS, async (options) => {
      const { id: lease } = await channel.unary(pb.Lease.methods.leaseGrant, { id: 0n, ttl: ttlSeconds }, options);
      return channel.unary(pb.KV.methods.put, pb.PutRequest.create({ key: utf8(KEY), value: utf8('here'), lease }), options);
    });
    return put.kind === 'answered';
  }

  /** Retries on successive members until one responds. */
  async #keyExists(): Promise<boolean> {
    for (;;) {
      const { outcome } = await this.#client.send(READ_KEY, this.#machine, TIMEOUT_MS, { stays: true });
      const step = outcome?.kind === 'answered' ? outcome.answer.steps[0] : undefined;
      if (step?.kind === 'range') return step.keys.length > 0;
      await this.#switchMember();
    }
  }

  async #switchMember(): Promise<void> {
    this.#machineIndex++;
    await this.#world.time.timers.sleep(POLL_MS);
  }

  get #machine(): Machine {
    return this.#world.machines[this.#machineIndex % this.#world.machines.length] as Machine;
  }
}
