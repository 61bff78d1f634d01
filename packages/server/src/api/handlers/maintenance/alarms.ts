// Lists and describes the active alarms, as seen by this member.
import { hexId } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import type { ServiceContext } from '../context.ts';

type AlarmContext = Pick<ServiceContext, 'memberId' | 'space' | 'store'>;

/**
 * Returns the active alarms of `type`, or all of them for NONE. This member's NOSPACE alarm is included as soon as its
 * disk is full, even if the alarm has not been committed yet.
 */
export function activeAlarms({ memberId, space, store }: AlarmContext, type: pb.AlarmType = pb.AlarmType.NONE): pb.AlarmMember[] {
  const committed = store.alarms.list(type);
  const isLocalOnly = space.isFull && type !== pb.AlarmType.CORRUPT && !store.alarms.hasOwn(memberId, pb.AlarmType.NOSPACE);
  return isLocalOnly ? [...committed, { memberID: memberId, alarm: pb.AlarmType.NOSPACE }] : committed;
}

export function alarmName({ alarm }: pb.AlarmMember): string {
  return alarm === pb.AlarmType.NOSPACE ? 'NOSPACE' : alarm === pb.AlarmType.CORRUPT ? 'CORRUPT' : 'UNKNOWN';
}

/** Returns a human-readable description. It includes the cause if the alarm is this member's NOSPACE alarm. */
export function describeAlarm(alarm: pb.AlarmMember, { memberId, space }: AlarmContext): string {
  const reason = alarm.memberID === memberId && alarm.alarm === pb.AlarmType.NOSPACE ? space.problem : undefined;
  return `${alarmName(alarm)} on member ${hexId(alarm.memberID)}${reason === undefined ? '' : `: ${reason}`}`;
}
