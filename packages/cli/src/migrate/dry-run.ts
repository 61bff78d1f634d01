// Implements `migrate --dry-run`, which reads etcd and writes nothing.
import { dirname } from 'node:path';
import { EMPTY, messageOf, quote } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/client';
import { type FileSystem, diskFailureOf } from '@distrokv/env';
import { MAX_KEY_BYTES, serverDefaults } from '@distrokv/server';
import { commandEnv } from '../command-env.ts';
import { CommandError } from '../errors.ts';
import type { Host } from '../host.ts';
import { pairsWithPrefix } from '../mirror/mirror-pages.ts';
import { sizeText } from '../output/size.ts';
import { type EtcdConnection, FENCE } from './etcd-connection.ts';

/** Beside the snapshot, a load holds the sorted rows and the new store, and a second load also the former store. */
const COPIES_OF_DATA = 3;

const NOT_CARRIED_OVER = [
  'cluster and member IDs, member URLs and alarms',
  'auth tokens: clients log in again',
  'the remaining time of leases: each restarts with its full TTL',
  'flags and certificates: pass them to "distrokv server"',
  'data of the v2 API',
];

/** Throws CommandError `failed`, after the report, if something stands in the way of the migration. */
export async function dryRun(
  host: Host,
  etcd: EtcdConnection,
  dataDirectory: string,
  { isJson, signal }: { readonly isJson: boolean; readonly signal: AbortSignal },
): Promise<void> {
  const { revision, isFenced } = await etcd.status();
  const [{ users }, { roles }, { alarms }, leases] = await Promise.all([
    etcd.auth.users(),
    etcd.auth.roles(),
    etcd.client.alarms(),
    etcd.leaseIds(),
  ]);
  const { keys, largestBytes, longKey } = await scanKeys(etcd, signal);
  const dataBytes = Math.max(...etcd.members.map(({ dbSizeInUse }) => dbSizeInUse));
  const neededBytes = Math.max(...etcd.members.map(({ dbSize }) => dbSize)) + COPIES_OF_DATA * dataBytes;
  const freeBytes = await freeBytesAt(commandEnv(host).fs, dataDirectory);
  const notes = [
    isFenced && 'etcd is fenced, and rejects writes',
    largestBytes > serverDefaults.maxRequestBytes &&
      `a key and its value take ${sizeText(largestBytes)}: give the servers etcd's --max-request-bytes`,
    dataBytes > serverDefaults.quotaBytes &&
      `the data takes ${sizeText(dataBytes)}: give the servers a larger --quota-backend-bytes than that`,
  ].filter((note) => note !== false);
  const unreachable = await etcd.reachMembers().then(() => false as const, messageOf);
  const problems = [
    unreachable,
    longKey !== undefined && `the key that starts with ${longKey} is longer than ${MAX_KEY_BYTES} bytes: delete it, and compact etcd`,
    (freeBytes ?? Infinity) < neededBytes && `${dataDirectory} has too little free space: choose a larger volume`,
    alarms.some(({ alarm, memberID }) => alarm === pb.AlarmType.CORRUPT && memberID !== FENCE.memberID) &&
      'etcd has a CORRUPT alarm: replace the corrupt member first',
  ].filter((problem) => problem !== false);
  const counts = { revision, keys, leases: leases.length, users: users.length, roles: roles.length };
  const lines = [
    `would copy revision ${revision} with its history: ${keys} keys, ${counts.leases} leases, ${counts.users} users and ${counts.roles} roles`,
    `needs up to about ${sizeText(neededBytes)} in ${dataDirectory}${freeBytes === undefined ? '' : `, which has ${sizeText(freeBytes)} free`}`,
    'would not carry over:',
    ...NOT_CARRIED_OVER.map((item) => `  ${item}`),
    ...notes,
  ];
  const report = { ...counts, neededBytes, freeBytes, notCarriedOver: NOT_CARRIED_OVER, notes, problems };
  host.stdout.write(`${isJson ? JSON.stringify(report) : lines.join('\n')}\n`);
  if (problems.length > 0) throw new CommandError('failed', problems.join('; '));
}

/** Each page is read at the latest revision, so that no compaction can overtake the scan. */
async function scanKeys(
  { client }: EtcdConnection,
  signal: AbortSignal,
): Promise<{ keys: number; largestBytes: number; longKey: string | undefined }> {
  let [keys, largestBytes] = [0, 0];
  let longKey: string | undefined;
  for await (const { key, value } of pairsWithPrefix(EMPTY, (from, page) => client.get(from, { ...page, signal }))) {
    keys++;
    largestBytes = Math.max(largestBytes, key.length + value.length);
    if (key.length > MAX_KEY_BYTES) longKey ??= quote(key.subarray(0, 40));
  }
  return { keys, largestBytes, longKey };
}

async function freeBytesAt(fs: FileSystem, path: string): Promise<number | undefined> {
  try {
    return await fs.freeBytes(path);
  } catch (error) {
    if (diskFailureOf(error) !== undefined || dirname(path) === path) throw error;
    return freeBytesAt(fs, dirname(path));
  }
}
