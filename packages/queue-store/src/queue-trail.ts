// Reads the *trail* of a job with steps, which is what the job has stored so that a later run can continue where this one stopped. The
// trail has one key for each stored step, and one for each message that has been sent to the job. A step is a piece of work with a
// result, a sleep, or a `receive` that waits for a message. A `waitFor` is a `receive` that waits for any of several names.
import { fromUtf8, utf8 } from '@distrokv/base';
import type { MessagePlace, QueueKeys, TrailOwner } from './queue-keys.ts';
import type { QueuePair } from './queue-reading.ts';
import { parseRecord } from './queue-records.ts';

/** The value of `_trail/<id>/<token>/step/<name>`. */
export interface StepRecord {
  /** The number of steps before this one. */
  readonly index: number;
  readonly kind: 'step' | 'sleep' | 'receive';
  readonly timeMs: number;
  readonly result?: unknown;
  /** What the parts of a `result` stand for that JSON cannot represent. See `step-result.ts` in `kv`. */
  readonly types?: Readonly<Record<number, string | number>>;
  /** The message of a final failure after which the handler has gone on. */
  readonly failure?: string;
  /** What else the handler is told of that failure. */
  readonly cause?: { readonly name?: string; readonly code?: string | number };
  /** Set if a `receive` is a `waitFor`: the names of the messages that end it. */
  readonly messages?: readonly string[];
  /** The message that has ended a `waitFor`. */
  readonly taken?: MessagePlace;
  /** When a sleep ends, or a `receive` times out. `runNow` lowers it. */
  readonly untilMs?: number;
  readonly isTimedOut?: true;
}

export interface StoredStep extends StepRecord {
  readonly name: string;
  readonly modRevision: number;
}

export interface StoredMessage {
  readonly value: Uint8Array;
  /** The option `messageId` of its sender. */
  readonly id: string | undefined;
  readonly modRevision: number;
}

export interface Trail {
  /** In the order in which they ran. */
  readonly steps: readonly StoredStep[];
  /** By name and number. */
  readonly messages: ReadonlyMap<string, ReadonlyMap<number, StoredMessage>>;
  /** The sizes of the names and the values. */
  readonly stepBytes: number;
  readonly messageBytes: number;
  /** The name of a step that cannot be read, or that follows a missing one. Treating such a step as unfinished would repeat its effect. */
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
  const prefix = keys.trailPrefix(job);
  const steps: StoredStep[] = [];
  const messages = new Map<string, Map<number, StoredMessage>>();
  const ids = new Map<string, string>();
  const values: { readonly place: MessagePlace; readonly pair: QueuePair }[] = [];
  let [stepBytes, messageBytes] = [0, 0];
  let damaged: string | undefined;
  for (const pair of pairs) {
    const { key, value, modRevision } = pair;
    const [part, name] = splitAtSlash(fromUtf8(key).slice(prefix.length));
    // The first message of a name is `message/<name>`, and later ones are `message-next/<number>/<name>`. `message-id/<number>/<name>`
    // has a message's ID, if its sender gave one.
    if (part.startsWith('message')) messageBytes += trailBytes(name, value);
    if (part === 'message') values.push({ place: { name, number: 0 }, pair });
    else if (part === 'message-id') ids.set(name, fromUtf8(value));
    else if (part === 'message-next') {
      const [number, rest] = splitAtSlash(name);
      values.push({ place: { name: rest, number: Number(number) }, pair });
    } else if (part === 'step') {
      const record = parseRecord<StepRecord>(value, { index: 0, kind: 'step', timeMs: 0 });
      if (record === undefined) damaged ??= name;
      else steps.push({ ...record, name, modRevision });
      stepBytes += trailBytes(name, value);
    }
  }
  for (const { place, pair } of values) {
    const message = { value: pair.value, id: ids.get(`${place.number}/${place.name}`), modRevision: pair.modRevision };
    messages.set(place.name, (messages.get(place.name) ?? new Map<number, StoredMessage>()).set(place.number, message));
  }
  steps.sort((a, b) => a.index - b.index);
  return { steps, messages, stepBytes, messageBytes, damaged: damaged ?? steps.find(({ index }, i) => index !== i)?.name };
}

function splitAtSlash(text: string): [string, string] {
  const at = text.indexOf('/');
  return at < 0 ? [text, ''] : [text.slice(0, at), text.slice(at + 1)];
}

/** Returns the message that a step has taken or, if it is a `receive` that still waits, will take. */
export function placeTakenBy({ kind, name, messages, taken, isTimedOut }: StoredStep): MessagePlace | undefined {
  return kind === 'receive' && messages === undefined && isTimedOut !== true ? { name, number: 0 } : taken;
}

/** Returns for each name the place of the first message that comes after those that are `taken`. */
export function nextPlaces(names: readonly string[], taken: readonly MessagePlace[]): MessagePlace[] {
  return names.map((name) => ({
    name,
    number: taken.reduce((next, each) => (each.name === name ? Math.max(next, each.number + 1) : next), 0),
  }));
}

/** Returns the place whose message has come first, or undefined if none has come. */
export function firstArrived({ messages }: Pick<Trail, 'messages'>, places: readonly MessagePlace[]): MessagePlace | undefined {
  const revisionOf = ({ name, number }: MessagePlace): number => messages.get(name)?.get(number)?.modRevision ?? Infinity;
  return places.filter((place) => revisionOf(place) < Infinity).sort((a, b) => revisionOf(a) - revisionOf(b))[0];
}

/** What a step or a message counts toward the limit of its trail. */
export function trailBytes(name: string, value: Uint8Array): number {
  return utf8(name).length + value.length;
}

/**
 * Divides the steps into those that have finished and the one at which the job waits. A sleep or a `receive` is stored when it begins,
 * so the last step may be unfinished.
 */
export function reportTrail(
  { steps, messages }: Trail,
  { state, dueMs }: { readonly state: string; readonly dueMs: number | undefined },
): TrailReport {
  const all = steps.map((step) => {
    const place = placeTakenBy(step);
    return { ...step, message: place && messages.get(place.name)?.get(place.number)?.value };
  });
  const last = all.at(-1);
  // A job that is delayed until another time has woken, and waits for the retry of its next step.
  const isAsleep = last?.kind === 'sleep' && state === 'delayed' && dueMs === last.untilMs;
  const isWaiting = isAsleep || (last?.kind === 'receive' && last.message === undefined && last.isTimedOut !== true);
  return isWaiting ? { finished: all.slice(0, -1), waitingFor: last } : { finished: all, waitingFor: undefined };
}
