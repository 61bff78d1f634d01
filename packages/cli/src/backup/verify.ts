// Implements `backup verify`, which restores a backup into a temporary directory and compares the hash of its keys and
// the digest of its other state with those of the running cluster.
import { messageOf } from '@distrokv/base';
import { digestAt, isRefusal } from '@distrokv/client';
import { digestStore, formatPosition, hashStoreKeys } from '@distrokv/server';
import { type Globals, readConnection, withClient } from '../client/globals.ts';
import { CommandError } from '../errors.ts';
import type { Host } from '../host.ts';
import { type PointFlags, describePoint, parseRestorePoint, openSource, planFor, withRebuiltStore } from './source.ts';

export interface VerifyFlags extends PointFlags {
  readonly offline?: true;
}

/** The timeout is long because a member reads all of its keys to compute the hash. */
const HASH_TIMEOUT_MS = 3_600_000;
/** These are matched as refusals, because etcd gives some of them no gRPC status of their own. */
const LOGIN_FAILURES = ['user-empty', 'auth-failed', 'invalid-auth-token', 'permission-denied'] as const;
const OTHER_STATE = 'leases, TTLs, users, limits, alarms and members';

export async function runBackupVerify(host: Host, globals: Globals, url: string, flags: VerifyFlags): Promise<void> {
  const source = openSource(host, url, flags);
  const plan = await planFor(source, parseRestorePoint(source, flags));
  const digestAfter = async (index: number): Promise<LiveDigest | undefined> =>
    flags.offline ? undefined : liveDigest(globals, plan.cluster, index);
  // A busy member forgets a digest sooner than a large backup is restored, so ask first for the usual restore point.
  const atEnd = await digestAfter(plan.end.index);
  const { point, hash, digest } = await withRebuiltStore(host, source, { plan }, async (rebuilt, directory) => ({
    point: rebuilt,
    hash: await hashStoreKeys(source.env, directory),
    digest: await digestStore(source.env, directory),
  }));
  const { revision, position } = point;
  const prefetched = position.index === plan.end.index ? atEnd : undefined;
  // Members know digests only after whole log entries. `commands` is set for a position inside an entry.
  const state = position.commands === undefined ? (prefetched ?? (await digestAfter(position.index))) : undefined;
  const isJson = globals.format === 'json';
  if (!isJson) host.stdout.write(`timeline ${plan.cluster} restores to ${describePoint(point)}; key hash ${hash}\n`);
  const live = flags.offline ? undefined : await liveHash(globals, revision);
  const at = formatPosition(position);
  if (isJson) {
    const matches = live && live.hash === hash && (state === undefined || state.digest === digest);
    const result = {
      timeline: plan.cluster,
      position: at,
      revision,
      hash,
      liveHash: live?.hash,
      digest,
      liveDigest: state?.digest,
      matches,
    };
    host.stdout.write(`${JSON.stringify(result)}\n`);
  }
  if (live && live.hash !== hash)
    throw new CommandError(
      'failed',
      `hash mismatch: ${live.endpoint} has hash ${live.hash} at revision ${revision}; either the backup belongs to another cluster, or one of the two is corrupt`,
    );
  if (state && state.digest !== digest)
    throw new CommandError(
      'failed',
      `digest mismatch: the keys match, but ${state.endpoint} differs in its ${OTHER_STATE} at position ${at}; the member or the backup is corrupt`,
    );
  if (isJson || !live) return;
  host.stdout.write(`${live.endpoint} has the same hash at revision ${revision}\n`);
  host.stdout.write(
    state
      ? `${state.endpoint} has the same ${OTHER_STATE} at position ${at}\n`
      : `only the keys were compared: no member returned a digest for position ${at}\n`,
  );
}

interface LiveDigest {
  readonly endpoint: string;
  readonly digest: number;
}

/**
 * Returns the digest after the log entry `index` from the first member that knows it. Members of older versions know none. Errors are
 * ignored here, because `liveHash` runs into the same ones and reports them.
 */
async function liveDigest(globals: Globals, timeline: string, index: number): Promise<LiveDigest | undefined> {
  const options = await readConnection(globals);
  for (const endpoint of options.endpoints) {
    const digest = await digestAt(endpoint, { timeline, index }, { ...options, endpoints: [endpoint] }).catch(() => 0);
    if (digest !== 0) return { endpoint, digest };
  }
  return undefined;
}

async function liveHash(globals: Globals, revision: number): Promise<{ readonly endpoint: string; readonly hash: number }> {
  return withClient(globals, 'simple', async (client) => {
    const failures: string[] = [];
    for (const endpoint of client.endpoints) {
      try {
        await client.status(endpoint); // This uses the normal timeout, so that a member that is down is skipped.
        return { endpoint, hash: (await client.hashKv(endpoint, { revision, timeoutMs: HASH_TIMEOUT_MS })).hash };
      } catch (error) {
        // Every member would refuse the login, and skipping the comparison is no remedy for that.
        if (isRefusal(error, ...LOGIN_FAILURES)) throw error;
        failures.push(`${endpoint}: ${messageOf(error)}`);
      }
    }
    throw new CommandError(
      'failed',
      `no member returned a hash for revision ${revision} (${failures.join('; ')}); pass --offline to skip the comparison`,
    );
  });
}
