// The replicated state in the terms of an etcd snapshot. The server converts between this and the file.
//
// A key can have a deadline of its own, as with the TTL of the TypeScript API, but in etcd's format only a lease can expire a key. So
// an export invents one lease for all keys that expire in the same second, and encodes that deadline in the lease's ID. These are the
// leases that stand for deadlines. etcd treats them as any other lease, and an import turns them back into deadlines.
import type { leasepb, mvccpb, quotapb } from '@distrokv/proto';
import { type AuthRecords, NO_AUTH } from '../auth/records.ts';
import type { Change } from '../storage/history.ts';
import type { Skip } from '../storage/skipped-revisions.ts';

/** Everything but the keys. */
export interface PortableState {
  leases: Map<bigint, leasepb.Lease>;
  leaseOwners: readonly quotapb.LeaseOwner[];
  auth: AuthRecords;
  quotas: readonly quotapb.SetQuotaRequest[];
  rateLimits: readonly quotapb.RateLimit[];
  skips: readonly Skip[];
  /** Whether leases that stand for deadlines stay leases. A store that follows etcd must see its keys as etcd does. */
  keepsAllLeases?: boolean;
}

export interface ExportedState extends PortableState {
  compactRevision: number;
  /** See `History.puts`. Iterating over them adds the leases that stand for deadlines to `leases`. */
  puts: Iterable<mvccpb.KeyValue>;
  /** The changes from the compaction revision on, in revision order. */
  changes: Iterable<Change>;
}

/** Receives an imported version of a key, and may replace its lease. `isLive` marks the key's current version. */
export type OnVersion = (key: Uint8Array, record: { lease: bigint; readonly value: Uint8Array }, isLive: boolean) => void;

export function emptyExport(): ExportedState {
  return {
    leases: new Map(),
    leaseOwners: [],
    auth: NO_AUTH,
    quotas: [],
    rateLimits: [],
    skips: [],
    compactRevision: -1,
    puts: [],
    changes: [],
  };
}
