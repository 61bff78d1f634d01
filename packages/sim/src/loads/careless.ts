// A load is the most expensive way in which a careless tenant can use some methods while it stays within its permissions. This
// file has what a load needs from its host, which is the simulator or the `tenants` benchmark, and the client that all loads
// share.
import { utf8 } from '@distrokv/base';
import type { CallOptions, Channel, ClientStream } from '@distrokv/grpc';
import { type Method, keyspb, etcdserverpb as pb } from '@distrokv/proto';

/** The most keys in one request of `fill`. Keys with a lease are put by a transaction, which has at most 128 operations by default. */
const BATCH_KEYS = { plain: 1000, leased: 128 } as const;

export interface LoadSize {
  /** The keys of a large prefix. */
  readonly keys: number;
  /** The largest value. */
  readonly valueBytes: number;
  /** The most calls, streams or connections at once. */
  readonly calls: number;
}

export interface LoadHost {
  /** The tenant. Its keys start with this name and a slash. */
  readonly name: string;
  readonly size: LoadSize;
  /** The credentials of the tenant and of root. The tenant's calls are canceled when the load stops. */
  readonly call: CallOptions;
  readonly root: CallOptions;
  /** Opens a connection, which the host closes. Channels neither back off nor fail over. */
  connect(): Channel;
  sleep(ms: number): Promise<void>;
  wallMs(): number;
  randomBytes(length: number): Uint8Array;
  /** Called between the preparation and the load. */
  settle(): Promise<void>;
  /** Keeps `inFlight` operations running until the load stops, and tallies them. One that fails pauses for `pauseMs`. */
  repeat(inFlight: number, pauseMs: number, operation: (i: number, caller: number) => Promise<unknown>): void;
}

/** The most expensive legal use of one or more methods. */
export interface Load {
  readonly name: string;
  readonly label: string;
  /** Prepares data as root, and starts the load. */
  start(tenant: Careless): Promise<void> | void;
}

interface Fill {
  readonly valueBytes?: number;
  readonly lease?: bigint;
  readonly expiresAtMs?: number;
}

/** The tenant's client. `flood` and `hoard` start work that the host keeps running, and `fill` and `prepare` write its data as root. */
export class Careless {
  readonly host: LoadHost;
  readonly size: LoadSize;
  readonly #channels: readonly Channel[];

  constructor(host: LoadHost) {
    this.host = host;
    this.size = host.size;
    this.#channels = Array.from({ length: 4 }, () => host.connect());
  }

  key(suffix: string | number): Uint8Array {
    return utf8(`${this.host.name}/${suffix}`);
  }

  /** Returns the range of a folder. */
  keys(folder = 'data'): { readonly key: Uint8Array; readonly rangeEnd: Uint8Array } {
    return { key: this.key(`${folder}/`), rangeEnd: this.key(`${folder}0`) };
  }

  call<Q, A>(method: Method<Q, A, 'unary'>, fields: Partial<Q>, caller = 0, options: CallOptions = this.host.call): Promise<A> {
    return this.#channel(caller).unary(method, method.request.create(fields), options);
  }

  /** Keeps calls of one method in flight. A caller that is refused retries at once, unless it has a `pauseMs`. */
  flood<Q>(
    method: Method<Q, unknown, 'unary'>,
    fieldsOf: (i: number) => Partial<Q>,
    inFlight: number = this.size.calls,
    pauseMs = 0,
  ): void {
    this.host.repeat(inFlight, pauseMs, (i, caller) => this.call(method, fieldsOf(i), caller));
  }

  /** Opens a stream, on a connection of its own or on a shared one, and sends the first request. */
  stream<Q, A>(method: Method<Q, A, 'bidi-stream' | 'server-stream'>, fields: Partial<Q>, on: Channel | number): ClientStream<Q, A> {
    const stream = (typeof on === 'number' ? this.#channel(on) : on).stream(method, this.host.call);
    stream.send(method.request.create(fields));
    if (method.kind === 'server-stream') stream.finish();
    return stream;
  }

  /** Opens `count` streams, ten at a time, and never reads them. */
  hoard(count: number, open: (i: number) => unknown): void {
    this.host.repeat(10, 0, async (i) => {
      if (i < count) open(i);
      await this.host.sleep(i < count ? 20 : 1000);
    });
  }

  /** Writes a folder as root. Returns early, with the number of keys so far, if they are about to expire. */
  async fill(folder: string, count: number, { valueBytes = 1, lease = 0n, expiresAtMs = 0 }: Fill = {}): Promise<number> {
    const { host } = this;
    // A request also stays at about 1 MiB, with an allowance of 100 bytes for each key besides its value.
    const batchKeys = Math.min(BATCH_KEYS[lease === 0n ? 'plain' : 'leased'], Math.ceil(2 ** 20 / (valueBytes + 100)));
    let written = 0;
    while (written < count && (expiresAtMs === 0 || host.wallMs() < expiresAtMs - 1000)) {
      const pairs = Array.from({ length: Math.min(batchKeys, count - written) }, () => ({
        key: this.key(`${folder}/${written++}`),
        value: host.randomBytes(valueBytes),
      }));
      if (lease === 0n)
        await this.call(
          keyspb.Keys.methods.write,
          { changes: pairs.map((pair) => keyspb.KeyChange.create({ ...pair, expiresAtMs })) },
          0,
          host.root,
        );
      else await this.call(pb.KV.methods.txn, { success: pairs.map((pair) => putOp({ ...pair, lease })) }, 0, host.root);
    }
    return written;
  }

  /** Fills the folder `data` with many small keys, and waits for the cluster to settle. */
  async prepare(fill: Fill = {}, count: number = this.size.keys): Promise<void> {
    await this.fill('data', count, fill);
    await this.host.settle();
  }

  async grant(): Promise<bigint> {
    return (await this.call(pb.Lease.methods.leaseGrant, { ttl: 3600 })).id;
  }

  #channel(caller: number): Channel {
    return this.#channels[caller % this.#channels.length] as Channel;
  }
}

export function putOp(fields: Partial<pb.PutRequest>): pb.RequestOp {
  return { request: { case: 'requestPut', value: pb.PutRequest.create(fields) } };
}
