// Generates random etcd API calls. Every field of every request is exercised, including invalid combinations. The calls
// do not depend on the store's contents, apart from the revision and the leases that the caller supplies.
import { type Random, utf8 } from '@distrokv/base';
import { KEY_EXPIRY_LEASE, keyspb, etcdserverpb as pb } from '@distrokv/proto';
import { type Call, bytesOf } from './calls.ts';

export interface DrawContext {
  readonly random: Random;
  /** The pool of keys and range ends. Writes stay within the span of these keys. */
  readonly keys: readonly string[];
  /** Returns a unique value on each call. */
  readonly value: () => string;
  /** The latest revision that the caller has seen. */
  readonly revision: number;
  readonly leases: readonly bigint[];
  /** The maximum nesting depth of transactions. */
  readonly depth: number;
}

const pick = <T>(random: Random, from: readonly T[]): T => from[random.below(from.length)] as T;

/** Draws a KV call. About 60% of the calls modify keys. */
export function drawKeyCall(context: DrawContext): Call {
  const { random } = context;
  const roll = random.float();
  if (roll < 0.3) return drawRangeCall(context);
  if (roll < 0.5) return { kind: 'put', request: drawPut(context) };
  if (roll < 0.58) return { kind: 'delete-range', request: drawDelete(context) };
  return { kind: 'txn', request: drawTxn(context, context.depth) };
}

function drawRangeCall(context: DrawContext): Call {
  const request = drawRange(context);
  return { kind: 'range', request, isStreamed: isStreamable(request) && context.random.chance(0.4) };
}

/** RangeStream supports only ascending key order and no revision filters. */
function isStreamable(request: pb.RangeRequest): boolean {
  const { sortOrder, sortTarget, minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = request;
  const isInOrder = sortTarget === pb.SortTarget.KEY && sortOrder !== pb.SortOrder.DESCEND;
  return isInOrder && minModRevision + maxModRevision + minCreateRevision + maxCreateRevision === 0;
}

export function drawLeaseCall({ random, leases }: DrawContext): Call {
  const id = pick(random, leases);
  const roll = random.float();
  if (roll < 0.35) return { kind: 'lease-grant', request: { id, ttl: random.between(1, 5) } };
  if (roll < 0.45) return { kind: 'lease-revoke', request: { id } };
  if (roll < 0.75) return { kind: 'lease-keep-alive', request: { id } };
  if (roll < 0.95) return { kind: 'lease-time-to-live', request: { id, keys: random.chance(0.7) } };
  return { kind: 'lease-leases' };
}

/** Draws a write of the Keys service. `wallMs` is the Unix time, near which absolute expiries lie. */
export function drawWrite(context: DrawContext, wallMs: number): Call {
  const { random, keys, value } = context;
  const { PUT, INCREMENT, TOUCH } = keyspb.KeyChangeKind;
  const drawChange = (): keyspb.KeyChange => {
    const kind = pick(random, [PUT, INCREMENT, TOUCH, TOUCH]);
    const ttlMs = random.between(1, random.chance(0.5) ? 300 : 3000);
    const expiries = [{ ttlMs }, { ttlMs }, { ttlMs, wallClock: true }, { expiresAtMs: Math.floor(wallMs) + ttlMs - 500 }];
    return keyspb.KeyChange.create({
      kind,
      // Other calls rarely write the suffixed keys, so these hold counters and live until they expire.
      key: bytesOf(random.chance(0.3) ? drawKey(context) : `${keys[0] ?? ''}${kind === INCREMENT ? '#' : pick(random, ['#', '$', '%'])}`),
      ...(kind === PUT && { value: utf8(random.chance(0.5) ? value() : `${random.below(100)}`) }),
      ...(kind === INCREMENT && { by: random.chance(0.05) ? Number.MAX_SAFE_INTEGER : random.between(-1000, 1000) }),
      ...((kind === TOUCH || random.chance(0.8)) && pick(random, expiries)),
    });
  };
  const changes = Array.from({ length: random.chance(0.7) ? 1 : random.below(4) }, drawChange);
  return { kind: 'write', request: { txn: random.chance(0.25) ? drawTxn(context, 1) : undefined, changes } };
}

/** Draws a put with the reserved lease, of a key to which `drawWrite` often gives an expiry. */
export function drawReservedLeasePut(context: DrawContext): Call {
  const key = bytesOf(`${context.keys[0] ?? ''}${pick(context.random, ['$', '%'])}`);
  return { kind: 'put', request: { ...drawPut(context), key, lease: KEY_EXPIRY_LEASE } };
}

/** Draws a call of the Quotas service. The prefixes nest, and the limits are low enough to reject some writes. */
export function drawQuotaCall({ random, keys }: DrawContext): Call {
  const key = pick(random, keys);
  const prefix = bytesOf(key.slice(0, random.between(1, key.length)));
  const roll = random.float();
  if (roll < 0.3) return { kind: 'quota-list' };
  if (roll < 0.6) return { kind: 'quota', request: { change: { case: 'removeQuota', value: { prefix } }, countKeys: 0 } };
  const [maxBytes, maxKeys] = [random.chance(0.3) ? 0 : random.between(1, 60), random.chance(0.3) ? 0 : random.between(1, 6)];
  return { kind: 'quota', request: { change: { case: 'setQuota', value: { prefix, maxBytes, maxKeys } }, countKeys: 0 } };
}

/** Draws a transaction that puts a key and deletes others, so that it may fit into a full prefix. */
export function drawSwap(context: DrawContext): Call {
  const put = pb.PutRequest.create({ key: bytesOf(drawKey(context)), value: utf8(context.value()) });
  const deletes = [drawDelete(context), drawDelete(context)].map((value): pb.RequestOp => ({
    request: { case: 'requestDeleteRange', value },
  }));
  return { kind: 'txn', request: { compare: [], success: [{ request: { case: 'requestPut', value: put } }, ...deletes], failure: [] } };
}

export function drawCompaction({ random, revision }: DrawContext): Call {
  const distance = random.chance(0.2) ? random.between(-2, 1) : random.below(60);
  return { kind: 'compact', request: { revision: Math.max(0, revision - distance), physical: random.chance(0.2) } };
}

const drawKey = ({ random, keys }: DrawContext): string => pick(random, keys);

/**
 * Draws a range end, which may be empty or lie after, at or before the key. Unless `isBounded`, it is sometimes `\0`,
 * which means "to the end of the keyspace".
 */
function drawEnd(context: DrawContext, isBounded: boolean): Uint8Array {
  const { random, keys } = context;
  if (random.chance(0.5)) return bytesOf('');
  if (!isBounded && random.chance(0.3)) return bytesOf('\0');
  return bytesOf(random.chance(0.4) ? `${keys.at(-1) ?? ''}\xff` : drawKey(context));
}

/**
 * Usually returns 0 (the current revision). Otherwise returns a nearby revision, which may be compacted or in the
 * future.
 */
function drawRevision({ random, revision }: DrawContext): number {
  if (random.chance(0.6)) return 0;
  return random.chance(0.08)
    ? revision + random.between(1, 5)
    : Math.max(random.between(-1, 1), revision - random.below(random.chance(0.5) ? 8 : 80));
}

function drawRange(context: DrawContext): pb.RangeRequest {
  const { random, revision } = context;
  const bound = (): number => (random.chance(0.1) ? Math.max(0, revision - random.below(30)) : 0);
  const isAll = random.chance(0.1);
  const isPlain = random.chance(0.4);
  return pb.RangeRequest.create({
    key: bytesOf(isAll ? '\0' : random.chance(0.01) ? '' : drawKey(context)),
    rangeEnd: isAll ? bytesOf('\0') : drawEnd(context, false),
    limit: random.chance(0.4) ? random.below(5) : 0,
    revision: drawRevision(context),
    ...(!isPlain && {
      sortOrder: random.chance(0.01) ? 7 : random.below(3),
      sortTarget: random.below(5),
      keysOnly: random.chance(0.15),
      countOnly: random.chance(0.1),
      minModRevision: bound(),
      maxModRevision: bound(),
      minCreateRevision: bound(),
      maxCreateRevision: bound(),
    }),
  });
}

function drawPut(context: DrawContext): pb.PutRequest {
  const { random, leases, value } = context;
  const ignoreValue = random.chance(0.08);
  const ignoreLease = random.chance(0.08);
  const lease = random.chance(0.3) ? pick(random, leases) : 0n;
  return pb.PutRequest.create({
    key: bytesOf(random.chance(0.005) ? '' : drawKey(context)),
    value: ignoreValue && random.chance(0.9) ? bytesOf('') : utf8(value()),
    lease: ignoreLease && random.chance(0.9) ? 0n : lease,
    prevKv: random.chance(0.4),
    ignoreValue,
    ignoreLease,
  });
}

function drawDelete(context: DrawContext): pb.DeleteRangeRequest {
  return pb.DeleteRangeRequest.create({
    key: bytesOf(drawKey(context)),
    rangeEnd: drawEnd(context, true),
    prevKv: context.random.chance(0.5),
  });
}

function drawTxn(context: DrawContext, depth: number): pb.TxnRequest {
  const { random } = context;
  if (random.chance(0.25)) return drawCompareAndSwap(context);
  const some = <T>(maxLength: number, draw: () => T): T[] => Array.from({ length: random.below(maxLength + 1) }, draw);
  return {
    compare: some(2, () => drawCompare(context)),
    success: some(3, () => drawOp(context, depth)),
    failure: some(3, () => drawOp(context, depth)),
  };
}

/**
 * Draws a single-key compare-and-swap. Members handle it on a fast path if it compares a version or a revision for
 * equality.
 */
function drawCompareAndSwap(context: DrawContext): pb.TxnRequest {
  const key = bytesOf(drawKey(context));
  const drawLease = (): bigint => (context.random.chance(0.2) ? pick(context.random, context.leases) : 0n);
  return {
    compare: [{ ...drawCompare(context), key, rangeEnd: bytesOf(''), result: pb.CompareResult.EQUAL }],
    success: [{ request: { case: 'requestPut', value: pb.PutRequest.create({ key, value: utf8(context.value()), lease: drawLease() }) } }],
    failure: context.random.chance(0.7) ? [{ request: { case: 'requestRange', value: pb.RangeRequest.create({ key }) } }] : [],
  };
}

function drawOp(context: DrawContext, depth: number): pb.RequestOp {
  const { random } = context;
  const roll = random.float();
  if (roll < 0.2 && depth > 0) return { request: { case: 'requestTxn', value: drawTxn(context, depth - 1) } };
  if (roll < 0.55) return { request: { case: 'requestPut', value: drawPut(context) } };
  if (roll < 0.7) return { request: { case: 'requestDeleteRange', value: drawDelete(context) } };
  return { request: { case: 'requestRange', value: drawRange(context) } };
}

function drawCompare(context: DrawContext): pb.Compare {
  const { random, revision, leases } = context;
  const near = (): number => Math.max(0, revision - random.below(12));
  const union = pick<() => Pick<pb.Compare, 'target' | 'targetUnion'>>(random, [
    () => ({ target: pb.CompareTarget.VERSION, targetUnion: { case: 'version', value: random.below(3) } }),
    () => ({ target: pb.CompareTarget.CREATE, targetUnion: { case: 'createRevision', value: random.chance(0.3) ? 0 : near() } }),
    () => ({ target: pb.CompareTarget.MOD, targetUnion: { case: 'modRevision', value: random.chance(0.3) ? 0 : near() } }),
    () => ({ target: pb.CompareTarget.VALUE, targetUnion: { case: 'value', value: utf8(`${random.below(9)}`) } }),
    () => ({ target: pb.CompareTarget.LEASE, targetUnion: { case: 'lease', value: random.chance(0.4) ? 0n : pick(random, leases) } }),
  ])();
  return pb.Compare.create({
    result: random.below(4),
    key: bytesOf(drawKey(context)),
    rangeEnd: random.chance(0.3) ? drawEnd(context, false) : bytesOf(''),
    ...union,
    ...(random.chance(0.05) && { targetUnion: undefined }),
  });
}
