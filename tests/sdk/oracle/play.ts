// Plays a row of the simulator's sweep on one build, against that build's own member in simulated time. It records what an
// application would see, and what the calls have cost.
import type { Client, createClient } from '@distrokv/client';
import type { SimulatedTime, createMemoryEnv, silentLogger } from '@distrokv/env';
import type { Channel, GrpcError } from '@distrokv/grpc';
import type { Store, storeOn, text } from '@distrokv/kv';
import { type Method, etcdserverpb as pb } from '@distrokv/proto';
import type { OwnServer, startServer } from '@distrokv/server';
import { type Row, preloadServer } from '@distrokv/sim';
import { type Version, exportsOf, rowsOf } from './builds.ts';

/** What this file needs of a build. It has been in every release since 0.4.0. */
interface Parts {
  readonly SimulatedTime: typeof SimulatedTime;
  readonly GrpcError: typeof GrpcError;
  readonly Namespace: { readonly prototype: { decodeValue: (pair: unknown) => unknown } };
  readonly createClient: typeof createClient;
  readonly createMemoryEnv: typeof createMemoryEnv;
  readonly memberConfig: (directory: string, options: object) => Promise<Parameters<typeof startServer>[0]['config']>;
  readonly silentLogger: typeof silentLogger;
  readonly startServer: typeof startServer;
  readonly storeOn: typeof storeOn;
  readonly text: typeof text;
}

export interface Player {
  readonly parts: Parts;
  readonly rows: ReadonlyMap<string, Row>;
}

export async function playerOf(version: Version | 'today'): Promise<Player> {
  const packages = ['env', 'grpc', 'client', 'server', 'kv'].map((name) => `${name}/dist/index.js`);
  const parts = await exportsOf(version, [...packages, 'kv/dist/spaces/namespace.js', 'distrokv/dist/embedded/member-config.js']);
  await preloadServer();
  return { parts: parts as Parts, rows: await rowsOf(version) };
}

export interface Setting {
  readonly row: string;
  /** Whether the server has only the etcd API, and loads a whole range to read it in reverse. */
  readonly isEtcd: boolean;
  readonly callers: number;
  /** The number of further keys, records or jobs in the store. A row's own check may fail on them. */
  readonly ballast: number;
}

export type Cost = Record<'requests' | 'round trips' | 'bytes read' | 'values decoded', number>;

export interface Played {
  /** The result or the error of each call. */
  readonly outcomes: readonly string[];
  readonly stored: readonly string[];
  readonly cost: Cost;
  /** Whether the calls have asked for anything that etcd lacks, or serves in another way. */
  readonly dependsOnServer: boolean;
}

const APP = 'app/';
const ROUND_TRIP_MS = 10;
const STEP_MS = 50;
const MAX_MS = 600_000;

export async function play({ parts, rows }: Player, setting: Setting): Promise<Played> {
  const time = new parts.SimulatedTime();
  const envOf = (seed: number): ReturnType<typeof createMemoryEnv> => parts.createMemoryEnv({ seed, time });
  const config = await parts.memberConfig('/data', {});
  const sizes = { memtableBytes: 4 << 20, segmentBytes: 1 << 20 };
  const server = await until(time, parts.startServer({ env: envOf(1), config, logger: parts.silentLogger, sizes }));
  await until(time, server.ready);
  const [meter, unused] = [new Meter(parts, server, setting.isEtcd, time), new Meter(parts, server, setting.isEtcd)];
  const clients = [meter, unused].map((each, i) =>
    parts.createClient({ endpoints: ['m'], env: envOf(2 + i), channelTo: () => each.channel() }),
  );
  const [kv, other] = clients.map((client, i) => parts.storeOn(client, { env: envOf(4 + i), close: () => client.close() })) as [
    Store,
    Store,
  ];
  const { prototype } = parts.Namespace;
  const { decodeValue } = prototype;
  let decoded = 0;
  prototype.decodeValue = function (pair) {
    decoded++;
    return decodeValue.call(this, pair);
  };
  const run = async (): Promise<Played> => {
    await addBallast(parts, other, setting);
    const sleep = (ms: number): Promise<void> => time.timers.sleep(ms);
    const scene = { kv, other, count: setting.callers, mayRollBack: false, call: {}, own: <T>(resource: T): T => resource, sleep };
    const call = await (rows.get(setting.row) as Row).prepare(scene);
    const decodedBefore = decoded;
    meter.start();
    const startMs = time.monotonicMs();
    const outcomes = await Promise.all(
      Array.from({ length: setting.callers }, async (_, i) => call(i)).map((each) => each.then(show, showError)),
    );
    const cost = {
      ...meter.cost,
      'round trips': Math.round((time.monotonicMs() - startMs) / ROUND_TRIP_MS),
      'values decoded': decoded - decodedBefore,
    };
    const { dependsOnServer } = meter;
    // A lock is released without a wait.
    await sleep(500);
    return { outcomes, cost, dependsOnServer, stored: setting.ballast > 0 ? [] : await dump(clients[1] as Client) };
  };
  try {
    return await until(time, run());
  } finally {
    prototype.decodeValue = decodeValue;
    await until(time, Promise.all(clients.map((client) => client.close())));
    await until(time, server.stop({ graceMs: 0 }));
  }
}

async function until<T>(time: SimulatedTime, work: Promise<T>): Promise<T> {
  let isDone = false;
  const done = (): void => void (isDone = true);
  work.then(done, done);
  await time.settle();
  for (const endMs = time.monotonicMs() + MAX_MS; !isDone; await time.advance(STEP_MS))
    if (time.monotonicMs() > endMs) throw new Error('the calls did not end');
  return work;
}

/** Fills the part of the store that the row uses. A worker's row would have to wait for any further job. */
async function addBallast({ text }: Parts, kv: Store, { row, ballast }: Setting): Promise<void> {
  const names = Array.from({ length: ballast }, (_, i) => `ballast${10_000 + i}`);
  if (/^(queue|dead)\./.test(row) && !row.startsWith('queue.work')) {
    const queue = kv.queue(`${APP}queue`, text);
    return void (await Promise.all(names.map((name) => queue.send(name, { delay: '1d' }))));
  }
  const space = kv.space(/index|listing/.test(row) ? `${APP}records/` : APP, text);
  const value = (name: string): string => (row.startsWith('sessions.') ? JSON.stringify({ cookie: {}, name }) : name);
  while (names.length > 0) await space.setMany(names.splice(0, 128).map((name) => [name, value(name)]));
}

/** Counts the requests of a client, and the bytes that the server reads for it. */
class Meter {
  cost = { requests: 0, 'bytes read': 0 };
  dependsOnServer = false;
  readonly #parts: Parts;
  readonly #server: OwnServer;
  readonly #isEtcd: boolean;
  readonly #time: SimulatedTime | undefined;

  /** With `time`, each response takes a round trip to arrive. */
  constructor(parts: Parts, server: OwnServer, isEtcd: boolean, time?: SimulatedTime) {
    [this.#parts, this.#server, this.#isEtcd, this.#time] = [parts, server, isEtcd, time];
  }

  start(): void {
    [this.cost, this.dependsOnServer] = [{ requests: 0, 'bytes read': 0 }, false];
  }

  channel(): Channel {
    const channel = this.#server.connect('m');
    const [unary, stream] = [channel.unary.bind(channel), channel.stream.bind(channel)];
    const count = <Q, A>(method: Method<Q, A>, response: A): A => {
      this.cost['bytes read'] += method.response.encode(response).length;
      return response;
    };
    channel.unary = async (method, request, options) => {
      this.cost.requests++;
      const isExtension = method.path.startsWith('/distrokv.');
      const isReversed = method.path === pb.KV.methods.range.path && (request as pb.RangeRequest).sortOrder === pb.SortOrder.DESCEND;
      this.dependsOnServer ||= isExtension || isReversed;
      if (this.#isEtcd && isExtension) throw new this.#parts.GrpcError('unimplemented', `unknown service ${method.path}`);
      if (this.#isEtcd && isReversed) count(method, await unary(method, { ...request, limit: 0 }));
      // etcd ignores the request to leave a range uncounted.
      const response = await unary(
        method,
        request,
        this.#isEtcd ? { ...options, metadata: { ...options?.metadata, count: 'all' } } : options,
      );
      await this.#time?.timers.sleep(ROUND_TRIP_MS);
      return count(method, response);
    };
    channel.stream = (method, options) => {
      this.cost.requests++;
      const opened = stream(method, options);
      async function* responses() {
        for await (const response of opened.responses) yield count(method, response);
      }
      const [send, writable] = [opened.send.bind(opened), opened.writable.bind(opened)];
      return { send, writable, finish: () => opened.finish(), cancel: () => opened.cancel(), responses: responses() };
    };
    return channel;
  }
}

async function dump(client: Client): Promise<string[]> {
  const { kvs } = await client.get(APP, { prefix: true });
  // A stack names the directory of its build.
  const latin1 = (bytes: Uint8Array): string =>
    Buffer.from(bytes)
      .toString('latin1')
      .replace(/"stack":"(\\.|[^"])*"/, 'STACK');
  // No earlier release reads the hint that a start leaves for the next one, and it changes no result.
  return kvs
    .filter(({ key }) => !latin1(key).endsWith('.index/stale'))
    .map(({ key, value, lease }) => `${JSON.stringify(latin1(key))} = ${JSON.stringify(latin1(value))}${lease === 0n ? '' : ', expiring'}`);
}

const show = (result: unknown): string =>
  JSON.stringify(result, (_, value: unknown) => (typeof value === 'bigint' ? `${value}` : value)) ?? 'undefined';

function showError(error: unknown): string {
  const { name, code, kind, message } = error as Error & { code?: string; kind?: string };
  return `rejected with ${name}: ${kind ?? code ?? message}`;
}
