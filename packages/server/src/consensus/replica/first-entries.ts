// What a cluster's first leader appends before it accepts a command. Both entries hold a value that only one member may
// choose, and the log then gives it to all:
//
// - In a new cluster, entry 1 holds the cluster's random UUID.
// - In a restored cluster, the store stands in for entry 1. Entry 2 is then the command that begins the new history, by
//   raising the revision above any that the old cluster has used. It precedes every read and write, so no client sees a
//   revision twice. If the leader fails before it has committed that entry, a successor that lacks it appends its own.
import { LogCommand, commands } from '@distrokv/mvcc';
import type { RaftOptions } from '@distrokv/raft';
import { MemberNotConnected } from './errors.ts';
import type { FeatureLevels } from './feature-levels.ts';
import type { ReplicaOptions } from './options.ts';
import { ProposalWriter } from './proposal-codec.ts';

const CLUSTER_UUID_BYTES = 16;
/** The index of a restored cluster's first entry. */
const FIRST_INDEX_AFTER_RESTORE = 2;

export function firstEntries(options: ReplicaOptions, levels: () => FeatureLevels): Pick<RaftOptions, 'firstEntryData' | 'openingCommand'> {
  return {
    firstEntryData: options.env.random.bytes(CLUSTER_UUID_BYTES),
    openingCommand: (index) => (index === FIRST_INDEX_AFTER_RESTORE ? firstProposal(options, levels()) : undefined),
  };
}

function firstProposal({ firstCommand, log }: ReplicaOptions, levels: FeatureLevels): Uint8Array | undefined {
  // A cluster must be able to start with a majority, so a member that has never connected counts as up to date.
  const refusal = levels.check(commands['skip-revisions'].level);
  const command = firstCommand?.(refusal === undefined || refusal instanceof MemberNotConnected);
  if (command === undefined) return undefined;
  const writer = new ProposalWriter();
  // No client waits for it, and their proposals are numbered from 1.
  writer.begin({ origin: log.identity.memberId, session: 0, sequence: 0 });
  writer.add(new LogCommand(command));
  return writer.finish();
}
