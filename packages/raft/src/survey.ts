// The leader's summary of what the members report about themselves. Each member judges itself against it (fitness.ts).
import type { MemberId } from '@distrokv/base';
import { votesIn } from './configuration.ts';
import { silenceTicksOf } from './fitness.ts';
import type { MemberState } from './member-state.ts';
import type { Fitness, Survey, Vitals } from './messages.ts';
import type { Progress } from './progress.ts';
import { isQuorum, quorumValue } from './quorum.ts';

/**
 * `ticks` is the leader's count, to which `Progress.lastContactTick` refers. Returns undefined until the followers have
 * had time to report, and while the leader hears no quorum: the fault is then more likely its own than theirs.
 */
export function takeSurvey(member: MemberState, followers: ReadonlyMap<MemberId, Progress>, ticks: number): Survey | undefined {
  const { id: leader, peers, configuration, log } = member;
  const silenceTicks = silenceTicksOf(member);
  const silent = peers.filter((id) => ticks - (followers.get(id)?.lastContactTick ?? 0) >= silenceTicks);
  if (member.fitness.report === undefined || !isQuorum(configuration, (id) => !silent.includes(id))) return undefined;
  if (ticks < silenceTicks && peers.length > 0) return undefined;
  const reportOf = (id: MemberId): Fitness | undefined =>
    id === leader ? member.fitness.report : silent.includes(id) ? undefined : followers.get(id)?.fitness;
  const members = [leader, ...peers];
  const syncsMs = members.map((id) => (votesIn(configuration, id) ? (reportOf(id)?.syncMs ?? 0) : 0)).filter((ms) => ms > 0);
  /** Returns the lowest value that a quorum stays within. */
  const bound = (vital: keyof Vitals): number => 0 - quorumValue(configuration, (id) => -(reportOf(id)?.vitals?.[vital] ?? Infinity));
  const isMeasured = isQuorum(configuration, (id) => reportOf(id)?.vitals !== undefined);
  return {
    commit: log.commit,
    majority: isMeasured ? { diskTicks: bound('diskTicks'), stallMs: bound('stallMs'), lagTicks: bound('lagTicks') } : undefined,
    fastestSyncMs: syncsMs.length > 0 ? Math.min(...syncsMs) : 0,
    silent,
    unfit: members.filter((id) => silent.includes(id) || reportOf(id)?.problem !== undefined),
  };
}
