// Finds a job that some worker is running or could start now, so that a test can wait until there is none.
import { type QueueKeys, type QueueReader, REQUEUED_TURN, isStepLane, rangePages } from '@distrokv/queue-store';
import { singleKeyRange } from '../../common/key-range.ts';
import type { Session } from '../../session/session.ts';
import type { Space } from '../../api/space.ts';
import { namespaceOf } from '../../spaces/namespace.ts';
import { readerOf, untilNotCompacted } from '../common/find-job.ts';
import { decodeSchedule } from '../calls/schedules.ts';

/**
 * Describes such a job in any queue for which one of the stores has a worker. The stores must belong to one cluster. It reads all
 * queues at one revision, because a job may send another to a queue that has been read already.
 */
export function findActiveJob(stores: readonly Space<string>[]): Promise<string | undefined> {
  const sessions = stores.map((store) => namespaceOf(store).session);
  return untilNotCompacted(async () => {
    const workers = sessions.flatMap((session) =>
      Array.from(session.workers.values(), (state) => ({ session, state, isLimited: state.isRateLimited() })),
    );
    const findReport = (): string | undefined => {
      const reporting = workers.find(({ state }) => state.isReporting());
      return reporting && `onFailure of queue ${reporting.state.keys.name}`;
    };
    // A running `onFailure` counts as activity. It is also looked for before the reads, because one that ends during them may have sent
    // a job that they miss.
    const earlierReport = findReport();
    let revision = 0;
    for (const { session, state, isLimited } of workers) {
      const { keys } = state;
      const latest = readerOf(session, {});
      const at = (revision ||= (await latest(singleKeyRange(keys.paused))).header?.revision ?? 0);
      const found = await findInQueue(session, keys, isLimited, (range, options) => latest(range, { ...options, revision: at }));
      if (found !== undefined) return `${found} of queue ${keys.name}`;
    }
    return earlierReport ?? findReport();
  });
}

/** Describes a claimed job, a due schedule or a due job. `isLimited` means that the worker's rate limit lets it start no job now. */
async function findInQueue(session: Session, keys: QueueKeys, isLimited: boolean, read: QueueReader): Promise<string | undefined> {
  // Due times are rounded up.
  const nowMs = Math.ceil(session.env.clock.wallMs());
  const [claim] = (await read(keys.range('busy'), { limit: 1, keysOnly: true })).kvs;
  if (claim !== undefined) return `job ${keys.idIn('busy', claim.key)}`;
  if ((await read(singleKeyRange(keys.paused))).kvs.length > 0) return undefined;
  for (const { key, value } of (await read(keys.range('schedule'))).kvs) {
    const schedule = decodeSchedule(keys.idIn('schedule', key) ?? '', value);
    if (schedule !== undefined && schedule.nextMs <= nowMs && (keys.hasSteps || !schedule.hasSteps)) return `schedule ${schedule.name}`;
  }
  if (isLimited) return undefined;
  // The jobs of a group are not due while its first one is delayed.
  const waiting = new Map<string, string>();
  const delayed = new Set<string>();
  for await (const page of rangePages(read, keys.range('todo')))
    for (const job of page.map(({ key }) => keys.readTodo(key))) {
      if (job === undefined) continue;
      const { id, lane, group, dueMs } = job;
      if (group?.turn === REQUEUED_TURN && dueMs > nowMs) delayed.add(group.name);
      else if (isStepLane(lane) && !keys.hasSteps) continue;
      else if (group !== undefined) waiting.set(group.name, waiting.get(group.name) ?? id);
      else if (dueMs <= nowMs) return `job ${id}`;
    }
  for (const [group, id] of waiting) if (!delayed.has(group)) return `job ${id}`;
  return undefined;
}
