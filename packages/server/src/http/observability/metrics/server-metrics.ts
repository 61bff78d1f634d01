// Metrics of a member's health and its part in consensus: etcd's server and disk metrics, followed by those specific to
// DistroKV.
import { hexId } from '@distrokv/base';
import { PROBLEM_TABLE } from '@distrokv/pictures';
import { etcdserverpb as pb } from '@distrokv/proto';
import type { ContinuousBackup } from '../../../operations/backup/shipping/continuous-backup.ts';
import { expiryWarning } from '../../../common/network/certificate-expiry.ts';
import { PROBLEMS } from '../../../consensus/replica/fitness.ts';
import { activeAlarms, alarmName } from '../../../api/handlers/maintenance/alarms.ts';
import type { MembershipStatus } from '../../../consensus/membership/manager.ts';
import type { ServiceContext } from '../../../api/handlers/context.ts';
import { problemsOf } from '../../../api/handlers/maintenance/problems.ts';
import { quotaOf } from '../../../data-dir/storage/storage-quota.ts';
import { ETCD_API_VERSION, STORAGE_VERSION } from '../../../api/handlers/maintenance/maintenance.ts';
import { type Metric, type Sample, counter, gauge, histogram } from '../../../common/metrics-format.ts';

/** Event counts that cannot be derived from the member's state at scrape time. */
export interface ServerEvents {
  leaderChanges: number;
  healthSuccesses: number;
  healthFailures: number;
  /** The number of learners promoted to voters. */
  readonly promotions: number;
  /** The number of rejected promotions, by reason. */
  readonly refusedPromotions: ReadonlyMap<string, number>;
}

export function* serverMetrics(context: ServiceContext, events: ServerEvents): Iterable<Metric> {
  const { replica, store, config, memberId } = context;
  const { leader, commit, applied } = replica.status;
  const { pending, failed } = replica.proposalCounts;
  const { applies, commits, slow } = replica.applyMetrics;
  yield gauge('etcd_server_has_leader', 'Whether this member has a leader (1) or not (0).', Number(leader !== undefined));
  yield gauge('etcd_server_is_leader', 'Whether this member is the leader (1) or not (0).', Number(leader === memberId));
  yield gauge('etcd_server_is_learner', 'Whether this member is a learner (1) or not (0).', Number(replica.isLearner));
  yield counter('etcd_server_leader_changes_seen_total', 'Total number of leader changes seen by this member.', events.leaderChanges);
  yield gauge('etcd_server_proposals_committed_total', 'Raft commit index known to this member.', commit);
  yield gauge('etcd_server_proposals_applied_total', 'Index of the last applied Raft log entry.', applied);
  yield gauge('etcd_server_proposals_pending', 'Number of client proposals pending on this member.', pending);
  const failedHelp = 'Total number of client proposals on this member that failed or have an unknown outcome.';
  yield counter('etcd_server_proposals_failed_total', failedHelp, failed);
  const queues = context.admission.queues;
  yield gauge('distrokv_writes_queued', 'Number of client writes that wait for their turn to be proposed.', queues.queued);
  yield counter('distrokv_writes_refused_total', 'Total number of client writes refused because their queue was too long.', queues.refused);
  if (config.memoryLimitBytes !== undefined)
    yield gauge('distrokv_memory_limit_bytes', 'Configured memory limit of the process in bytes.', config.memoryLimitBytes);
  // Omitted without a quota. A value of 0 would make alerts that divide by it fire forever.
  const quotaBytes = quotaOf(context);
  if (Number.isFinite(quotaBytes)) yield gauge('etcd_server_quota_backend_bytes', 'Storage quota in bytes.', quotaBytes);
  yield gauge('etcd_server_version', 'Version of the etcd API that this member serves.', [[1, { server_version: ETCD_API_VERSION }]]);
  const clusterVersion = STORAGE_VERSION.replace(/\.\d+$/, '');
  yield gauge('etcd_cluster_version', 'etcd version that the cluster reports.', [[1, { cluster_version: clusterVersion }]]);
  yield gauge('etcd_server_id', 'ID of this member in hexadecimal.', [[1, { server_id: hexId(memberId) }]]);
  yield counter('etcd_server_health_success', 'Total number of successful /health checks.', events.healthSuccesses);
  yield counter('etcd_server_health_failures', 'Total number of failed /health checks.', events.healthFailures);
  yield counter(
    'etcd_server_learner_promote_successes',
    'Total number of learners that this member promoted as the leader.',
    events.promotions,
  );
  const refused = [...events.refusedPromotions].map(([reason, count]): Sample => [count, { Reason: reason }]);
  yield counter(
    'etcd_server_learner_promote_failures',
    'Total number of learner promotions that this member rejected, by reason.',
    refused,
  );
  yield counter(
    'etcd_server_slow_apply_total',
    'Total number of log entries that exceeded the slow-apply threshold (100 ms by default).',
    slow,
  );
  const labels = { version: 'v3', op: 'Entry', success: 'true' };
  yield histogram('etcd_server_apply_duration_seconds', 'Latency of applying a log entry, in seconds.', [[applies, labels]]);
  yield counter(
    'etcd_server_heartbeat_send_failures_total',
    'Total number of heartbeats that this member sent late as the leader.',
    replica.leadership.lateHeartbeats,
  );
  const { failed: failedReads, slow: slowReads } = replica.readCounts;
  yield counter('etcd_server_read_indexes_failed_total', 'Total number of failed linearizable reads.', failedReads);
  yield counter(
    'etcd_server_slow_read_indexes_total',
    'Total number of read index requests that were retried because the response was slow.',
    slowReads,
  );
  yield gauge(
    'etcd_server_snapshot_apply_in_progress_total',
    'Always 0: a member serves no requests while it installs a Raft snapshot.',
    0,
  );
  const alarms = activeAlarms(context).map((alarm): Sample => [1, { server_id: hexId(alarm.memberID), alarm_type: alarmName(alarm) }]);
  yield gauge('etcd_debugging_server_alarms', 'Active alarms of all members.', alarms);
  yield gauge('etcd_debugging_auth_revision', 'Current revision of users, roles and permissions.', store.auth.revision);
  const { syncs, writes, writtenBytes } = replica.logMetrics;
  yield histogram(
    'etcd_disk_wal_fsync_duration_seconds',
    'Latency of Raft log syncs, including writes that sync themselves, in seconds.',
    syncs,
  );
  yield histogram('etcd_disk_wal_write_duration_seconds', 'Latency of Raft log writes, most of which sync themselves, in seconds.', writes);
  yield gauge('etcd_disk_wal_write_bytes_total', 'Total bytes written to the Raft log.', writtenBytes);
  const commitHelp = 'Latency of committing the changes of a log entry to the storage engine, including write stalls, in seconds.';
  yield histogram('etcd_disk_backend_commit_duration_seconds', commitHelp, commits);
  yield histogram(
    'etcd_debugging_disk_backend_commit_write_duration_seconds',
    'Same as etcd_disk_backend_commit_duration_seconds, because a commit has only one phase.',
    commits,
  );
  yield* distrokvMetrics(context);
}

function* distrokvMetrics(context: ServiceContext): Iterable<Metric> {
  const { replica, space, stalls, integrity: care } = context;
  const backups = context.backups();
  const { term, rejected } = replica.status;
  yield gauge('distrokv_level', 'Highest feature level that every member is known to support.', replica.level);
  yield gauge('distrokv_level_reached', 'Feature level that the store has reached. Versions below it cannot open it.', context.store.level);
  const reported = new Set(problemsOf(context).map(({ kind }) => kind));
  const kinds = Object.keys(PROBLEM_TABLE).map((problem): Sample => [Number(reported.has(problem)), { problem }]);
  yield gauge('distrokv_problem', '1 for each kind of problem that the status of this member reports.', kinds);
  yield gauge('distrokv_disk_full', 'Whether this member rejects puts because its disk is full (1) or not (0).', Number(space.isFull));
  if (space.freeBytes !== undefined)
    yield gauge('distrokv_disk_free_bytes', 'Free space in bytes on the disk of the data directory.', space.freeBytes);
  yield gauge(
    'distrokv_disk_reserve_bytes',
    'Disk space in bytes that the Raft log reserves so that deletes work on a full disk.',
    space.reserve.bytes,
  );
  const alarms = activeAlarms(context, pb.AlarmType.NOSPACE).length;
  yield gauge('distrokv_nospace_alarms', 'Number of members with an active NOSPACE alarm.', alarms);
  const slow = replica.leadership.slowDisks.map(({ name }) => name);
  const names = new Set(context.store.members.map(({ id, name }) => name || hexId(id)));
  const slowDisks = [...names].map((member): Sample => [Number(slow.includes(member)), { member }]);
  yield gauge('distrokv_slow_member', 'On the leader, 1 for each member whose disk stays much slower than that of a voter.', slowDisks);
  const { verdict, stepAsides } = replica.fitness;
  const problems = PROBLEMS.map((problem): Sample => [Number(problem === verdict.problem), { problem }]);
  yield gauge('distrokv_unfit', '1 for the problem, if any, that makes this member unfit to serve.', problems);
  yield counter(
    'distrokv_step_asides_total',
    'Total number of times that this member began to send its clients to the others.',
    stepAsides,
  );
  const { redirected } = context.redirector;
  yield counter(
    'distrokv_redirected_calls_total',
    'Total number of connections drained, and streams ended, to steer clients away.',
    redirected,
  );
  const nowMs = context.env.clock.wallMs();
  const expiring = new Map(context.certificates().map((file) => [file.path, expiryWarning(file, nowMs) !== undefined]));
  yield gauge(
    'distrokv_certificate_expiring',
    '1 for each certificate file that has expired or is about to.',
    [...expiring].map(([file, isExpiring]): Sample => [Number(isExpiring), { file }]),
  );
  yield gauge(
    'distrokv_peer_clock_offset_seconds',
    'By how much the clock of each peer is ahead of the clock of this member.',
    (context.peers.traffic?.() ?? []).map(({ member, clockOffsetMs }): Sample => [clockOffsetMs / 1000, { peer: hexId(member) }]),
  );
  yield gauge('distrokv_raft_term', 'Current Raft term of this member.', term);
  yield counter(
    'distrokv_raft_rejected_messages_total',
    'Total number of Raft messages rejected because no correct peer could have sent them.',
    rejected,
  );
  yield gauge(
    'distrokv_damaged',
    'Whether this member has corrupt files that await replacement from a peer (1) or not (0).',
    Number(care.problems.length > 0),
  );
  yield counter('distrokv_backup_failures_total', 'Total number of failed backup attempts.', backups?.failures ?? 0);
  yield counter(
    'distrokv_backup_losses_total',
    'Total number of times that a backup object was found missing or corrupt.',
    backups?.losses ?? 0,
  );
  if (backups?.ages) yield* backupAges(backups.ages);
  if (context.membership) yield* membershipMetrics(context.membership.status, replica.status.configuration.voters.length);
  if (stalls === undefined) return;
  yield counter('distrokv_event_loop_stalls_total', 'Total number of event-loop stalls longer than the heartbeat interval.', stalls.count);
  yield gauge(
    'distrokv_event_loop_stall_seconds_max',
    'Longest event-loop stall since the member started, in seconds.',
    stalls.maxMs / 1000,
  );
}

function* membershipMetrics({ desiredMembers, absentVoters }: MembershipStatus, voters: number): Iterable<Metric> {
  yield gauge('distrokv_membership_desired_members', "Number of members in this member's members file.", desiredMembers);
  yield gauge('distrokv_membership_voters', 'Number of voters in the configuration of this member.', voters);
  yield gauge('distrokv_membership_absent_voters', 'Number of voters that have been unreachable for over 5 minutes.', absentVoters);
}

/** Only the leader exports these. */
function* backupAges({ age, baseBackupAge: copyAge }: NonNullable<ContinuousBackup['ages']>): Iterable<Metric> {
  yield gauge('distrokv_backup_age_seconds', 'Seconds since the backup was last known to contain every acknowledged write.', age);
  if (copyAge !== undefined) yield gauge('distrokv_backup_copy_age_seconds', 'Age of the newest base backup in seconds.', copyAge);
}
