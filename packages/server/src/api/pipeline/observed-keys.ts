// The values of the method table's `expiry` column: the keys whose existence a request can observe. A past revision never
// changes, so a read of one waits for no deletion.
import { EMPTY, prefixEnd } from '@distrokv/base';
import { type KeyRange, keyRange, rangesOfTxn, rangesOfWrite } from '@distrokv/mvcc';
import type { browse, etcdserverpb as pb, keyspb } from '@distrokv/proto';
import type { Principal } from '../auth/principal.ts';

const single = (key: Uint8Array): KeyRange => keyRange(key, EMPTY);

export const byKey = ({ key }: { readonly key: Uint8Array }): KeyRange[] => [single(key)];

export const byKeys = ({ keys }: { readonly keys: readonly Uint8Array[] }): KeyRange[] => keys.map(single);

export const byValues = (request: keyspb.ValuesRequest): KeyRange[] => (request.revision > 0 ? [] : byKeys(request));

export const byDelete = ({ key, rangeEnd }: pb.DeleteRangeRequest): KeyRange[] => [keyRange(key, rangeEnd)];

export function byRange({ key, rangeEnd, revision }: pb.RangeRequest): KeyRange[] {
  return revision > 0 ? [] : [keyRange(key, rangeEnd)];
}

/** A caller observes only the part of the prefix that it may read. */
export function byPrefix({ prefix, revision }: browse.CountRequest, principal: Principal | undefined): KeyRange[] {
  if (revision > 0) return [];
  const requested = { from: prefix, to: prefixEnd(prefix) };
  return (principal?.rights.readable(requested) ?? [requested]).map(({ from, to }) => ({ single: false, from, to }));
}

export const byTxn = (txn: pb.TxnRequest): KeyRange[] => rangesOfTxn(txn);

export const byWrite: (request: keyspb.WriteRequest) => KeyRange[] = rangesOfWrite;

export const everything = (): KeyRange[] => [keyRange(Uint8Array.of(0), Uint8Array.of(0))];
