// Metrics of the storage engine: SSTables, memory, and whether LSM compaction keeps up with writes.
import type { EngineStats } from '@distrokv/lsm';
import { engineMemoryUsage } from '../../../common/config/memory-budget.ts';
import { type Metric, counter, gauge } from '../../../common/metrics-format.ts';

export function* engineMetrics(stats: EngineStats): Iterable<Metric> {
  yield gauge('distrokv_engine_tables', 'Number of SSTables.', stats.tables);
  yield gauge('distrokv_engine_table_bytes', 'Total size of all SSTables and their value files in bytes.', stats.tableBytes);
  yield gauge('distrokv_engine_value_file_bytes', 'Total size of all value files in bytes.', stats.valueFileBytes);
  yield gauge('distrokv_engine_value_garbage_bytes', 'Bytes in value files that await garbage collection.', stats.valueGarbageBytes);
  yield gauge(
    'distrokv_engine_memory_bytes',
    'Memory used by the storage engine in bytes, by component.',
    Object.entries(engineMemoryUsage(stats)).map(([part, bytes]) => [bytes, { part }]),
  );
  yield gauge(
    'distrokv_engine_memory_limit_bytes',
    'Memory limit of the storage engine in bytes, excluding memory held by readers.',
    stats.memoryLimitBytes,
  );
  yield counter('distrokv_engine_flushes_total', 'Total number of memtable flushes.', stats.flushes);
  yield counter('distrokv_engine_merges_total', 'Total number of LSM compactions.', stats.merges);
  yield counter('distrokv_engine_written_bytes_total', 'Total bytes written by flushes and LSM compactions.', stats.bytesWritten);
  yield counter(
    'distrokv_engine_write_delay_seconds_total',
    'Total time in seconds that writes were throttled because LSM compaction fell behind.',
    [[stats.writeDelayMs / 1000]],
  );
  yield counter(
    'distrokv_engine_write_stalls_total',
    'Total number of write stalls while waiting for a memtable flush.',
    stats.writeStalls,
  );
}
