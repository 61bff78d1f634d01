// Opens the storage engine for a store.
import {
  type Codec,
  type Engine,
  type EngineOptions,
  type ExternalLog,
  type Keyspace,
  type MemberOptions,
  type MemoryUse,
  openEngine,
} from '@distrokv/lsm';
import { LEVEL, readLevel } from '../feature-levels.ts';
import { storeKeyspaces } from './keyspaces.ts';

const SEPARATE_VALUE_BYTES = 1024;
/**
 * Only the last level and the value files are compressed. They hold nearly all data and are rewritten least. Every
 * release and every supported Node version can read LZ4.
 */
const CODECS: readonly Codec[] = ['none', 'none', 'none', 'none', 'none', 'none', 'lz4'];

export interface StoreEngineOptions extends Omit<EngineOptions, 'keyspaces' | 'wal' | 'codecs'>, MemoryUse, ExternalLog, MemberOptions {
  /** The size from which values are separated once the feature level allows it. */
  readonly separateValueBytes?: number | undefined;
}

/**
 * Opens an engine with the store's keyspaces and no WAL. It writes value files only once the store has reached their
 * feature level, because its files may be sent to another member, or opened by an older version after a rollback.
 */
export async function openStoreEngine({ separateValueBytes = SEPARATE_VALUE_BYTES, ...options }: StoreEngineOptions): Promise<Engine> {
  const opened: { meta?: Keyspace } = {};
  // The level never falls, so flushes and compactions stop reading it once it is high enough.
  let hasValueFiles = false;
  const mayWriteValueFiles = (): boolean => (hasValueFiles ||= opened.meta !== undefined && readLevel(opened.meta) >= LEVEL.valueFiles);
  const engine = await openEngine({
    ...options,
    keyspaces: storeKeyspaces,
    wal: 'none',
    codecs: CODECS,
    defersCompression: true,
    separateValueBytes: () => (mayWriteValueFiles() ? separateValueBytes : Infinity),
  });
  opened.meta = engine.keyspace('meta');
  return engine;
}
