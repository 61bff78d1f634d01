// Metrics of the largest folders and of the busiest clients and folders. Their labels are names that users choose, so
// each metric lists only the first few, and has one more series without labels for the rest.
import { utf8 } from '@distrokv/base';
import type { UsageByFolder } from '@distrokv/mvcc';
import { usage as pb } from '@distrokv/proto';
import { type Labels, type Metric, type Sample, gauge } from '../../../common/metrics-format.ts';
import type { ServiceContext } from '../../../api/handlers/context.ts';
import { recentUsage } from '../../../api/handlers/usage/store-usage.ts';
import type { TrafficService } from '../../../api/handlers/usage/traffic.ts';

const MAX_BUSIEST = 10;
/** How long a scrape waits for a measurement of the store. If it takes longer, the scrape gets the previous one. */
const MEASUREMENT_WAIT_MS = 200;

export class UsageMetrics {
  readonly #context: Pick<ServiceContext, 'env' | 'store'>;
  readonly #traffic: Pick<TrafficService, 'local'>;
  #latest: UsageByFolder | undefined;

  constructor(context: Pick<ServiceContext, 'env' | 'store'>, traffic: Pick<TrafficService, 'local'>) {
    this.#context = context;
    this.#traffic = traffic;
  }

  async get(): Promise<Metric[]> {
    // Other metrics matter most when the store cannot be read.
    const measured = recentUsage(this.#context).then(
      (usage) => (this.#latest = usage),
      () => (this.#latest = undefined),
    );
    await Promise.race([measured, this.#context.env.timers.sleep(MEASUREMENT_WAIT_MS)]);
    const traffic = this.#traffic.local(pb.TrafficRequest.create({ limit: MAX_BUSIEST }));
    const clients = traffic.clients.map(({ user, address, counts }): TrafficRow => [
      counts,
      user === '' ? { address } : { user: labelText(utf8(user)) },
    ]);
    // An empty label is the same as none, so the keys that are in no folder belong to the rest.
    const folders = traffic.prefixes.flatMap(({ prefix, counts }): TrafficRow[] =>
      prefix.length === 0 ? [] : [[counts, { prefix: labelText(prefix) }]],
    );
    return [
      ...(this.#latest ? sizeMetrics(this.#latest) : []),
      ...trafficMetrics('client', traffic, clients),
      ...trafficMetrics('prefix', traffic, folders),
    ];
  }
}

/** Percent-encodes all but printable ASCII. Unlike decoding, that keeps different names apart, as series must be. */
export function labelText(name: Uint8Array): string {
  const encode = (byte: string): string => `%${byte.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`;
  return Buffer.from(name)
    .toString('latin1')
    .replace(/[^ -$&-~]/g, encode);
}

function* sizeMetrics({ folders, direct, other }: UsageByFolder): Iterable<Metric> {
  const samples = (valueOf: (row: pb.PrefixUsage) => number): Sample[] => [
    ...folders.map((row): Sample => [valueOf(row), { prefix: labelText(row.prefix) }]),
    [valueOf(direct) + valueOf(other)],
  ];
  yield gauge(
    'distrokv_prefix_keys',
    'Number of keys in a top-level folder. Estimated if it is large.',
    samples(({ keys }) => keys),
  );
  yield gauge(
    'distrokv_prefix_live_bytes',
    'Size of the keys and current values in a top-level folder.',
    samples(({ liveBytes }) => liveBytes),
  );
  yield gauge(
    'distrokv_prefix_history_bytes',
    'Size of the uncompacted old versions in a top-level folder.',
    samples(({ historyBytes }) => historyBytes),
  );
}

type TrafficRow = readonly [counts: pb.TrafficCounts | undefined, labels: Labels];

function* trafficMetrics(
  subject: 'client' | 'prefix',
  { total, windowMs }: pb.TrafficResponse,
  rows: readonly TrafficRow[],
): Iterable<Metric> {
  const samples = (type: string, field: keyof pb.TrafficCounts): Sample[] => {
    const listed = rows.reduce((sum, [counts]) => sum + (counts?.[field] ?? 0), 0);
    const rate = (count = 0): number => (count * 1000) / windowMs;
    return [
      ...rows.map(([counts, labels]): Sample => [rate(counts?.[field]), { ...labels, type }]),
      [rate(Math.max(0, (total?.[field] ?? 0) - listed)), { type }],
    ];
  };
  const by = subject === 'client' ? 'client' : 'top-level folder';
  yield gauge(`distrokv_${subject}_requests_per_second`, `Recent rate of requests to this member, by ${by}.`, [
    ...samples('read', 'reads'),
    ...samples('write', 'writes'),
  ]);
  yield gauge(`distrokv_${subject}_bytes_per_second`, `Recent rate of bytes read from and written to this member, by ${by}.`, [
    ...samples('read', 'readBytes'),
    ...samples('write', 'writeBytes'),
  ]);
}
