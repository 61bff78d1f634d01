// The last step of `mirror --switch`: copies the leases and expiries, and checks that no application has written to the
// source.
//
// The applications are stopped by then, so their leases expire one after another and the source's revision keeps
// rising. The source's history distinguishes these deletions from writes.
import { EMPTY, fromUtf8 } from '@distrokv/base';
import { type Client, ClientError, etcdserverpb as pb, mvccpb } from '@distrokv/client';
import { CommandError } from '../errors.ts';
import { copyExpiries } from './mirror-expiries.ts';
import { isMirrorKey } from './mirror-fence.ts';
import { MAX_OPERATIONS, type MirrorWriter } from './mirror-writer.ts';

const CONCURRENT_LEASES = 32;

export interface SwitchOptions {
  readonly source: Client;
  readonly target: Client;
  readonly writer: MirrorWriter;
  /** The target has the source's keys as of this revision. */
  readonly revision: number;
  readonly signal: AbortSignal;
}

/** Returns the number of leases that were copied. Throws CommandError `failed` if the source was written to. */
export async function switchOver(options: SwitchOptions): Promise<number> {
  try {
    await copyExpiries(options.source, options.target, options.revision, options.signal);
    return await copyLeases(options);
  } finally {
    // Run this even after a failure: a write to the source is the likely cause, and makes the better error message.
    await copyExpirations(options);
  }
}

/**
 * Revokes the leases left by an unfinished cutover, which would otherwise expire during the next copy. Their keys are
 * then copied again.
 */
export async function revokeLeases(target: Client, except: bigint): Promise<void> {
  await forEachLease(target, async (id) => {
    if (id === except) return;
    await target.leaseRevoke(id).catch((error: unknown) => {
      if (!isLeaseNotFound(error)) throw error;
    });
  });
}

async function copyLeases({ source, target }: SwitchOptions): Promise<number> {
  let copied = 0;
  await forEachLease(source, async (id) => {
    const { grantedTTL, keys } = await source.leaseTimeToLive(id, { keys: true });
    // Check the granted TTL, not the remaining one. An expired lease keeps its keys until it is revoked, and skipping
    // it would leave those keys at the target forever.
    if (grantedTTL === 0) return;
    await target.leaseGrant(grantedTTL, { id });
    const copiedKeys = keys.filter((key) => !isMirrorKey(key));
    for (let at = 0; at < copiedKeys.length; at += MAX_OPERATIONS) await attach(target, id, copiedKeys.slice(at, at + MAX_OPERATIONS));
    copied++;
  });
  return copied;
}

/** Deletes the keys instead if the lease has already expired at the target. */
async function attach(target: Client, lease: bigint, keys: readonly Uint8Array[]): Promise<void> {
  const put = (key: Uint8Array): pb.RequestOp => ({
    request: { case: 'requestPut', value: pb.PutRequest.create({ key, lease, ignoreValue: true }) },
  });
  try {
    await target.txn({ success: keys.map(put) });
  } catch (error) {
    if (!isLeaseNotFound(error)) throw error;
    for (const key of keys) await target.delete(key);
  }
}

/**
 * Deletes the keys whose leases have ended at the source since the copy. Any other change at the source is an error.
 */
async function copyExpirations({ source, writer, revision, signal }: SwitchOptions): Promise<void> {
  const latest = await revisionOf(source);
  if (latest <= revision) return;
  let endedLease = 0n;
  // Every revision has an event, so the watch reaches `latest`.
  for await (const { events } of source.watch(EMPTY, { prefix: true, startRevision: revision + 1, prevKv: true, signal })) {
    for (const { type, kv, prevKv } of events) {
      if (kv === undefined || isMirrorKey(kv.key)) continue;
      const lease = type === mvccpb.EventType.DELETE ? (prevKv?.lease ?? 0n) : 0n;
      // Only the deletion of a key whose lease has ended is allowed. `endedLease` saves asking again for each key of the same lease.
      if (lease === 0n || (lease !== endedLease && (await source.leaseTimeToLive(lease)).grantedTTL > 0)) throw sourceModifiedError(kv);
      endedLease = lease;
      await writer.add([{ key: kv.key, value: undefined }]);
    }
    if ((events.at(-1)?.kv?.modRevision ?? 0) >= latest) return await writer.flush();
  }
  throw new CommandError('failed', 'the cutover was interrupted: run this command again');
}

/** Returns the current revision, which the header of any read carries. */
export async function revisionOf(client: Client): Promise<number> {
  return (await client.get('foo', { limit: 1 })).header?.revision ?? 0;
}

function sourceModifiedError({ key, modRevision }: mvccpb.KeyValue): CommandError {
  const change = `key ${JSON.stringify(fromUtf8(key))}, revision ${modRevision}`;
  return new CommandError(
    'failed',
    `the source cluster was modified during the cutover (${change}): stop all writers and run this command again`,
  );
}

async function forEachLease(client: Client, action: (id: bigint) => Promise<void>): Promise<void> {
  const { leases } = await client.leases();
  for (let at = 0; at < leases.length; at += CONCURRENT_LEASES)
    await Promise.all(leases.slice(at, at + CONCURRENT_LEASES).map(({ id }) => action(id)));
}

function isLeaseNotFound(error: unknown): boolean {
  return error instanceof ClientError && error.status === 'not-found';
}
