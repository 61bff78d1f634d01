// An honest burst is the heaviest use that a well-behaved program makes of some methods, and a healthy cluster must serve all of
// it. This file has the client that makes such a burst, and what it needs from its host, which is the simulator or the `honest`
// benchmark. The client never retries. It records every failure, and the longest time that anything made no progress.
import { utf8 } from '@distrokv/base';
import { type CallOptions, type Channel, type ClientStream, GrpcError } from '@distrokv/grpc';
import { type Method, etcdserverpb as pb } from '@distrokv/proto';
import { putOp } from '../loads/careless.ts';
import { range } from '../random-choice.ts';

/** A call or a stream that never ends fails after this long. */
const TIMEOUT_MS = 60_000;
const MAX_TXN_OPS = 128;
const SHARED_CONNECTIONS = 4;

/** Who makes a burst: a client without authentication, root, or a tenant that stays within its limits. */
export const IDENTITIES = ['anonymous', 'root', 'tenant'] as const;
export type Identity = (typeof IDENTITIES)[number];

export interface BurstSize {
  /** The small calls that are made at once. A fleet has a tenth as many clients. */
  readonly calls: number;
  /** The keys of a large prefix. Their values have 1 kB. */
  readonly keys: number;
}

export interface BurstHost {
  readonly size: BurstSize;
  /** Two peer URLs that the host has reserved, and at which no member answers. */
  readonly unusedPeerUrls: readonly [string, string];
  /** Opens a connection to the leader. */
  connect(): Channel;
  /** Opens one with little bandwidth, if the host can limit that. */
  connectSlowly(): Channel;
  sleep(ms: number): Promise<void>;
  monotonicMs(): number;
  randomBytes(length: number): Uint8Array;
}

/** The credentials of an identity, and those of root. They are empty while authentication is disabled. */
export interface Login {
  readonly account: pb.AuthenticateRequest | undefined;
  readonly call: CallOptions;
  readonly root: CallOptions;
}

/** What a well-behaved program does with one or more methods when it is busiest. */
export interface Burst {
  readonly name: string;
  /** Describes the burst. Its numbers are those of the benchmark, and the simulator uses a smaller `BurstSize`. */
  readonly label: string;
  /** The identities that may make this burst. The default is all. */
  readonly identities?: readonly Identity[];
  /** Prepares data, and returns the part that is measured. */
  prepare(client: HonestClient): Promise<() => Promise<unknown>> | (() => Promise<unknown>);
}

export interface BurstResult {
  readonly ms: number;
  /** The longest wait for the response to a call, or for the next message of a stream. */
  readonly longestWaitMs: number;
  /** The number of failures, by reason. */
  readonly failures: Readonly<Record<string, number>>;
  readonly calledPaths: ReadonlySet<string>;
}

/** A server answered, but not with what the client was due. */
class WrongAnswer extends Error {}

export function expectCount(actual: number, expected: number, what: string): void {
  if (actual !== expected) throw new WrongAnswer(`got ${actual} of ${expected} ${what}`);
}

/** Reads the messages of a stream one at a time. */
export interface Reader<Request, Response> extends Pick<ClientStream<Request, Response>, 'send'>, Disposable {
  /** Resolves with undefined at the end of the stream. */
  next(): Promise<Response | undefined>;
}

/** Makes the calls of one burst with the credentials of `login`. It can run only once, because `run` closes its connections. */
export class HonestClient {
  readonly host: BurstHost;
  readonly login: Login;
  readonly size: BurstSize;
  /** Unique to this run of the burst. Its keys start with it. */
  readonly name: string;
  readonly #channels: Channel[];
  readonly #failures: Record<string, number> = {};
  readonly #calledPaths = new Set<string>();
  #longestWaitMs = 0;

  constructor(host: BurstHost, login: Login, name: string) {
    this.host = host;
    this.login = login;
    this.size = host.size;
    this.name = name;
    this.#channels = range(SHARED_CONNECTIONS).map(() => host.connect());
  }

  /** Runs a burst, deletes its keys, and closes the client. */
  async run(burst: Burst): Promise<BurstResult> {
    let [ms, longestWaitMs] = [NaN, NaN];
    await this.atOnce(1, async () => {
      const measured = await burst.prepare(this);
      const startMs = this.host.monotonicMs();
      this.#longestWaitMs = 0;
      await measured();
      [ms, longestWaitMs] = [this.host.monotonicMs() - startMs, this.#longestWaitMs];
    });
    const calledPaths = new Set(this.#calledPaths);
    await this.atOnce(1, () => this.call(pb.KV.methods.deleteRange, { key: this.key(''), rangeEnd: utf8(`${this.name}0`) }));
    for (const channel of this.#channels) channel.close();
    return { ms, longestWaitMs, failures: this.#failures, calledPaths };
  }

  key(suffix: string | number): Uint8Array {
    return utf8(`${this.name}/${suffix}`);
  }

  /** Returns the range of all keys under `folder/`. The range ends at `folder0`, because `0` is the character after `/`. */
  keys(folder: string | number = 'data'): { readonly key: Uint8Array; readonly rangeEnd: Uint8Array } {
    return { key: this.key(`${folder}/`), rangeEnd: this.key(`${folder}0`) };
  }

  /** Opens a connection that is not shared. */
  connect(link: 'fast' | 'slow' = 'fast'): Channel {
    const channel = link === 'fast' ? this.host.connect() : this.host.connectSlowly();
    this.#channels.push(channel);
    return channel;
  }

  /** Starts `count` operations together, and counts those that fail. */
  async atOnce(count: number, operation: (i: number) => Promise<unknown>): Promise<void> {
    const countFailure = (error: unknown): void => {
      if (!(error instanceof GrpcError || error instanceof WrongAnswer)) throw error;
      const reason = error instanceof GrpcError ? `${error.code}: ${error.message}` : error.message;
      this.#failures[reason] = (this.#failures[reason] ?? 0) + 1;
    };
    await Promise.all(range(count).map((i) => operation(i).catch(countFailure)));
  }

  /** `on` is a connection, or a number that selects a shared one. */
  call<Q, A>(
    method: Method<Q, A, 'unary'>,
    fields: Partial<Q>,
    on: Channel | number = 0,
    options: CallOptions = this.login.call,
  ): Promise<A> {
    this.#calledPaths.add(method.path);
    return this.#timed(this.#channel(on).unary(method, method.request.create(fields), { ...options, timeoutMs: TIMEOUT_MS }));
  }

  /** Opens a stream, and sends the first request. */
  stream<Q, A>(method: Method<Q, A, 'bidi-stream' | 'server-stream'>, fields: Partial<Q>, on: Channel | number = 0): Reader<Q, A> {
    this.#calledPaths.add(method.path);
    const stream = this.#channel(on).stream(method, { ...this.login.call, timeoutMs: TIMEOUT_MS });
    const responses = stream.responses[Symbol.asyncIterator]();
    stream.send(method.request.create(fields));
    if (method.kind === 'server-stream') stream.finish();
    return {
      send: (request) => stream.send(request),
      next: async () => (await this.#timed(responses.next())).value as A | undefined,
      [Symbol.dispose]: () => stream.cancel(),
    };
  }

  /** Writes the keys 0 to `count` − 1 of the folder `data`, and returns the last revision. */
  async fill(count: number, valueBytes = 1000): Promise<number> {
    let revision = 0;
    for (let from = 0; from < count; from += MAX_TXN_OPS) {
      const put = (i: number): pb.RequestOp => putOp({ key: this.key(`data/${from + i}`), value: this.host.randomBytes(valueBytes) });
      const success = range(Math.min(MAX_TXN_OPS, count - from)).map(put);
      revision = (await this.call(pb.KV.methods.txn, { success }, 0, this.login.root)).header?.revision ?? 0;
    }
    return revision;
  }

  #channel(on: Channel | number): Channel {
    return typeof on === 'number' ? (this.#channels[on % SHARED_CONNECTIONS] as Channel) : on;
  }

  #timed<T>(response: Promise<T>): Promise<T> {
    const startMs = this.host.monotonicMs();
    return response.finally(() => (this.#longestWaitMs = Math.max(this.#longestWaitMs, this.host.monotonicMs() - startMs)));
  }
}
