// The trail of a job with steps: one key for each step that it has stored, and one for each message that it has been sent.
import { fromUtf8, utf8 } from '@distrokv/base';
import type { QueueKeys, TrailOwner } from './queue-keys.ts';
import type { QueuePair } from './queue-reading.ts';
import { parseRecord } from './queue-records.ts';

/** The value of `_trail/<id>/<token>/step/<name>`. */
export interface StepRecord {
  /** The number of steps before this one. */
  readonly index: number;
  readonly kind: 'step' | 'sleep' | 'receive';
  readonly timeMs: number;
  readonly result?: unknown;
  /** The message of a final failure after which the handler has gone on. */
  readonly failure?: string;
  /** When a sleep ends, or a `receive` times out. `runNow` lowers it. */
  readonly untilMs?: number;
  readonly isTimedOut?: true;
}

export interface StoredStep extends StepRecord {
  readonly name: string;
  readonly modRevision: number;
}

export interface Trail {
  /** In the order in which they ran. */
  readonly steps: readonly StoredStep[];
  /** By name. */
  readonly messages: ReadonlyMap<string, Uint8Array>;
  /** The sizes of the names and the values. */
  readonly stepBytes: number;
  readonly messageBytes: number;
  /** The name of a step that cannot be read, or that follows a missing one. Taking that for unfinished would repeat its effect. */
  readonly damaged: string | undefined;
}

/** Where a job stands. */
export interface TrailReport {
  /** `message` is what a `receive` has returned. */
  readonly finished: readonly (StoredStep & { readonly message: Uint8Array | undefined })[];
  readonly waitingFor: StoredStep | undefined;
}

/** `pairs` are those of `keys.trail(job)`. */
export function readTrail(keys: QueueKeys, job: TrailOwner, pairs: readonly QueuePair[]): Trail {
  const [stepPrefix, messagePrefix] = [keys.trailPrefix(job, 'step'), keys.trailPrefix(job, 'message')];
  const [steps, messages] = [[] as StoredStep[], new Map<string, Uint8Array>()];
  let [stepBytes, messageBytes] = [0, 0];
  let damaged: string | undefined;
  for (const { key, value, modRevision } of pairs) {
    const text = fromUtf8(key);
    if (text.startsWith(messagePrefix)) {
      const name = text.slice(messagePrefix.length);
      messages.set(name, value);
      messageBytes += trailBytes(name, value);
    } else if (text.startsWith(stepPrefix)) {
      const name = text.slice(stepPrefix.length);
      const record = parseRecord<StepRecord>(value, { index: 0, kind: 'step', timeMs: 0 });
      if (record === undefined) damaged ??= name;
      else steps.push({ ...record, name, modRevision });
      stepBytes += trailBytes(name, value);
    }
  }
  steps.sort((a, b) => a.index - b.index);
  return { steps, messages, stepBytes, messageBytes, damaged: damaged ?? steps.find(({ index }, i) => index !== i)?.name };
}

/** What a step or a message counts toward the limit of its trail. */
export function trailBytes(name: string, value: Uint8Array): number {
  return utf8(name).length + value.length;
}

export function reportTrail(
  { steps, messages }: Trail,
  { state, dueMs }: { readonly state: string; readonly dueMs: number | undefined },
): TrailReport {
  const all = steps.map((step) => ({ ...step, message: step.kind === 'receive' ? messages.get(step.name) : undefined }));
  const last = all.at(-1);
  // A job that is delayed until another time has woken, and waits for the retry of its next step.
  const isAsleep = last?.kind === 'sleep' && state === 'delayed' && dueMs === last.untilMs;
  const isWaiting = isAsleep || (last?.kind === 'receive' && last.message === undefined && last.isTimedOut !== true);
  return isWaiting ? { finished: all.slice(0, -1), waitingFor: last } : { finished: all, waitingFor: undefined };
}
