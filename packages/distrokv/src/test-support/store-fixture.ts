// A store on a real member that runs in memory with simulated time, and controls to inject faults.
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { type Client, createClient, etcdserverpb as pb } from '@distrokv/client';
import { MemoryFileSystem } from '@distrokv/env';
import type { CallSequence, Channel } from '@distrokv/grpc';
import { type KvError, type Store, storeOn } from '@distrokv/kv';
import { NUMBER_PROBE, NumberedWrite } from '@distrokv/proto';
import { OwnChannel } from '@distrokv/server';
import { SOLE_MEMBER_OPTIONS } from '../embedded/in-process-client.ts';
import { clientEnv, createTestEnvironment, startMember } from '../testing/memory-member.ts';

export interface Fixture {
  readonly kv: Store;
  /** The client under `kv`. */
  readonly client: Client;
  /** Returns another store on the same member, as a second process would have. */
  readonly connect: () => Store;
  /** The third party. */
  readonly admin: Client;
  /** Calls the member directly. */
  readonly channel: Channel;
  readonly warnings: readonly string[];
  readonly advance: (ms: number) => Promise<void>;
  /** Returns the simulated time in Unix milliseconds. */
  readonly now: () => number;
  /** Lets time pass until the condition holds, and fails after a simulated minute. */
  readonly until: (condition: () => boolean | Promise<boolean>) => Promise<void>;
  readonly count: (prefix: string) => Promise<number>;
  readonly setNospace: (isOn: boolean) => Promise<void>;
  readonly disconnect: () => void;
  readonly reconnect: () => void;
  /** Keeps the member from sending the ID and the epochs of its store with later watches, as etcd sends none. */
  readonly hideStoreId: () => void;
  /** Returns a snapshot of the running member's disk. */
  readonly copyDisk: () => MemoryFileSystem;
  /** Restarts the member with its data, on an empty disk, or on a copy. */
  readonly restart: (disk: 'kept' | 'empty' | MemoryFileSystem) => Promise<void>;
}

/**
 * Stands between the store and the member in each unary call. The probe for numbers has the path `probe`. A request that is
 * dropped leaves the client, but does not reach the member. Without its options, a call outlives its cancellation.
 */
export type Interceptor = (
  path: string,
  send: (drops?: 'number' | 'options' | 'request') => Promise<unknown>,
  request?: unknown,
) => Promise<unknown>;

function intercepted(channel: OwnChannel, intercept: Interceptor | undefined): OwnChannel {
  if (intercept === undefined) return channel;
  const send = channel.unary.bind(channel);
  const unary = (...[method, request, options]: Parameters<typeof send>): Promise<unknown> =>
    intercept(
      request === NUMBER_PROBE ? 'probe' : method.path,
      (drops) => {
        if (drops === 'options') return send(method, request);
        if (drops === 'request') return Promise.resolve((options as { sequence?: CallSequence }).sequence?.onSent?.(true));
        return send(method, drops === 'number' && request instanceof NumberedWrite ? request.request : request, options);
      },
      request,
    );
  return Object.assign(channel, { unary });
}

let clientOptions: Partial<typeof SOLE_MEMBER_OPTIONS> = {};

/**
 * Gives the later fixtures of this process the client of an embedded store, whose calls take the direct way. One with an
 * interceptor keeps the ordinary client, because it stands for a network.
 */
export function callDirectly(): void {
  clientOptions = SOLE_MEMBER_OPTIONS;
}

export async function setUp(t: TestContext, interceptor?: Interceptor): Promise<Fixture> {
  const testEnv = createTestEnvironment();
  let fs = new MemoryFileSystem();
  let server = await startMember(testEnv, { fs });
  await testEnv.time.until(server.ready);
  const env = clientEnv(testEnv);
  const warnings: string[] = [];
  let [isConnected, hidesStoreId] = [true, false];
  const hiding = (channel: OwnChannel): OwnChannel => {
    const open = channel.stream.bind(channel);
    const stream = (...[method, options]: Parameters<typeof open>): unknown =>
      open(
        method,
        hidesStoreId
          ? { ...options, metadata: { ...options?.metadata, 'distrokv-store-id': 'false', 'distrokv-epochs': 'false' } }
          : options,
      );
    return Object.assign(channel, { stream });
  };
  const connect = (isUp: () => boolean, intercept?: Interceptor): Client =>
    createClient({
      endpoints: ['memory'],
      env,
      ...(intercept === undefined && clientOptions),
      channelTo: (name) => intercepted(hiding(new OwnChannel(name, () => (isUp() ? server : undefined))), intercept),
    });
  const [client, admin] = [connect(() => isConnected, interceptor), connect(() => true)];
  const kv = storeOn(client, { env: { ...env, warn: (message) => void warnings.push(message) }, close: () => client.close() });
  // The store's timers do not keep the process alive.
  testEnv.host.stay?.begin();
  t.after(async () => {
    await Promise.all([client.close(), admin.close()]);
    await testEnv.time.until(server.stop({ graceMs: 0 }));
    testEnv.time.close();
    testEnv.host.stay?.end();
  });
  const advance = (ms: number): Promise<void> => testEnv.time.advance(`${ms}ms`);
  return {
    kv,
    client,
    connect: () => storeOn(admin, { env, close: () => Promise.resolve() }),
    admin,
    channel: server.connect('memory'),
    warnings,
    advance,
    now: () => testEnv.time.now(),
    async until(condition) {
      for (let waitedMs = 0; !(await condition()); waitedMs += 50) {
        assert.ok(waitedMs < 60_000, `still not true: ${String(condition)}`);
        await advance(50);
        await testEnv.time.timers.yield();
      }
    },
    count: async (prefix) => (await admin.get(prefix, { prefix: true, countOnly: true })).count,
    async setNospace(isOn) {
      const action = isOn ? pb.AlarmAction.ACTIVATE : pb.AlarmAction.DEACTIVATE;
      await server.connect('memory').unary(pb.Maintenance.methods.alarm, { action, memberID: 1n, alarm: pb.AlarmType.NOSPACE }, {});
    },
    disconnect: () => void (isConnected = false),
    reconnect: () => void (isConnected = true),
    hideStoreId: () => void (hidesStoreId = true),
    copyDisk: () => fs.copy(env.random),
    async restart(disk) {
      await testEnv.time.until(server.stop({ graceMs: 0 }));
      if (disk !== 'kept') fs = disk === 'empty' ? new MemoryFileSystem() : disk;
      server = await startMember(testEnv, { fs });
      await testEnv.time.until(server.ready);
    },
  };
}

/** `state` is 'pending', 'resolved' or the error's code. */
export function track(promise: Promise<unknown>): { state: string } {
  const tracked = { state: 'pending' };
  promise.then(
    () => (tracked.state = 'resolved'),
    (error: KvError) => (tracked.state = error.code),
  );
  return tracked;
}
