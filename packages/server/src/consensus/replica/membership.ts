// Converts cluster membership between the Raft core and the store.
//
// The core reads configurations from the log. The store keeps the last applied configuration, from which a member
// resumes after a restart or a snapshot installation, and the member list that clients see.
import { type LogIndex, type MemberId, defined, hexId, logIndex, memberId } from '@distrokv/base';
import { type Store, StoreError } from '@distrokv/mvcc';
import { etcdserverpb as pb } from '@distrokv/proto';
import {
  type Configuration,
  type Entry,
  NO_CONFIGURATION,
  type TargetConfiguration,
  configurationOf,
  decodeConfiguration,
} from '@distrokv/raft';

export interface AppliedConfiguration {
  readonly configuration: Configuration;
  /** The index of the configuration's entry, or 0 for the initial configuration. */
  readonly index: LogIndex;
}

/**
 * Returns the last configuration that the store has applied. It has no voters if the store is empty. Throws StoreError
 * `corrupt`.
 */
export function appliedConfiguration(store: Store): AppliedConfiguration {
  const { membership, members } = store;
  if (membership) {
    const configuration = decodeConfiguration(membership.configuration);
    if (!configuration) throw new StoreError('corrupt', 'cannot decode the cluster configuration in the store');
    return { configuration, index: membership.index };
  }
  if (members.length === 0) return { configuration: NO_CONFIGURATION, index: logIndex(0) };
  const idsOf = (isLearner: boolean): MemberId[] => members.filter((m) => m.isLearner === isLearner).map((m) => memberId(m.id));
  const addresses = new Map(members.map((m) => [memberId(m.id), m.peerURLs]));
  return { configuration: configurationOf(idsOf(false), idsOf(true), addresses), index: logIndex(0) };
}

/** Applies a `config` entry. A member that is being removed stays in the member list until joint consensus ends. */
export function applyConfiguration(store: Store, { index, data }: Entry): void {
  const { learners, addresses } = defined(decodeConfiguration(data), `the configuration of entry ${index}`);
  const members = [...addresses].map(([id, peerURLs]) =>
    pb.Member.create({ id, peerURLs: [...peerURLs], isLearner: learners.includes(id) }),
  );
  store.setMembership({ index, configuration: data }, members);
}

/** Whether `configuration` equals `target` and is not joint. */
export function matchesTarget(configuration: Configuration, target: TargetConfiguration): boolean {
  const serialize = ({ voters, learners, joining, addresses }: TargetConfiguration): string =>
    [voters.join(), learners.join(), joining.join(), ...[...addresses].map(([id, urls]) => `${id}=${urls.join()}`)].join(';');
  return configuration.outgoing.length === 0 && serialize(configuration) === serialize(target);
}

/** Returns the name of a member for a message, or its ID if it has not started yet or is no member. */
export function memberName(members: readonly Pick<pb.Member, 'id' | 'name'>[], id: bigint): string {
  return members.find((member) => member.id === id)?.name || hexId(id);
}
