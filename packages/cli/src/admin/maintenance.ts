// The `compaction`, `alarm`, `defrag` and `endpoint hashkv` commands. Their output matches etcdctl's.
import { type Client, etcdserverpb as pb, isRefusal } from '@distrokv/client';
import { CommandError } from '../errors.ts';
import type { Host } from '../host.ts';
import type { OutputRecord } from '../output/record.ts';
import { type Globals, withClient } from '../client/globals.ts';
import { diagnostic, orLocally } from './diagnostic.ts';
import { endpointError } from '../client/error-advice.ts';
import { integerFlag, decimalArgument } from '../kv/kv.ts';

export async function runCompaction(host: Host, globals: Globals, revision: string | undefined, flags: { physical?: true }): Promise<void> {
  const requested = revision === undefined ? undefined : decimalArgument(revision, 'REVISION');
  await withClient(globals, 'simple', async (client, format) => {
    // The header of any read carries the current revision.
    const target = requested ?? (await client.get('health')).header?.revision ?? 0;
    const print = (header: pb.ResponseHeader | undefined): void =>
      host.stdout.write(format.record({ text: `compacted revision ${target}\n`, header, fields: [] }));
    try {
      print((await client.compact(target, { physical: flags.physical ?? false })).header);
    } catch (error) {
      // Without an explicit revision the goal is to keep only the current state, so "already compacted" is a success.
      const isAlreadyCompacted = requested === undefined && isRefusal(error, 'compacted');
      if (!isAlreadyCompacted) throw error;
      print(undefined);
    }
  });
}

export async function runAlarmList(host: Host, globals: Globals): Promise<void> {
  await withClient(diagnostic(globals), 'simple', async (client, format) => {
    const { header, alarms } = await orLocally(host, client.alarms(), () => localAlarms(client, globals.endpoints));
    host.stdout.write(format.record(alarmsRecord(header, alarms)));
  });
}

/** The Alarm RPC needs a quorum, but a member's status lists the alarms that it knows among its errors. */
async function localAlarms(client: Client, endpoints: readonly string[]): Promise<pb.AlarmResponse> {
  const { header, errors } = await Promise.any(endpoints.map((endpoint) => client.status(endpoint))).catch((error: unknown) => {
    throw (error as AggregateError).errors[0];
  });
  const alarms = errors.flatMap((text) => {
    const [, id = '0', name] = /^(?:memberID:(\d+) +)?alarm:(\w+)/.exec(text) ?? [];
    return name === 'NOSPACE' || name === 'CORRUPT' ? [{ memberID: BigInt(id), alarm: pb.AlarmType[name] }] : [];
  });
  return pb.AlarmResponse.create({ header, alarms });
}

/** Disarms the active alarms one by one, as etcdctl does, because the API cannot disarm all of them in one request. */
export async function runAlarmDisarm(host: Host, globals: Globals): Promise<void> {
  await withClient(globals, 'simple', async (client, format) => {
    const { alarms } = await client.alarms();
    for (const alarm of alarms) {
      const { header, alarms: disarmed } = await client.disarm(alarm);
      host.stdout.write(format.record(alarmsRecord(header, disarmed)));
    }
  });
}

export function alarmName({ alarm }: pb.AlarmMember): string {
  return alarm === pb.AlarmType.NOSPACE ? 'NOSPACE' : alarm === pb.AlarmType.CORRUPT ? 'CORRUPT' : String(alarm);
}

function alarmsRecord(header: pb.ResponseHeader | undefined, alarms: readonly pb.AlarmMember[]): OutputRecord {
  const text = alarms.map((alarm) => `memberID:${alarm.memberID} alarm:${alarmName(alarm)} \n`).join('');
  const fields = alarms.flatMap((alarm) => [
    { name: 'MemberID', json: 'memberID', value: alarm.memberID },
    { name: 'AlarmType', json: 'alarm', value: alarmName(alarm) },
  ]);
  return { text, header, fields, encode: () => pb.AlarmResponse.encode({ header, alarms: [...alarms] }) };
}

export async function runPurge(host: Host, globals: Globals): Promise<void> {
  await withClient(globals, 'simple', (client) => client.purge());
  host.stdout.write('Discarded the history, and erased deleted data from every member. Earlier snapshots and backups still hold it.\n');
}

export async function runDefrag(host: Host, globals: Globals): Promise<void> {
  await forEachEndpoint(globals, async (client, endpoint) => {
    await client.defragment(endpoint);
    host.stdout.write(`Finished defragmenting etcd member[${endpoint}]\n`);
  });
}

export async function runHashKv(host: Host, globals: Globals, flags: { rev?: string }): Promise<void> {
  const revision = integerFlag(flags.rev ?? '0', '--rev');
  await withClient(globals, 'simple', async (_, format) =>
    forEachEndpoint(diagnostic(globals), async (client, endpoint) => {
      const { header, hash, compactRevision, hashRevision } = await client.hashKv(endpoint, { revision });
      const fields = [
        { name: 'Endpoint', json: 'Endpoint', value: endpoint },
        { name: 'Hash', json: 'hash', value: hash },
        { name: 'CompactRevision', json: 'compact_revision', value: compactRevision },
        { name: 'HashRevision', json: 'hash_revision', value: hashRevision },
      ];
      host.stdout.write(format.record({ text: `${endpoint}, ${hash}\n`, header, fields }));
    }),
  );
}

/**
 * Runs `action` on each endpoint in order. A failure does not stop the loop; all failures are thrown together at the
 * end.
 */
async function forEachEndpoint(globals: Globals, action: (client: Client, endpoint: string) => Promise<void>): Promise<void> {
  const failed: string[] = [];
  await withClient(globals, 'simple', async (client) => {
    for (const endpoint of globals.endpoints) {
      try {
        await action(client, endpoint);
      } catch (error) {
        failed.push(`${endpoint}: ${endpointError(error, endpoint).message}`);
      }
    }
  });
  if (failed.length > 0) throw new CommandError('failed', failed.join('; '));
}
