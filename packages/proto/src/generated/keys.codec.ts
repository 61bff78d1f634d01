// Generated from proto/keys.proto by generator/main.mjs. Do not edit; run `npm run generate`.
// Decoding merges fields into `before`. Encoding runs back to front; see writer.ts.
import { EMPTY } from '@distrokv/base';
import { noItems } from '../codec.ts';
import { append, type Reader } from '../reader.ts';
import type { Writer } from '../writer.ts';
import type {
  CloseSessionResponse,
  CompareScan,
  CompareScans,
  ContinuePurgeRequest,
  ContinuePurgeResponse,
  DueKey,
  ExpireCommand,
  ExpiriesRequest,
  ExpiriesResponse,
  KeyChange,
  KeyChangeResult,
  KeyExpiry,
  OpenSessionRequest,
  PurgeRequest,
  ValuesRequest,
  ValuesResponse,
  WriteCommand,
  WriteId,
  WriteOutcome,
  WriteRequest,
  WriteResponse,
  WriteSession,
} from './keys.ts';
import type { ResponseOp } from './rpc.ts';
import {
  emptyResponseHeader,
  emptyResponseOp,
  emptyTxnRequest,
  readResponseHeader,
  readResponseOp,
  readTxnRequest,
  writeResponseHeader,
  writeResponseOp,
  writeTxnRequest,
} from './rpc.codec.ts';

export function createKeyChange(fields: Partial<KeyChange>): KeyChange {
  return {
    kind: fields.kind ?? 0,
    key: fields.key ?? EMPTY,
    value: fields.value ?? EMPTY,
    by: fields.by ?? 0,
    ttlMs: fields.ttlMs ?? 0,
    wallClock: fields.wallClock ?? false,
    expiresAtMs: fields.expiresAtMs ?? 0,
  };
}

export const emptyKeyChange: KeyChange = createKeyChange({});

export function readKeyChange(r: Reader, end: number, before: KeyChange): KeyChange {
  let { kind, key, value, by, ttlMs, wallClock, expiresAtMs } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        kind = r.int32();
        break;
      case 18:
        key = r.bytes();
        break;
      case 26:
        value = r.bytes();
        break;
      case 32:
        by = r.int64Number();
        break;
      case 40:
        ttlMs = r.int64Number();
        break;
      case 48:
        wallClock = r.bool();
        break;
      case 56:
        expiresAtMs = r.int64Number();
        break;
      default:
        r.unknown(tag, [1, 2, 3, 4, 5, 6, 7]);
    }
  }
  r.leave(end);
  return { kind, key, value, by, ttlMs, wallClock, expiresAtMs };
}

export function writeKeyChange(w: Writer, m: KeyChange): void {
  if (m.expiresAtMs !== 0) w.int64Number(56, m.expiresAtMs);
  if (m.wallClock) w.bool(48, m.wallClock);
  if (m.ttlMs !== 0) w.int64Number(40, m.ttlMs);
  if (m.by !== 0) w.int64Number(32, m.by);
  if (m.value.length > 0) w.bytes(26, m.value);
  if (m.key.length > 0) w.bytes(18, m.key);
  if (m.kind !== 0) w.int32(8, m.kind);
}

export function createWriteRequest(fields: Partial<WriteRequest>): WriteRequest {
  return { txn: fields.txn, changes: fields.changes ?? noItems };
}

export const emptyWriteRequest: WriteRequest = createWriteRequest({});

export function readWriteRequest(r: Reader, end: number, before: WriteRequest): WriteRequest {
  let { txn, changes } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        txn = readTxnRequest(r, r.enter(), txn ?? emptyTxnRequest);
        break;
      case 18:
        changes = append(changes, readKeyChange(r, r.enter(), emptyKeyChange));
        break;
      default:
        r.unknown(tag, [1, 2]);
    }
  }
  r.leave(end);
  return { txn, changes };
}

export function writeWriteRequest(w: Writer, m: WriteRequest): void {
  for (let i = m.changes.length - 1; i >= 0; i--) {
    const end = w.mark();
    writeKeyChange(w, m.changes[i] as KeyChange);
    w.close(18, end);
  }
  if (m.txn !== undefined) {
    const end = w.mark();
    writeTxnRequest(w, m.txn);
    w.close(10, end);
  }
}

export function createKeyChangeResult(fields: Partial<KeyChangeResult>): KeyChangeResult {
  return { found: fields.found ?? false, value: fields.value ?? 0, remainingMs: fields.remainingMs ?? 0 };
}

export const emptyKeyChangeResult: KeyChangeResult = createKeyChangeResult({});

export function readKeyChangeResult(r: Reader, end: number, before: KeyChangeResult): KeyChangeResult {
  let { found, value, remainingMs } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        found = r.bool();
        break;
      case 16:
        value = r.int64Number();
        break;
      case 24:
        remainingMs = r.int64Number();
        break;
      default:
        r.unknown(tag, [1, 2, 3]);
    }
  }
  r.leave(end);
  return { found, value, remainingMs };
}

export function writeKeyChangeResult(w: Writer, m: KeyChangeResult): void {
  if (m.remainingMs !== 0) w.int64Number(24, m.remainingMs);
  if (m.value !== 0) w.int64Number(16, m.value);
  if (m.found) w.bool(8, m.found);
}

export function createWriteResponse(fields: Partial<WriteResponse>): WriteResponse {
  return {
    header: fields.header,
    succeeded: fields.succeeded ?? false,
    responses: fields.responses ?? noItems,
    results: fields.results ?? noItems,
  };
}

export function readWriteResponse(r: Reader, end: number, before: WriteResponse): WriteResponse {
  let { header, succeeded, responses, results } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        header = readResponseHeader(r, r.enter(), header ?? emptyResponseHeader);
        break;
      case 16:
        succeeded = r.bool();
        break;
      case 26:
        responses = append(responses, readResponseOp(r, r.enter(), emptyResponseOp));
        break;
      case 34:
        results = append(results, readKeyChangeResult(r, r.enter(), emptyKeyChangeResult));
        break;
      default:
        r.unknown(tag, [1, 2, 3, 4]);
    }
  }
  r.leave(end);
  return { header, succeeded, responses, results };
}

export function writeWriteResponse(w: Writer, m: WriteResponse): void {
  for (let i = m.results.length - 1; i >= 0; i--) {
    const end = w.mark();
    writeKeyChangeResult(w, m.results[i] as KeyChangeResult);
    w.close(34, end);
  }
  for (let i = m.responses.length - 1; i >= 0; i--) {
    const end = w.mark();
    writeResponseOp(w, m.responses[i] as ResponseOp);
    w.close(26, end);
  }
  if (m.succeeded) w.bool(16, m.succeeded);
  if (m.header !== undefined) {
    const end = w.mark();
    writeResponseHeader(w, m.header);
    w.close(10, end);
  }
}

export function createExpiriesRequest(fields: Partial<ExpiriesRequest>): ExpiriesRequest {
  return { keys: fields.keys ?? noItems };
}

export function readExpiriesRequest(r: Reader, end: number, before: ExpiriesRequest): ExpiriesRequest {
  let { keys } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        keys = append(keys, r.bytes());
        break;
      default:
        r.unknown(tag, [1]);
    }
  }
  r.leave(end);
  return { keys };
}

export function writeExpiriesRequest(w: Writer, m: ExpiriesRequest): void {
  for (let i = m.keys.length - 1; i >= 0; i--) {
    w.bytes(10, m.keys[i] as Uint8Array);
  }
}

export function createKeyExpiry(fields: Partial<KeyExpiry>): KeyExpiry {
  return { remainingMs: fields.remainingMs ?? 0, expiresAtMs: fields.expiresAtMs ?? 0 };
}

export const emptyKeyExpiry: KeyExpiry = createKeyExpiry({});

export function readKeyExpiry(r: Reader, end: number, before: KeyExpiry): KeyExpiry {
  let { remainingMs, expiresAtMs } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        remainingMs = r.int64Number();
        break;
      case 16:
        expiresAtMs = r.int64Number();
        break;
      default:
        r.unknown(tag, [1, 2]);
    }
  }
  r.leave(end);
  return { remainingMs, expiresAtMs };
}

export function writeKeyExpiry(w: Writer, m: KeyExpiry): void {
  if (m.expiresAtMs !== 0) w.int64Number(16, m.expiresAtMs);
  if (m.remainingMs !== 0) w.int64Number(8, m.remainingMs);
}

export function createExpiriesResponse(fields: Partial<ExpiriesResponse>): ExpiriesResponse {
  return { header: fields.header, expiries: fields.expiries ?? noItems };
}

export function readExpiriesResponse(r: Reader, end: number, before: ExpiriesResponse): ExpiriesResponse {
  let { header, expiries } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        header = readResponseHeader(r, r.enter(), header ?? emptyResponseHeader);
        break;
      case 18:
        expiries = append(expiries, readKeyExpiry(r, r.enter(), emptyKeyExpiry));
        break;
      default:
        r.unknown(tag, [1, 2]);
    }
  }
  r.leave(end);
  return { header, expiries };
}

export function writeExpiriesResponse(w: Writer, m: ExpiriesResponse): void {
  for (let i = m.expiries.length - 1; i >= 0; i--) {
    const end = w.mark();
    writeKeyExpiry(w, m.expiries[i] as KeyExpiry);
    w.close(18, end);
  }
  if (m.header !== undefined) {
    const end = w.mark();
    writeResponseHeader(w, m.header);
    w.close(10, end);
  }
}

export function createValuesRequest(fields: Partial<ValuesRequest>): ValuesRequest {
  return { keys: fields.keys ?? noItems, revision: fields.revision ?? 0 };
}

export function readValuesRequest(r: Reader, end: number, before: ValuesRequest): ValuesRequest {
  let { keys, revision } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        keys = append(keys, r.bytes());
        break;
      case 16:
        revision = r.int64Number();
        break;
      default:
        r.unknown(tag, [1, 2]);
    }
  }
  r.leave(end);
  return { keys, revision };
}

export function writeValuesRequest(w: Writer, m: ValuesRequest): void {
  if (m.revision !== 0) w.int64Number(16, m.revision);
  for (let i = m.keys.length - 1; i >= 0; i--) {
    w.bytes(10, m.keys[i] as Uint8Array);
  }
}

export function createValuesResponse(fields: Partial<ValuesResponse>): ValuesResponse {
  return {
    header: fields.header,
    modRevisions: fields.modRevisions ?? EMPTY,
    lengths: fields.lengths ?? noItems,
    values: fields.values ?? EMPTY,
  };
}

export function readValuesResponse(r: Reader, end: number, before: ValuesResponse): ValuesResponse {
  let { header, modRevisions, lengths, values } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        header = readResponseHeader(r, r.enter(), header ?? emptyResponseHeader);
        break;
      case 18:
        modRevisions = r.bytes();
        break;
      case 26:
        lengths = r.packedInt32(lengths);
        break;
      case 24:
        lengths = append(lengths, r.int32());
        break;
      case 34:
        values = r.bytes();
        break;
      default:
        r.unknown(tag, [1, 2, 3, 4]);
    }
  }
  r.leave(end);
  return { header, modRevisions, lengths, values };
}

export function writeValuesResponse(w: Writer, m: ValuesResponse): void {
  if (m.values.length > 0) w.bytes(34, m.values);
  if (m.lengths.length > 0) w.packedInt32(26, m.lengths);
  if (m.modRevisions.length > 0) w.bytes(18, m.modRevisions);
  if (m.header !== undefined) {
    const end = w.mark();
    writeResponseHeader(w, m.header);
    w.close(10, end);
  }
}

export function createOpenSessionRequest(_fields: Partial<OpenSessionRequest>): OpenSessionRequest {
  return {};
}

export function readOpenSessionRequest(r: Reader, end: number, _before: OpenSessionRequest): OpenSessionRequest {
  while (r.at < end) r.unknown(r.tag(), []);
  r.leave(end);
  return {};
}

export function writeOpenSessionRequest(_w: Writer, _m: OpenSessionRequest): void {}

export function createPurgeRequest(_fields: Partial<PurgeRequest>): PurgeRequest {
  return {};
}

export function readPurgeRequest(r: Reader, end: number, _before: PurgeRequest): PurgeRequest {
  while (r.at < end) r.unknown(r.tag(), []);
  r.leave(end);
  return {};
}

export function writePurgeRequest(_w: Writer, _m: PurgeRequest): void {}

export function createContinuePurgeRequest(fields: Partial<ContinuePurgeRequest>): ContinuePurgeRequest {
  return { revision: fields.revision ?? 0 };
}

export function readContinuePurgeRequest(r: Reader, end: number, before: ContinuePurgeRequest): ContinuePurgeRequest {
  let { revision } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        revision = r.int64Number();
        break;
      default:
        r.unknown(tag, [1]);
    }
  }
  r.leave(end);
  return { revision };
}

export function writeContinuePurgeRequest(w: Writer, m: ContinuePurgeRequest): void {
  if (m.revision !== 0) w.int64Number(8, m.revision);
}

export function createContinuePurgeResponse(fields: Partial<ContinuePurgeResponse>): ContinuePurgeResponse {
  return { done: fields.done ?? false };
}

export function readContinuePurgeResponse(r: Reader, end: number, before: ContinuePurgeResponse): ContinuePurgeResponse {
  let { done } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        done = r.bool();
        break;
      default:
        r.unknown(tag, [1]);
    }
  }
  r.leave(end);
  return { done };
}

export function writeContinuePurgeResponse(w: Writer, m: ContinuePurgeResponse): void {
  if (m.done) w.bool(8, m.done);
}

export function createCloseSessionResponse(_fields: Partial<CloseSessionResponse>): CloseSessionResponse {
  return {};
}

export function readCloseSessionResponse(r: Reader, end: number, _before: CloseSessionResponse): CloseSessionResponse {
  while (r.at < end) r.unknown(r.tag(), []);
  r.leave(end);
  return {};
}

export function writeCloseSessionResponse(_w: Writer, _m: CloseSessionResponse): void {}

export function createWriteSession(fields: Partial<WriteSession>): WriteSession {
  return { id: fields.id ?? 0 };
}

export function readWriteSession(r: Reader, end: number, before: WriteSession): WriteSession {
  let { id } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        id = r.int64Number();
        break;
      default:
        r.unknown(tag, [1]);
    }
  }
  r.leave(end);
  return { id };
}

export function writeWriteSession(w: Writer, m: WriteSession): void {
  if (m.id !== 0) w.int64Number(8, m.id);
}

export function createWriteId(fields: Partial<WriteId>): WriteId {
  return { session: fields.session ?? 0, slot: fields.slot ?? 0, sequence: fields.sequence ?? 0 };
}

export function readWriteId(r: Reader, end: number, before: WriteId): WriteId {
  let { session, slot, sequence } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        session = r.int64Number();
        break;
      case 16:
        slot = r.uint32();
        break;
      case 24:
        sequence = r.int64Number();
        break;
      default:
        r.unknown(tag, [1, 2, 3]);
    }
  }
  r.leave(end);
  return { session, slot, sequence };
}

export function writeWriteId(w: Writer, m: WriteId): void {
  if (m.sequence !== 0) w.int64Number(24, m.sequence);
  if (m.slot !== 0) w.uint32(16, m.slot);
  if (m.session !== 0) w.int64Number(8, m.session);
}

export function createWriteOutcome(fields: Partial<WriteOutcome>): WriteOutcome {
  return { applied: fields.applied ?? false, summary: fields.summary ?? EMPTY };
}

export function readWriteOutcome(r: Reader, end: number, before: WriteOutcome): WriteOutcome {
  let { applied, summary } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        applied = r.bool();
        break;
      case 18:
        summary = r.bytes();
        break;
      default:
        r.unknown(tag, [1, 2]);
    }
  }
  r.leave(end);
  return { applied, summary };
}

export function writeWriteOutcome(w: Writer, m: WriteOutcome): void {
  if (m.summary.length > 0) w.bytes(18, m.summary);
  if (m.applied) w.bool(8, m.applied);
}

export function createWriteCommand(fields: Partial<WriteCommand>): WriteCommand {
  return { request: fields.request, wallMs: fields.wallMs ?? 0, runningMs: fields.runningMs ?? 0, marginMs: fields.marginMs ?? 0 };
}

export function readWriteCommand(r: Reader, end: number, before: WriteCommand): WriteCommand {
  let { request, wallMs, runningMs, marginMs } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        request = readWriteRequest(r, r.enter(), request ?? emptyWriteRequest);
        break;
      case 16:
        wallMs = r.int64Number();
        break;
      case 24:
        runningMs = r.int64Number();
        break;
      case 32:
        marginMs = r.int64Number();
        break;
      default:
        r.unknown(tag, [1, 2, 3, 4]);
    }
  }
  r.leave(end);
  return { request, wallMs, runningMs, marginMs };
}

export function writeWriteCommand(w: Writer, m: WriteCommand): void {
  if (m.marginMs !== 0) w.int64Number(32, m.marginMs);
  if (m.runningMs !== 0) w.int64Number(24, m.runningMs);
  if (m.wallMs !== 0) w.int64Number(16, m.wallMs);
  if (m.request !== undefined) {
    const end = w.mark();
    writeWriteRequest(w, m.request);
    w.close(10, end);
  }
}

export function createCompareScan(fields: Partial<CompareScan>): CompareScan {
  return { position: fields.position ?? 0, revision: fields.revision ?? 0, holds: fields.holds ?? false, key: fields.key ?? EMPTY };
}

export const emptyCompareScan: CompareScan = createCompareScan({});

export function readCompareScan(r: Reader, end: number, before: CompareScan): CompareScan {
  let { position, revision, holds, key } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        position = r.uint32();
        break;
      case 16:
        revision = r.int64Number();
        break;
      case 24:
        holds = r.bool();
        break;
      case 34:
        key = r.bytes();
        break;
      default:
        r.unknown(tag, [1, 2, 3, 4]);
    }
  }
  r.leave(end);
  return { position, revision, holds, key };
}

export function writeCompareScan(w: Writer, m: CompareScan): void {
  if (m.key.length > 0) w.bytes(34, m.key);
  if (m.holds) w.bool(24, m.holds);
  if (m.revision !== 0) w.int64Number(16, m.revision);
  if (m.position !== 0) w.uint32(8, m.position);
}

export function createCompareScans(fields: Partial<CompareScans>): CompareScans {
  return { scans: fields.scans ?? noItems };
}

export function readCompareScans(r: Reader, end: number, before: CompareScans): CompareScans {
  let { scans } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8010:
        scans = append(scans, readCompareScan(r, r.enter(), emptyCompareScan));
        break;
      default:
        r.unknown(tag, [1001]);
    }
  }
  r.leave(end);
  return { scans };
}

export function writeCompareScans(w: Writer, m: CompareScans): void {
  for (let i = m.scans.length - 1; i >= 0; i--) {
    const end = w.mark();
    writeCompareScan(w, m.scans[i] as CompareScan);
    w.close(8010, end);
  }
}

export function createDueKey(fields: Partial<DueKey>): DueKey {
  return { key: fields.key ?? EMPTY, wallClock: fields.wallClock ?? false, atMs: fields.atMs ?? 0 };
}

export const emptyDueKey: DueKey = createDueKey({});

export function readDueKey(r: Reader, end: number, before: DueKey): DueKey {
  let { key, wallClock, atMs } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        key = r.bytes();
        break;
      case 16:
        wallClock = r.bool();
        break;
      case 24:
        atMs = r.int64Number();
        break;
      default:
        r.unknown(tag, [1, 2, 3]);
    }
  }
  r.leave(end);
  return { key, wallClock, atMs };
}

export function writeDueKey(w: Writer, m: DueKey): void {
  if (m.atMs !== 0) w.int64Number(24, m.atMs);
  if (m.wallClock) w.bool(16, m.wallClock);
  if (m.key.length > 0) w.bytes(10, m.key);
}

export function createExpireCommand(fields: Partial<ExpireCommand>): ExpireCommand {
  return { fromMs: fields.fromMs ?? 0, toMs: fields.toMs ?? 0, keys: fields.keys ?? noItems };
}

export function readExpireCommand(r: Reader, end: number, before: ExpireCommand): ExpireCommand {
  let { fromMs, toMs, keys } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        fromMs = r.int64Number();
        break;
      case 16:
        toMs = r.int64Number();
        break;
      case 26:
        keys = append(keys, readDueKey(r, r.enter(), emptyDueKey));
        break;
      default:
        r.unknown(tag, [1, 2, 3]);
    }
  }
  r.leave(end);
  return { fromMs, toMs, keys };
}

export function writeExpireCommand(w: Writer, m: ExpireCommand): void {
  for (let i = m.keys.length - 1; i >= 0; i--) {
    const end = w.mark();
    writeDueKey(w, m.keys[i] as DueKey);
    w.close(26, end);
  }
  if (m.toMs !== 0) w.int64Number(16, m.toMs);
  if (m.fromMs !== 0) w.int64Number(8, m.fromMs);
}
