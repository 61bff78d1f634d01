// Placeholders for etcd metrics that have no equivalent here, and the states of etcd's feature gates. They are exported
// because existing dashboards, alerts and tests query them.
import { Histogram, exponentialBounds } from '@distrokv/base';
import { type Metric, type Sample, counter, gauge, histogram } from '../../../common/metrics-format.ts';

export function* etcdPlaceholderMetrics(): Iterable<Metric> {
  for (const [name, buckets] of emptyHistograms) yield histogram(name, 'Always empty: DistroKV has no equivalent operation.', buckets);
  for (const [name, metric] of inapplicableMetrics)
    yield metric(name, 'Always 0: DistroKV has no gRPC proxy or v2 store, and does not count keys during history compaction.', 0);
  for (const [name, metric] of goRuntimeMetrics)
    yield metric(name, 'Always 0: DistroKV does not run on Go, and its runtime has no equivalent metric.', 0);
  yield { name: 'go_gc_duration_seconds', type: 'summary', help: 'Always NaN: DistroKV does not run on Go.', samples: unknownQuantiles };
  yield gauge('etcd_disk_defrag_inflight', 'Always 0: defragmentation does not block the member.', 0);
  yield gauge('etcd_mvcc_db_open_read_transactions', 'Always 0: reads do not block other operations and are not counted.', 0);
  yield gauge('etcd_server_feature_enabled', 'Whether the behavior of an etcd feature gate is enabled (1) or not (0).', features);
}

const emptyHistogram = (first: number, count: number): Histogram => new Histogram(exponentialBounds(first, 2, count));

const emptyHistograms = [
  ['etcd_debugging_disk_backend_commit_rebalance_duration_seconds', emptyHistogram(0.001, 14)],
  ['etcd_debugging_disk_backend_commit_spill_duration_seconds', emptyHistogram(0.001, 14)],
  ['etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds', emptyHistogram(1, 13)],
  ['etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds', emptyHistogram(0.5, 14)],
  ['etcd_debugging_server_watch_send_loop_control_stream_duration_seconds', emptyHistogram(0.001, 14)],
  ['etcd_debugging_server_watch_send_loop_progress_duration_seconds', emptyHistogram(0.001, 14)],
  ['etcd_debugging_snap_save_marshalling_duration_seconds', emptyHistogram(0.001, 14)],
  ['etcd_debugging_snap_save_total_duration_seconds', emptyHistogram(0.001, 14)],
  ['etcd_disk_backend_defrag_duration_seconds', emptyHistogram(0.1, 13)],
  ['etcd_snap_db_fsync_duration_seconds', emptyHistogram(0.001, 14)],
  ['etcd_snap_db_save_total_duration_seconds', emptyHistogram(0.1, 10)],
  ['etcd_snap_fsync_duration_seconds', emptyHistogram(0.001, 14)],
] as const;

/** The Go metrics that do have an equivalent are in process-metrics.ts. */
const goRuntimeMetrics = [
  ['go_gc_gogc_percent', gauge],
  ['go_gc_gomemlimit_bytes', gauge],
  ['go_goroutines', gauge],
  ['go_memstats_alloc_bytes_total', counter],
  ['go_memstats_buck_hash_sys_bytes', gauge],
  ['go_memstats_frees_total', counter],
  ['go_memstats_gc_sys_bytes', gauge],
  ['go_memstats_heap_objects', gauge],
  ['go_memstats_heap_released_bytes', gauge],
  ['go_memstats_last_gc_time_seconds', gauge],
  ['go_memstats_mallocs_total', counter],
  ['go_memstats_mcache_inuse_bytes', gauge],
  ['go_memstats_mcache_sys_bytes', gauge],
  ['go_memstats_mspan_inuse_bytes', gauge],
  ['go_memstats_mspan_sys_bytes', gauge],
  ['go_memstats_next_gc_bytes', gauge],
  ['go_memstats_other_sys_bytes', gauge],
  ['go_memstats_stack_inuse_bytes', gauge],
  ['go_memstats_stack_sys_bytes', gauge],
  ['go_sched_gomaxprocs_threads', gauge],
] as const;

const unknownQuantiles: readonly Sample[] = ['0', '0.25', '0.5', '0.75', '1'].map((quantile) => [NaN, { quantile }]);

const inapplicableMetrics = [
  ['etcd_grpc_proxy_cache_hits_total', gauge],
  ['etcd_grpc_proxy_cache_keys_total', gauge],
  ['etcd_grpc_proxy_cache_misses_total', gauge],
  ['etcd_grpc_proxy_events_coalescing_total', counter],
  ['etcd_grpc_proxy_watchers_coalescing_total', gauge],
  ['etcd_debugging_mvcc_db_compaction_keys_total', counter],
  ['etcd_debugging_store_expires_total', counter],
  ['etcd_debugging_store_watch_requests_total', counter],
  ['etcd_debugging_store_watchers', gauge],
] as const;

/**
 * The lease checkpoint gates are reported as enabled, because a new leader resumes each lease with its remaining TTL.
 */
const features: readonly Sample[] = [
  [0, { name: 'AllAlpha', stage: 'ALPHA' }],
  [0, { name: 'AllBeta', stage: 'BETA' }],
  [0, { name: 'CompactHashCheck', stage: 'ALPHA' }],
  [0, { name: 'FastLeaseKeepAlive', stage: 'BETA' }],
  [0, { name: 'InitialCorruptCheck', stage: 'ALPHA' }],
  [1, { name: 'LeaseCheckpoint', stage: 'ALPHA' }],
  [1, { name: 'LeaseCheckpointPersist', stage: 'ALPHA' }],
  [0, { name: 'PriorityRequest', stage: 'ALPHA' }],
  [0, { name: 'SetMemberLocalAddr', stage: 'ALPHA' }],
  [0, { name: 'StopGRPCServiceOnDefrag', stage: 'ALPHA' }],
  [0, { name: 'TxnModeWriteWithSharedBuffer', stage: 'BETA' }],
];
