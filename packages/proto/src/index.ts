// Entry point of `proto`, the protobuf messages and gRPC service definitions. Each protobuf package is exported as a
// namespace, because names repeat across packages. A name such as `etcdserverpb.PutRequest` is both the message's type
// and its codec.
export type * from './message.ts';
export * from './errors.ts';
export { MessageParts } from './chunked-encoder.ts';
export { Reader as WireReader } from './reader.ts';
export { KEY_EXPIRY_LEASE } from './key-expiry-lease.ts';
export * from './numbered-write.ts';
export * from './refusals.ts';
export * from './write-summary.ts';
export * from './recipes/contenders.ts';
export * from './recipes/index-guard.ts';
export * from './recipes/txn-builders.ts';
export * from './recipes/wait-queue.ts';
export { fileDescriptors, type FileDescriptor } from './generated/descriptors.ts';
export * as authpb from './generated/auth.ts';
export * as browse from './generated/browse.ts';
export * as health from './generated/health.ts';
export * as keyspb from './generated/keys.ts';
export * as leasepb from './generated/lease.ts';
export * as mvccpb from './generated/kv.ts';
export * as kvservice from './generated/kvservice.ts';
export * as peer from './generated/peer.ts';
export * as quotapb from './generated/quota.ts';
export * as reflection from './generated/reflection.ts';
export * as etcdserverpb from './generated/rpc.ts';
export * as usage from './generated/usage.ts';
export * as v3electionpb from './generated/v3election.ts';
export * as v3lockpb from './generated/v3lock.ts';
