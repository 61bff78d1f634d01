// Metrics of the MVCC store: size, operations, history compaction, watches and leases.
import type { Store } from '@distrokv/mvcc';
import type { Compactor } from '../../../api/tasks/compactor.ts';
import type { RangePipeline } from '../../../api/handlers/read/range-pipeline.ts';
import type { WatchService } from '../../../api/handlers/watch/watch.ts';
import { type Metric, counter, gauge, histogram } from '../../../common/metrics-format.ts';

export interface StoreSources {
  readonly store: Store;
  readonly ranges: Pick<RangePipeline, 'latency'>;
  readonly watch: Pick<WatchService, 'flushDuration' | 'flushDurationPerEvent' | 'sentEvents' | 'streams'>;
  readonly compactor: Pick<Compactor, 'lastReclaimMs' | 'reclaimDuration'>;
}

/** `keys` is undefined until the initial key count has finished. */
export function* storeMetrics({ store, ranges, watch, compactor }: StoreSources, keys: number | undefined): Iterable<Metric> {
  const { counts, watches, state, sizeBytes } = store;
  yield gauge('etcd_mvcc_db_total_size_in_bytes', 'Size of the store in bytes.', sizeBytes);
  yield gauge(
    'etcd_mvcc_db_total_size_in_use_in_bytes',
    'Same as etcd_mvcc_db_total_size_in_bytes, because LSM compaction reclaims unused space.',
    sizeBytes,
  );
  yield counter('etcd_mvcc_put_total', 'Total number of puts applied.', counts.puts);
  yield counter('etcd_mvcc_delete_total', 'Total number of delete requests applied.', counts.deletes);
  yield counter('etcd_mvcc_range_total', 'Total number of range reads.', counts.ranges);
  yield histogram('etcd_server_range_duration_seconds', 'Latency of reading a range from the store, in seconds.', [
    [ranges.latency.succeeded, { success: 'true' }],
    [ranges.latency.failed, { success: 'false' }],
  ]);
  yield counter('etcd_mvcc_txn_total', 'Total number of transactions applied.', counts.txns);
  if (keys !== undefined) yield gauge('etcd_debugging_mvcc_keys_total', 'Number of keys in the store.', keys);
  yield gauge('etcd_debugging_mvcc_total_put_size_in_bytes', 'Total bytes of keys and values in all applied puts.', counts.putBytes);
  yield gauge('etcd_debugging_mvcc_current_revision', 'Current revision of the store.', state.revision);
  yield gauge('etcd_debugging_mvcc_compact_revision', 'Revision of the last history compaction.', Math.max(0, state.compactRevision));
  const { lastReclaimMs: lastMs, reclaimDuration: times } = compactor;
  yield gauge(
    'etcd_debugging_mvcc_db_compaction_last',
    'Unix time at which space was last reclaimed after a history compaction, or 0 if never.',
    lastMs / 1000,
  );
  yield histogram(
    'etcd_debugging_mvcc_db_compaction_total_duration_milliseconds',
    'Duration of reclaiming space after a history compaction, in milliseconds.',
    times,
  );
  yield gauge('etcd_debugging_mvcc_watcher_total', 'Number of watchers.', watches.size);
  yield gauge('etcd_debugging_mvcc_slow_watcher_total', 'Number of watchers that lag behind the current revision.', watches.behind);
  yield gauge('etcd_debugging_mvcc_watch_stream_total', 'Number of watch streams.', watch.streams);
  yield counter('etcd_debugging_mvcc_events_total', 'Total number of events sent to watchers.', watch.sentEvents);
  const loop = 'etcd_debugging_server_watch_send_loop_watch_stream_duration';
  yield histogram(`${loop}_seconds`, 'Latency of sending the changes of a log entry to all watchers, in seconds.', watch.flushDuration);
  yield histogram(
    `${loop}_per_event_seconds`,
    'Latency of sending the changes of a log entry to all watchers, in seconds per event.',
    watch.flushDurationPerEvent,
  );
  yield gauge('etcd_debugging_mvcc_pending_events_total', 'Always 0: slow watchers catch up from history instead of queuing events.', 0);
  yield counter('etcd_debugging_lease_granted_total', 'Total number of leases granted.', counts.leasesGranted);
  yield counter('etcd_debugging_lease_renewed_total', 'Total number of lease renewals.', counts.leasesRenewed);
  yield counter('etcd_debugging_lease_revoked_total', 'Total number of leases revoked.', counts.leasesRevoked);
  yield counter('etcd_debugging_server_lease_expired_total', 'Total number of leases that expired.', counts.leasesExpired);
  yield histogram('etcd_debugging_lease_ttl_total', 'TTLs of granted leases, in seconds.', counts.leaseTtls);
}
