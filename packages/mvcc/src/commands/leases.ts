// The lease commands. leases/leases.ts explains the protocol.
import { assert, quote, utf8 } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import { ApiError } from '../api-errors.ts';
import { LEVEL } from '../feature-levels.ts';
import { type LeaseEnd, type LeaseTick, decodeEnd, decodeTick, encodeEnd, encodeTick } from '../leases/commands.ts';
import { LEASES_PER_TICK, MAX_LEASE_TTL, MAX_TICK_MS } from '../leases/leases.ts';
import type { Steps } from '../steps.ts';
import { revisionHeader } from '../txn.ts';
import { type ApplyContext, type ApplyOptions, type CommandDefinition, noKeys } from './definition.ts';

/** etcd's estimate of the size of a lease, which counts against the quota. */
const LEASE_BYTES = 64;

export interface TickResult {
  /** Whether more leases are due than this tick could expire. */
  readonly more: boolean;
}

export const leaseCommands: {
  /** The proposer has already chosen the lease's ID and TTL. */
  readonly 'lease-grant': CommandDefinition<pb.LeaseGrantRequest, pb.LeaseGrantResponse>;
  readonly 'lease-revoke': CommandDefinition<pb.LeaseRevokeRequest, pb.LeaseRevokeResponse>;
  readonly 'lease-renew': CommandDefinition<pb.LeaseKeepAliveRequest, pb.LeaseKeepAliveResponse>;
  readonly 'lease-tick': CommandDefinition<LeaseTick, TickResult>;
  readonly 'lease-end': CommandDefinition<LeaseEnd, { readonly ended: number }>;
} = {
  'lease-grant': {
    tag: 6,
    codec: pb.LeaseGrantRequest,
    level: LEVEL.first,
    lane: 'fair',
    authorize: 'proposer-only',
    addedBytes: () => LEASE_BYTES,
    ifCorrupt: 'reject',
    scope: noKeys,
    apply: grant,
  },
  'lease-revoke': {
    tag: 7,
    codec: pb.LeaseRevokeRequest,
    level: LEVEL.first,
    lane: 'fair',
    authorize: (check, { id }) => check.leases([id]),
    addedBytes: () => 0,
    ifCorrupt: 'reject',
    scope: noKeys,
    apply: revoke,
  },
  'lease-renew': {
    tag: 8,
    codec: pb.LeaseKeepAliveRequest,
    level: LEVEL.first,
    lane: 'urgent',
    // The Lock service renews the lock owner's lease without a caller.
    authorize: (check, { id }) => check.caller && check.leases([id]),
    addedBytes: () => 0,
    ifCorrupt: 'apply',
    scope: noKeys,
    apply: renew,
  },
  'lease-tick': {
    tag: 9,
    codec: { encode: encodeTick, decode: decodeTick },
    level: LEVEL.first,
    lane: 'internal',
    authorize: 'proposer-only',
    addedBytes: () => 0,
    ifCorrupt: 'apply',
    scope: noKeys,
    apply: tick,
  },
  'lease-end': {
    tag: 14,
    codec: { encode: encodeEnd, decode: decodeEnd },
    level: LEVEL.leaseEnd,
    lane: 'internal',
    authorize: 'proposer-only',
    addedBytes: () => 0,
    ifCorrupt: 'apply',
    scope: noKeys,
    apply: endLeases,
  },
};

function grant(context: ApplyContext, { id, ttl }: pb.LeaseGrantRequest): pb.LeaseGrantResponse {
  if (ttl > MAX_LEASE_TTL) throw new ApiError('lease-ttl-too-large');
  assert(id !== 0n && ttl > 0, 'a lease grant must be proposed with an ID and a positive TTL');
  const lease = context.leases.grant(id, ttl, context.state.leaseClockMs, admitLease(context, ttl));
  context.counts.leasesGranted++;
  context.counts.leaseTtls.observe(lease.ttl);
  return pb.LeaseGrantResponse.create({ header: revisionHeader(context.state.revision), id, ttl: lease.ttl });
}

/**
 * Checks a grant against the limits of its user, and returns that user if the lease counts toward one. Limits exist only
 * from their own feature level on, so an older member never applies a grant that they affect.
 */
function admitLease({ authors: { user }, counts, leases, rateLimits }: ApplyContext, ttl: number): string | undefined {
  const limits = user === undefined ? undefined : rateLimits.of(user)?.limits;
  if (user === undefined || limits === undefined) return undefined;
  const { maxLeases, maxLeaseTtl } = limits;
  const reject = (limit: 'leases' | 'lease_ttl', text: string): never => {
    counts.userRejections.add(user, limit);
    throw new ApiError('quota-exceeded', { detail: `user ${quote(utf8(user))} is limited to ${text}, or raise its limit` });
  };
  if (maxLeaseTtl > 0 && ttl > maxLeaseTtl) reject('lease_ttl', `a lease TTL of ${maxLeaseTtl} seconds; ask for less`);
  if (maxLeases === 0) return undefined;
  if (leases.ownedBy(user) >= maxLeases) reject('leases', `${maxLeases} lease${maxLeases === 1 ? '' : 's'}; revoke or share leases`);
  return user;
}

function* revoke(context: ApplyContext, { id }: pb.LeaseRevokeRequest, options: ApplyOptions): Steps<pb.LeaseRevokeResponse> {
  if (!context.leases.get(id)) throw new ApiError('lease-not-found');
  yield* endLease(context, id, options);
  context.counts.leasesRevoked++;
  return pb.LeaseRevokeResponse.create({ header: revisionHeader(context.state.revision) });
}

/** Deletes all keys of a lease in one revision, then removes the lease. A lease without keys creates no revision. */
function* endLease(context: ApplyContext, id: bigint, options: ApplyOptions): Steps<void> {
  yield* context.deletes.leased(id, options.nonBlocking);
  context.endRevision();
  context.leases.remove(id);
}

function renew(context: ApplyContext, { id }: pb.LeaseKeepAliveRequest): pb.LeaseKeepAliveResponse {
  const lease = context.leases.renew(id, context.state.leaseClockMs);
  if (lease) context.counts.leasesRenewed++;
  return pb.LeaseKeepAliveResponse.create({ header: revisionHeader(context.state.revision), id, ttl: lease?.ttl ?? 0 });
}

function* tick(context: ApplyContext, { fromMs, toMs }: LeaseTick, options: ApplyOptions): Steps<TickResult> {
  const isStale = fromMs !== context.state.leaseClockMs || toMs < fromMs;
  if (isStale || context.alarms.has(pb.AlarmType.CORRUPT)) return { more: false };
  const leaseClockMs = Math.min(toMs, fromMs + MAX_TICK_MS);
  context.state.leaseClockMs = leaseClockMs;
  let due = context.leases.nextDue(leaseClockMs);
  for (let ended = 0; due && ended < LEASES_PER_TICK; ended++) {
    yield* endLease(context, due.id, options);
    context.counts.leasesExpired++;
    due = context.leases.nextDue(leaseClockMs);
  }
  context.onTick();
  return { more: due !== undefined };
}

function* endLeases(context: ApplyContext, { leases }: LeaseEnd, options: ApplyOptions): Steps<{ readonly ended: number }> {
  let ended = 0;
  if (context.alarms.has(pb.AlarmType.CORRUPT)) return { ended };
  for (const { id, ttl, endsMs } of leases) {
    const current = context.leases.get(id);
    if (current?.ttl !== ttl || current.endsMs !== endsMs) continue;
    yield* endLease(context, id, options);
    context.counts.leasesExpired++;
    ended++;
  }
  return { ended };
}
