// A process with a store of the typed API, which a scenario can pause, kill, cut off, or give a wrong clock.
import { type Client, createClient } from '@distrokv/client';
import { type Timers, createMemoryEnv } from '@distrokv/env';
import { KvError, type Store, storeOn } from '@distrokv/kv';
import { EventGate } from './event-gate.ts';
import { MachineClock, processTimers } from './machine-time.ts';
import { ProcessNetwork } from './process-network.ts';
import type { World } from './world.ts';

export interface ApplicationProcess {
  /** Pauses or kills the process. All of its timers and socket events pass through this gate, which then queues or drops them. */
  readonly gate: EventGate;
  readonly net: ProcessNetwork;
  readonly clock: MachineClock;
  readonly timers: Timers;
  readonly client: Client;
  readonly kv: Store;
}

export function startProcess({ time, random, network, machines }: World): ApplicationProcess {
  const gate = new EventGate();
  const net = new ProcessNetwork(network.sockets.at('client'), gate, { canDial: () => true, onListen: async () => {} });
  const clock = new MachineClock(time, 1, 0);
  const timers = processTimers(time, clock, gate, () => 0);
  const env = { ...createMemoryEnv({ seed: random.uint32(), time }), net, clock, timers };
  const client = createClient({ endpoints: machines.map(({ name }) => `${name}:2379`), waitsOutOutages: true, env });
  return { gate, net, clock, timers, client, kv: storeOn(client, { env, close: () => client.close() }) };
}

/** Under faults, any call may reject with a KvError, but with nothing else. */
export function ignoreKvError(error: unknown): undefined {
  if (!(error instanceof KvError)) throw error as Error;
}
