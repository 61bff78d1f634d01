// What a cluster's first leader appends before it accepts a command: the cluster's UUID, and after a restore, the command
// that begins the new history.
import { LogCommand, commands } from '@distrokv/mvcc';
import type { RaftOptions } from '@distrokv/raft';
import { MemberNotConnected } from './errors.ts';
import type { FeatureLevels } from './feature-levels.ts';
import type { ReplicaOptions } from './options.ts';
import { ProposalWriter } from './proposal-codec.ts';

const CLUSTER_UUID_BYTES = 16;

export function firstEntries(options: ReplicaOptions, levels: () => FeatureLevels): Pick<RaftOptions, 'firstEntryData' | 'openingCommand'> {
  return {
    firstEntryData: options.env.random.bytes(CLUSTER_UUID_BYTES),
    openingCommand: (index) => (index === 2 ? firstProposal(options, levels()) : undefined),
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
