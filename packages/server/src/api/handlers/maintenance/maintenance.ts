// etcdserverpb.Maintenance: member status, alarms, hashes, snapshots and leadership transfer.
import { memberId, messageOf } from '@distrokv/base';
import { type Env, Pacer, withDiskRemedy } from '@distrokv/env';
import { GrpcError, type ServerCall, type ServerStream } from '@distrokv/grpc';
import { describeBrokenLink } from '@distrokv/pictures';
import { etcdserverpb as pb, etcdMessage } from '@distrokv/proto';
import { waitsOutOutage } from '../../../common/network/clients.ts';
import type { EtcdSnapshotCreator } from '../../../operations/etcd-snapshot/creator.ts';
import type { MaintenanceMetrics } from './maintenance-metrics.ts';
import { activeAlarms, alarmName } from './alarms.ts';
import { dataPath } from '../../../common/files/data-files.ts';
import { budgetOf } from '../../../common/config/memory-budget.ts';
import { type ServiceContext, header, withHeader } from '../context.ts';
import { capacityWarning, quotaOf } from '../../../data-dir/storage/storage-quota.ts';
import { advanceWarnings } from '../../tasks/advance-warnings.ts';
import type { Compactor } from '../../tasks/compactor.ts';
import { downgrade } from './downgrade.ts';
import { problemsOf, unreachablePeers } from './problems.ts';
import type { ServiceHandlers } from '../../pipeline/chain.ts';

/**
 * The version of the etcd API that the server implements and reports. Clients such as kube-apiserver enable features
 * based on it.
 */
export const ETCD_API_VERSION = '3.7.4';
export const STORAGE_VERSION = '3.7.0';

/** The snapshot bytes per message. Each one waits for a read on the thread pool, and for an iteration of the event loop. */
const BLOB_BYTES = 512 << 10;
/** The rate limit for sending a snapshot, which shares the event loop with client writes. */
const SNAPSHOT_BYTES_PER_SECOND = 256 << 20;
const HASH_BYTES = 32;

export function maintenanceHandlers(
  context: ServiceContext,
  metrics: MaintenanceMetrics,
  compactor: Compactor,
): ServiceHandlers<typeof pb.Maintenance> {
  const { env, logger, store, config } = context;
  const snapshotOptions = {
    env,
    logger,
    store,
    directory: dataPath(config.dataDirectory, 'snapshot.out'),
    sortBytes: budgetOf(config.memoryLimitBytes).snapshotSortBytes,
  };
  /** Loaded on demand, because most members never serve a snapshot. */
  let snapshotMaker: Promise<EtcdSnapshotCreator> | undefined;
  const loadSnapshotMaker = async (): Promise<EtcdSnapshotCreator> =>
    new (await import('../../../operations/etcd-snapshot/creator.ts')).EtcdSnapshotCreator(snapshotOptions);
  return {
    status: () => status(context),
    moveLeader: async ({ targetID }) => {
      await context.replica.leadership.moveTo(memberId(targetID));
      return pb.MoveLeaderResponse.create({}); // The response has no header, as in etcd.
    },
    downgrade: (request) => ({ header: header(context, store.state.revision), version: downgrade(request, ETCD_API_VERSION) }),
    alarm: (request, call) => alarm(context, request, waitsOutOutage(call)),
    defragment: () => defragment(compactor),
    hash: (_request, call) => metrics.timed(metrics.hashDuration, () => hash(context, call)),
    hashKV: (request, call) => metrics.timed(metrics.hashKvDuration, () => hashKv(context, request, call)),
    snapshot: (_request, call) =>
      metrics.timed(metrics.snapshotDuration, async () => snapshot(env, await (snapshotMaker ??= loadSnapshotMaker()), call)),
  };
}

async function defragment(compactor: Compactor): Promise<pb.DefragmentResponse> {
  if (await compactor.defragment()) return pb.DefragmentResponse.create({});
  const reason = 'the member is stopping, or is out of disk space or file descriptors';
  throw new GrpcError('unavailable', `defragmentation is incomplete because ${reason}: check its log, and try again`);
}

function status(context: ServiceContext): pb.StatusResponse {
  const { config, store, replica } = context;
  const unreachable = unreachablePeers(context);
  const [quotaBytes, warning] = [quotaOf(context), capacityWarning(context)];
  const raft = replica.status;
  const size = store.sizeBytes;
  return pb.StatusResponse.create({
    header: header(context, store.state.revision),
    version: ETCD_API_VERSION,
    storageVersion: STORAGE_VERSION,
    // Some Go clients dereference this field without a nil check.
    downgradeInfo: pb.DowngradeInfo.create({}),
    dbSize: size,
    dbSizeInUse: size,
    dbSizeQuota: Number.isFinite(quotaBytes) ? quotaBytes : 0,
    leader: raft.leader ?? 0n,
    raftIndex: raft.commit,
    raftTerm: raft.term,
    raftAppliedIndex: raft.applied,
    isLearner: replica.isLearner || raft.configuration.joining.includes(raft.id),
    warnings: [
      ...(unreachable.length === 0 ? [] : [describeBrokenLink(config.name, unreachable)]),
      ...context.auth.warnings,
      ...replica.leadership.warnings,
      ...advanceWarnings(context).values(),
      ...(warning === undefined ? [] : [warning]),
      ...(context.membership?.status.warnings ?? []),
    ],
    membershipProgress: context.membership?.status.progress ?? [],
    olderMembers: [...replica.olderMembers],
    featureLevel: store.level,
    unreachablePeers: unreachable,
    errors: [
      ...(raft.leader === undefined ? [etcdMessage('no-leader')] : []),
      ...activeAlarms(context).map(alarmText),
      ...problemsOf(context).map(({ text }) => text),
    ],
  });
}

/** Streams a snapshot in etcd's format: the database file, followed by its SHA-256 in a separate message. */
async function snapshot(env: Env, maker: EtcdSnapshotCreator, call: ServerStream<pb.SnapshotRequest, pb.SnapshotResponse>): Promise<void> {
  const pacer = new Pacer(env, SNAPSHOT_BYTES_PER_SECOND);
  const saved = await maker.create(call.signal);
  const { file } = saved;
  try {
    const end = file.size() - HASH_BYTES;
    for (let offset = 0; offset < file.size();) {
      const blob = Buffer.allocUnsafe(Math.min(BLOB_BYTES, (offset < end ? end : file.size()) - offset));
      await file.read(blob, offset).catch((cause: unknown) => {
        throw new Error(withDiskRemedy(messageOf(cause), cause), { cause });
      });
      offset += blob.length;
      const remainingBytes = Math.max(0, end - offset);
      if (!call.send({ header: undefined, remainingBytes, blob, version: STORAGE_VERSION })) await call.writable();
      await pacer.spend(blob.length);
    }
  } finally {
    await saved.close();
  }
}

/** Formats an alarm as etcd does in `StatusResponse.errors`. */
function alarmText(alarm: pb.AlarmMember): string {
  return `memberID:${alarm.memberID} alarm:${alarmName(alarm)} `;
}

/** A client may raise an alarm for any member ID and type, and every member keeps all alarms in memory. */
const MAX_ALARMS = 1024;

async function alarm(context: ServiceContext, request: pb.AlarmRequest, waitsForLeader: boolean): Promise<pb.AlarmResponse> {
  if (request.action === pb.AlarmAction.GET)
    return { header: header(context, context.store.state.revision), alarms: activeAlarms(context, request.alarm) };
  if (request.action === pb.AlarmAction.ACTIVATE && context.store.alarms.list(pb.AlarmType.NONE).length >= MAX_ALARMS)
    throw new GrpcError('failed-precondition', `a cluster has at most ${MAX_ALARMS} active alarms: disarm some first`, { isAnswer: true });
  return withHeader(context, await context.replica.propose({ kind: 'alarm', request }, undefined, waitsForLeader));
}

/** An empty store hashes to 0, which JSON output omits, but tools that compare members expect a value. */
const neverZero = (hash: number): number => (hash === 0 ? 1 : hash);

/** Hashes the whole state that this member has applied. */
async function hash(context: ServiceContext, caller: ServerCall): Promise<pb.HashResponse> {
  const { admission, store } = context;
  const { hash: value } = await admission.runAsync(store.reads.hash(0), caller);
  return { header: header(context, store.state.revision), hash: neverZero(store.auth.hash(value)) };
}

async function hashKv(context: ServiceContext, request: pb.HashKVRequest, caller: ServerCall): Promise<pb.HashKVResponse> {
  const { admission, store } = context;
  const result = await admission.runAsync(store.reads.hash(request.revision, 'keys'), caller);
  return { header: header(context, store.state.revision), ...result, hash: neverZero(result.hash) };
}
