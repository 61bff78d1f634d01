// Tells writes from the entries that an idle store keeps adding to its log: the ticks of its clocks, and renewals of leases.
// A restore does not need those, so they are no reason to call a target that bills each request.
import { logIndex } from '@distrokv/base';
import { type Unguarded, commandKindOf } from '@distrokv/mvcc';
import type { Entry } from '@distrokv/raft';
import type { RaftLog } from '../../../consensus/raft-log/raft-log.ts';
import { ProposalReader } from '../../../consensus/replica/proposal-codec.ts';
import type { Mark } from '../target/catalog.ts';

/** If one of these deletes a key, the revision shows it. */
const TIMEKEEPING: ReadonlySet<Unguarded['kind'] | undefined> = new Set(['expire', 'lease-tick', 'lease-renew'] as const);
/** Half of what followers keep by default, so that the next leader still has every entry that the backup lacks. */
const MAX_ENTRIES = 2500;
const MAX_BYTES = 256 << 10;

export type Position = Pick<Mark, 'index' | 'revision'>;

/** Whether the entries after `shipped`, up to `now`, include a write, or are too many to leave out of the backup. */
export function hasWritesBetween(log: RaftLog, shipped: Position, now: Position): boolean {
  const count = now.index - shipped.index;
  if (count <= 0) return false;
  if (now.revision !== shipped.revision || count > MAX_ENTRIES || shipped.index < log.firstIndex() - 1 || now.index > log.lastIndex())
    return true;
  const entries = log.entries(logIndex(shipped.index + 1), logIndex(now.index + 1), MAX_BYTES);
  return entries.length < count || !entries.every(isTimekeeping);
}

export function isTimekeeping({ kind, data }: Entry): boolean {
  if (kind !== 'command') return false;
  for (const proposal = new ProposalReader(data); proposal.next();)
    if (!TIMEKEEPING.has(commandKindOf(data, proposal.start, proposal.end))) return false;
  return true;
}
