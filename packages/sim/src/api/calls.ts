// The calls and replies of the etcd API. They hold the protobuf requests and responses themselves, so that the checkers
// can verify every field.
import type { keyspb, etcdserverpb as pb, quotapb } from '@distrokv/proto';

export type Call =
  /** With `isStreamed`, the call uses RangeStream, whose chunks must add up to the same response. */
  | { readonly kind: 'range'; readonly request: pb.RangeRequest; readonly isStreamed?: boolean }
  | { readonly kind: 'put'; readonly request: pb.PutRequest }
  | { readonly kind: 'delete-range'; readonly request: pb.DeleteRangeRequest }
  | { readonly kind: 'txn'; readonly request: pb.TxnRequest }
  /** DistroKV's own call for counters and per-key expiry. */
  | { readonly kind: 'write'; readonly request: keyspb.WriteRequest }
  /** Sets or removes a quota. The member chooses `countKeys`, and only the leader proposes a command without a change. */
  | { readonly kind: 'quota'; readonly request: quotapb.QuotaCommand }
  | { readonly kind: 'quota-list' }
  | { readonly kind: 'compact'; readonly request: pb.CompactionRequest }
  | { readonly kind: 'lease-grant'; readonly request: pb.LeaseGrantRequest }
  | { readonly kind: 'lease-revoke'; readonly request: pb.LeaseRevokeRequest }
  | { readonly kind: 'lease-keep-alive'; readonly request: pb.LeaseKeepAliveRequest }
  | { readonly kind: 'lease-time-to-live'; readonly request: pb.LeaseTimeToLiveRequest }
  | { readonly kind: 'lease-leases' };

export type CallKind = Call['kind'];

export type Response =
  | pb.RangeResponse
  | pb.PutResponse
  | pb.DeleteRangeResponse
  | pb.TxnResponse
  | keyspb.WriteResponse
  | quotapb.QuotaChangeResponse
  | quotapb.SetQuotaResponse
  | quotapb.ListQuotasResponse
  | pb.CompactionResponse
  | pb.LeaseGrantResponse
  | pb.LeaseRevokeResponse
  | pb.LeaseKeepAliveResponse
  | pb.LeaseTimeToLiveResponse
  | pb.LeaseLeasesResponse;

/** The store's reply: a response, or the message of the error with which it rejected the request. */
export type Reply = { readonly kind: 'response'; readonly response: Response } | { readonly kind: 'error'; readonly why: string };

/** The models represent keys as Latin-1 strings, with one character per byte, so that they sort in byte order. */
export const textOf = (bytes: Uint8Array): string => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1');
export const bytesOf = (text: string): Uint8Array => new Uint8Array(Buffer.from(text, 'latin1'));

/**
 * Serializes a message for comparison. A header is reduced to its revision, because its other fields depend on which
 * member responded.
 */
export function canonicalJson(message: object): string {
  return JSON.stringify(toPlain(message));
}

/** Formats a message for people, omitting fields with default values and the padding in values. */
export function formatMessage(message: object): string {
  const isDefault = (value: unknown): boolean =>
    value === 0 || value === '' || value === '0' || value === false || (Array.isArray(value) && value.length === 0);
  // Values are padded with "·" and with text between "«" and "»". Read as Latin-1, each of these characters is preceded by "Â".
  return JSON.stringify(toPlain(message), (_, value: unknown) => (isDefault(value) ? undefined : value)).replaceAll(/"|Â·|Â«[^»]*»/g, '');
}

type Plain = string | number | boolean | undefined | readonly Plain[] | { readonly [name: string]: Plain };

/** Converts a message to plain JSON data, with bytes as strings and fields sorted by name. */
function toPlain(value: unknown): Plain {
  if (value instanceof Uint8Array) return textOf(value);
  if (typeof value === 'bigint') return `${value}`;
  if (Array.isArray(value)) return value.map(toPlain);
  if (typeof value !== 'object' || value === null) return value as Plain;
  const fields = value as Readonly<Record<string, unknown>>;
  const out: Record<string, Plain> = {};
  for (const name of Object.keys(fields).sort())
    out[name] = name === 'header' ? ((fields[name] as pb.ResponseHeader | undefined)?.revision ?? 0) : toPlain(fields[name]);
  return out;
}

export function describeCall(call: Call): string {
  if (!('request' in call)) return call.kind;
  const name = call.kind === 'range' && call.isStreamed === true ? 'range-stream' : call.kind;
  return `${name} ${formatMessage(call.request)}`;
}

export function describeReply(reply: Reply): string {
  return reply.kind === 'error' ? reply.why : formatMessage(reply.response);
}

/** Returns whether a call may modify the store. A transaction that contains only ranges counts as a read. */
export function isWrite(call: Call): boolean {
  switch (call.kind) {
    case 'range':
    case 'lease-time-to-live':
    case 'lease-leases':
    case 'quota-list':
      return false;
    case 'txn':
      return [...call.request.success, ...call.request.failure].some(({ request }) => request?.case !== 'requestRange');
    default:
      return true;
  }
}
