// The lease commands that members propose on their own, rather than for a client: advancing the lease clock and
// expiring leases. See leases.ts for the protocol.
import { VarintReader, concatBytes, varintLength, varints, writeVarint } from '@distrokv/base';
import { StoreError } from '../errors.ts';
import { ID_BYTES, type Lease, decodeLease, idBytes } from './leases.ts';

/** Advances the lease clock, unless another tick was applied first. */
export interface LeaseTick {
  /** The clock value that the proposer last saw. */
  readonly fromMs: number;
  readonly toMs: number;
}

/** Expires leases, except those that were renewed or granted again after the proposer read them. */
export interface LeaseEnd {
  readonly leases: readonly Lease[];
}

/** Like `encodeEnd`, leaves the first byte free for the command's kind. */
export function encodeTick({ fromMs, toMs }: LeaseTick): Uint8Array {
  const out = new Uint8Array(1 + varintLength(fromMs) + varintLength(toMs));
  writeVarint(out, writeVarint(out, 1, fromMs), toMs);
  return out;
}

export function encodeEnd({ leases }: LeaseEnd): Uint8Array {
  return concatBytes([new Uint8Array(1), ...leases.flatMap((lease) => [idBytes(lease.id), varints(lease.ttl, lease.endsMs)])]);
}

/** Like `decodeEnd`, throws `StoreError` with code `corrupt` on a malformed body. */
export function decodeTick(body: Uint8Array): LeaseTick {
  const reader = new VarintReader(body);
  const tick = { fromMs: reader.varint(), toMs: reader.varint() };
  if (!reader.ok || !reader.done) throw new StoreError('corrupt', 'failed to decode a lease-tick command in the log');
  return tick;
}

export function decodeEnd(body: Uint8Array): LeaseEnd {
  const leases: Lease[] = [];
  const reader = new VarintReader(body);
  while (!reader.done && reader.ok) {
    const id = reader.take(ID_BYTES);
    const from = reader.at;
    reader.varint();
    reader.varint();
    if (reader.ok) leases.push(decodeLease(id, body.subarray(from, reader.at)));
  }
  if (!reader.ok || leases.length === 0) throw new StoreError('corrupt', 'failed to decode a lease-end command in the log');
  return { leases };
}
