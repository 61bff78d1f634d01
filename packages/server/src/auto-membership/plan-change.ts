// Chooses the next change of a running cluster, as a pure function of its configuration and one survey. The leader
// carries the change out. The other members compute the same plan only to report progress.
import { type MemberId, memberId } from '@distrokv/base';
import { type Configuration, majority } from '@distrokv/raft';
import { type Seat, addressOf, isListed, listText } from './members-file.ts';
import { isApplicant, isQuorum, isSameCluster, reportOf } from './reports.ts';
import type { Report, Survey } from './survey.ts';

export interface ClusterView {
  /** The configuration that was applied when the survey began. It must not be joint. */
  readonly configuration: Configuration;
  readonly own: Report;
  readonly survey: Survey;
  /** A learner has caught up if its log reaches this index, which was committed one survey earlier. */
  readonly caughtUpIndex: number;
  readonly nameOf: (id: MemberId) => string;
  readonly isRemoved: (id: MemberId) => boolean;
  /** Whether Raft has a connection to the member. */
  readonly isConnected: (id: MemberId) => boolean;
}

export type Change =
  /** Adds a learner, and in the same entry removes the member that it replaces. */
  | { readonly kind: 'add'; readonly id: MemberId; readonly peerUrls: readonly string[]; readonly replaces?: MemberId }
  | { readonly kind: 'move'; readonly id: MemberId; readonly peerUrls: readonly string[] }
  | { readonly kind: 'promote' | 'remove'; readonly id: MemberId };

/** A difference between the actual and the desired membership. Without `change`, it cannot be resolved yet. */
export interface Step {
  readonly text: string;
  readonly change?: Change;
}

/** Returns all differences, the most urgent first. Only the first change may be made before the next survey. */
export function planChanges(view: ClusterView): Step[] {
  const desired = agreedList(view);
  const repairs = [...replacements(view), ...promotions(view, desired)];
  if (desired === undefined) return [...repairs, { text: 'waiting for a majority of the voters to respond with the same members file' }];
  const own = listText(view.own.desired) === listText(desired) ? [] : [{ text: "this member's members file differs from the majority's" }];
  return [...repairs, ...additions(view, desired), ...removals(view, desired), ...own];
}

/**
 * Returns the member list that a majority of the voters has. One edited, truncated or outdated file therefore changes
 * nothing. A stopping voter supports every list that omits it: an orchestrator that scales down terminates the surplus
 * members at once, and no longer updates their files. If it restarts a listed voter at the same time, that one supports
 * the list on which all running voters agree.
 */
function agreedList({ configuration: { voters }, own, survey }: ClusterView): readonly Seat[] | undefined {
  const reports = voters.flatMap((id) => reportOf(id, own, survey) ?? []);
  const lists = reports.filter(({ isStopping }) => !isStopping).map(({ desired }) => desired);
  const isLeaving = (report: Report, list: readonly Seat[]): boolean => report.isStopping && !isListed(list, report.peerUrls);
  const isScaleDown = (list: readonly Seat[]): boolean =>
    reports.some((report) => isLeaving(report, list)) && lists.every((other) => listText(other) === listText(list));
  const supports = (report: Report, list: readonly Seat[]): boolean =>
    report.isStopping ? isLeaving(report, list) || isScaleDown(list) : listText(report.desired) === listText(list);
  return lists.find((list) => reports.filter((report) => supports(report, list)).length >= majority(voters.length));
}

/** Whether the process can be added under its ID. It may be a member already if its addition was rolled back. */
function canJoin(report: Report, { configuration, own, isRemoved }: ClusterView): boolean {
  const id = memberId(report.memberId);
  return (isApplicant(report) || isSameCluster(report, own)) && !report.isStopping && !configuration.addresses.has(id) && !isRemoved(id);
}

/** A member is replaced only if another process has proved that it now runs at the member's address. */
function* replacements(view: ClusterView): Iterable<Step> {
  const { configuration, own, survey, nameOf, isConnected } = view;
  for (const [old, peerUrls] of configuration.addresses) {
    const successor = survey.reports.get(addressOf(peerUrls));
    if (successor === undefined || successor === own || !canJoin(successor, view) || reportOf(old, own, survey) !== undefined) continue;
    const text = `replacing ${nameOf(old)}, which has lost its data`;
    if (isConnected(old)) yield { text: `${text}: waiting for the connection to its former process to close` };
    else if (!keepsQuorumWithout(old, view)) yield { text: `${text}: waiting for more voters to respond` };
    else yield { text, change: { kind: 'add', id: memberId(successor.memberId), peerUrls, replaces: old } };
  }
}

function* promotions(view: ClusterView, desired: readonly Seat[] | undefined): Iterable<Step> {
  const { configuration, own, survey, nameOf, caughtUpIndex } = view;
  for (const id of configuration.learners) {
    if (desired !== undefined && !isListed(desired, configuration.addresses.get(id) ?? [])) continue;
    const report = reportOf(id, own, survey);
    const voters = [...configuration.voters, id];
    const isReady = report !== undefined && report.hasData && !report.isStopping && report.lastIndex >= caughtUpIndex;
    if (isReady && isAvailable(voters, view)) yield { text: `promoting ${nameOf(id)} to a voter`, change: { kind: 'promote', id } };
    else yield { text: `waiting for the learner ${nameOf(id)} to catch up` };
  }
}

function* additions(view: ClusterView, desired: readonly Seat[]): Iterable<Step> {
  const { configuration, own, survey } = view;
  const taken = [...configuration.addresses.values()];
  for (const { name, peerUrls } of desired) {
    const address = addressOf(peerUrls);
    if (taken.some((urls) => addressOf(urls) === address)) continue;
    const report = survey.reports.get(address);
    const id = memberId(report?.memberId ?? 0n);
    const holder = [...configuration.addresses].find(([other, urls]) => other !== id && urls.some((url) => peerUrls.includes(url)));
    if (report === undefined) yield { text: `waiting to add ${survey.failures.get(address) ?? name}` };
    else if (holder !== undefined) yield { text: `waiting to add ${name}, because ${view.nameOf(holder[0])} has one of its peer URLs` };
    else if (configuration.addresses.has(id) && isSameCluster(report, own))
      yield { text: `moving ${name} to ${address}`, change: { kind: 'move', id, peerUrls } };
    else if (!canJoin(report, view)) yield { text: `waiting to add ${name}, which still uses the data of another member or cluster` };
    // A new voter with another list could overturn the majority that added it.
    else if (listText(report.desired) !== listText(desired)) yield { text: `waiting to add ${name}, whose members file differs` };
    else yield { text: `adding ${name} as a learner`, change: { kind: 'add', id, peerUrls } };
  }
}

function* removals(view: ClusterView, desired: readonly Seat[]): Iterable<Step> {
  const { configuration, own, survey, nameOf } = view;
  const { voters, addresses } = configuration;
  // The order of removal is: silent members, stopping ones, the other followers, and the leader last.
  const rank = (id: MemberId): number => {
    const report = reportOf(id, own, survey);
    return report === undefined ? 0 : report.isStopping ? 1 : report.isLeader ? 3 : 2;
  };
  const surplus = [...addresses].filter(([, urls]) => !isListed(desired, urls)).map(([id]) => id);
  for (const id of surplus.sort((a, b) => rank(a) - rank(b))) {
    const text = `removing ${nameOf(id)}, which is not in the members file`;
    // When machines are exchanged, the cluster grows before it shrinks.
    if (voters.includes(id) && voters.length <= desired.length) yield { text: `${text}: waiting for the listed members to become voters` };
    else if (!keepsQuorumWithout(id, view)) yield { text: `${text}: waiting for more of the remaining voters to respond` };
    else yield { text, change: { kind: 'remove', id } };
  }
}

function keepsQuorumWithout(id: MemberId, view: ClusterView): boolean {
  const remaining = view.configuration.voters.filter((voter) => voter !== id);
  return remaining.length > 0 && isAvailable(remaining, view);
}

/**
 * Whether `voters` would have a quorum. A stopping member counts only if the cluster depends on it already, because it
 * then keeps running (see `mayStop`).
 */
function isAvailable(voters: readonly MemberId[], { configuration, own, survey }: ClusterView): boolean {
  const stays = (id: MemberId): boolean => reportOf(id, own, survey)?.isStopping === false;
  const responds = (id: MemberId): boolean => reportOf(id, own, survey) !== undefined;
  return isQuorum({ voters, outgoing: [] }, isQuorum(configuration, stays) ? stays : responds);
}

/** Returns the voters that may take over from this leader: those that stay and, if there are any, are listed. */
export function successorsOf({ configuration, own, survey }: Pick<ClusterView, 'configuration' | 'own' | 'survey'>): MemberId[] {
  const others = configuration.voters.filter((id) => id !== own.memberId).flatMap((id) => reportOf(id, own, survey) ?? []);
  const staying = others.filter(({ isStopping }) => !isStopping);
  const listed = staying.filter(({ desired, peerUrls }) => isListed(desired, peerUrls) && isListed(own.desired, peerUrls));
  return (listed.length > 0 ? listed : staying).map((report) => memberId(report.memberId));
}
