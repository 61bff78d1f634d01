// The `mirror --from` command, for migrating to this cluster. It makes this cluster identical to a source cluster, and
// follows the source until the applications cut over.
//
// On startup it reads all keys of both clusters and writes the differences. It can therefore be stopped and restarted
// at any time, however much history the source has compacted.
//
// A copied lease would expire here while its owner keeps renewing it at the source. Keys are therefore copied without
// leases until `--switch`, which attaches them to leases with the same IDs.
import { EMPTY, compareBytes, equalBytes, fromUtf8 } from '@distrokv/base';
import { type Client, ClientError, type ClientOptions, createClient, type mvccpb, raiseRevision } from '@distrokv/client';
import { CommandError, usage } from '../errors.ts';
import type { Host } from '../host.ts';
import { IndexGate } from '../indexes/index-gate.ts';
import { type Globals, readConnection } from '../client/globals.ts';
import { isMirrorKey, MirrorFence } from './mirror-fence.ts';
import { OrderedKeys, isOrdered } from './mirror-order.ts';
import { pairsWithPrefix } from './mirror-pages.ts';
import { revisionOf, revokeLeases, switchOver } from './mirror-switch.ts';
import { MAX_OPERATIONS, MirrorWriter } from './mirror-writer.ts';
import { type RemoteFlags, firstRemoteRequest, Mirror, remoteGlobals } from './mirror.ts';
import { stopSignal } from '../client/stop-signal.ts';

export interface MirrorFromFlags extends RemoteFlags {
  readonly from?: string;
  readonly switch?: true;
}

const ZERO = Uint8Array.of(0);
/** This key holds the ID of the source cluster, and marks the target as its mirror. */
const ORIGIN_KEY = 'make-mirror/from';
const REPORT_INTERVAL_MS = 10_000;

export async function runMirrorFrom(host: Host, globals: Globals, flags: MirrorFromFlags): Promise<void> {
  if (!flags.from) throw usage('--from is required: specify the source cluster as --from HOST:2379');
  const signal = stopSignal(host);
  await using source = createClient(await readConnection(remoteGlobals(host, globals, flags.from, flags, 'from')));
  const targetOptions = await readConnection(globals);
  await using targetClient = createClient(targetOptions);
  // This mirror copies all keys, so the entries of every secondary index arrive with their records, and its writes are allowed.
  const target = new IndexGate(host, targetClient, { copiesIndexes: () => true }).client;
  // The key does not matter. This read is made for the cluster ID and the revision in its header.
  const { header } = await firstRemoteRequest(source.get('foo', { limit: 1 }), 'from');
  await checkOrigin(target, String(header?.clusterId ?? 0n));
  await using fence = new MirrorFence(target, signal);
  if (await fence.isSameCluster(source)) {
    await target.delete(ORIGIN_KEY);
    throw usage('--from and --endpoints refer to the same cluster');
  }
  const writer = new MirrorWriter((operations) => mirror.retry(() => fence.write(operations)), MAX_OPERATIONS);
  const mirror = new Mirror(host, source, signal, { prefix: EMPTY, newPrefix: EMPTY, writer });
  const revision = header?.revision ?? 0;
  await revokeLeases(target, (await fence.currentToken()).lease.id);
  await synchronize(source, target, writer, revision, signal);
  host.stderr.write(`In sync as of revision ${revision}: ${writer.written} keys written.\n`);
  if (flags.switch) {
    const leases = await switchOver({ source, target, writer, revision, signal });
    // The target must continue above any revision that a client has seen at the source. Each lease that expires there from now on may
    // take one more.
    await passRevision(host, target, targetOptions, (await revisionOf(source)) + leases);
    await target.delete(ORIGIN_KEY);
    host.stdout.write(`Cutover complete: copied all keys and ${leases} leases. Start your applications with this cluster's endpoints.\n`);
    return;
  }
  const report = setInterval(() => void reportLag(host, source, mirror, revision), REPORT_INTERVAL_MS);
  try {
    await mirror.follow(revision + 1);
  } catch (error) {
    if (!signal.aborted) throw error;
  } finally {
    clearInterval(report);
  }
  host.stderr.write(
    'Stopped. To cut over: stop the applications that write to the source, run this command again with --switch, then start them with the new endpoints.\n',
  );
}

/** Makes the target's revision exceed the source's. etcd has no way to do that, so there it only warns. */
async function passRevision(host: Host, target: Client, options: ClientOptions, sourceRevision: number): Promise<void> {
  const own = await revisionOf(target);
  if (own > sourceRevision) return;
  try {
    await raiseRevision(sourceRevision + 1, options);
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    if (error.status === 'unimplemented')
      return host.stderr.write(
        `Warning: the revision falls from ${sourceRevision} to ${own}, because the target cannot raise it: it is etcd. Watchers may miss events and fencing tokens may repeat, so restart all clients and discard stored revisions.\n`,
      );
    const remedy =
      error.status === 'permission-denied' ? 'run this command again as a user with the root role' : 'then run this command again';
    throw new CommandError(
      'failed',
      `the cutover is not complete, because the revision would fall from ${sourceRevision} to ${own}: ${error.message}; ${remedy}`,
      { cause: error },
    );
  }
}

/**
 * Marks the target as a mirror of `origin`. Throws CommandError if it has keys of its own, which the mirror would
 * delete.
 */
async function checkOrigin(target: Client, origin: string): Promise<void> {
  const [marker] = (await target.get(ORIGIN_KEY)).kvs;
  if (marker !== undefined && fromUtf8(marker.value) === origin) return;
  const { kvs } = await target.get(ZERO, { rangeEnd: ZERO, limit: 1, keysOnly: true });
  if (kvs.length > 0)
    throw new CommandError(
      'failed',
      'the cluster at --endpoints already has keys, which the mirror would delete: start with an empty cluster',
    );
  await target.put(ORIGIN_KEY, origin);
}

/** Yields all key-value pairs in key order, except the mirror's bookkeeping keys. */
async function* pairsOf(client: Client, revision: number, signal: AbortSignal): AsyncGenerator<mvccpb.KeyValue, void, undefined> {
  for await (const pair of pairsWithPrefix(EMPTY, (key, page) => client.get(key, { ...page, revision, signal })))
    if (!isMirrorKey(pair.key)) yield pair;
}

/**
 * Makes the target's keys equal to those of the source at `revision`. It walks both in key order, as in a merge join: it deletes what
 * only the target has, and writes what is missing or different. Keys whose order of creation matters are written last.
 */
async function synchronize(source: Client, target: Client, writer: MirrorWriter, revision: number, signal: AbortSignal): Promise<void> {
  await using ordered = new OrderedKeys();
  const targetPairs = pairsOf(target, 0, signal);
  let targetPair = (await targetPairs.next()).value;
  for await (const sourcePair of pairsOf(source, revision, signal)) {
    for (; targetPair && compareBytes(targetPair.key, sourcePair.key) < 0; targetPair = (await targetPairs.next()).value)
      await writer.add([{ key: targetPair.key, value: undefined }]);
    const existing = targetPair && equalBytes(targetPair.key, sourcePair.key) ? targetPair : undefined;
    if (isOrdered(sourcePair)) await ordered.add(sourcePair, existing);
    // An unfinished cutover may have given the key an expiry, which the put removes.
    else if (existing?.lease !== 0n || !equalBytes(existing.value, sourcePair.value))
      await writer.add([{ key: sourcePair.key, value: sourcePair.value }]);
    if (existing) targetPair = (await targetPairs.next()).value;
  }
  for (; targetPair; targetPair = (await targetPairs.next()).value) await writer.add([{ key: targetPair.key, value: undefined }]);
  await ordered.writeTo(writer);
  await writer.flush();
}

async function reportLag(host: Host, source: Client, mirror: Mirror, since: number): Promise<void> {
  try {
    const latest = await revisionOf(source);
    const reached = Math.max(mirror.revision, since);
    host.stdout.write(`${mirror.written} keys written, ${Math.max(0, latest - reached)} revisions behind\n`);
  } catch (error) {
    // Skip this report. The next one is printed once the source responds again.
    if (!(error instanceof ClientError)) throw error;
  }
}
