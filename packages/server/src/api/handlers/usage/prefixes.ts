// Usage.Prefixes: measures the folders under a prefix (mvcc's prefix-usage.ts), in time slices.
import { commonPrefix, equalBytes, prefixEnd } from '@distrokv/base';
import type { ServerCall } from '@distrokv/grpc';
import { MAX_FOLDER_BYTES, type Steps, type UsageByFolder } from '@distrokv/mvcc';
import type { quotapb, usage as pb } from '@distrokv/proto';
import type { Principal } from '../../auth/principal.ts';
import { type ServiceContext, header } from '../context.ts';
import { spansOf } from '../prefix-quotas.ts';
import { type LevelLimits, checkLevel } from './level.ts';
import type { ServiceHandlers } from '../../pipeline/chain.ts';
import { usageRows } from '../../pipeline/methods.ts';
import { authorize } from '../../pipeline/policy.ts';

const LIMITS: LevelLimits = { maxPrefixBytes: MAX_FOLDER_BYTES, defaultRows: 100, maxRows: 1000 };

/** A measurement can hold megabytes, so each user's run one after another. */
export function prefixesHandler(context: ServiceContext): ServiceHandlers<typeof pb.Usage>['prefixes'] {
  /** By user name: settles when the last measurement of that user has ended. */
  const tails = new Map<string, Promise<unknown>>();
  return (unchecked, call, principal) => {
    const request = checkLevel(unchecked, LIMITS);
    const user = principal?.name ?? '';
    const done = (tails.get(user) ?? Promise.resolve()).then(() => context.admission.runAsync(measure(context, request, call), call));
    const forget = (): boolean => tails.get(user) === tail && tails.delete(user);
    const tail = done.then(forget, forget);
    tails.set(user, tail);
    return done;
  };
}

function* measure(context: ServiceContext, request: pb.PrefixesRequest, call: ServerCall): Steps<pb.PrefixesResponse> {
  const { store } = context;
  const { prefix } = request;
  call.signal.throwIfAborted();
  const quotasOf = (reader: Principal | undefined): quotapb.Quota[] =>
    store.quotas.list().filter((quota) => isNested(quota.prefix, prefix) && reader?.rights.readsPrefix(quota.prefix) !== false);
  // The counts of quotas change during a command, while the revision changes only at its end.
  yield* store.betweenCommands(() => spansOf(quotasOf(authorize(context, usageRows.prefixes, request, call))));
  const principal = authorize(context, usageRows.prefixes, request, call);
  const requested = { from: prefix, to: prefixEnd(prefix) };
  const rights = principal?.rights;
  const spans = rights?.readable(requested) ?? [requested];
  const quotas = quotasOf(principal);
  const responseHeader = header(context, store.state.revision);
  const usage = yield* store.reads.usage({ ...request, spans });
  return { ...withQuotaCounts(usage, quotas), header: responseHeader, quotas };
}

/** Returns whether one prefix starts with the other. */
function isNested(a: Uint8Array, b: Uint8Array): boolean {
  return commonPrefix(a, 0, a.length, b, 0, b.length) === Math.min(a.length, b.length);
}

/** A quota counts the live data of its prefix exactly, so its counts replace the estimate for the same folder. */
export function withQuotaCounts(usage: UsageByFolder, quotas: readonly quotapb.Quota[]): UsageByFolder {
  const folders = usage.folders.map((folder) => {
    const quota = folder.liveEstimated ? quotas.find(({ prefix, counting }) => !counting && equalBytes(prefix, folder.prefix)) : undefined;
    return quota === undefined ? folder : { ...folder, keys: quota.usedKeys, liveBytes: quota.usedBytes, liveEstimated: false };
  });
  folders.sort((a, b) => b.liveBytes + b.historyBytes - a.liveBytes - a.historyBytes);
  const parts = [...folders, usage.direct, usage.other];
  const sum = (field: 'keys' | 'liveBytes' | 'historyBytes'): number => parts.reduce((total, part) => total + part[field], 0);
  const sums = { keys: sum('keys'), liveBytes: sum('liveBytes'), historyBytes: sum('historyBytes') };
  return { ...usage, folders, total: { ...usage.total, ...sums, liveEstimated: parts.some(({ liveEstimated }) => liveEstimated) } };
}
