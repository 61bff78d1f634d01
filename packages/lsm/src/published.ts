// The entry point of `distrokv/lsm`: an embedded key-value store built on a log-structured merge tree.
export type {
  Codec,
  Engine,
  EngineOptions,
  EngineStats,
  Entry,
  ExternalLog,
  Fault,
  IngestReport,
  KeyIterator,
  KeyValue,
  Keyspace,
  KeyspaceOptions,
  MemoryUse,
  Peek,
  PointReads,
  PutParts,
  RangeOptions,
  SampleOptions,
  SampledVersion,
  Snapshot,
  TableSummary,
  TreeState,
  UnloggedWriter,
  ValueSeparation,
  VerifyOptions,
  VerifyProgress,
  VerifyReport,
  VersionIterator,
  VersionMode,
  VersionsOptions,
  WalMode,
  WriteBatch,
} from './engine.ts';
export { CorruptError, LsmError, type LsmErrorCode, isShortage } from './errors.ts';
export { type DumpedPiece, dumpFile } from './tools/dump.ts';
export { type LevelSummary, type StoreSummary, type UnreadableTable, inspectStore } from './tools/inspect.ts';
export { type OpenOptions, open, openEngine } from './open-with-defaults.ts';
/** `openEngine`, `verifyStore` and the other tools take an `Env`, which `createNodeEnv` provides. */
export { type Env, type Logger, FsError, createNodeEnv } from '@distrokv/env';
export { type TableFile, type TableFileOptions, TableFileWriter } from './table/table-file.ts';
export { VALUE_PREFIX_BYTES } from './table/value-format.ts';
export { destroyStore } from './tools/destroy.ts';
export type { LostKey } from './tools/lost-keys.ts';
export type { LostRange } from './tools/lost-ranges.ts';
export { type RepairOptions, type RepairReport, repairStore } from './tools/repair.ts';
export { verifyStore } from './tools/verify.ts';
export { RECORD_HEADER_BYTES } from '@distrokv/log-file';
