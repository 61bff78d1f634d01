// Starts a real member on an in-memory disk, with a virtual clock.
import { type Env, type MemoryFileSystem, createMemoryEnv, createNodeEnv, silentLogger } from '@distrokv/env';
import { type OwnServer, type StorageSizes, startServer } from '@distrokv/server';
import { memberConfig } from '../embedded/member-config.ts';
import type { OpenOptions } from '../embedded/options.ts';
import { VirtualClock } from './test-clock.ts';

export const DATA_DIRECTORY = '/data';
/** Small buffers make startup fast, and tests write little. */
export const SMALL_SIZES: StorageSizes = { memtableBytes: 1 << 20, segmentBytes: 1 << 20 };

/** The state that members and their clients share. */
export interface TestEnvironment {
  readonly time: VirtualClock;
  /** The real Node.js environment, which controls whether the process may exit. */
  readonly host: Env;
}

export function createTestEnvironment(): TestEnvironment {
  const host = createNodeEnv({ isQuiet: true });
  return { host, time: new VirtualClock(host) };
}

/** Returns the environment for a client: the host's, with the virtual clock and timers. */
export function clientEnv({ time, host }: TestEnvironment): Env {
  return { ...host, clock: time, timers: time.timers };
}

/** Returns the environment for a store, whose time includes what the clock skips. */
export function storeEnv({ time, host }: TestEnvironment): Env {
  return { ...host, ...time.store };
}

export interface MemberOptions extends Pick<OpenOptions, 'maxTxnOps' | 'maxRequestBytes'> {
  readonly fs?: MemoryFileSystem;
}

/** Starts a member without peers. Await `OwnServer.ready` before sending requests. */
export async function startMember({ time, host }: TestEnvironment, { fs, ...limits }: MemberOptions = {}): Promise<OwnServer> {
  const seed = host.random.uint32();
  const env = { ...createMemoryEnv({ seed, ...(fs && { fs }) }), clock: time, timers: time.timers };
  return time.until(startServer({ env, config: await memberConfig(DATA_DIRECTORY, limits), logger: silentLogger, sizes: SMALL_SIZES }));
}
