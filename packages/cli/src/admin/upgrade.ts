// The `upgrade check` command, for rolling upgrades: reports whether it is safe to stop a member now, and in which
// order to upgrade the members.
import { hexId } from '@distrokv/base';
import type { etcdserverpb } from '@distrokv/client';
import { describeBrokenLink, formatList, indispensableVoters, quorumSize } from '@distrokv/pictures';
import { CommandError } from '../errors.ts';
import type { Host } from '../host.ts';
import { type Globals, withClient } from '../client/globals.ts';
import { diagnostic, listMembers } from './diagnostic.ts';

/**
 * A member that lags by more entries than this blocks the upgrade: stopping another could leave no up-to-date majority.
 */
const MAX_LAG_ENTRIES = 1000;

export interface MemberState {
  readonly name: string;
  /** Undefined if the member did not respond. */
  readonly status: etcdserverpb.StatusResponse | undefined;
  readonly id: bigint;
  readonly isLearner: boolean;
  /** Set only for a member that was added but has not started yet: its peer URLs, separated by commas. */
  readonly unstartedPeerUrls?: string;
}

export async function runUpgradeCheck(host: Host, globals: Globals, isRollback = false): Promise<void> {
  await withClient(diagnostic(globals), 'simple', async (client) => {
    const { members } = await listMembers(host, client);
    const states = members.map(async ({ id, name, peerURLs, clientURLs, isLearner }): Promise<MemberState> => {
      const requests = clientURLs.map((url) => client.status(url));
      const status = await Promise.any(requests).catch(() => undefined);
      return { id, name: name || hexId(id), isLearner, status, ...(name === '' && { unstartedPeerUrls: peerURLs.join() }) };
    });
    const { problems, warnings, order, hasFewVoters, hasMixedVersions } = upgradeOrder(await Promise.all(states), isRollback);
    for (const warning of warnings) host.stderr.write(`Warning: ${warning}.\n`);
    if (globals.format === 'json') {
      host.stdout.write(`${JSON.stringify({ ok: problems.length === 0, problems, next: order, begun: hasMixedVersions })}\n`);
      if (problems.length > 0) throw new CommandError('failed', 'it is not safe to stop a member now');
      return;
    }
    if (problems.length > 0) throw new CommandError('failed', `it is not safe to stop a member now: ${problems.join('; ')}`);
    host.stdout.write(
      `All members are reachable and up to date: it is safe to stop one.\n${hasMixedVersions ? 'Next' : `${isRollback ? 'Rollback' : 'Upgrade'} order`}: ${order.join(', then ')}. Run this check again after each member.\n`,
    );
    if (hasMixedVersions && !isRollback) host.stdout.write('If you are rolling back, run this check with --rollback.\n');
    if (hasFewVoters) host.stdout.write('With fewer than three voting members, the cluster is unavailable while one of them is stopped.\n');
  });
}

export interface UpgradeOrder {
  readonly problems: readonly string[];
  /** Links that are broken although every majority can do without them, or that could not be checked. */
  readonly warnings: readonly string[];
  /**
   * The members that do not run the target version yet, or all members if the change has not begun. The leader comes last.
   */
  readonly order: readonly string[];
  readonly hasFewVoters: boolean;
  /** Whether an upgrade has begun but is not complete. */
  readonly hasMixedVersions: boolean;
}

/** Decides from the members' statuses whether one of them can be stopped now, and which members are still to be restarted. */
export function upgradeOrder(members: readonly MemberState[], isRollback = false): UpgradeOrder {
  const statuses = members.flatMap(({ status }) => status ?? []);
  const applied = Math.max(0, ...statuses.map(({ raftAppliedIndex }) => raftAppliedIndex));
  const reports = statuses.flatMap(({ warnings }) => warnings);
  const problems = members.flatMap(({ name, status, unstartedPeerUrls }) => {
    if (unstartedPeerUrls !== undefined) return [`${name} was added at ${unstartedPeerUrls}, and has not started yet`];
    // A member that is catching up accepts no connection, and a restart would make it start over. Only the leader can tell.
    if (status === undefined)
      return [`${name} does not answer`, ...reports.filter((each) => each.startsWith(`member ${name} is catching up`))];
    const lag = applied - status.raftAppliedIndex;
    return [...status.errors, ...(lag > MAX_LAG_ENTRIES ? [`${name} is ${lag} entries behind`] : [])];
  });
  const hasFewVoters = members.filter(({ isLearner }) => !isLearner).length < 3;
  // A member that is down or cut off explains its missing connections.
  const links = problems.length > 0 ? { problems: [], warnings: [] } : checkLinks(members, hasFewVoters);
  const leader = statuses.find((status) => status.leader !== 0n)?.leader;
  const notUpgraded = new Set(statuses.flatMap(({ olderMembers }) => olderMembers));
  // `notUpgraded` names the members that run an older version than some other member. An upgrade still has to restart those, and a
  // rollback all the others. If it is empty, all members run the same version, and all are listed.
  const remaining = members.filter(
    ({ name, unstartedPeerUrls }) => unstartedPeerUrls === undefined && (notUpgraded.size === 0 || notUpgraded.has(name) !== isRollback),
  );
  const order = [...remaining.filter(({ id }) => id !== leader), ...remaining.filter(({ id }) => id === leader)].map(({ name }) => name);
  return {
    problems: [...new Set(problems), ...links.problems],
    warnings: links.warnings,
    order,
    hasFewVoters,
    hasMixedVersions: notUpgraded.size > 0,
  };
}

/**
 * Checks the links, which are the peer connections between members: whichever member stops, the others must be able to form a majority
 * among themselves.
 */
function checkLinks(members: readonly MemberState[], hasFewVoters: boolean): Pick<UpgradeOrder, 'problems' | 'warnings'> {
  const links = members.map(({ name, isLearner, status }) => ({
    name,
    isVoter: !isLearner,
    // A server that reports no feature level does not report its unreachable peers either.
    isReported: status?.featureLevel !== 0,
    cannotReach: status?.unreachablePeers ?? [],
  }));
  const broken = links.flatMap(({ name, cannotReach }) => (cannotReach.length === 0 ? [] : [describeBrokenLink(name, cannotReach)]));
  if (hasFewVoters) return { problems: [], warnings: broken };
  const indispensable = indispensableVoters(links, quorumSize(links));
  if (indispensable.length > 0)
    return { problems: [`the others cannot form a majority without ${formatList(indispensable, 'or')}`, ...broken], warnings: [] };
  const unreported = links.filter(({ isVoter, isReported }) => isVoter && !isReported).map(({ name }) => name);
  const unchecked = `the links between ${formatList(unreported)} were not checked, because their version does not report them`;
  return { problems: [], warnings: unreported.length < 2 ? broken : [...broken, unchecked] };
}
