// Entry point of `raft`, the consensus core. It is a deterministic state machine that performs no I/O. See raft.ts for
// an introduction.
export { RaftError } from './errors.ts';
export type { RaftErrorCode } from './errors.ts';
export { MemoryLog } from './memory-log.ts';
export * from './configuration.ts';
export { decodeConfiguration, encodeConfiguration } from './configuration-codec.ts';
export { FIT } from './fitness.ts';
export type * from './messages.ts';
export { DEFAULT_PRIORITY } from './placement.ts';
export { isQuorum, majority } from './quorum.ts';
export { Raft } from './raft.ts';
export type * from './types.ts';
