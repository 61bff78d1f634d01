// Generated from proto/usage.proto by generator/main.mjs. Do not edit; run `npm run generate`.
// Decoding merges fields into `before`. Encoding runs back to front; see writer.ts.
import { EMPTY } from '@distrokv/base';
import { noItems } from '../codec.ts';
import { append, type Reader } from '../reader.ts';
import type { Writer } from '../writer.ts';
import type {
  BackupRequest,
  BackupResponse,
  ClientTraffic,
  DigestRequest,
  DigestResponse,
  MemoryPart,
  MemoryRequest,
  MemoryResponse,
  MissingMember,
  PeerTrafficRequest,
  PrefixTraffic,
  PrefixUsage,
  PrefixesRequest,
  PrefixesResponse,
  StorageRequest,
  StorageResponse,
  TrafficCounts,
  TrafficRequest,
  TrafficResponse,
} from './usage.ts';
import type { Quota } from './quota.ts';
import { emptyResponseHeader, readResponseHeader, writeResponseHeader } from './rpc.codec.ts';
import { emptyQuota, readQuota, writeQuota } from './quota.codec.ts';

export function createBackupRequest(fields: Partial<BackupRequest>): BackupRequest {
  return { flushes: fields.flushes ?? false };
}

export function readBackupRequest(r: Reader, end: number, before: BackupRequest): BackupRequest {
  let { flushes } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        flushes = r.bool();
        break;
      default:
        r.unknown(tag, [1]);
    }
  }
  r.leave(end);
  return { flushes };
}

export function writeBackupRequest(w: Writer, m: BackupRequest): void {
  if (m.flushes) w.bool(8, m.flushes);
}

export function createBackupResponse(fields: Partial<BackupResponse>): BackupResponse {
  return {
    target: fields.target ?? '',
    isEncrypted: fields.isEncrypted ?? false,
    shortfall: fields.shortfall ?? '',
    mode: fields.mode ?? '',
  };
}

export function readBackupResponse(r: Reader, end: number, before: BackupResponse): BackupResponse {
  let { target, isEncrypted, shortfall, mode } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        target = r.string();
        break;
      case 16:
        isEncrypted = r.bool();
        break;
      case 26:
        shortfall = r.string();
        break;
      case 34:
        mode = r.string();
        break;
      default:
        r.unknown(tag, [1, 2, 3, 4]);
    }
  }
  r.leave(end);
  return { target, isEncrypted, shortfall, mode };
}

export function writeBackupResponse(w: Writer, m: BackupResponse): void {
  if (m.mode !== '') w.string(34, m.mode);
  if (m.shortfall !== '') w.string(26, m.shortfall);
  if (m.isEncrypted) w.bool(16, m.isEncrypted);
  if (m.target !== '') w.string(10, m.target);
}

export function createDigestRequest(fields: Partial<DigestRequest>): DigestRequest {
  return { timeline: fields.timeline ?? '', index: fields.index ?? 0 };
}

export function readDigestRequest(r: Reader, end: number, before: DigestRequest): DigestRequest {
  let { timeline, index } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        timeline = r.string();
        break;
      case 16:
        index = r.uint64Number();
        break;
      default:
        r.unknown(tag, [1, 2]);
    }
  }
  r.leave(end);
  return { timeline, index };
}

export function writeDigestRequest(w: Writer, m: DigestRequest): void {
  if (m.index !== 0) w.int64Number(16, m.index);
  if (m.timeline !== '') w.string(10, m.timeline);
}

export function createDigestResponse(fields: Partial<DigestResponse>): DigestResponse {
  return { header: fields.header, digest: fields.digest ?? 0 };
}

export function readDigestResponse(r: Reader, end: number, before: DigestResponse): DigestResponse {
  let { header, digest } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        header = readResponseHeader(r, r.enter(), header ?? emptyResponseHeader);
        break;
      case 16:
        digest = r.uint32();
        break;
      default:
        r.unknown(tag, [1, 2]);
    }
  }
  r.leave(end);
  return { header, digest };
}

export function writeDigestResponse(w: Writer, m: DigestResponse): void {
  if (m.digest !== 0) w.uint32(16, m.digest);
  if (m.header !== undefined) {
    const end = w.mark();
    writeResponseHeader(w, m.header);
    w.close(10, end);
  }
}

export function createMemoryRequest(_fields: Partial<MemoryRequest>): MemoryRequest {
  return {};
}

export function readMemoryRequest(r: Reader, end: number, _before: MemoryRequest): MemoryRequest {
  while (r.at < end) r.unknown(r.tag(), []);
  r.leave(end);
  return {};
}

export function writeMemoryRequest(_w: Writer, _m: MemoryRequest): void {}

export function createMemoryResponse(fields: Partial<MemoryResponse>): MemoryResponse {
  return { header: fields.header, parts: fields.parts ?? noItems };
}

export function readMemoryResponse(r: Reader, end: number, before: MemoryResponse): MemoryResponse {
  let { header, parts } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        header = readResponseHeader(r, r.enter(), header ?? emptyResponseHeader);
        break;
      case 18:
        parts = append(parts, readMemoryPart(r, r.enter(), emptyMemoryPart));
        break;
      default:
        r.unknown(tag, [1, 2]);
    }
  }
  r.leave(end);
  return { header, parts };
}

export function writeMemoryResponse(w: Writer, m: MemoryResponse): void {
  for (let i = m.parts.length - 1; i >= 0; i--) {
    const end = w.mark();
    writeMemoryPart(w, m.parts[i] as MemoryPart);
    w.close(18, end);
  }
  if (m.header !== undefined) {
    const end = w.mark();
    writeResponseHeader(w, m.header);
    w.close(10, end);
  }
}

export function createMemoryPart(fields: Partial<MemoryPart>): MemoryPart {
  return { name: fields.name ?? '', bytes: fields.bytes ?? 0, limitBytes: fields.limitBytes ?? 0 };
}

export const emptyMemoryPart: MemoryPart = createMemoryPart({});

export function readMemoryPart(r: Reader, end: number, before: MemoryPart): MemoryPart {
  let { name, bytes, limitBytes } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        name = r.string();
        break;
      case 16:
        bytes = r.int64Number();
        break;
      case 24:
        limitBytes = r.int64Number();
        break;
      default:
        r.unknown(tag, [1, 2, 3]);
    }
  }
  r.leave(end);
  return { name, bytes, limitBytes };
}

export function writeMemoryPart(w: Writer, m: MemoryPart): void {
  if (m.limitBytes !== 0) w.int64Number(24, m.limitBytes);
  if (m.bytes !== 0) w.int64Number(16, m.bytes);
  if (m.name !== '') w.string(10, m.name);
}

export function createStorageRequest(_fields: Partial<StorageRequest>): StorageRequest {
  return {};
}

export function readStorageRequest(r: Reader, end: number, _before: StorageRequest): StorageRequest {
  while (r.at < end) r.unknown(r.tag(), []);
  r.leave(end);
  return {};
}

export function writeStorageRequest(_w: Writer, _m: StorageRequest): void {}

export function createStorageResponse(fields: Partial<StorageResponse>): StorageResponse {
  return {
    header: fields.header,
    liveBytes: fields.liveBytes ?? 0,
    historyBytes: fields.historyBytes ?? 0,
    quotaBytes: fields.quotaBytes ?? 0,
    release: fields.release ?? '',
  };
}

export function readStorageResponse(r: Reader, end: number, before: StorageResponse): StorageResponse {
  let { header, liveBytes, historyBytes, quotaBytes, release = '' } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        header = readResponseHeader(r, r.enter(), header ?? emptyResponseHeader);
        break;
      case 16:
        liveBytes = r.int64Number();
        break;
      case 24:
        historyBytes = r.int64Number();
        break;
      case 32:
        quotaBytes = r.int64Number();
        break;
      case 42:
        release = r.string();
        break;
      default:
        r.unknown(tag, [1, 2, 3, 4, 5]);
    }
  }
  r.leave(end);
  return { header, liveBytes, historyBytes, quotaBytes, release };
}

export function writeStorageResponse(w: Writer, m: StorageResponse): void {
  const { release = '' } = m;
  if (release !== '') w.string(42, release);
  if (m.quotaBytes !== 0) w.int64Number(32, m.quotaBytes);
  if (m.historyBytes !== 0) w.int64Number(24, m.historyBytes);
  if (m.liveBytes !== 0) w.int64Number(16, m.liveBytes);
  if (m.header !== undefined) {
    const end = w.mark();
    writeResponseHeader(w, m.header);
    w.close(10, end);
  }
}

export function createPrefixesRequest(fields: Partial<PrefixesRequest>): PrefixesRequest {
  return { prefix: fields.prefix ?? EMPTY, delimiter: fields.delimiter ?? EMPTY, limit: fields.limit ?? 0 };
}

export function readPrefixesRequest(r: Reader, end: number, before: PrefixesRequest): PrefixesRequest {
  let { prefix, delimiter, limit } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        prefix = r.bytes();
        break;
      case 18:
        delimiter = r.bytes();
        break;
      case 24:
        limit = r.int64Number();
        break;
      default:
        r.unknown(tag, [1, 2, 3]);
    }
  }
  r.leave(end);
  return { prefix, delimiter, limit };
}

export function writePrefixesRequest(w: Writer, m: PrefixesRequest): void {
  if (m.limit !== 0) w.int64Number(24, m.limit);
  if (m.delimiter.length > 0) w.bytes(18, m.delimiter);
  if (m.prefix.length > 0) w.bytes(10, m.prefix);
}

export function createPrefixUsage(fields: Partial<PrefixUsage>): PrefixUsage {
  return {
    prefix: fields.prefix ?? EMPTY,
    keys: fields.keys ?? 0,
    liveBytes: fields.liveBytes ?? 0,
    historyBytes: fields.historyBytes ?? 0,
    liveEstimated: fields.liveEstimated ?? false,
    historyEstimated: fields.historyEstimated ?? false,
  };
}

export const emptyPrefixUsage: PrefixUsage = createPrefixUsage({});

export function readPrefixUsage(r: Reader, end: number, before: PrefixUsage): PrefixUsage {
  let { prefix, keys, liveBytes, historyBytes, liveEstimated, historyEstimated } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        prefix = r.bytes();
        break;
      case 16:
        keys = r.int64Number();
        break;
      case 24:
        liveBytes = r.int64Number();
        break;
      case 32:
        historyBytes = r.int64Number();
        break;
      case 40:
        liveEstimated = r.bool();
        break;
      case 48:
        historyEstimated = r.bool();
        break;
      default:
        r.unknown(tag, [1, 2, 3, 4, 5, 6]);
    }
  }
  r.leave(end);
  return { prefix, keys, liveBytes, historyBytes, liveEstimated, historyEstimated };
}

export function writePrefixUsage(w: Writer, m: PrefixUsage): void {
  if (m.historyEstimated) w.bool(48, m.historyEstimated);
  if (m.liveEstimated) w.bool(40, m.liveEstimated);
  if (m.historyBytes !== 0) w.int64Number(32, m.historyBytes);
  if (m.liveBytes !== 0) w.int64Number(24, m.liveBytes);
  if (m.keys !== 0) w.int64Number(16, m.keys);
  if (m.prefix.length > 0) w.bytes(10, m.prefix);
}

export function createPrefixesResponse(fields: Partial<PrefixesResponse>): PrefixesResponse {
  return {
    header: fields.header,
    folders: fields.folders ?? noItems,
    direct: fields.direct,
    other: fields.other,
    total: fields.total,
    quotas: fields.quotas ?? noItems,
  };
}

export function readPrefixesResponse(r: Reader, end: number, before: PrefixesResponse): PrefixesResponse {
  let { header, folders, direct, other, total, quotas } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        header = readResponseHeader(r, r.enter(), header ?? emptyResponseHeader);
        break;
      case 18:
        folders = append(folders, readPrefixUsage(r, r.enter(), emptyPrefixUsage));
        break;
      case 26:
        direct = readPrefixUsage(r, r.enter(), direct ?? emptyPrefixUsage);
        break;
      case 34:
        other = readPrefixUsage(r, r.enter(), other ?? emptyPrefixUsage);
        break;
      case 42:
        total = readPrefixUsage(r, r.enter(), total ?? emptyPrefixUsage);
        break;
      case 50:
        quotas = append(quotas, readQuota(r, r.enter(), emptyQuota));
        break;
      default:
        r.unknown(tag, [1, 2, 3, 4, 5, 6]);
    }
  }
  r.leave(end);
  return { header, folders, direct, other, total, quotas };
}

export function writePrefixesResponse(w: Writer, m: PrefixesResponse): void {
  for (let i = m.quotas.length - 1; i >= 0; i--) {
    const end = w.mark();
    writeQuota(w, m.quotas[i] as Quota);
    w.close(50, end);
  }
  if (m.total !== undefined) {
    const end = w.mark();
    writePrefixUsage(w, m.total);
    w.close(42, end);
  }
  if (m.other !== undefined) {
    const end = w.mark();
    writePrefixUsage(w, m.other);
    w.close(34, end);
  }
  if (m.direct !== undefined) {
    const end = w.mark();
    writePrefixUsage(w, m.direct);
    w.close(26, end);
  }
  for (let i = m.folders.length - 1; i >= 0; i--) {
    const end = w.mark();
    writePrefixUsage(w, m.folders[i] as PrefixUsage);
    w.close(18, end);
  }
  if (m.header !== undefined) {
    const end = w.mark();
    writeResponseHeader(w, m.header);
    w.close(10, end);
  }
}

export function createTrafficRequest(fields: Partial<TrafficRequest>): TrafficRequest {
  return {
    prefix: fields.prefix ?? EMPTY,
    delimiter: fields.delimiter ?? EMPTY,
    limit: fields.limit ?? 0,
    byConnection: fields.byConnection ?? false,
  };
}

export const emptyTrafficRequest: TrafficRequest = createTrafficRequest({});

export function readTrafficRequest(r: Reader, end: number, before: TrafficRequest): TrafficRequest {
  let { prefix, delimiter, limit, byConnection } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        prefix = r.bytes();
        break;
      case 18:
        delimiter = r.bytes();
        break;
      case 24:
        limit = r.int64Number();
        break;
      case 32:
        byConnection = r.bool();
        break;
      default:
        r.unknown(tag, [1, 2, 3, 4]);
    }
  }
  r.leave(end);
  return { prefix, delimiter, limit, byConnection };
}

export function writeTrafficRequest(w: Writer, m: TrafficRequest): void {
  if (m.byConnection) w.bool(32, m.byConnection);
  if (m.limit !== 0) w.int64Number(24, m.limit);
  if (m.delimiter.length > 0) w.bytes(18, m.delimiter);
  if (m.prefix.length > 0) w.bytes(10, m.prefix);
}

export function createTrafficCounts(fields: Partial<TrafficCounts>): TrafficCounts {
  return { reads: fields.reads ?? 0, writes: fields.writes ?? 0, readBytes: fields.readBytes ?? 0, writeBytes: fields.writeBytes ?? 0 };
}

export const emptyTrafficCounts: TrafficCounts = createTrafficCounts({});

export function readTrafficCounts(r: Reader, end: number, before: TrafficCounts): TrafficCounts {
  let { reads, writes, readBytes, writeBytes } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        reads = r.int64Number();
        break;
      case 16:
        writes = r.int64Number();
        break;
      case 24:
        readBytes = r.int64Number();
        break;
      case 32:
        writeBytes = r.int64Number();
        break;
      default:
        r.unknown(tag, [1, 2, 3, 4]);
    }
  }
  r.leave(end);
  return { reads, writes, readBytes, writeBytes };
}

export function writeTrafficCounts(w: Writer, m: TrafficCounts): void {
  if (m.writeBytes !== 0) w.int64Number(32, m.writeBytes);
  if (m.readBytes !== 0) w.int64Number(24, m.readBytes);
  if (m.writes !== 0) w.int64Number(16, m.writes);
  if (m.reads !== 0) w.int64Number(8, m.reads);
}

export function createClientTraffic(fields: Partial<ClientTraffic>): ClientTraffic {
  return { user: fields.user ?? '', address: fields.address ?? '', counts: fields.counts };
}

export const emptyClientTraffic: ClientTraffic = createClientTraffic({});

export function readClientTraffic(r: Reader, end: number, before: ClientTraffic): ClientTraffic {
  let { user, address, counts } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        user = r.string();
        break;
      case 18:
        address = r.string();
        break;
      case 26:
        counts = readTrafficCounts(r, r.enter(), counts ?? emptyTrafficCounts);
        break;
      default:
        r.unknown(tag, [1, 2, 3]);
    }
  }
  r.leave(end);
  return { user, address, counts };
}

export function writeClientTraffic(w: Writer, m: ClientTraffic): void {
  if (m.counts !== undefined) {
    const end = w.mark();
    writeTrafficCounts(w, m.counts);
    w.close(26, end);
  }
  if (m.address !== '') w.string(18, m.address);
  if (m.user !== '') w.string(10, m.user);
}

export function createPrefixTraffic(fields: Partial<PrefixTraffic>): PrefixTraffic {
  return { prefix: fields.prefix ?? EMPTY, counts: fields.counts };
}

export const emptyPrefixTraffic: PrefixTraffic = createPrefixTraffic({});

export function readPrefixTraffic(r: Reader, end: number, before: PrefixTraffic): PrefixTraffic {
  let { prefix, counts } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        prefix = r.bytes();
        break;
      case 18:
        counts = readTrafficCounts(r, r.enter(), counts ?? emptyTrafficCounts);
        break;
      default:
        r.unknown(tag, [1, 2]);
    }
  }
  r.leave(end);
  return { prefix, counts };
}

export function writePrefixTraffic(w: Writer, m: PrefixTraffic): void {
  if (m.counts !== undefined) {
    const end = w.mark();
    writeTrafficCounts(w, m.counts);
    w.close(18, end);
  }
  if (m.prefix.length > 0) w.bytes(10, m.prefix);
}

export function createTrafficResponse(fields: Partial<TrafficResponse>): TrafficResponse {
  return {
    header: fields.header,
    windowMs: fields.windowMs ?? 0,
    clients: fields.clients ?? noItems,
    prefixes: fields.prefixes ?? noItems,
    total: fields.total,
    estimated: fields.estimated ?? false,
    missing: fields.missing ?? noItems,
  };
}

export function readTrafficResponse(r: Reader, end: number, before: TrafficResponse): TrafficResponse {
  let { header, windowMs, clients, prefixes, total, estimated, missing } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        header = readResponseHeader(r, r.enter(), header ?? emptyResponseHeader);
        break;
      case 16:
        windowMs = r.int64Number();
        break;
      case 26:
        clients = append(clients, readClientTraffic(r, r.enter(), emptyClientTraffic));
        break;
      case 34:
        prefixes = append(prefixes, readPrefixTraffic(r, r.enter(), emptyPrefixTraffic));
        break;
      case 42:
        total = readTrafficCounts(r, r.enter(), total ?? emptyTrafficCounts);
        break;
      case 48:
        estimated = r.bool();
        break;
      case 58:
        missing = append(missing, readMissingMember(r, r.enter(), emptyMissingMember));
        break;
      default:
        r.unknown(tag, [1, 2, 3, 4, 5, 6, 7]);
    }
  }
  r.leave(end);
  return { header, windowMs, clients, prefixes, total, estimated, missing };
}

export function writeTrafficResponse(w: Writer, m: TrafficResponse): void {
  for (let i = m.missing.length - 1; i >= 0; i--) {
    const end = w.mark();
    writeMissingMember(w, m.missing[i] as MissingMember);
    w.close(58, end);
  }
  if (m.estimated) w.bool(48, m.estimated);
  if (m.total !== undefined) {
    const end = w.mark();
    writeTrafficCounts(w, m.total);
    w.close(42, end);
  }
  for (let i = m.prefixes.length - 1; i >= 0; i--) {
    const end = w.mark();
    writePrefixTraffic(w, m.prefixes[i] as PrefixTraffic);
    w.close(34, end);
  }
  for (let i = m.clients.length - 1; i >= 0; i--) {
    const end = w.mark();
    writeClientTraffic(w, m.clients[i] as ClientTraffic);
    w.close(26, end);
  }
  if (m.windowMs !== 0) w.int64Number(16, m.windowMs);
  if (m.header !== undefined) {
    const end = w.mark();
    writeResponseHeader(w, m.header);
    w.close(10, end);
  }
}

export function createMissingMember(fields: Partial<MissingMember>): MissingMember {
  return { name: fields.name ?? '', unsupported: fields.unsupported ?? false };
}

export const emptyMissingMember: MissingMember = createMissingMember({});

export function readMissingMember(r: Reader, end: number, before: MissingMember): MissingMember {
  let { name, unsupported } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        name = r.string();
        break;
      case 16:
        unsupported = r.bool();
        break;
      default:
        r.unknown(tag, [1, 2]);
    }
  }
  r.leave(end);
  return { name, unsupported };
}

export function writeMissingMember(w: Writer, m: MissingMember): void {
  if (m.unsupported) w.bool(16, m.unsupported);
  if (m.name !== '') w.string(10, m.name);
}

export function createPeerTrafficRequest(fields: Partial<PeerTrafficRequest>): PeerTrafficRequest {
  return { request: fields.request, user: fields.user ?? '' };
}

export function readPeerTrafficRequest(r: Reader, end: number, before: PeerTrafficRequest): PeerTrafficRequest {
  let { request, user } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        request = readTrafficRequest(r, r.enter(), request ?? emptyTrafficRequest);
        break;
      case 18:
        user = r.string();
        break;
      default:
        r.unknown(tag, [1, 2]);
    }
  }
  r.leave(end);
  return { request, user };
}

export function writePeerTrafficRequest(w: Writer, m: PeerTrafficRequest): void {
  if (m.user !== '') w.string(18, m.user);
  if (m.request !== undefined) {
    const end = w.mark();
    writeTrafficRequest(w, m.request);
    w.close(10, end);
  }
}
