// Generated from proto/quota.proto by generator/main.mjs. Do not edit; run `npm run generate`.
// Decoding merges fields into `before`. Encoding runs back to front; see writer.ts.
import { EMPTY, unreachable } from '@distrokv/base';
import { noItems } from '../codec.ts';
import { append, type Reader } from '../reader.ts';
import type { Writer } from '../writer.ts';
import type {
  LeaseOwner,
  ListQuotasRequest,
  ListQuotasResponse,
  Quota,
  QuotaChangeResponse,
  QuotaCommand,
  QuotaSettings,
  RateLimit,
  RemoveQuotaRequest,
  RemoveRateLimitRequest,
  SetQuotaRequest,
  SetQuotaResponse,
  UserLimits,
  UserUsage,
} from './quota.ts';
import { emptyResponseHeader, readResponseHeader, writeResponseHeader } from './rpc.codec.ts';

export function createQuota(fields: Partial<Quota>): Quota {
  return {
    prefix: fields.prefix ?? EMPTY,
    maxBytes: fields.maxBytes ?? 0,
    maxKeys: fields.maxKeys ?? 0,
    usedBytes: fields.usedBytes ?? 0,
    usedKeys: fields.usedKeys ?? 0,
    counting: fields.counting ?? false,
  };
}

export const emptyQuota: Quota = createQuota({});

export function readQuota(r: Reader, end: number, before: Quota): Quota {
  let { prefix, maxBytes, maxKeys, usedBytes, usedKeys, counting } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        prefix = r.bytes();
        break;
      case 16:
        maxBytes = r.int64Number();
        break;
      case 24:
        maxKeys = r.int64Number();
        break;
      case 32:
        usedBytes = r.int64Number();
        break;
      case 40:
        usedKeys = r.int64Number();
        break;
      case 48:
        counting = r.bool();
        break;
      default:
        r.unknown(tag, [1, 2, 3, 4, 5, 6]);
    }
  }
  r.leave(end);
  return { prefix, maxBytes, maxKeys, usedBytes, usedKeys, counting };
}

export function writeQuota(w: Writer, m: Quota): void {
  if (m.counting) w.bool(48, m.counting);
  if (m.usedKeys !== 0) w.int64Number(40, m.usedKeys);
  if (m.usedBytes !== 0) w.int64Number(32, m.usedBytes);
  if (m.maxKeys !== 0) w.int64Number(24, m.maxKeys);
  if (m.maxBytes !== 0) w.int64Number(16, m.maxBytes);
  if (m.prefix.length > 0) w.bytes(10, m.prefix);
}

export function createRateLimit(fields: Partial<RateLimit>): RateLimit {
  return { user: fields.user ?? '', requestsPerSecond: fields.requestsPerSecond ?? 0, burst: fields.burst ?? 0, limits: fields.limits };
}

export const emptyRateLimit: RateLimit = createRateLimit({});

export function readRateLimit(r: Reader, end: number, before: RateLimit): RateLimit {
  let { user, requestsPerSecond, burst, limits } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        user = r.string();
        break;
      case 16:
        requestsPerSecond = r.int64Number();
        break;
      case 24:
        burst = r.int64Number();
        break;
      case 34:
        limits = readUserLimits(r, r.enter(), limits ?? emptyUserLimits);
        break;
      default:
        r.unknown(tag, [1, 2, 3, 4]);
    }
  }
  r.leave(end);
  return { user, requestsPerSecond, burst, limits };
}

export function writeRateLimit(w: Writer, m: RateLimit): void {
  if (m.limits !== undefined) {
    const end = w.mark();
    writeUserLimits(w, m.limits);
    w.close(34, end);
  }
  if (m.burst !== 0) w.int64Number(24, m.burst);
  if (m.requestsPerSecond !== 0) w.int64Number(16, m.requestsPerSecond);
  if (m.user !== '') w.string(10, m.user);
}

export function createUserLimits(fields: Partial<UserLimits>): UserLimits {
  return {
    maxLeases: fields.maxLeases ?? 0,
    maxLeaseTtl: fields.maxLeaseTtl ?? 0,
    maxWatches: fields.maxWatches ?? 0,
    maxWriteRate: fields.maxWriteRate ?? 0,
  };
}

export const emptyUserLimits: UserLimits = createUserLimits({});

export function readUserLimits(r: Reader, end: number, before: UserLimits): UserLimits {
  let { maxLeases, maxLeaseTtl, maxWatches, maxWriteRate } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        maxLeases = r.int64Number();
        break;
      case 16:
        maxLeaseTtl = r.int64Number();
        break;
      case 24:
        maxWatches = r.int64Number();
        break;
      case 32:
        maxWriteRate = r.int64Number();
        break;
      default:
        r.unknown(tag, [1, 2, 3, 4]);
    }
  }
  r.leave(end);
  return { maxLeases, maxLeaseTtl, maxWatches, maxWriteRate };
}

export function writeUserLimits(w: Writer, m: UserLimits): void {
  if (m.maxWriteRate !== 0) w.int64Number(32, m.maxWriteRate);
  if (m.maxWatches !== 0) w.int64Number(24, m.maxWatches);
  if (m.maxLeaseTtl !== 0) w.int64Number(16, m.maxLeaseTtl);
  if (m.maxLeases !== 0) w.int64Number(8, m.maxLeases);
}

export function createUserUsage(fields: Partial<UserUsage>): UserUsage {
  return {
    user: fields.user ?? '',
    leases: fields.leases ?? 0,
    watches: fields.watches ?? 0,
    historyBytes: fields.historyBytes ?? 0,
    maxHistoryBytes: fields.maxHistoryBytes ?? 0,
  };
}

export const emptyUserUsage: UserUsage = createUserUsage({});

export function readUserUsage(r: Reader, end: number, before: UserUsage): UserUsage {
  let { user, leases, watches, historyBytes, maxHistoryBytes } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        user = r.string();
        break;
      case 16:
        leases = r.int64Number();
        break;
      case 24:
        watches = r.int64Number();
        break;
      case 32:
        historyBytes = r.int64Number();
        break;
      case 40:
        maxHistoryBytes = r.int64Number();
        break;
      default:
        r.unknown(tag, [1, 2, 3, 4, 5]);
    }
  }
  r.leave(end);
  return { user, leases, watches, historyBytes, maxHistoryBytes };
}

export function writeUserUsage(w: Writer, m: UserUsage): void {
  if (m.maxHistoryBytes !== 0) w.int64Number(40, m.maxHistoryBytes);
  if (m.historyBytes !== 0) w.int64Number(32, m.historyBytes);
  if (m.watches !== 0) w.int64Number(24, m.watches);
  if (m.leases !== 0) w.int64Number(16, m.leases);
  if (m.user !== '') w.string(10, m.user);
}

export function createSetQuotaRequest(fields: Partial<SetQuotaRequest>): SetQuotaRequest {
  return { prefix: fields.prefix ?? EMPTY, maxBytes: fields.maxBytes ?? 0, maxKeys: fields.maxKeys ?? 0 };
}

export const emptySetQuotaRequest: SetQuotaRequest = createSetQuotaRequest({});

export function readSetQuotaRequest(r: Reader, end: number, before: SetQuotaRequest): SetQuotaRequest {
  let { prefix, maxBytes, maxKeys } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        prefix = r.bytes();
        break;
      case 16:
        maxBytes = r.int64Number();
        break;
      case 24:
        maxKeys = r.int64Number();
        break;
      default:
        r.unknown(tag, [1, 2, 3]);
    }
  }
  r.leave(end);
  return { prefix, maxBytes, maxKeys };
}

export function writeSetQuotaRequest(w: Writer, m: SetQuotaRequest): void {
  if (m.maxKeys !== 0) w.int64Number(24, m.maxKeys);
  if (m.maxBytes !== 0) w.int64Number(16, m.maxBytes);
  if (m.prefix.length > 0) w.bytes(10, m.prefix);
}

export function createSetQuotaResponse(fields: Partial<SetQuotaResponse>): SetQuotaResponse {
  return { header: fields.header, quota: fields.quota };
}

export function readSetQuotaResponse(r: Reader, end: number, before: SetQuotaResponse): SetQuotaResponse {
  let { header, quota } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        header = readResponseHeader(r, r.enter(), header ?? emptyResponseHeader);
        break;
      case 18:
        quota = readQuota(r, r.enter(), quota ?? emptyQuota);
        break;
      default:
        r.unknown(tag, [1, 2]);
    }
  }
  r.leave(end);
  return { header, quota };
}

export function writeSetQuotaResponse(w: Writer, m: SetQuotaResponse): void {
  if (m.quota !== undefined) {
    const end = w.mark();
    writeQuota(w, m.quota);
    w.close(18, end);
  }
  if (m.header !== undefined) {
    const end = w.mark();
    writeResponseHeader(w, m.header);
    w.close(10, end);
  }
}

export function createRemoveQuotaRequest(fields: Partial<RemoveQuotaRequest>): RemoveQuotaRequest {
  return { prefix: fields.prefix ?? EMPTY };
}

export const emptyRemoveQuotaRequest: RemoveQuotaRequest = createRemoveQuotaRequest({});

export function readRemoveQuotaRequest(r: Reader, end: number, before: RemoveQuotaRequest): RemoveQuotaRequest {
  let { prefix } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        prefix = r.bytes();
        break;
      default:
        r.unknown(tag, [1]);
    }
  }
  r.leave(end);
  return { prefix };
}

export function writeRemoveQuotaRequest(w: Writer, m: RemoveQuotaRequest): void {
  if (m.prefix.length > 0) w.bytes(10, m.prefix);
}

export function createRemoveRateLimitRequest(fields: Partial<RemoveRateLimitRequest>): RemoveRateLimitRequest {
  return { user: fields.user ?? '' };
}

export const emptyRemoveRateLimitRequest: RemoveRateLimitRequest = createRemoveRateLimitRequest({});

export function readRemoveRateLimitRequest(r: Reader, end: number, before: RemoveRateLimitRequest): RemoveRateLimitRequest {
  let { user } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        user = r.string();
        break;
      default:
        r.unknown(tag, [1]);
    }
  }
  r.leave(end);
  return { user };
}

export function writeRemoveRateLimitRequest(w: Writer, m: RemoveRateLimitRequest): void {
  if (m.user !== '') w.string(10, m.user);
}

export function createQuotaChangeResponse(fields: Partial<QuotaChangeResponse>): QuotaChangeResponse {
  return { header: fields.header };
}

export function readQuotaChangeResponse(r: Reader, end: number, before: QuotaChangeResponse): QuotaChangeResponse {
  let { header } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        header = readResponseHeader(r, r.enter(), header ?? emptyResponseHeader);
        break;
      default:
        r.unknown(tag, [1]);
    }
  }
  r.leave(end);
  return { header };
}

export function writeQuotaChangeResponse(w: Writer, m: QuotaChangeResponse): void {
  if (m.header !== undefined) {
    const end = w.mark();
    writeResponseHeader(w, m.header);
    w.close(10, end);
  }
}

export function createListQuotasRequest(fields: Partial<ListQuotasRequest>): ListQuotasRequest {
  return { withUserUsage: fields.withUserUsage ?? false };
}

export function readListQuotasRequest(r: Reader, end: number, before: ListQuotasRequest): ListQuotasRequest {
  let { withUserUsage } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        withUserUsage = r.bool();
        break;
      default:
        r.unknown(tag, [1]);
    }
  }
  r.leave(end);
  return { withUserUsage };
}

export function writeListQuotasRequest(w: Writer, m: ListQuotasRequest): void {
  if (m.withUserUsage) w.bool(8, m.withUserUsage);
}

export function createListQuotasResponse(fields: Partial<ListQuotasResponse>): ListQuotasResponse {
  return {
    header: fields.header,
    quotas: fields.quotas ?? noItems,
    rateLimits: fields.rateLimits ?? noItems,
    userUsage: fields.userUsage ?? noItems,
  };
}

export function readListQuotasResponse(r: Reader, end: number, before: ListQuotasResponse): ListQuotasResponse {
  let { header, quotas, rateLimits, userUsage } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        header = readResponseHeader(r, r.enter(), header ?? emptyResponseHeader);
        break;
      case 18:
        quotas = append(quotas, readQuota(r, r.enter(), emptyQuota));
        break;
      case 26:
        rateLimits = append(rateLimits, readRateLimit(r, r.enter(), emptyRateLimit));
        break;
      case 34:
        userUsage = append(userUsage, readUserUsage(r, r.enter(), emptyUserUsage));
        break;
      default:
        r.unknown(tag, [1, 2, 3, 4]);
    }
  }
  r.leave(end);
  return { header, quotas, rateLimits, userUsage };
}

export function writeListQuotasResponse(w: Writer, m: ListQuotasResponse): void {
  for (let i = m.userUsage.length - 1; i >= 0; i--) {
    const end = w.mark();
    writeUserUsage(w, m.userUsage[i] as UserUsage);
    w.close(34, end);
  }
  for (let i = m.rateLimits.length - 1; i >= 0; i--) {
    const end = w.mark();
    writeRateLimit(w, m.rateLimits[i] as RateLimit);
    w.close(26, end);
  }
  for (let i = m.quotas.length - 1; i >= 0; i--) {
    const end = w.mark();
    writeQuota(w, m.quotas[i] as Quota);
    w.close(18, end);
  }
  if (m.header !== undefined) {
    const end = w.mark();
    writeResponseHeader(w, m.header);
    w.close(10, end);
  }
}

export function createQuotaCommand(fields: Partial<QuotaCommand>): QuotaCommand {
  return { change: fields.change, countKeys: fields.countKeys ?? 0 };
}

export function readQuotaCommand(r: Reader, end: number, before: QuotaCommand): QuotaCommand {
  let { change, countKeys } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        change = {
          case: 'setQuota',
          value: readSetQuotaRequest(r, r.enter(), change?.case === 'setQuota' ? change.value : emptySetQuotaRequest),
        };
        break;
      case 18:
        change = {
          case: 'removeQuota',
          value: readRemoveQuotaRequest(r, r.enter(), change?.case === 'removeQuota' ? change.value : emptyRemoveQuotaRequest),
        };
        break;
      case 26:
        change = {
          case: 'setRateLimit',
          value: readRateLimit(r, r.enter(), change?.case === 'setRateLimit' ? change.value : emptyRateLimit),
        };
        break;
      case 34:
        change = {
          case: 'removeRateLimit',
          value: readRemoveRateLimitRequest(r, r.enter(), change?.case === 'removeRateLimit' ? change.value : emptyRemoveRateLimitRequest),
        };
        break;
      case 40:
        countKeys = r.int64Number();
        break;
      default:
        r.unknown(tag, [1, 2, 3, 4, 5]);
    }
  }
  r.leave(end);
  return { change, countKeys };
}

export function writeQuotaCommand(w: Writer, m: QuotaCommand): void {
  if (m.countKeys !== 0) w.int64Number(40, m.countKeys);
  if (m.change !== undefined) {
    switch (m.change.case) {
      case 'setQuota': {
        const end = w.mark();
        writeSetQuotaRequest(w, m.change.value);
        w.close(10, end);
        break;
      }
      case 'removeQuota': {
        const end = w.mark();
        writeRemoveQuotaRequest(w, m.change.value);
        w.close(18, end);
        break;
      }
      case 'setRateLimit': {
        const end = w.mark();
        writeRateLimit(w, m.change.value);
        w.close(26, end);
        break;
      }
      case 'removeRateLimit': {
        const end = w.mark();
        writeRemoveRateLimitRequest(w, m.change.value);
        w.close(34, end);
        break;
      }
      default:
        unreachable(m.change);
    }
  }
}

export function createQuotaSettings(fields: Partial<QuotaSettings>): QuotaSettings {
  return { quotas: fields.quotas ?? noItems, rateLimits: fields.rateLimits ?? noItems, leaseOwners: fields.leaseOwners ?? noItems };
}

export function readQuotaSettings(r: Reader, end: number, before: QuotaSettings): QuotaSettings {
  let { quotas, rateLimits, leaseOwners } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        quotas = append(quotas, readSetQuotaRequest(r, r.enter(), emptySetQuotaRequest));
        break;
      case 18:
        rateLimits = append(rateLimits, readRateLimit(r, r.enter(), emptyRateLimit));
        break;
      case 26:
        leaseOwners = append(leaseOwners, readLeaseOwner(r, r.enter(), emptyLeaseOwner));
        break;
      default:
        r.unknown(tag, [1, 2, 3]);
    }
  }
  r.leave(end);
  return { quotas, rateLimits, leaseOwners };
}

export function writeQuotaSettings(w: Writer, m: QuotaSettings): void {
  for (let i = m.leaseOwners.length - 1; i >= 0; i--) {
    const end = w.mark();
    writeLeaseOwner(w, m.leaseOwners[i] as LeaseOwner);
    w.close(26, end);
  }
  for (let i = m.rateLimits.length - 1; i >= 0; i--) {
    const end = w.mark();
    writeRateLimit(w, m.rateLimits[i] as RateLimit);
    w.close(18, end);
  }
  for (let i = m.quotas.length - 1; i >= 0; i--) {
    const end = w.mark();
    writeSetQuotaRequest(w, m.quotas[i] as SetQuotaRequest);
    w.close(10, end);
  }
}

export function createLeaseOwner(fields: Partial<LeaseOwner>): LeaseOwner {
  return { lease: fields.lease ?? 0n, user: fields.user ?? '' };
}

export const emptyLeaseOwner: LeaseOwner = createLeaseOwner({});

export function readLeaseOwner(r: Reader, end: number, before: LeaseOwner): LeaseOwner {
  let { lease, user } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        lease = r.int64();
        break;
      case 18:
        user = r.string();
        break;
      default:
        r.unknown(tag, [1, 2]);
    }
  }
  r.leave(end);
  return { lease, user };
}

export function writeLeaseOwner(w: Writer, m: LeaseOwner): void {
  if (m.user !== '') w.string(18, m.user);
  if (m.lease !== 0n) w.int64(8, m.lease);
}
