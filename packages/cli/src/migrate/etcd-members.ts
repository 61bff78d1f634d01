// Tests the fence of a migration, which is a CORRUPT alarm that makes etcd refuse writes (etcd-connection.ts). Every member decides
// for itself whether a write is applied, so the test connects to each member that can acknowledge a write, and sends it one.
import { CodedError, messageOf } from '@distrokv/base';
import { type Client, type ClientOptions, createClient, type etcdserverpb as pb, isRefusal } from '@distrokv/client';

/** The test of the fence has failed for a member. A running migration reports this, and goes on following etcd. */
export class FenceError extends CodedError<'unreachable' | 'accepts-writes'> {}

export interface ReachedMember {
  readonly name: string;
  readonly client: Client;
  readonly status: pb.StatusResponse;
}

/** The range from this key to itself is empty, so deleting it is a write that changes nothing and needs no space. */
const PROBE_KEY = Uint8Array.of(1);

export class EtcdMembers implements AsyncDisposable {
  readonly #cluster: Client;
  readonly #options: ClientOptions;
  readonly #signal: AbortSignal;
  /** The client of each address that has been tried. */
  readonly #clients = new Map<string, Client>();
  /** The address at which each member last responded. */
  readonly #addresses = new Map<bigint, string>();

  constructor(cluster: Client, options: ClientOptions, signal: AbortSignal) {
    this.#cluster = cluster;
    this.#options = options;
    this.#signal = signal;
  }

  /** Connects to every voting member that has started. Throws `FenceError`. */
  async reach(): Promise<ReachedMember[]> {
    const { header, members } = await this.#cluster.memberList({ signal: this.#signal });
    // A learner refuses every write, and a member without a name has never started.
    const writable = members.filter(({ isLearner, name }) => !isLearner && name !== '');
    return Promise.all(writable.map((member) => this.#find(member, header?.clusterId)));
  }

  /** Returns the revision of each member by its name. Throws `FenceError` unless all of them refuse a write. */
  async testFence(): Promise<Map<string, number>> {
    const members = await this.reach();
    return new Map(await Promise.all(members.map(async (member) => [member.name, await this.#test(member)] as const)));
  }

  async #test({ name, client }: ReachedMember): Promise<number> {
    const signal = this.#signal;
    try {
      await client.delete(PROBE_KEY, { rangeEnd: PROBE_KEY, signal });
    } catch (error) {
      if (!isRefusal(error, 'corrupt')) throw error;
      // The member has rejected the probe while applying it, so it has applied everything before it.
      return (await client.get(PROBE_KEY, { serializable: true, countOnly: true, signal })).header?.revision ?? 0;
    }
    throw new FenceError(
      'accepts-writes',
      `the fence does not hold, because etcd's member ${name} accepts writes: run "distrokv migrate --fence" again`,
    );
  }

  /** Finds an address at which this very member responds: the last one that worked, the endpoints of `--from`, or its own URLs. */
  async #find({ id, name: given, clientURLs }: pb.Member, clusterId: bigint | undefined): Promise<ReachedMember> {
    // Members may share a name.
    const name = `${given} (${id.toString(16)})`;
    // Credentials that are meant for TLS must not be sent in the clear.
    const advertised = clientURLs.filter((url) => this.#options.tls === undefined || /^(https|unixs):/.test(url));
    const known = this.#addresses.get(id);
    const identify = async (address: string): Promise<ReachedMember> => {
      const client = this.#clientOf(address);
      const status = await client.status(address, { signal: this.#signal });
      if (status.header?.memberId !== id || status.header.clusterId !== clusterId) throw new Error(`${address} is another member`);
      this.#addresses.set(id, address);
      return { name, client, status };
    };
    let failures: unknown[] = [];
    for (const addresses of [known === undefined ? [] : [known], this.#options.endpoints, advertised]) {
      const found = await Promise.any(addresses.map(identify)).catch(({ errors }: AggregateError) => void (failures = errors));
      if (found) return found;
    }
    const reason = failures.length > 0 ? failures.map(messageOf).join('; ') : 'it advertises no URL that can be used';
    throw new FenceError(
      'unreachable',
      `the fence cannot be tested on etcd's member ${name} (${reason}): add its address to --from, start it, or remove it with "etcdctl member remove"`,
    );
  }

  #clientOf(address: string): Client {
    const client = this.#clients.get(address) ?? createClient({ ...this.#options, endpoints: [address] });
    this.#clients.set(address, client);
    return client;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#clients.values()].map((client) => client.close()));
  }
}
