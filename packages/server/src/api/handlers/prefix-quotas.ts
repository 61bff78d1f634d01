// distrokv.Quotas: sets and lists quotas per prefix and rate limits per user. Changes go through the Raft log. The store
// enforces quotas (`mvcc/src/quotas/`), and `admission/sender.ts` enforces rate limits. For the quota on the whole
// store, see `data-dir/storage/storage-quota.ts`.
//
// A listing shows a user only the quotas of the prefixes that the user may read, and only the user's own limits. It waits
// until no command that affects those prefixes is partly applied, and then reads everything in one step.
import { prefixEnd } from '@distrokv/base';
import type { ServerCall } from '@distrokv/grpc';
import { type Span, type Steps, checkQuotaChange } from '@distrokv/mvcc';
import type { quotapb } from '@distrokv/proto';
import { type ServiceContext, header, withHeader } from './context.ts';
import { keysPerCount } from '../tasks/quota-counter.ts';
import type { Principal } from '../auth/principal.ts';
import type { ServiceHandlers } from '../pipeline/chain.ts';
import { quotaRows } from '../pipeline/methods.ts';
import { authorize } from '../pipeline/policy.ts';

export function quotaHandlers(context: ServiceContext): ServiceHandlers<typeof quotapb.Quotas> {
  const propose = async (principal: Principal | undefined, change: NonNullable<quotapb.QuotaCommand['change']>) => {
    checkQuotaChange(change);
    return withHeader(context, await context.replica.propose({ kind: 'quota', request: { change, countKeys: keysPerCount() } }, principal));
  };
  const proposeLimits = async (principal: Principal | undefined, request: quotapb.RateLimit) => {
    checkQuotaChange({ case: 'setRateLimit', value: request });
    return withHeader(context, await context.replica.propose({ kind: 'user-limits', request }, principal));
  };
  return {
    setQuota: (value, _call, principal) => propose(principal, { case: 'setQuota', value }),
    removeQuota: (value, _call, principal) => propose(principal, { case: 'removeQuota', value }),
    setRateLimit: (value, _call, principal) =>
      value.limits ? proposeLimits(principal, value) : propose(principal, { case: 'setRateLimit', value }),
    removeRateLimit: (value, _call, principal) => propose(principal, { case: 'removeRateLimit', value }),
    listQuotas: (request, call) => context.admission.run(list(context, request, call), call),
  };
}

export function spansOf(quotas: readonly quotapb.Quota[]): Span[] {
  return quotas.map(({ prefix }) => ({ from: prefix, to: prefixEnd(prefix) }));
}

function* list(context: ServiceContext, request: quotapb.ListQuotasRequest, call: ServerCall): Steps<quotapb.ListQuotasResponse> {
  const { admission, store } = context;
  const quotasOf = (reader: Principal | undefined): quotapb.Quota[] =>
    store.quotas.list().filter(({ prefix }) => reader?.rights.readsPrefix(prefix) ?? true);
  // A command that is applied during the wait may change the caller's permissions, so they are looked up at each use.
  const currentPrincipal = (): Principal | undefined => authorize(context, quotaRows.listQuotas, request, call);
  // The usage is not versioned, so it must not be read while a command is partly applied.
  yield* store.betweenCommands(() => spansOf(quotasOf(currentPrincipal())));
  const principal = currentPrincipal();
  const rateLimits = store.rateLimits.list().filter(({ user }) => principal === undefined || principal.isRoot || principal.name === user);
  const usageOf = ({ user }: quotapb.RateLimit): quotapb.UserUsage => ({
    user,
    leases: store.leases.ownedBy(user),
    watches: admission.senders.ofUser(user).watches,
    historyBytes: store.historyUsage.bytesOf(user),
    maxHistoryBytes: admission.shares.shareOf(user),
  });
  return {
    header: header(context, store.state.revision),
    quotas: quotasOf(principal),
    rateLimits,
    userUsage: request.withUserUsage ? rateLimits.map(usageOf) : [],
  };
}
