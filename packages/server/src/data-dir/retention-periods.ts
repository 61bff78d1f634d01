// Remembers in the data directory how long its history and its backups are kept (packages/server/FORMAT.md).
//
// Both periods decide what a member deletes for good. Without the record, a script or a server that opens the directory without
// these settings would apply the defaults, and discard what the application wants to keep.
//
// A recorded period can only lengthen a default. A shorter one may have been given by a script, while the application relies on
// the default.
import { messageOf } from '@distrokv/base';
import type { Env, Logger } from '@distrokv/env';
import type { ServerConfig } from '../common/config/config.ts';
import { dataPath, readMarker, writeMarker } from '../common/files/data-files.ts';

/** Stands in for a period that cannot be read, so that nothing is discarded. */
const CENTURY_MS = 100 * 365 * 86_400_000;

interface Options {
  readonly env: Env;
  readonly logger: Logger;
  readonly config: ServerConfig;
}

/** Records the periods that were given, and returns the configuration with longer recorded ones in place of defaults. The directory must be locked. */
export async function withRetentionPeriods(options: Options): Promise<ServerConfig> {
  let { config } = options;
  const { autoCompaction, backup, retentionSources: sources } = config;
  if (sources === undefined) return config;
  if (autoCompaction !== undefined && autoCompaction.mode !== 'revision') {
    const retentionMs = await settle(options, 'HISTORY', sources.history, autoCompaction.retentionMs);
    config = { ...config, autoCompaction: { ...autoCompaction, retentionMs } };
  }
  // The user has turned automatic compaction off.
  if (autoCompaction === undefined && sources.history === 'given') await settle(options, 'HISTORY', 'given', CENTURY_MS);
  if (backup !== undefined)
    config = { ...config, backup: { ...backup, keepMs: await settle(options, 'BACKUP_KEEP', sources.backup, backup.keepMs) } };
  return config;
}

/** Returns the period that applies. */
async function settle(
  { env, logger, config }: Options,
  file: 'BACKUP_KEEP' | 'HISTORY',
  source: 'default' | 'given',
  ownMs: number,
): Promise<number> {
  const path = dataPath(config.dataDirectory, file);
  const text = await readMarker(env.fs, config.dataDirectory, file);
  if (source === 'given') {
    const own = `${Math.ceil(Math.min(ownMs, CENTURY_MS))}\n`;
    // A member must start on a full disk.
    if (text !== own)
      await writeMarker(env.fs, config.dataDirectory, file, own).catch((error: unknown) =>
        logger.warn('failed to record a retention period; will retry on the next start', { path, reason: messageOf(error) }),
      );
    return ownMs;
  }
  if (text === undefined) return ownMs;
  if (/^\d{1,15}\n$/.test(text)) return Math.max(Number(text), ownMs);
  logger.warn('a recorded retention period is corrupt, so nothing is discarded: set the period again, or delete the file', { path });
  return CENTURY_MS;
}
