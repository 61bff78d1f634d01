// Builds the report on this member's disk and memory usage for the dashboard's Storage page.
import type { StorageTable, StorageReport } from '@distrokv/pictures';
import type { ServiceContext } from '../../api/handlers/context.ts';
import { capacityWarning, quotaOf } from '../../data-dir/storage/storage-quota.ts';
import { storageUsage } from '../../api/handlers/usage/store-usage.ts';

/** With more tables, the bars would be thinner than a pixel. */
const MAX_TABLES = 2_000;
/** A key prefix of this length is enough to distinguish tables. */
const KEY_PREFIX_BYTES = 24;

export async function storageReport(context: ServiceContext): Promise<StorageReport> {
  const { config, engine, space } = context;
  // The rest of the report is most useful when the store cannot be read.
  const usage = await storageUsage(context).catch(() => undefined);
  const quotaBytes = quotaOf(context);
  const warning = capacityWarning(context);
  const { tables, mergedPercent, arrivedBytes, writtenBytes, memtableLimitBytes } = engine.tree();
  const { memoryLimitBytes: limit, blockCacheBytes: blocks, rowCacheBytes: rows, tableIndexBytes: indexes, ...stats } = engine.stats();
  // Large values are stored in value files, apart from their tables. This ratio spreads the size of those files over the tables.
  const storedPerSeparatedByte =
    stats.valueFileBytes /
    Math.max(
      1,
      tables.reduce((sum, { separatedBytes = 0 }) => sum + separatedBytes, 0),
    );
  return {
    from: config.name,
    ...usage,
    ...(quotaBytes !== Infinity && { quotaBytes }),
    ...(warning !== undefined && { warning }),
    ...(space.freeBytes !== undefined && { freeBytes: space.freeBytes }),
    ...(space.isFull && { trouble: space.problem ?? 'puts are rejected' }),
    tables: tables
      .slice(0, MAX_TABLES)
      .map(({ level, run, bytes, separatedBytes = 0, entries, tombstones, isMerging, smallestKey, largestKey }): StorageTable => ({
        ...{ level, run, entries, tombstones, isMerging },
        // A table is drawn with its share of the value files.
        bytes: Math.round(bytes + separatedBytes * storedPerSeparatedByte),
        from: hexPrefix(smallestKey),
        to: hexPrefix(largestKey),
      })),
    ...(mergedPercent !== undefined && { mergedPercent }),
    leftOut: Math.max(0, tables.length - MAX_TABLES),
    memtableBytes: stats.memtableBytes,
    memtableLimitBytes,
    memory: { limit, blocks, rows, indexes },
    ...{ arrivedBytes, writtenBytes },
    delayMs: stats.writeDelayMs,
  };
}

function hexPrefix(key: Uint8Array): string {
  return Buffer.from(key.subarray(0, KEY_PREFIX_BYTES)).toString('hex');
}
