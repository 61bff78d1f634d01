// The commands that administer a cluster: users and tokens, quotas, alarms, members and formats.
//
// Each is a row of the command table, whose fields definition.ts explains. An encoder leaves its first byte free for the tag, so a
// command without a request encodes as `new Uint8Array(1)`.
import { concatBytes, quote, revision, utf8 } from '@distrokv/base';
import { etcdserverpb as pb, quotapb } from '@distrokv/proto';
import { ApiError } from '../api-errors.ts';
import { type AuthChange, decodeAuthChange, encodeAuthChange } from '../auth/commands.ts';
import { LEVEL } from '../feature-levels.ts';
import type { Steps } from '../steps.ts';
import { revisionHeader } from '../txn.ts';
import { type ApplyOptions, type ApplyContext, type CommandDefinition, everything, noKeys } from './definition.ts';

/** Leaves ample room below 2^53 for later writes. */
export const MAX_RAISED_REVISION: number = 2 ** 48;

/** A request for an auth token. The token is `letters` followed by the log index of the command. */
export interface TokenRequest {
  readonly name: string;
  /** The random part of the token. */
  readonly letters: string;
}

export const adminCommands: {
  /** Changes users, roles, or whether authentication is enabled. All responses have the same fields. */
  readonly auth: CommandDefinition<AuthChange, pb.AuthUserAddResponse>;
  /** Distributes a new token to every member after a user's password has been verified. */
  readonly authenticate: CommandDefinition<TokenRequest, pb.AuthenticateResponse>;
  /** Changes a quota or a rate limit, or counts the existing keys of a new quota (see quotas/quotas.ts). */
  readonly quota: CommandDefinition<quotapb.QuotaCommand, quotapb.SetQuotaResponse>;
  /** Sets a rate limit that has `limits`, which an older member would ignore in a `quota` command. */
  readonly 'user-limits': CommandDefinition<quotapb.RateLimit, quotapb.QuotaChangeResponse>;
  readonly alarm: CommandDefinition<pb.AlarmRequest, pb.AlarmResponse>;
  /** A member publishes its name and client URLs. */
  readonly 'member-attributes': CommandDefinition<pb.Member, undefined>;
  /** Starts a new backup timeline. The store treats the record as opaque. */
  readonly timeline: CommandDefinition<Uint8Array, undefined>;
  /** Allows the storage engine to write value files. Its only effect is its feature level. */
  readonly 'separate-values': CommandDefinition<undefined, undefined>;
  /** From now on, members reject a peer that has not proved that it has the peer secret. */
  readonly 'require-peer-secret': CommandDefinition<undefined, undefined>;
  /** Makes the state machine refuse the writes that bypass an index. Its only effect is its feature level. */
  readonly 'guard-indexes': CommandDefinition<undefined, undefined>;
  /** Skips revisions, so that a cluster can take over from one whose revision is higher. */
  readonly 'raise-revision': CommandDefinition<pb.CompactionRequest, pb.CompactionResponse>;
  /** Like `raise-revision`, but keeps the history. Only the first leader of a restored cluster proposes it. */
  readonly 'skip-revisions': CommandDefinition<pb.CompactionRequest, undefined>;
} = {
  auth: {
    tag: 11,
    codec: { encode: encodeAuthChange, decode: decodeAuthChange },
    level: LEVEL.auth,
    lane: 'admin',
    authorize: (check) => check.root(),
    addedBytes: () => 0,
    ifCorrupt: 'apply',
    scope: noKeys,
    apply: changeAuth,
  },
  authenticate: {
    tag: 13,
    codec: { encode: ({ name, letters }) => pb.AuthenticateRequest.encode({ name, password: letters }, 1), decode: decodeTokenRequest },
    level: LEVEL.auth,
    lane: 'urgent',
    authorize: 'proposer-only',
    addedBytes: () => 0,
    ifCorrupt: 'apply',
    scope: noKeys,
    apply: authenticate,
  },
  quota: {
    tag: 19,
    codec: quotapb.QuotaCommand,
    level: LEVEL.quotas,
    lane: 'admin',
    // A command that only counts keys comes from the leader.
    authorize: (check, { change }) => change && check.root(),
    addedBytes: () => 0,
    ifCorrupt: 'apply',
    scope: everything,
    apply: changeQuota,
  },
  'user-limits': {
    tag: 31,
    codec: quotapb.RateLimit,
    level: LEVEL.userLimits,
    lane: 'admin',
    authorize: (check) => check.root(),
    addedBytes: () => 0,
    ifCorrupt: 'apply',
    scope: noKeys,
    apply: setRateLimit,
  },
  alarm: {
    tag: 10,
    codec: pb.AlarmRequest,
    level: LEVEL.first,
    lane: 'internal',
    authorize: 'proposer-only',
    addedBytes: () => 0,
    ifCorrupt: 'apply',
    scope: noKeys,
    apply: ({ alarms, state }, request) => ({ header: revisionHeader(state.revision), alarms: alarms.handle(request) }),
  },
  'member-attributes': {
    tag: 4,
    codec: pb.Member,
    level: LEVEL.first,
    lane: 'internal',
    authorize: 'proposer-only',
    addedBytes: () => 0,
    ifCorrupt: 'apply',
    scope: noKeys,
    apply: ({ cluster, epochs }, member) => {
      const { sum } = cluster;
      cluster.setAttributes(member);
      // By publishing its attributes unchanged, a member asks all members to end the current epoch of the history (storage/epochs.ts).
      if (cluster.sum === sum) epochs.endWithEntry();
      return undefined;
    },
  },
  timeline: {
    tag: 15,
    codec: { encode: (record) => concatBytes([new Uint8Array(1), record]), decode: (record) => record },
    level: LEVEL.timelines,
    lane: 'internal',
    authorize: 'proposer-only',
    addedBytes: () => 0,
    ifCorrupt: 'apply',
    scope: everything,
    apply: ({ cluster }, record) => cluster.setTimeline(record),
  },
  'separate-values': {
    tag: 18,
    codec: { encode: () => new Uint8Array(1), decode: () => undefined },
    level: LEVEL.valueFiles,
    lane: 'internal',
    authorize: 'proposer-only',
    addedBytes: () => 0,
    ifCorrupt: 'apply',
    scope: everything,
    apply: () => undefined,
  },
  'require-peer-secret': {
    tag: 33,
    codec: { encode: () => new Uint8Array(1), decode: () => undefined },
    level: LEVEL.peerSecret,
    lane: 'internal',
    authorize: 'proposer-only',
    addedBytes: () => 0,
    ifCorrupt: 'apply',
    scope: noKeys,
    apply: ({ cluster }) => cluster.requirePeerSecret(),
  },
  'guard-indexes': {
    tag: 34,
    codec: { encode: () => new Uint8Array(1), decode: () => undefined },
    level: LEVEL.indexGuard,
    lane: 'internal',
    authorize: 'proposer-only',
    addedBytes: () => 0,
    ifCorrupt: 'apply',
    scope: noKeys,
    apply: () => undefined,
  },
  'raise-revision': {
    tag: 30,
    codec: pb.CompactionRequest,
    level: LEVEL.raisedRevision,
    lane: 'admin',
    authorize: (check) => check.root(),
    addedBytes: () => 0,
    ifCorrupt: 'reject',
    scope: everything,
    prefetch: (context, { revision: to }) => [context.prefetchCompaction(Math.min(to, MAX_RAISED_REVISION))],
    apply: raiseRevision,
  },
  'skip-revisions': {
    tag: 32,
    codec: pb.CompactionRequest,
    level: LEVEL.skippedRevisions,
    lane: 'internal',
    authorize: 'proposer-only',
    addedBytes: () => 0,
    ifCorrupt: 'apply',
    scope: everything,
    apply: skipRevisions,
  },
};

/**
 * The cluster that this one takes over from had other contents at the skipped revisions. They therefore count as compacted, which makes
 * a watcher that resumes at one of them list its keys again.
 */
function raiseRevision({ state }: ApplyContext, { revision: to }: pb.CompactionRequest): pb.CompactionResponse {
  if (to > MAX_RAISED_REVISION) throw new ApiError('future-revision', { detail: 'the revision can be raised to at most 2^48' });
  if (to > state.revision) state.compactRevision = state.revision = revision(to);
  return { header: revisionHeader(state.revision) };
}

function skipRevisions({ skipped, state }: ApplyContext, { revision: to }: pb.CompactionRequest): undefined {
  if (to <= state.revision) return;
  skipped.set([...skipped.after(state.compactRevision), { from: state.revision, to }]);
  state.revision = revision(to);
}

function changeAuth({ auth, state }: ApplyContext, change: AuthChange): pb.AuthUserAddResponse {
  auth.apply(change);
  return { header: revisionHeader(state.revision) };
}

function decodeTokenRequest(body: Uint8Array): TokenRequest {
  const { name, password } = pb.AuthenticateRequest.decode(body);
  return { name, letters: password };
}

/** The token contains the entry's log index, so that a lagging member knows how far it must catch up to validate it. */
function authenticate({ auth, state }: ApplyContext, { name, letters }: TokenRequest): pb.AuthenticateResponse {
  const token = `${letters}.${state.appliedIndex + 1}`;
  auth.giveToken(name, token);
  return { header: revisionHeader(state.revision), token };
}

function setRateLimit({ auth, rateLimits, state }: ApplyContext, limit: quotapb.RateLimit): quotapb.QuotaChangeResponse {
  if (auth.user(limit.user) === undefined) throw new ApiError('user-not-found');
  rateLimits.set(limit);
  return { header: revisionHeader(state.revision) };
}

/** Throws `ApiError`, having changed nothing, if the change is rejected. Only `set_quota` has a quota in its result. */
function* changeQuota(
  context: ApplyContext,
  { change, countKeys }: quotapb.QuotaCommand,
  { nonBlocking }: ApplyOptions,
): Steps<quotapb.SetQuotaResponse> {
  const { quotas, rateLimits, state } = context;
  const header = revisionHeader(state.revision);
  switch (change?.case) {
    case 'setQuota': {
      const quota = quotas.set(change.value);
      yield* quotas.count(countKeys, nonBlocking, quota);
      return { header, quota: quota.toMessage() };
    }
    case 'removeQuota':
      if (!quotas.remove(change.value.prefix)) throw new ApiError('quota-not-found', { detail: `prefix ${quote(change.value.prefix)}` });
      break;
    case 'setRateLimit':
      // Members of feature level 4 apply this command too, and do not know `limits`. All members must therefore ignore that field.
      setRateLimit(context, { ...change.value, limits: undefined });
      break;
    case 'removeRateLimit':
      if (!rateLimits.remove(change.value.user))
        throw new ApiError('rate-limit-not-found', { detail: `user ${quote(utf8(change.value.user))}` });
      break;
    case undefined:
      yield* quotas.count(countKeys, nonBlocking);
  }
  return { header, quota: undefined };
}
