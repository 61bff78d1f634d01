// Process metrics under the standard Prometheus names, and the usage of the memory budget.
import type { ProcessUsage } from '@distrokv/env';
import type { usage as pb } from '@distrokv/proto';
import { type Metric, type Sample, counter, gauge } from '../../../common/metrics-format.ts';

/**
 * The memtables' size comes from the engine. Their buffers are shared between threads, so V8 does not count them, and Node
 * counts the address space that they reserve, which can be several times the memory of the whole process.
 */
export function* processMetrics(usage: ProcessUsage, memtableBytes: number | undefined): Iterable<Metric> {
  const { cpuSeconds, residentBytes, startSeconds, virtualBytes, openFiles, mostFiles: maxFiles } = usage;
  const ifKnown = (value: number | undefined): Sample[] => (value === undefined ? [] : [[value]]);
  yield counter('process_cpu_seconds_total', 'Total user and system CPU time in seconds.', cpuSeconds);
  yield gauge('process_resident_memory_bytes', 'Resident memory size in bytes.', residentBytes);
  yield gauge(
    'distrokv_process_memory_bytes',
    'Size in bytes of the JavaScript heap and of off-heap buffers, including uncollected garbage, and of memtables.',
    [
      ...ifKnown(usage.heapBytes).map(([value]): Sample => [value, { part: 'heap' }]),
      ...ifKnown(usage.bufferBytes).map(([value]): Sample => [value, { part: 'buffers' }]),
      ...ifKnown(memtableBytes).map(([value]): Sample => [value, { part: 'memtables' }]),
    ],
  );
  yield gauge('process_virtual_memory_bytes', 'Virtual memory size in bytes.', ifKnown(virtualBytes));
  // The Go client library reports an unlimited size as 2^64.
  const maxVirtualBytes = usage.mostVirtualBytes === Infinity ? 2 ** 64 : usage.mostVirtualBytes;
  yield gauge('process_virtual_memory_max_bytes', 'Maximum virtual memory size in bytes.', ifKnown(maxVirtualBytes));
  yield counter('process_network_receive_bytes_total', 'Total bytes received over IP by the host.', ifKnown(usage.receivedBytes));
  yield counter('process_network_transmit_bytes_total', 'Total bytes sent over IP by the host.', ifKnown(usage.sentBytes));
  yield gauge('process_start_time_seconds', 'Start time of the process in seconds since the Unix epoch.', startSeconds);
  yield gauge('process_open_fds', 'Number of open file descriptors.', ifKnown(openFiles));
  yield gauge('process_max_fds', 'Maximum number of open file descriptors.', ifKnown(maxFiles));
  yield gauge('os_fd_used', 'Number of open file descriptors.', ifKnown(openFiles));
  yield gauge('os_fd_limit', 'Maximum number of open file descriptors.', ifKnown(maxFiles));
  yield* runtimeMetrics(usage);
}

export function* budgetMetrics(parts: readonly pb.MemoryPart[]): Iterable<Metric> {
  const samples = (field: 'bytes' | 'limitBytes'): Sample[] => parts.map((part) => [part[field], { part: part.name }]);
  yield gauge('distrokv_memory_part_bytes', 'Memory in bytes used by each part of the memory budget.', samples('bytes'));
  const help =
    'Limit in bytes of each part of the memory budget. The "peers" limit is per peer, and the "answers" limit is per connection.';
  yield gauge('distrokv_memory_part_limit_bytes', help, samples('limitBytes'));
}

/** Exports the Go runtime metrics that have an equivalent in the JavaScript runtime. */
function* runtimeMetrics({ runtime, threads, heapBytes, usedHeapBytes, bufferBytes = 0 }: ProcessUsage): Iterable<Metric> {
  if (runtime !== undefined) {
    yield gauge('go_info', 'Version of the runtime, which is not Go.', [[1, { version: runtime }]]);
    yield gauge('etcd_server_go_version', 'Version of the runtime, which is not Go.', [[1, { server_go_version: runtime }]]);
  }
  if (threads !== undefined) yield gauge('go_threads', 'Number of OS threads in the process.', threads);
  if (heapBytes === undefined || usedHeapBytes === undefined) return;
  yield gauge('go_memstats_heap_sys_bytes', 'Size of the JavaScript heap in bytes.', heapBytes);
  yield gauge('go_memstats_heap_alloc_bytes', 'JavaScript heap bytes in use, including uncollected garbage.', usedHeapBytes);
  yield gauge('go_memstats_heap_inuse_bytes', 'JavaScript heap bytes in use, including uncollected garbage.', usedHeapBytes);
  yield gauge('go_memstats_heap_idle_bytes', 'Unused JavaScript heap bytes.', heapBytes - usedHeapBytes);
  yield gauge('go_memstats_alloc_bytes', 'JavaScript heap bytes in use, plus off-heap buffers.', usedHeapBytes + bufferBytes);
  yield gauge('go_memstats_sys_bytes', 'Size of the JavaScript heap in bytes, plus off-heap buffers.', heapBytes + bufferBytes);
}
