// Groups a member's traffic samples by client and by folder, and merges the reports of several members. The sampler
// bounds the number of samples to a few thousand, so a report is built in one step.
import { EMPTY, equalRanges } from '@distrokv/base';
import { folderLength } from '@distrokv/mvcc';
import { usage as pb } from '@distrokv/proto';
import { hostnameOf } from '../../../common/network/http-host.ts';
import { BYTES_PER_REQUEST, TRAFFIC_WINDOW_MS, type TrafficSample } from './traffic-sampler.ts';

type Counts = { -readonly [Field in keyof pb.TrafficCounts]: number };

/** With a `user`, the report has only that user's requests. */
export function trafficReport(samples: readonly TrafficSample[], request: pb.TrafficRequest, user: string): pb.TrafficResponse {
  const { prefix, byConnection, limit } = request;
  const tables = new TrafficTables();
  for (const { event, weight } of samples) {
    const { key } = event;
    if (user !== '' && event.user !== user) continue;
    // Skip a sample whose key does not begin with the prefix.
    if (!equalRanges(key ?? EMPTY, 0, Math.min(key?.length ?? 0, prefix.length), prefix, 0, prefix.length)) continue;
    const requests = event.requests * weight;
    const bytes = event.bytes * weight;
    const counts = event.isWrite
      ? { reads: 0, writes: requests, readBytes: 0, writeBytes: bytes }
      : { reads: requests, writes: 0, readBytes: bytes, writeBytes: 0 };
    // A client is a user. Only an anonymous one is told apart by its host, or on request by its connection.
    const address = event.user !== '' ? '' : byConnection ? event.peer : hostnameOf(event.peer);
    tables.addClient({ user: event.user, address, counts });
    if (key !== undefined) tables.addPrefix({ prefix: key.subarray(0, folderLength(key, request) || prefix.length), counts });
    tables.addTotal(counts, weight > 1);
  }
  return tables.toResponse(limit);
}

/** A row is a lower bound if some member had too many busier ones to list it. */
export function mergeTraffic(reports: readonly pb.TrafficResponse[], limit: number): pb.TrafficResponse {
  const tables = new TrafficTables();
  for (const { clients, prefixes, total, estimated } of reports) {
    for (const row of clients) tables.addClient(row);
    for (const row of prefixes) tables.addPrefix(row);
    tables.addTotal(total, estimated);
  }
  return tables.toResponse(limit);
}

class TrafficTables {
  readonly #clients = new Table<pb.ClientTraffic>();
  readonly #prefixes = new Table<pb.PrefixTraffic>();
  readonly #total = zeroCounts();
  #isEstimated = false;

  addClient(row: pb.ClientTraffic): void {
    this.#clients.add(row.user === '' ? `address ${row.address}` : `user ${row.user}`, row);
  }

  addPrefix(row: pb.PrefixTraffic): void {
    this.#prefixes.add(Buffer.from(row.prefix).toString('latin1'), row);
  }

  addTotal(counts: pb.TrafficCounts | undefined, isEstimated: boolean): void {
    addTo(this.#total, counts);
    this.#isEstimated ||= isEstimated;
  }

  toResponse(limit: number): pb.TrafficResponse {
    const clients = this.#clients.busiest(limit);
    const prefixes = this.#prefixes.busiest(limit);
    return pb.TrafficResponse.create({
      windowMs: TRAFFIC_WINDOW_MS,
      clients,
      prefixes,
      total: rounded(this.#total),
      estimated: this.#isEstimated,
    });
  }
}

class Table<Row extends { readonly counts: pb.TrafficCounts | undefined }> {
  readonly #rows = new Map<string, { readonly row: Row; readonly counts: Counts }>();

  add(name: string, row: Row): void {
    let sum = this.#rows.get(name);
    if (sum === undefined) this.#rows.set(name, (sum = { row, counts: zeroCounts() }));
    addTo(sum.counts, row.counts);
  }

  busiest(limit: number): Row[] {
    const sorted = [...this.#rows.values()].sort((a, b) => loadOf(b.counts) - loadOf(a.counts));
    return sorted.slice(0, limit).map(({ row, counts }) => ({ ...row, counts: rounded(counts) }));
  }
}

function loadOf({ reads, writes, readBytes, writeBytes }: Counts): number {
  return reads + writes + (readBytes + writeBytes) / BYTES_PER_REQUEST;
}

function zeroCounts(): Counts {
  return { reads: 0, writes: 0, readBytes: 0, writeBytes: 0 };
}

function addTo(sum: Counts, counts: pb.TrafficCounts = zeroCounts()): void {
  sum.reads += counts.reads;
  sum.writes += counts.writes;
  sum.readBytes += counts.readBytes;
  sum.writeBytes += counts.writeBytes;
}

function rounded({ reads, writes, readBytes, writeBytes }: Counts): Counts {
  return { reads: Math.round(reads), writes: Math.round(writes), readBytes: Math.round(readBytes), writeBytes: Math.round(writeBytes) };
}
