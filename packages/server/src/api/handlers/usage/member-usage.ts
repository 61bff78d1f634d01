// Usage.Memory and Usage.Storage: how much memory each part of this member uses, and its limit in the memory budget,
// and how the store's size divides into live data and history. Usage.Digest and Usage.Backup are here too.
import { RELEASE } from '@distrokv/base';
import type { ProcessUsage } from '@distrokv/env';
import type { usage as pb } from '@distrokv/proto';
import { budgetOf, engineMemoryUsage } from '../../../common/config/memory-budget.ts';
import { backupModeOf } from '../../../common/files/backup-target.ts';
import { timelineIdOf } from '../../../data-dir/timeline-record.ts';
import { type ServiceContext, header } from '../context.ts';
import { quotaOf } from '../../../data-dir/storage/storage-quota.ts';
import { storageUsage } from './store-usage.ts';
import type { ServiceHandlers } from '../../pipeline/chain.ts';

export function memberUsageHandlers(context: ServiceContext): Omit<ServiceHandlers<typeof pb.Usage>, 'prefixes' | 'traffic'> {
  const memory = async (): Promise<pb.MemoryResponse> => {
    const usage = await context.env.usage?.();
    const parts = [...(usage ? processParts(context, usage) : []), ...budgetParts(context), ...engineParts(context)];
    return { header: header(context, context.store.state.revision), parts };
  };
  const storage = async (): Promise<pb.StorageResponse> => {
    const usage = await storageUsage(context);
    const quotaBytes = quotaOf(context);
    return {
      header: header(context, context.store.state.revision),
      ...usage,
      quotaBytes: quotaBytes === Infinity ? 0 : quotaBytes,
      release: RELEASE,
    };
  };
  const digest = ({ timeline, index }: pb.DigestRequest): pb.DigestResponse => {
    const { store } = context;
    return { header: header(context, store.state.revision), digest: timeline === timelineIdOf(store) ? store.digests.at(index) : 0 };
  };
  const backup = async ({ flushes }: pb.BackupRequest): Promise<pb.BackupResponse> => {
    const { place, keys = [] } = context.config.backup ?? {};
    const shortfall = flushes ? await context.backups()?.flush() : undefined;
    return {
      target: place?.title ?? '',
      isEncrypted: keys.length > 0,
      shortfall: shortfall ?? '',
      mode: backupModeOf(context.config.backup),
    };
  };
  return { memory, storage, digest, backup };
}

/**
 * Returns the parts that `memory-budget.ts` defines. The limit of `peers` applies per peer, and that of `answers` per
 * connection.
 */
export function budgetParts({ admission, config, engine, store, replica, peers, traffic }: ServiceContext): pb.MemoryPart[] {
  const budget = budgetOf(config.memoryLimitBytes);
  const { memoryBytes, memoryLimitBytes } = engine.stats();
  const { recentBytes, waitingBytes } = replica.memory;
  const queuedBytes = (peers.traffic?.() ?? []).reduce((sum, peer) => sum + peer.queuedBytes, 0);
  return [
    part('heads', store.headsBytes, budget.metadataCacheBytes),
    part('log', recentBytes, budget.entryCacheBytes),
    part('proposals', waitingBytes + admission.queues.queuedBytes, budget.proposalQueueBytes),
    part('peers', queuedBytes, budget.peerQueueBytes),
    part('requests', traffic.partialRequestBytes(), budget.partialRequestBytes),
    part('lists', admission.reads.budget.usedBytes, budget.readBytes),
    part('calls', admission.budgets.calls.usedBytes, budget.callBytes),
    part('events', admission.budgets.events.usedBytes, budget.eventBytes),
    part('answers', traffic.unsentBytes(), budget.responseQueueBytes),
    part('engine', memoryBytes, memoryLimitBytes),
  ];
}

function processParts({ config }: ServiceContext, { residentBytes, heapBytes = 0 }: ProcessUsage): pb.MemoryPart[] {
  return [part('process', residentBytes, config.memoryLimitBytes), part('heap', heapBytes)];
}

function engineParts({ engine }: ServiceContext): pb.MemoryPart[] {
  return Object.entries(engineMemoryUsage(engine.stats())).map(([name, bytes]) => part(`engine/${name}`, bytes));
}

/** On the wire, a limit of 0 means unlimited. */
function part(name: string, bytes: number, limitBytes = Infinity): pb.MemoryPart {
  return { name, bytes, limitBytes: limitBytes === Infinity ? 0 : limitBytes };
}
