// The interface that every output format implements, and the helpers that the formats share. A format turns a response
// into text, or into bytes because values are binary, and does not print anything itself.
import type { etcdserverpb } from '@distrokv/client';
import type { OutputRecord } from './record.ts';

export interface EndpointStatus {
  readonly endpoint: string;
  /** The response, or the error if the request failed. */
  readonly status: etcdserverpb.StatusResponse | Error;
}

export interface EndpointHealth {
  readonly endpoint: string;
  /** The latency of a linearizable read. */
  readonly tookMs: number;
  /** Undefined if the endpoint is healthy. */
  readonly error: Error | undefined;
}

/** A membership change, with the member list after it. */
export type MemberChange = {
  readonly id: bigint;
  readonly header: etcdserverpb.ResponseHeader | undefined;
  readonly members: readonly etcdserverpb.Member[];
} & (
  | { readonly kind: 'added'; readonly name: string; readonly peerURLs: readonly string[]; readonly isLearner: boolean }
  | { readonly kind: 'removed' | 'updated' | 'promoted' }
);

export interface GetView {
  /** Print only the values (`simple` format). */
  readonly valueOnly: boolean;
  /** Print only the count (`simple` and `table` formats). */
  readonly countOnly: boolean;
}

export interface Format {
  put(response: etcdserverpb.PutResponse): string | Uint8Array;
  get(response: etcdserverpb.RangeResponse, view: GetView): string | Uint8Array;
  delete(response: etcdserverpb.DeleteRangeResponse): string | Uint8Array;
  endpointStatus(list: readonly EndpointStatus[]): string;
  endpointHealth(list: readonly EndpointHealth[]): string;
  memberList(response: etcdserverpb.MemberListResponse): string | Uint8Array;
  /** Formats a watch response that has events or reports a cancellation. */
  watch(response: etcdserverpb.WatchResponse): string | Uint8Array;
  txn(response: etcdserverpb.TxnResponse): string | Uint8Array;
  record(record: OutputRecord): string | Uint8Array;
  memberChange(change: MemberChange): string | Uint8Array;
}

export interface FormatOptions {
  readonly hex: boolean;
  /** The maximum width of a table, in characters. Unlimited by default. */
  readonly columns?: number | undefined;
}

/** Formats a size in SI units, as etcdctl does: "25 kB". */
export function formatSize(bytes: number): string {
  const units = ['B', 'kB', 'MB', 'GB', 'TB', 'PB'];
  let unit = 0;
  let size = bytes;
  for (; size >= 1000 && unit < units.length - 1; unit++) size /= 1000;
  const rounded = Math.round(size * 10) / 10;
  return `${unit > 0 && rounded < 10 ? rounded.toFixed(1) : halfToEven(rounded)} ${units[unit]}`;
}

/** Rounds half to even, as Go's %.0f does: 20.5 becomes 20, and 21.5 becomes 22. */
function halfToEven(n: number): number {
  const floor = Math.floor(n);
  return n - floor === 0.5 ? floor + (floor % 2) : Math.round(n);
}

/** Returns whether the endpoint considers itself the leader. */
export function isLeader(status: etcdserverpb.StatusResponse): boolean {
  return status.leader !== 0n && status.leader === status.header?.memberId;
}
