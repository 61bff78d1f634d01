// The role of a process that is a member. It surveys its peers, reports what it sees, and notices when its own identity
// has ended. As the leader, it also makes the changes that `plan-change.ts` chooses, one per survey.
import { EMPTY, type MemberId, hexId, memberId, messageOf, unreachable } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import { type Configuration, type TargetConfiguration, isJoint } from '@distrokv/raft';
import type { ListenerOptions } from '../common/network/listeners.ts';
import type { ManagedMember } from '../consensus/membership/manager.ts';
import { appliedConfiguration } from '../consensus/replica/membership.ts';
import { withMember, withoutMember } from '../api/handlers/cluster/cluster.ts';
import { timelineIdOf } from '../data-dir/timeline-record.ts';
import { Departure } from './departure.ts';
import { addressOf } from './members-file.ts';
import { type Change, type ClusterView, type Step, planChanges, successorsOf } from './plan-change.ts';
import { RECOVERY_ADVICE, isOrphaned, survivorsOf } from './plan-founding.ts';
import { hasLostQuorum, holdsState, isApplicant, isSameCluster, reportOf } from './reports.ts';
import { type RoleHost, Settling } from './role.ts';
import type { Report, Survey } from './survey.ts';
import { RECOVERING, type Survivor } from './survivor.ts';

/** A voter that has been unreachable for this long is reported. A restart or a rescheduled pod takes less. */
const ABSENT_AFTER_MS = 300_000;
const QUORUM_LOST = 'the cluster has lost the data of too many voters to have a quorum again';

/**
 * Why the member has to stop.
 *
 * - `removed`: the cluster has removed it.
 * - `orphaned`: its cluster is gone, and the successor does not continue from this member's data.
 * - `unstarted`: its cluster is gone, and the member never received any data.
 * - `recover`: its cluster has lost its quorum, and this member has prepared the successor.
 * - `stop`: the process was asked to stop, and the cluster can do without it.
 */
export type Outcome = 'removed' | 'orphaned' | 'unstarted' | 'recover' | 'stop';

export class Reconciler {
  readonly #options: ListenerOptions;
  readonly #host: RoleHost;
  readonly #survivor: Survivor;
  readonly #departure: Departure;
  readonly #settling: Settling;
  /** The last time at which each member of the configuration was reachable, or else first seen. */
  #seenMs = new Map<MemberId, number>();
  /** The commit index at the start of the previous survey. */
  #caughtUpIndex = Infinity;
  #hasLostQuorum = false;
  #waitingFor = '';
  /** Whether the last survey found a change in progress. */
  isBusy = true;

  constructor(options: ListenerOptions, host: RoleHost, survivor: Survivor) {
    this.#options = options;
    this.#host = host;
    this.#survivor = survivor;
    this.#departure = new Departure(options);
    this.#settling = new Settling(options.env.clock);
  }

  /** Returns this member's report for a survey. It also tells a `caller` whether the cluster has added or removed it. */
  report({ replica, store, log }: ManagedMember, caller?: Report): Report {
    const { configuration, lastIndex, leader, id } = replica.status;
    const report = {
      ...this.#host.baseReport(),
      ...log.identity,
      clusterUuid: store.cluster.uuid ?? EMPTY,
      hasData: store.isBootstrapped,
      isLeader: leader === id,
      lastIndex,
      lastTerm: log.termAt(log.lastIndex()) ?? 0,
      hasLostQuorum: this.#hasLostQuorum,
      waitingFor: this.#waitingFor,
    };
    // A cluster that was recreated with the same flags has the same member IDs, so its verdict does not count.
    if (caller === undefined || !(isApplicant(caller) || isSameCluster(caller, report))) return report;
    const callerId = memberId(caller.memberId);
    return { ...report, isCallerAdded: configuration.addresses.has(callerId), isCallerRemoved: store.isRemoved(callerId) };
  }

  /**
   * Runs one survey and acts on it. A member can stop during any wait, for example to install a snapshot, and its store
   * is then closed. The step ends with it: once `stopped` has aborted, it reaches no outcome and reports no error.
   */
  async step(member: ManagedMember, stopped: AbortSignal): Promise<Outcome | undefined> {
    try {
      const outcome = await this.#step(member, stopped);
      return stopped.aborted ? undefined : outcome;
    } catch (error) {
      if (!stopped.aborted) throw error;
      return undefined;
    }
  }

  async #step(member: ManagedMember, stopped: AbortSignal): Promise<Outcome | undefined> {
    const { replica, store, peers } = member;
    const applied = appliedConfiguration(store);
    const { configuration: latest, commit } = replica.status;
    const nameOf = (id: MemberId, urls = latest.addresses.get(id) ?? applied.configuration.addresses.get(id) ?? []): string =>
      store.members.find((each) => each.id === id)?.name ||
      (this.#host.desired.members.find(({ peerUrls }) => addressOf(peerUrls) === addressOf(urls))?.name ?? hexId(id));
    // Besides the listed members, the survey covers those of the configuration, unless the cluster has left their addresses.
    const seats = [...latest.addresses].filter(([id]) => !member.isVacated(id)).map(([id, peerUrls]) => ({ name: nameOf(id), peerUrls }));
    const { own, survey } = await this.#host.survey(() => this.report(member), seats);
    stopped.throwIfAborted();
    if ([...survey.reports.values()].some(({ isCallerRemoved }) => isCallerRemoved)) return 'removed';
    const view: ClusterView = {
      configuration: applied.configuration,
      own,
      survey,
      caughtUpIndex: this.#caughtUpIndex,
      nameOf,
      isRemoved: (id) => store.isRemoved(id),
      isConnected: (id) => peers.connectedSinceMs(id) !== undefined,
    };
    this.#caughtUpIndex = commit;
    if (own.isStopping) {
      if (own.isLeader) await this.#handOver(member, view);
      if (await this.#departure.mayExit(replica.status.configuration, own, survey)) return 'stop';
    }
    this.#hasLostQuorum = hasLostQuorum(latest, own, survey);
    if (this.#hasLostQuorum || !own.hasData) return this.#withoutQuorum(member, own, survey);
    this.#settling.observe(undefined);
    this.#waitingFor = '';
    await this.#survivor.cancel();
    const steps = isJoint(applied.configuration) ? [{ text: 'completing a membership change' }] : planChanges(view);
    this.#publish(view, steps);
    if (own.isLeader) await this.#lead(member, view, steps, applied.index);
    return undefined;
  }

  /** Makes the first possible change. `basis` is the log index of the configuration for which the steps were planned. */
  async #lead(member: ManagedMember, view: ClusterView, steps: readonly Step[], basis: number): Promise<void> {
    const { replica, store, clearAlarms } = member;
    const { change, text } = steps.find((step) => step.change !== undefined) ?? {};
    try {
      if (change?.kind === 'remove' && change.id === replica.id) await this.#handOver(member, view);
      else if (change !== undefined) {
        await replica.changeMembers((current) => {
          // The survey says nothing about a member that another leader has added since it began.
          if (appliedConfiguration(store).index !== basis) throw new Error('the membership has changed since the survey');
          return changed(current, change);
        });
        this.#options.logger.info('changed the membership', { change: text, member_id: change.id });
      }
      for (const { memberID } of store.alarms.list(pb.AlarmType.NOSPACE))
        if (store.isRemoved(memberId(memberID))) await clearAlarms(memberId(memberID));
    } catch (error) {
      this.#options.logger.info('a membership change did not complete and will be planned again', {
        change: text,
        reason: messageOf(error),
      });
    }
  }

  /** Transfers leadership to a voter that stays. A failed transfer is repeated after the next survey. */
  async #handOver({ replica }: ManagedMember, view: ClusterView): Promise<void> {
    const successor = replica.leadership.bestOf(successorsOf(view));
    if (successor !== undefined) await replica.leadership.moveTo(successor).catch(() => {});
  }

  /** Handles a member that has no data yet, or whose cluster has lost its quorum for good. */
  async #withoutQuorum(member: ManagedMember, own: Report, survey: Survey): Promise<Outcome | undefined> {
    this.isBusy = !own.hasData;
    if (isOrphaned(own, survey)) {
      const outcome = own.hasData ? 'orphaned' : 'unstarted';
      return this.#settling.observe(outcome) ? outcome : undefined;
    }
    if (!own.hasData) {
      this.#settling.observe(undefined);
      this.#host.publish({ progress: ['waiting for a snapshot from the leader'] });
      return undefined;
    }
    // Either the members that could recover the cluster, with the entitled one first, or the reason to wait.
    const survivors = this.#host.desired.restore ? survivorsOf(own, survey) : RECOVERY_ADVICE;
    const isSettled = this.#settling.observe(typeof survivors === 'string' ? undefined : survivors.map(({ memberId: id }) => id).join());
    if (typeof survivors === 'string') return this.#waitFor(survivors);
    if (!isSettled) return this.#waitFor(RECOVERING);
    const timeline = timelineIdOf(member.store);
    const stranger = survivors.find((report) => !isSameCluster(report, own));
    if (stranger !== undefined) {
      if (await this.#survivor.isSuperseded(timeline)) return 'orphaned';
      return this.#waitFor(`${own.name} and ${stranger.name} have data of different clusters: move the obsolete data aside`);
    }
    const isEntitled = survivors[0] === own;
    if (!isEntitled) return this.#waitFor(`${survivors[0]?.name ?? 'the first listed member'} is ${RECOVERING}`);
    const reason = await this.#survivor.prepare({ timeline, lastIndex: own.lastIndex }, (text) => this.#waitFor(text));
    return reason === undefined ? 'recover' : this.#waitFor(reason);
  }

  #waitFor(reason: string): undefined {
    this.#waitingFor = `${QUORUM_LOST}: ${reason}`;
    this.#host.publish({ warnings: [this.#waitingFor] });
  }

  #publish({ configuration, own, survey, nameOf, isConnected }: ClusterView, steps: readonly Step[]): void {
    const nowMs = this.#options.env.clock.monotonicMs();
    const isReachable = (id: MemberId): boolean => isConnected(id) || reportOf(id, own, survey) !== undefined;
    this.#seenMs = new Map(configuration.voters.map((id) => [id, isReachable(id) ? nowMs : (this.#seenMs.get(id) ?? nowMs)]));
    const absent = [...this.#seenMs].filter(([, seenMs]) => nowMs - seenMs >= ABSENT_AFTER_MS).map(([id]) => nameOf(id));
    const strangers = [...survey.reports.values()].filter((each) => holdsState(each) && !each.hasLostQuorum && !isSameCluster(each, own));
    const warnings = [
      ...absent.map(
        (name) =>
          `voter ${name} has been unreachable for over ${ABSENT_AFTER_MS / 60_000} minutes: start it, with an empty disk if necessary, or replace it in the members file`,
      ),
      ...strangers.map(({ name }) => `${name} is a member of another cluster: to add it to this one, move its data aside`),
    ];
    const stopping = own.isStopping ? ['delaying the shutdown, because the other voters have no quorum without this member'] : [];
    this.isBusy = steps.length > 0 || own.isStopping;
    this.#host.publish({ progress: [...stopping, ...steps.map(({ text }) => text)], warnings, absentVoters: absent.length });
  }
}

function changed(current: Configuration, change: Change): TargetConfiguration {
  const { id } = change;
  switch (change.kind) {
    case 'add':
      return withMember(change.replaces === undefined ? current : withoutMember(current, change.replaces), id, 'learner', change.peerUrls);
    case 'move':
      return { ...current, addresses: new Map([...current.addresses, [id, change.peerUrls]]) };
    case 'promote':
      return withMember(current, id, 'voter', current.addresses.get(id) ?? []);
    case 'remove':
      return withoutMember(current, id);
    default:
      return unreachable(change);
  }
}
