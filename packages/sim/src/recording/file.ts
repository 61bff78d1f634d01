// The file that `npm run sim -- --record` writes and the playground opens.
//
// A plan determines its run, so the file normally holds little else, and the browser can also run the plan with other
// faults. Some features need modules of Node.js, and the job queue of `sdk` stores stack traces, which differ in a
// browser. For those, the file holds the events of the run as well.
import type { FeatureName } from '../features/names.ts';
import type { Plan } from '../plan.ts';
import { type Report, runPlan } from '../run.ts';
import type { MemberView, RecordingEvent } from './events.ts';

/** tests/repo/playground.test.ts checks that a plan with these features has the same trace in a browser. */
export const BROWSER_FEATURES: readonly FeatureName[] = [
  'auth',
  'quotas',
  'rate-limits',
  'ttl',
  'large-values',
  'low-space',
  'audit',
  'held-level',
];

export interface RecordingFile {
  /** Files of earlier versions have no `features`. */
  readonly plan: Omit<Plan, 'features'> & Partial<Pick<Plan, 'features'>>;
  /** The trace hash of the original run, which a replay must match. */
  readonly hash: string | undefined;
  /** Present if a browser cannot run the plan. */
  readonly run?: StoredRun;
  /** Present if `run` is the failed run of a lab of the course, and so comes from the reader's code. */
  readonly lab?: { readonly title: string; readonly failedAtMs: number };
}

export interface StoredRun extends Pick<Report, 'simulatedMs' | 'answered'> {
  /** The features of the plan that a browser cannot run. */
  readonly nodeFeatures: readonly FeatureName[];
  readonly violation: string | undefined;
  readonly events: readonly StoredEvent[];
}

type MemberEvent = Extract<RecordingEvent, { kind: 'member' }>;

/** A stored view has only the fields that changed. Repeating the list of SSTables would make up most of the file. */
type StoredEvent = Exclude<RecordingEvent, MemberEvent> | (Omit<MemberEvent, 'view'> & { readonly view: Partial<MemberView> });

/** Returns the file for a plan whose run had the trace `hash`. It runs the plan again if the events must be stored. */
export async function recordingFileOf(plan: Plan, hash: string): Promise<RecordingFile> {
  const nodeFeatures = plan.features.filter((name) => !BROWSER_FEATURES.includes(name));
  if (nodeFeatures.length === 0) return { plan, hash };
  const events: StoredEvent[] = [];
  const views: MemberView[] = [];
  const record = (event: RecordingEvent): void => {
    if (event.kind !== 'member') return void events.push(event);
    const changes = Object.entries(event.view).filter(([name, value]) => views[event.member]?.[name as keyof MemberView] !== value);
    views[event.member] = event.view;
    events.push({ ...event, view: Object.fromEntries(changes) });
  };
  const { simulatedMs, answered, violation } = await runPlan(plan, { record });
  return { plan, hash, run: { nodeFeatures, simulatedMs, answered, violation: violation?.message, events } };
}

/** Returns the events as the recorder emitted them. */
export function eventsOf({ events }: StoredRun): RecordingEvent[] {
  const views: MemberView[] = [];
  return events.map((event) => {
    if (event.kind !== 'member') return event;
    const view = { ...views[event.member], ...event.view } as MemberView;
    views[event.member] = view;
    return { ...event, view };
  });
}
