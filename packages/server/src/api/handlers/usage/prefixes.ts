// Usage.Prefixes: reports how many keys and bytes each folder under a prefix holds.
//
// mvcc's prefix-usage.ts does the measuring, and estimates a large folder from a sample. This file limits it to the keys that
// the caller may read, and replaces an estimate with the exact count of a quota wherever there is one.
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

export function prefixesHandler(context: ServiceContext): ServiceHandlers<typeof pb.Usage>['prefixes'] {
  /** By user name: resolves when that user's latest measurement has ended, whether or not it succeeded. */
  const latestByUser = new Map<string, Promise<void>>();
  return (unchecked, call, principal) => {
    const request = checkLevel(unchecked, LIMITS);

    // A measurement can hold megabytes, so those of one user run one after another.
    const user = principal?.name ?? '';
    const previous = latestByUser.get(user) ?? Promise.resolve();
    const response = previous.then(() => context.admission.runAsync(measure(context, request, call), call));

    // The last measurement removes the user's entry, or the map would grow with every user.
    const onEnd = (): void => {
      if (latestByUser.get(user) === ended) latestByUser.delete(user);
    };
    const ended = response.then(onEnd, onEnd);
    latestByUser.set(user, ended);
    return response;
  };
}

function* measure(context: ServiceContext, request: pb.PrefixesRequest, call: ServerCall): Steps<pb.PrefixesResponse> {
  const { store } = context;
  const { prefix } = request;

  // The caller may have left while this measurement waited for its turn. Its permissions may change during any wait too, so
  // they are looked up each time.
  call.signal.throwIfAborted();
  const currentCaller = (): Principal | undefined => authorize(context, usageRows.prefixes, request, call);

  // The counts of quotas change during a command, but the revision only at its end. They agree only between commands.
  yield* store.betweenCommands(() => spansOf(visibleQuotas(context, prefix, currentCaller())));

  // Nothing yields until the measurement starts, so the permissions, the quotas and the revision are those of one moment.
  const principal = currentCaller();
  const quotas = visibleQuotas(context, prefix, principal);
  const responseHeader = header(context, store.state.revision);

  // Even the size of a key is information, so only the keys that the caller may read are measured.
  const requested = { from: prefix, to: prefixEnd(prefix) };
  const rights = principal?.rights;
  const spans = rights?.readable(requested) ?? [requested];
  const usage = yield* store.reads.usage({ ...request, spans });
  return { ...withQuotaCounts(usage, quotas), header: responseHeader, quotas };
}

/** Returns the quotas inside or around `prefix` whose keys `reader` may all read. Without authentication, there is no reader. */
function visibleQuotas({ store }: ServiceContext, prefix: Uint8Array, reader: Principal | undefined): quotapb.Quota[] {
  const mayRead = (quota: quotapb.Quota): boolean => reader === undefined || reader.rights.readsPrefix(quota.prefix);
  return store.quotas.list().filter((quota) => isNested(quota.prefix, prefix) && mayRead(quota));
}

/** Returns whether one prefix starts with the other. */
function isNested(a: Uint8Array, b: Uint8Array): boolean {
  return commonPrefix(a, 0, a.length, b, 0, b.length) === Math.min(a.length, b.length);
}

/** A quota counts the live data of its prefix exactly, so its counts replace the estimate for the same folder. */
export function withQuotaCounts(usage: UsageByFolder, quotas: readonly quotapb.Quota[]): UsageByFolder {
  const folders = usage.folders.map((folder) => {
    if (!folder.liveEstimated) return folder;
    // A new quota is still counting the keys that existed before it, so its figures are too low.
    const quota = quotas.find(({ prefix, counting }) => !counting && equalBytes(prefix, folder.prefix));
    return quota === undefined ? folder : { ...folder, keys: quota.usedKeys, liveBytes: quota.usedBytes, liveEstimated: false };
  });

  // The new figures can change the order, which is largest first, and the total.
  folders.sort((a, b) => b.liveBytes + b.historyBytes - (a.liveBytes + a.historyBytes));
  const parts = [...folders, usage.direct, usage.other];
  const sum = (field: 'keys' | 'liveBytes' | 'historyBytes'): number => parts.reduce((total, part) => total + part[field], 0);
  const total = {
    ...usage.total,
    keys: sum('keys'),
    liveBytes: sum('liveBytes'),
    historyBytes: sum('historyBytes'),
    liveEstimated: parts.some(({ liveEstimated }) => liveEstimated),
  };
  return { ...usage, folders, total };
}
