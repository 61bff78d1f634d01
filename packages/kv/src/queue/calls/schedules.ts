// Repeating jobs: the format of `schedule/<name>`, and the calls that manage schedules. Workers turn schedules into
// jobs in `scheduler.ts`.
import { concatBytes, equalBytes, messageOf, utf8 } from '@distrokv/base';
import { Cron } from 'croner';
import { isModifiedAt } from '@distrokv/proto';
import { type QueueKeys, encodeRecord, parseRecord } from '@distrokv/queue-store';
import type { Call } from '../../api/call.ts';
import { put } from '../../requests/txn-builders.ts';
import { dateAt } from '../../arguments/date.ts';
import { checkOptions } from '../../arguments/options.ts';
import type { Session } from '../../session/session.ts';
import { checkName, checkPriority } from './send.ts';
import type { Schedule, ScheduleOptions } from '../../api/queue.ts';

/** Every worker holds all schedules in memory, and the transaction that sends a job contains the value twice. */
const MAX_VALUE_BYTES = 64 << 10;
const NEWLINE = 0x0a;

export interface StoredSchedule {
  /** The name that `schedule` was given. A schedule that an earlier release has stored lacks it. */
  readonly name?: string | undefined;
  readonly cron: string;
  readonly timeZone: string;
  readonly priority: number;
  readonly nextMs: number;
  /** Whether a queue with steps has stored it. */
  readonly hasSteps: boolean;
  /** The encoded value of each job. */
  readonly value: Uint8Array;
}

/** A line of JSON, followed by the job's value. With steps, the fields are nested, where a worker that knows none misses them. */
export function encodeSchedule({ name, cron, timeZone, priority, nextMs, hasSteps, value }: StoredSchedule): Uint8Array {
  const header = { cron, timeZone, name, priority, nextMs };
  return concatBytes([encodeRecord(hasSteps ? { steps: header } : header), utf8('\n'), value]);
}

/** Returns undefined if no queue has written the bytes under this name. A queue that is nested in `schedule/` has used a shorter one. */
export function decodeSchedule(name: string, bytes: Uint8Array): StoredSchedule | undefined {
  const end = bytes.indexOf(NEWLINE);
  if (end < 0) return undefined;
  const nested = parseRecord(bytes.subarray(0, end), { steps: {} })?.steps;
  const shape: Omit<StoredSchedule, 'hasSteps' | 'value'> = { cron: '', timeZone: '', priority: 0, nextMs: 0 };
  const header = parseRecord(nested ? encodeRecord(nested) : bytes.subarray(0, end), shape);
  return header && (header.name ?? name) === name ? { ...header, hasSteps: Boolean(nested), value: bytes.subarray(end + 1) } : undefined;
}

/**
 * Returns the first matching time after `afterMs`, or undefined if there is none. Throws a TypeError if the expression
 * or the time zone is invalid.
 */
export function nextTimeMs({ cron, timeZone }: Pick<StoredSchedule, 'cron' | 'timeZone'>, afterMs: number): number | undefined {
  try {
    // These options accept `0/5`, and run each of a list of fixed times once on a day when the clocks change.
    return new Cron(cron, { timezone: timeZone, sloppyRanges: true, fixedTimeRule: 'no-wildcard' }).nextRun(dateAt(afterMs))?.getTime();
  } catch (cause) {
    const what = `the cron expression ${JSON.stringify(cron)} in the time zone ${JSON.stringify(timeZone)}`;
    throw new TypeError(`schedule: cannot evaluate ${what}: ${messageOf(cause)}`, { cause });
  }
}

export async function schedule(
  session: Session,
  keys: QueueKeys,
  name: string,
  value: Uint8Array,
  options: ScheduleOptions & Call,
): Promise<void> {
  const names = { cron: true, timeZone: true, priority: true, signal: true } as const;
  const { cron, timeZone = 'UTC', priority = 0 } = checkOptions('schedule', options, names);
  // The library would take an empty time zone to mean that of the machine, which differs between workers.
  if (typeof (cron as unknown) !== 'string' || typeof (timeZone as unknown) !== 'string' || timeZone === '')
    throw new TypeError("schedule: cron and timeZone must be strings, such as '0 8 * * *' and 'Europe/Paris'");
  if (value.length > MAX_VALUE_BYTES)
    throw new TypeError(`schedule: the value has ${value.length} bytes, and the limit is ${MAX_VALUE_BYTES}`);
  checkPriority(priority);
  const key = keys.of('schedule', checkName('name', name));
  const firstMs = nextTimeMs({ cron, timeZone }, session.env.clock.wallMs());
  if (firstMs === undefined) throw new TypeError(`schedule: the cron expression ${JSON.stringify(cron)} matches no future time`);
  const wanted = { name, cron, timeZone, priority, nextMs: firstMs, hasSteps: keys.hasSteps, value };
  await session.order.write(key, options, (call) => store(session, key, wanted, call));
}

/** An unchanged expression keeps its next time. */
async function store(session: Session, key: Uint8Array, wanted: StoredSchedule & { readonly name: string }, options: Call): Promise<void> {
  for (;;) {
    const [pair] = (await session.read(options, (call) => session.client.get(key, call))).kvs;
    const old = pair && decodeSchedule(wanted.name, pair.value);
    const encoded = encodeSchedule(
      old?.cron === wanted.cron && old.timeZone === wanted.timeZone ? { ...wanted, nextMs: old.nextMs } : wanted,
    );
    if (pair !== undefined && equalBytes(pair.value, encoded)) return;
    const txn = { compare: [isModifiedAt(key, pair?.modRevision ?? 0)], success: [put(key, encoded)] };
    if ((await session.write(options, (call) => session.client.txn(txn, call))).succeeded) return;
  }
}

export async function unschedule(session: Session, keys: QueueKeys, name: string, options: Call): Promise<boolean> {
  const key = keys.of('schedule', checkName('name', name));
  const { deleted } = await session.order.pipeline(key, options, (turn) => session.write(turn, (call) => session.client.delete(key, call)));
  return deleted > 0;
}

export async function listSchedules(session: Session, keys: QueueKeys, options: Call): Promise<Schedule[]> {
  const { key: from, rangeEnd } = keys.range('schedule');
  const { kvs } = await session.read(options, (call) => session.client.get(from, { rangeEnd, ...call }));
  return kvs.flatMap(({ key, value }) => {
    const name = keys.idIn('schedule', key) as string;
    const stored = decodeSchedule(name, value);
    if (stored === undefined) return [];
    const { cron, timeZone, priority, nextMs } = stored;
    return { name, cron, timeZone, priority, next: dateAt(nextMs) };
  });
}
