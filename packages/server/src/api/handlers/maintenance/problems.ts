// This member's verdict on its own health. Its status, the dashboards of all members and the metrics report it, in the
// words of packages/pictures/src/problems.ts.
import { memberId } from '@distrokv/base';
import { type Problem, problemOf } from '@distrokv/pictures';
import { etcdserverpb as pb } from '@distrokv/proto';
import { memberName } from '../../../consensus/replica/membership.ts';
import { isAtQuota } from '../../../data-dir/storage/storage-quota.ts';
import { activeAlarms } from './alarms.ts';
import type { ServiceContext } from '../context.ts';

/** Returns this member's problems, and the alarms of all members. A missing leader is not among them. */
export function problemsOf(context: ServiceContext): Problem[] {
  const { config, integrity, replica, space } = context;
  const { name } = config;
  const { problem: unfitness } = replica.fitness.verdict;
  return [
    ...(unfitness === undefined ? [] : [problemOf(unfitness, name, `member ${name} ${replica.fitness.problem}`)]),
    ...(space.problem === undefined ? [] : [problemOf('disk-full', name, space.problem)]),
    ...activeAlarms(context).flatMap((alarm) => alarmProblems(context, alarm)),
    ...integrity.problems.map((text) => problemOf('damaged', name, text)),
    ...context.errors().map((text) => problemOf('error', name, text)),
  ];
}

function alarmProblems(context: ServiceContext, { alarm, memberID }: pb.AlarmMember): Problem[] {
  const isOwn = memberID === context.memberId;
  const name = isOwn ? context.config.name : memberName(context.store.members, memberID);
  if (alarm === pb.AlarmType.CORRUPT) return [problemOf('corrupt-alarm', name)];
  if (alarm !== pb.AlarmType.NOSPACE || (isOwn && context.space.isFull)) return [];
  return [problemOf(isOwn && isAtQuota(context) ? 'quota' : 'nospace-alarm', name)];
}

/** Returns the names of the peers that have started at some time, but to which this member has no connection. */
export function unreachablePeers({ memberId: localId, peers, store }: ServiceContext): string[] {
  const started = store.members.filter(({ id, name }) => id !== localId && name !== '');
  return started.filter(({ id }) => peers.connectedSinceMs(memberId(id)) === undefined).map(({ name }) => name);
}
