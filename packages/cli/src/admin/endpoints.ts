// The `endpoint health` and `member list` commands. The first queries all endpoints concurrently, prints the results that
// arrive, and then fails if any endpoint is unhealthy.
import { type Client, ClientError, type etcdserverpb } from '@distrokv/client';
import { CommandError } from '../errors.ts';
import type { Host } from '../host.ts';
import type { FormatName } from '../output/format.ts';
import type { EndpointHealth } from '../output/formatter.ts';
import { endpointError } from '../client/error-advice.ts';
import { type Globals, withClient } from '../client/globals.ts';
import { diagnostic, listMembers } from './diagnostic.ts';
import { isSerializable } from '../kv/kv.ts';
import { alarmName } from './maintenance.ts';

/** Returns `table` on a terminal, and otherwise etcdctl's line format, which scripts parse. */
export function defaultFormat(host: Host): FormatName {
  return host.stdout.isTerminal ? 'table' : 'simple';
}

export async function runEndpointHealth(host: Host, globals: Globals): Promise<void> {
  // Use the line format even on a terminal: runbooks look for "is healthy" in the output of "docker exec -it".
  await withClient(globals, 'simple', async (_, format) => {
    const results = await Promise.all(globals.endpoints.map((endpoint) => healthOf(host, globals, endpoint)));
    host.stdout.write(format.endpointHealth(results));
    const unhealthy = results.filter(({ error }) => error !== undefined).length;
    if (unhealthy > 0) throw new CommandError('failed', `unhealthy cluster: ${unhealthy} of ${results.length} endpoints failed`);
  });
}

/**
 * As in etcdctl, an endpoint is healthy if it can serve a linearizable read, which needs a leader and a quorum, and
 * reports no active alarm.
 */
async function healthOf(host: Host, globals: Globals, endpoint: string): Promise<EndpointHealth> {
  const startMs = host.nowMs();
  const elapsedMs = (): number => host.nowMs() - startMs;
  try {
    return await withClient({ ...globals, endpoints: [endpoint] }, 'simple', async (client) => {
      await client.get('health', { limit: 1 });
      const tookMs = elapsedMs();
      const alarms = await alarmsOf(client);
      const error = alarms.length > 0 ? new Error(`Active Alarm(s): ${alarms.map(alarmName).join(' ')}`) : undefined;
      return { endpoint, tookMs, error };
    });
  } catch (error) {
    const tookMs = elapsedMs();
    // "Permission denied" means that the server processed the request, so it counts as healthy.
    if (error instanceof ClientError && error.status === 'permission-denied') return { endpoint, tookMs, error: undefined };
    return { endpoint, tookMs, error: endpointError(error, endpoint) };
  }
}

/** Returns no alarms for a server that does not implement the Alarm RPC, such as kine. */
async function alarmsOf(client: Client): Promise<readonly etcdserverpb.AlarmMember[]> {
  try {
    return (await client.alarms()).alarms;
  } catch (error) {
    if (error instanceof ClientError && error.status === 'unimplemented') return [];
    throw error;
  }
}

export async function runMemberList(host: Host, globals: Globals, flags: { readonly consistency?: string }): Promise<void> {
  const serializable = isSerializable(flags);
  await withClient(diagnostic(globals), defaultFormat(host), async (client, format) => {
    const list = flags.consistency === undefined ? listMembers(host, client) : client.memberList({ serializable });
    host.stdout.write(format.memberList(await list));
  });
}
