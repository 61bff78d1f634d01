// The workload of the backup scenarios. It records, in true time, when each write started and when it was acknowledged.
import { fromUtf8, utf8 } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import { pick, range } from '../random-choice.ts';
import { ignoreStatus } from '../world/session.ts';
import type { World } from '../world/world.ts';
import type { Machine } from '../world/machine.ts';

const TIMEOUT_MS = 2000;
const LONG_VALUE_BYTES = 1500;
const EVERYTHING = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };

export interface AcknowledgedWrite {
  readonly startMs: number;
  readonly endMs: number;
  readonly revision: number;
  /** Set if the write added a role, which does not create a revision. */
  readonly role: string | undefined;
}

export class BackupWriter {
  readonly acknowledged: AcknowledgedWrite[] = [];
  readonly #cluster: World;
  readonly #name: string;
  #count = 0;

  /** `name` is part of every value, so that two clusters never hold the same data. */
  constructor(cluster: World, name: string) {
    this.#cluster = cluster;
    this.#name = name;
  }

  /** Writes for about `ms`, with random idle periods. */
  async writeFor(ms: number): Promise<void> {
    const { random, time, machines } = this.#cluster;
    for (const endMs = time.monotonicMs() + ms; time.monotonicMs() < endMs;) {
      const machine = pick(random, machines);
      // Concurrent writes share a log entry.
      await Promise.all(range(pick(random, [1, 1, 4])).map(() => this.#write(machine).catch(ignoreStatus)));
      await this.#cluster.sleep(random.float() * pick(random, [300, 300, 1500, 8000]));
    }
  }

  /** Adds a role, deletes a key or puts one. A delete that finds no key has changed nothing, and is not recorded. */
  async #write({ channel }: Machine): Promise<void> {
    const { random, time } = this.#cluster;
    const startMs = time.wallMs();
    const id = `${this.#name}-${++this.#count}`;
    const roll = random.float();
    const key = utf8(`k${random.below(8)}`);
    // Long values make the store large enough for value files, which a base backup must then include.
    const value = utf8(this.#count % 3 === 0 ? id.padEnd(LONG_VALUE_BYTES, '.') : id);
    const options = { timeoutMs: TIMEOUT_MS };
    const role = roll < 0.2 ? id : undefined;
    const response = await (role
      ? channel.unary(pb.Auth.methods.roleAdd, { name: role }, options)
      : roll < 0.3
        ? channel.unary(pb.KV.methods.deleteRange, pb.DeleteRangeRequest.create({ key }), options)
        : channel.unary(pb.KV.methods.put, pb.PutRequest.create({ key, value }), options));
    if ('deleted' in response && response.deleted === 0) return;
    this.acknowledged.push({ startMs, endMs: time.wallMs(), revision: response.header?.revision ?? 0, role });
  }
}

export interface State {
  readonly revision: number;
  /** All keys with their values and revisions, serialized for comparison. */
  readonly keys: string;
  readonly roles: readonly string[];
}

/**
 * Reads the keys at `revision`, or at the current revision if it is 0. Roles are not versioned, so they are always the
 * current ones.
 */
export async function stateOf({ operator }: World, machine: Machine, revision = 0): Promise<State> {
  const { header, kvs } = await operator.unary(machine, pb.KV.methods.range, pb.RangeRequest.create({ ...EVERYTHING, revision }));
  const { roles } = await operator.unary(machine, pb.Auth.methods.roleList, {});
  const keys = kvs.map((kv) => `${fromUtf8(kv.key)}=${fromUtf8(kv.value)}@${kv.createRevision}/${kv.modRevision}`).join();
  return { revision: revision || (header?.revision ?? 0), keys, roles };
}
