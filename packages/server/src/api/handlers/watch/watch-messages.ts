// Builds the parts of the Watch service's messages that etcd's clients parse.
import { EMPTY, concatBytes } from '@distrokv/base';
import type { GrpcError } from '@distrokv/grpc';
import { EventBatch, type Watcher, eventBytes } from '@distrokv/mvcc';
import { etcdserverpb as pb, type mvccpb } from '@distrokv/proto';

export const ZERO_BYTE: Uint8Array = Uint8Array.of(0);

const goCodes: Readonly<Record<string, string>> = {
  'invalid-argument': 'InvalidArgument',
  'permission-denied': 'PermissionDenied',
  'resource-exhausted': 'ResourceExhausted',
  unauthenticated: 'Unauthenticated',
};

/** As in etcd, the reason for a denial is a gRPC status in Go's format. */
export const reasonOf = ({ status, message }: { readonly status: GrpcError['code']; readonly message: string }): string =>
  `rpc error: code = ${goCodes[status] ?? 'Unknown'} desc = ${message}`;

/** Returns the keys of a watcher in etcd's notation. */
export function requestOf({ group }: Watcher): pb.WatchCreateRequest {
  const { single, from, to = ZERO_BYTE } = group.range;
  return pb.WatchCreateRequest.create({ key: from.length === 0 ? ZERO_BYTE : from, rangeEnd: single ? EMPTY : to });
}

/** Encodes all fields of a watcher's response except its events. `fragment` is true if more fragments follow. */
export function responsePrefix(header: Uint8Array, watchId: number, fragment: boolean): Uint8Array {
  return concatBytes([header, pb.WatchResponse.encode(pb.WatchResponse.create({ watchId, fragment }))]);
}

/**
 * Splits events into batches below `limit` bytes. Every batch has at least one event, even if that exceeds the limit.
 */
export function fragmentsOf(events: readonly mvccpb.Event[], limit: number): readonly EventBatch[] {
  const fragments: EventBatch[] = [];
  let fragment: mvccpb.Event[] = [];
  let bytes = 0;
  for (const event of events) {
    const size = eventBytes(event);
    if (fragment.length > 0 && bytes + size >= limit) {
      fragments.push(new EventBatch(fragment));
      fragment = [];
      bytes = 0;
    }
    fragment.push(event);
    bytes += size;
  }
  fragments.push(new EventBatch(fragment));
  return fragments;
}
