// Says what the cluster can do at one moment of a run.
//
// The dashboard must infer that from what one member hears, and so learns of a fault only after a timeout. The playground
// knows every process and every link, so its status changes with the fault, even while the members are still unaware of it.
import { type Span, formatList } from '@distrokv/pictures';
import type { MemberView } from '@distrokv/sim';
import type { Link } from '../recording.ts';
import { nameOf } from './barriers.ts';
import { type Moment, viewsAt } from './cluster.ts';

export interface Status {
  readonly headline: readonly Span[];
  readonly detail: string;
}

interface Member extends MemberView {
  readonly index: number;
  readonly name: string;
}

/** How many voters a member reaches, including itself. */
interface Reach {
  readonly reached: number;
  readonly needed: number;
  readonly voters: number;
}

/**
 * The headline says whether writes can succeed, which depends on whether the leader with the highest term reaches a majority of the
 * voters. The detail gives the reason, and then lists every fault.
 */
export function statusAt(moment: Omit<Moment, 'windowMs'>): Status {
  const members = viewsAt(moment).flatMap((view, index): Member[] =>
    view === undefined || view.state === 'not-joined' ? [] : [{ ...view, index, name: nameOf(index) }],
  );
  const cuts = moment.recording.cutIntervals(moment.atMs, moment.atMs)[0]?.links ?? [];
  const running = members.filter(({ state }) => state === 'up');
  const isCut = (a: Member, b: Member): boolean => cuts.some(({ from, to }) => from === a.index && to === b.index);
  const reachOf = (member: Member): Reach | undefined => {
    // A leader does not count a peer with a later term, which would reject its entries.
    const heeding = running.filter((peer) => member.role !== 'leader' || peer.term <= member.term);
    return reachAmong(
      member,
      heeding.filter((peer) => !isCut(member, peer) && !isCut(peer, member)),
    );
  };
  const hasMajority = (member: Member): boolean => isMajority(reachOf(member));

  const [leader, ...deposed] = running.filter(({ role }) => role === 'leader').sort((a, b) => b.term - a.term);
  const faults = faultsOf(members, cuts);
  const notes = [
    ...deposed.map(({ name, term }) => `${name} has not yet learned that its term ${term} is over.`),
    ...faults,
    ...membersThat(members, ({ state, isWiped }) => state === 'starting' && isWiped !== true, 'is starting', 'are starting'),
    ...membersThat(members, ({ disk }) => disk === 'slow', 'has a slow disk', 'have slow disks'),
    ...linksThatAre('delayed', moment.recording.delayedLinksAt(moment.atMs)),
  ];
  const status = (headline: readonly Span[], ...sentences: string[]): Status => ({ headline, detail: [...sentences, ...notes].join(' ') });

  if (leader === undefined) {
    if (members.length > 0 && members.every(({ isWiped }) => isWiped === true))
      return status([danger('All data is lost. Writes are blocked.')], 'No member is left to restore it from.');
    const hasHadLeader = moment.recording.leaders.some(({ atMs }) => atMs <= moment.atMs);
    const isBooting = faults.length === 0 && (!hasHadLeader || members.length === 1);
    if (isBooting || running.some(hasMajority)) return status([{ text: 'No leader yet.' }], 'Writes wait for an election.');
    return status([danger('No leader. Writes are blocked.')], 'No member reaches a majority of the voters.');
  }
  const leads: Span = { text: `${leader.name} is the leader.` };
  const reach = reachOf(leader);
  if (reach === undefined) return status([leads]);
  const count = `It reaches ${reach.reached} of ${reach.voters} voters, and needs ${reach.needed}.`;
  if (!isMajority(reach)) return status([danger(`${leader.name} still leads, but cannot commit new writes.`)], count);
  if (running.some(({ hasSpaceAlarm }) => hasSpaceAlarm))
    return status([leads, danger(' Puts are rejected.')], 'A member has run out of space, and has raised an alarm.');
  // A member notices a full disk only when it next looks, and may stop instead of raising the alarm.
  if (members.some(({ disk }) => disk === 'full')) return status([leads, { text: ' Writes may fail.', tone: 'warning' }]);
  if (notes.length > 0) return status([leads, { text: ' Writes continue.', tone: 'warning' }], count);
  const copies = `A write is committed once ${reach.needed} of the ${reach.voters} voters have it on disk.`;
  return status(
    [leads, { text: ' The cluster is healthy.' }],
    reach.voters === 1 ? 'It is the only voter, so its disk has the only copy.' : copies,
  );
}

const danger = (text: string): Span => ({ text, tone: 'danger' });
const isMajority = (reach: Reach | undefined): boolean => reach !== undefined && reach.reached >= reach.needed;

/** During a change of membership, both the old and the new voters must agree, so the list with less to spare decides. */
function reachAmong({ voters = [] }: Member, peers: readonly Member[]): Reach | undefined {
  const reaches = voters.map((ids) => ({
    reached: ids.filter((id) => peers.some((peer) => peer.id === id)).length,
    needed: Math.floor(ids.length / 2) + 1,
    voters: ids.length,
  }));
  return reaches.sort((a, b) => a.reached - a.needed - (b.reached - b.needed))[0];
}

/** Describes the faults that can last until somebody repairs them, and keep a cluster from electing a leader. */
function faultsOf(members: readonly Member[], cuts: readonly Link[]): string[] {
  return [
    ...membersThat(members, ({ state }) => state === 'down' || state === 'retired', 'is down', 'are down'),
    ...membersThat(members, ({ state }) => state === 'paused', 'is paused', 'are paused'),
    ...membersThat(members, ({ disk }) => disk === 'full', 'has a full disk', 'have full disks'),
    ...membersThat(members, ({ isWiped }) => isWiped === true, 'has an empty disk, and must rejoin', 'have empty disks, and must rejoin'),
    ...linksThatAre('cut', cuts),
  ];
}

/** Returns a sentence that counts both directions of a link as one, or none if there is no link. */
function linksThatAre(condition: 'cut' | 'delayed', links: readonly Link[]): string[] {
  const count = new Set(links.map(({ from, to }) => `${Math.min(from, to)} ${Math.max(from, to)}`)).size;
  return count === 0 ? [] : [`The network has ${count === 1 ? `a ${condition} link` : `${count} ${condition} links`}.`];
}

/** Returns a sentence about the members that match, or none if there are none. */
function membersThat(members: readonly Member[], matches: (member: Member) => boolean, singular: string, plural: string): string[] {
  const names = members.filter(matches).map(({ name }) => name);
  return names.length === 0 ? [] : [`${formatList(names)} ${names.length === 1 ? singular : plural}.`];
}
