// Questions about the reports of a survey that several decisions share.
import { type MemberId, equalBytes } from '@distrokv/base';
import { type Configuration, majority } from '@distrokv/raft';
import { addressOf } from './members-file.ts';
import type { Report, Survey } from './survey.ts';

/** Whether the process has no identity, and waits for a cluster to add it under the ID in its report. */
export const isApplicant = (report: Report): boolean => report.clusterId === 0n;

/** Whether the process is a member that has a store, unlike one that still waits for its first snapshot. */
export const holdsState = (report: Report): boolean => !isApplicant(report) && report.hasData;

/** A forced cluster keeps its cluster ID, so the UUID is compared too if both members know it. */
export function isSameCluster(a: Report, b: Report): boolean {
  if (isApplicant(a) || a.clusterId !== b.clusterId) return false;
  return a.clusterUuid.length === 0 || b.clusterUuid.length === 0 || equalBytes(a.clusterUuid, b.clusterUuid);
}

/** Returns the report of the member `id` of the cluster of `own`, at whichever address it responded. */
export function reportOf(id: MemberId, own: Report, { reports }: Survey): Report | undefined {
  return [...reports.values()].find((report) => report.memberId === id && isSameCluster(report, own));
}

/** Whether the members that satisfy `counts` are a quorum, which during joint consensus means two majorities. */
export function isQuorum({ voters, outgoing }: Pick<Configuration, 'voters' | 'outgoing'>, counts: (id: MemberId) => boolean): boolean {
  return [voters, outgoing].every((ids) => ids.length === 0 || ids.filter(counts).length >= majority(ids.length));
}

/**
 * Whether the configuration can never have a quorum again. Silence proves nothing: a voter counts as lost only if
 * another process responds at its address.
 */
export function hasLostQuorum(configuration: Configuration, own: Report, survey: Survey): boolean {
  return !isQuorum(configuration, (id) => {
    const occupant = survey.reports.get(addressOf(configuration.addresses.get(id) ?? []));
    if (occupant === undefined || reportOf(id, own, survey) !== undefined) return true;
    return isApplicant(occupant) && occupant.memberId === id;
  });
}

/**
 * Whether a stopping member may exit without taking the quorum away from members that keep running. The member must
 * report that it is stopping before it starts `survey`. Of two members that stop at once, at least one then sees the
 * other.
 */
export function mayStop(configuration: Configuration, own: Report, survey: Survey): boolean {
  const stays = (id: MemberId): boolean => reportOf(id, own, survey)?.isStopping === false;
  const voters = [...configuration.voters, ...configuration.outgoing];
  if (!voters.some((id) => id === own.memberId) || isQuorum(configuration, stays)) return true;
  // Staying helps only if there is a quorum now, and a member that needs it.
  return !voters.some(stays) || !isQuorum(configuration, (id) => reportOf(id, own, survey) !== undefined);
}
