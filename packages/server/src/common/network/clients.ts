// What a member may assume of a client. Every rule that depends on the kind of client is here, and
// decisions/0025-steering-clients.md says where each was checked. Any other client is treated as etcd would treat it.
import type { ServerCall } from '@distrokv/grpc';
import type { LogCommand } from '@distrokv/mvcc';
import type { PipelinePlace, keyspb } from '@distrokv/proto';

type Call = Pick<ServerCall, 'connection' | 'isOwnProcess' | 'metadata'>;

/** The call of a write. The chain adds the number and the place that DistroKV's client may have given it. */
export type NumberedCall = ServerCall & { writeId?: keyspb.WriteId; place?: PipelinePlace };

/** The gRPC project's libraries name themselves `grpc-LANGUAGE/VERSION`, after the application's own name if it has one. */
const GRPC_LIBRARY = /(?:^| )grpc-(?:go|java|c|node-js|typescript-distrokv)[/-]/;

/** A call in the same process does not tell its timeout, and is cheap to repeat. */
const IN_PROCESS_PATIENCE_MS = 250;

/** Whether the client has asked to be told when the member has no leader. etcd's Go client calls this `WithRequireLeader`. */
export function requiresLeader({ metadata }: Call): boolean {
  return metadata.get('hasleader') === 'true';
}

/** Only a client that asks gets `WatchResponse.store_id`, because a strict JSON parser would reject the field. */
export function wantsStoreId({ metadata }: Call): boolean {
  return metadata.get('distrokv-store-id') === 'true';
}

/** Only a client that asks gets `WatchResponse.epochs`, because any other would take their response for a progress notification. */
export function wantsEpochs({ metadata }: Call): boolean {
  return metadata.get('distrokv-epochs') === 'true';
}

/** DistroKV's client repeats a call that has had no effect, on another member if it has one. */
export function isOwnClient({ isOwnProcess, metadata }: Call): boolean {
  return isOwnProcess === true || metadata.get('user-agent')?.startsWith('grpc-typescript-distrokv/') === true;
}

/**
 * Whether the client is better off if a stream ends before etcd would end it. etcd's Go client logs in again for each new
 * stream, and gives a watch up for good if that fails.
 */
export function resumesStream(call: Call): boolean {
  return requiresLeader(call) && (isOwnClient(call) || call.metadata.get('token') === undefined);
}

/**
 * Whether the call should wait out an outage for the whole request timeout, as it would on etcd. An early error helps
 * only a client that goes on to another member. For any other, it fails a call that could have succeeded.
 */
export function waitsOutOutage(call: Call): boolean {
  return !isOwnClient(call) && !requiresLeader(call);
}

/**
 * How long a call waits for a backlog of expired keys before it is answered with `EXPIRY_BACKLOG`. That is before DistroKV's client
 * would hedge it among three members. Any other client would fail on that answer, so its call waits for as long as it may.
 */
export function expiryPatienceMs(call: Call & Pick<ServerCall, 'timeoutMs'>): number {
  if (call.timeoutMs === undefined) return call.isOwnProcess === true ? IN_PROCESS_PATIENCE_MS : Infinity;
  return isOwnClient(call) ? call.timeoutMs / 4 : Infinity;
}

/** An early unknown outcome helps DistroKV's client only with a numbered write, whose outcome another member can tell. */
export function outageWaitOfWrite(call: Call & { readonly writeId?: unknown }): LogCommand['outageWait'] {
  if (requiresLeader(call)) return 'never';
  if (!isOwnClient(call)) return 'always';
  return call.writeId === undefined ? 'if-submitted' : 'never';
}

/**
 * Whether the client loses no call to a GOAWAY, and prefers its other endpoints while a handshake is unanswered. A proxy
 * passes on the user agent of its clients, but does not wait for the handshake.
 */
export function isSteerable({ connection, isOwnProcess, metadata }: Call): boolean {
  return connection?.hasAwaitedHandshake === true && isOwnProcess !== true && GRPC_LIBRARY.test(metadata.get('user-agent') ?? '');
}

/**
 * Whether the call has come through a proxy that avoids a member after a stream is reset, but not after an error status
 * or a timeout of the client. nginx does, and grpc-go, which serves etcd, resets a stream at its deadline.
 */
export function isProxied({ connection, isOwnProcess, metadata }: Call): boolean {
  return connection?.hasAwaitedHandshake === false && isOwnProcess !== true && GRPC_LIBRARY.test(metadata.get('user-agent') ?? '');
}

/** Whether a call's timeout is what remained of it, to the millisecond, once its connection was ready. gRPC's C core rounds it. */
export function sendsRemainingTimeout({ metadata }: Call): boolean {
  return /(?:^| )grpc-(?:go|java|node-js)[/-]/.test(metadata.get('user-agent') ?? '');
}

/**
 * Whether a client of the gateway tries its next member only after a timeout or a broken connection. Patroni takes any
 * response as final, and stops its database if that is an error.
 */
export function needsBrokenConnection(userAgent: string | undefined): boolean {
  return userAgent?.startsWith('Patroni/') === true;
}
