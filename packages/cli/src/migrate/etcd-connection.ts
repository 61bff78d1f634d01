// The connection of `migrate` to etcd. It implements `EtcdSource`, through which the migration reads etcd's snapshot, changes and
// leases, and tests the fence that stops etcd's writes for the cutover.
import { EMPTY } from '@distrokv/base';
import {
  type AuthClient,
  type Client,
  ClientError,
  type ClientOptions,
  createAuthClient,
  createClient,
  etcdserverpb as pb,
  isTemporaryFailure,
  type mvccpb,
  raiseAlarm,
  snapshot,
  isRefusal,
} from '@distrokv/client';
import type { EtcdSource, EtcdStatus } from '@distrokv/server';
import { CommandError } from '../errors.ts';
import { hasKeysService } from '../indexes/index-gate.ts';
import { EtcdMembers, FenceError, type ReachedMember } from './etcd-members.ts';

/**
 * The fence is a CORRUPT alarm, under which etcd applies no write, compaction, lease grant or lease expiry. Its member
 * ID, "migrate" in ASCII, tells it from a real alarm.
 *
 * etcd 3.5 enforces only the kind of alarm that has changed last. When a NOSPACE alarm is raised or disarmed, it goes on
 * listing the fence, but applies writes again.
 */
export const FENCE: pb.AlarmMember = { memberID: 0x6d696772617465n, alarm: pb.AlarmType.CORRUPT };

/** The key of a linearizable read that is made only for its response header. */
const ANY_KEY = Uint8Array.of(0);

/** Compares two version numbers, such as "3.5.9" and "3.5.16". */
export const isBefore = (version: string, other: string): boolean => version.localeCompare(other, 'en', { numeric: true }) < 0;

export class EtcdConnection implements EtcdSource, AsyncDisposable {
  readonly client: Client;
  readonly auth: AuthClient;
  clusterId = 0n;
  /** The status of each endpoint that responded to `identify`. */
  members: readonly pb.StatusResponse[] = [];
  readonly #options: ClientOptions;
  readonly #signal: AbortSignal;
  readonly #eachMember: EtcdMembers;
  /** Unread events can fill the flow-control window of their connection, which would block every other call on it. */
  readonly #watcher: Client;

  constructor(options: ClientOptions, signal: AbortSignal) {
    this.client = createClient(options);
    this.auth = createAuthClient(options);
    this.#watcher = createClient(options);
    this.#options = options;
    this.#signal = signal;
    this.#eachMember = new EtcdMembers(this.client, options, signal);
  }

  /** Must be called first. Throws CommandError `failed` unless the endpoints are one etcd of a supported version. */
  async identify(): Promise<void> {
    const { client } = this;
    this.clusterId = (await client.get(ANY_KEY)).header?.clusterId ?? 0n;
    if (await hasKeysService(client))
      throw new CommandError(
        'failed',
        '--from is a DistroKV cluster, not etcd: to move it, replace its members or use "distrokv restore --follow"',
      );
    const results = await Promise.allSettled(client.endpoints.map((endpoint) => client.status(endpoint)));
    this.members = results.flatMap((result) => (result.status === 'fulfilled' ? result.value : []));
    if (this.members.length === 0 && results[0]?.status === 'rejected') throw results[0].reason;
    for (const { header, version } of this.members) {
      this.#checkCluster(header);
      if (isBefore(version, '3.5') || !isBefore(version, '3.8'))
        throw new CommandError(
          'failed',
          `--from runs etcd ${version}, but migrate supports 3.5 to 3.7: use "distrokv mirror" or a snapshot`,
        );
    }
  }

  /** Whether a watch may omit the deletions of the revision at which etcd has compacted. */
  get mayDropDeletions(): boolean {
    return this.members.some(({ version }) => isBefore(version, '3.5.16'));
  }

  async status(): Promise<EtcdStatus> {
    const { alarms } = await this.client.alarms({ signal: this.#signal });
    const auth = await this.auth.status();
    const { revision } = await this.#readHeader();
    return { isFenced: alarms.some(({ memberID }) => memberID === FENCE.memberID), auth, revision };
  }

  reachMembers(): Promise<ReachedMember[]> {
    return this.#eachMember.reach();
  }

  testFence(): Promise<ReadonlyMap<string, number>> {
    return this.#eachMember.testFence();
  }

  raiseAlarm(alarm: pb.AlarmMember): Promise<void> {
    return raiseAlarm(alarm, this.#options);
  }

  snapshot(): AsyncIterable<pb.SnapshotResponse> {
    return snapshot({ ...this.#options, signal: this.#signal });
  }

  async *changesAfter(revision: number, signal: AbortSignal): AsyncGenerator<readonly mvccpb.Event[], void> {
    try {
      for await (const { header, events } of this.#watcher.watch(EMPTY, { prefix: true, afterRevision: revision, signal })) {
        this.#checkCluster(header);
        yield events;
      }
    } catch (error) {
      if (!isCompaction(error)) throw error;
    }
  }

  async range({ key, ...request }: Parameters<EtcdSource['range']>[0]): Promise<readonly mvccpb.KeyValue[] | undefined> {
    try {
      return (await this.client.get(key, { ...request, signal: this.#signal })).kvs;
    } catch (error) {
      if (isCompaction(error)) return undefined;
      throw error;
    }
  }

  /**
   * A member lists only the leases that it has applied, which may be out of date. So this repeats until the list comes from a member
   * that has just served a linearizable read.
   */
  async leaseIds(): Promise<bigint[]> {
    for (const upToDate = new Set<bigint | undefined>(); ;) {
      upToDate.add((await this.#readHeader()).memberId);
      const { header, leases } = await this.client.leases({ signal: this.#signal });
      if (upToDate.has(header?.memberId)) return leases.map(({ id }) => id);
    }
  }

  async leaseTtl(id: bigint): Promise<number> {
    return (await this.client.leaseTimeToLive(id)).grantedTTL;
  }

  isTemporary(error: unknown): boolean {
    return error instanceof FenceError || isTemporaryFailure(error);
  }

  async #readHeader(): Promise<pb.ResponseHeader> {
    return this.#checkCluster((await this.client.get(ANY_KEY, { signal: this.#signal })).header);
  }

  #checkCluster(header: pb.ResponseHeader | undefined): pb.ResponseHeader {
    if (header?.clusterId === this.clusterId) return header;
    throw new CommandError(
      'failed',
      '--from reaches more than one cluster: list only the members of one etcd, and no proxy that is being switched',
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.client.close(), this.auth.close(), this.#watcher.close(), this.#eachMember[Symbol.asyncDispose]()]);
  }
}

/** etcd has one status for compacted and future revisions, so only its text tells them apart. */
function isCompaction(error: unknown): boolean {
  return error instanceof ClientError && (error.code === 'compacted' || isRefusal(error, 'compacted'));
}
