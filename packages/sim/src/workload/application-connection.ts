// Connects the real client library to the simulated members.
import { type Client, createClient } from '@distrokv/client';
import { type Env, createMemoryEnv } from '@distrokv/env';
import type { Machine } from '../world/machine.ts';
import { MachineClock, processTimers } from '../world/machine-time.ts';
import type { Caller } from './caller.ts';
import { MemberChannel } from './member-channel.ts';

/**
 * The timers of the returned `env` pause and die with the caller's process, because they fire through its gate. The endpoints
 * only identify the machines: each channel is a `MemberChannel`, which records the calls for the checkers.
 */
export function connectApplication(caller: Caller, seed: number): { readonly client: Client; readonly env: Env } {
  const {
    machines,
    time,
    user: { credentials },
  } = caller.world;
  const clock = new MachineClock(time, 1, 0);
  const env: Env = { ...createMemoryEnv({ seed, time }), clock, timers: processTimers(time, clock, caller.gate, () => 0) };
  const byName = new Map(machines.map((machine) => [`${machine.name}:1`, machine]));
  const client = createClient({
    endpoints: [...byName.keys()],
    env,
    ...(credentials && { username: credentials.name, password: credentials.password }),
    channelTo: (endpoint) => new MemberChannel(endpoint, byName.get(endpoint) as Machine, caller),
  });
  return { client, env };
}
