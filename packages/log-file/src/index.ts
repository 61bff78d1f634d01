// Entry point of `log-file`: the append-only record files behind the engine's WAL, its manifest and the Raft log.
export * from './copy-file.ts';
export * from './errors.ts';
export {
  HEADER_BYTES,
  type LogContents,
  type LogKind,
  MAX_LOG_BYTES,
  RECORD_HEADER_BYTES,
  readLog,
  recordAt,
  salvageHeaderless,
  salvageLog,
} from './log-file.ts';
export * from './log-scan.ts';
export * from './log-writer.ts';
export * from './fsync.ts';
