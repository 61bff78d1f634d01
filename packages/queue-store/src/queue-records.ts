// The JSON values that a queue stores beside a job: its attempt count and the reason of its last failure. They are
// ordinary keys that anyone can edit, so a value that cannot be parsed is treated as missing.
import { messageOf, parseJson, utf8, withNestedErrors } from '@distrokv/base';
import type { mvccpb } from '@distrokv/proto';

const MAX_MESSAGE_CHARS = 1000;
const MAX_STACK_CHARS = 4000;
/** The lanes that a `Failure` may name: the default one, whose name is empty, or `p<priority>/`. */
const FAILURE_LANE = /^(p-?\d{1,3}\/)?$/;

/**
 * The value of `result/<id>` for a finished job whose result is not kept, but whose ID stays taken. Every release treats a send as a
 * duplicate while that key exists.
 */
export const NO_RESULT: Uint8Array = utf8('\0no result');

/** The value of `tries/<id>`, which a worker writes each time it claims the job in order to run it. */
export interface Tries {
  /** The number of the attempt that the claim starts. */
  readonly attempt: number;
  /** How many earlier runs were interrupted beside other jobs, and therefore did not count as attempts. */
  readonly crashes: number;
  /** Whether no other job runs beside this one, so that a crash counts against it. */
  readonly alone: boolean;
  /** For a job with `maxDelay` that has not been claimed since it was sent: the time of the first send that it replaces. */
  readonly sinceMs?: number;
  /** For a job with steps: how many it had stored when this was written. It is absent in a first claim. */
  readonly steps?: number | undefined;
  /** The name of the first step that is not stored yet, once a run has reached it. */
  readonly step?: string | undefined;
  /** The option `attempts` of that step. */
  readonly stepAttempts?: number | undefined;
  /** Set if the last run has failed outside of any step, or has exceeded a step's own timeout in its last attempt. */
  readonly ending?: 'between-steps' | 'timed-out' | undefined;
  /** Set if the last run has failed in a step. The handler gets it if that step turns out to have no attempts left. */
  readonly cause?: { readonly name?: string; readonly code?: string | number } | undefined;
  /** Set if the job has failed for good, and is not dead yet only because a worker's `onDead` has failed. */
  readonly isDying?: true | undefined;
}

/** What `Tries` has at the start of each step. */
export const FIRST_ATTEMPT: Omit<Tries, 'alone'> = {
  attempt: 1,
  crashes: 0,
  step: undefined,
  stepAttempts: undefined,
  ending: undefined,
  cause: undefined,
};

/** The value of `error/<id>` for a job that will be retried, and of `reason/<id>` for a dead job. */
export interface Failure {
  readonly message: string;
  readonly stack: string;
  readonly timeMs: number;
  readonly attempts: number;
  /** The lane that the job returns to if it is dead and is retried. */
  readonly lane: string;
  /** The group that it returns to instead. `lane` is then `p0/`, so that earlier releases can read the record. */
  readonly group?: string;
}

export function encodeRecord(record: object): Uint8Array {
  return utf8(JSON.stringify(record));
}

/** Parses a JSON object that has every property of `shape`, with the same type. */
export function parseRecord<A extends object>(bytes: Uint8Array, shape: A): A | undefined {
  const record = parseJson(bytes) as A | null | undefined;
  const isValid = (Object.keys(shape) as (keyof A)[]).every((name) => typeof record?.[name] === typeof shape[name]);
  return isValid ? (record as A) : undefined;
}

/** Release 0.1.0 writes an empty value, and counts every claim as an attempt with the key's version. */
export function readTries({ value, version }: Pick<mvccpb.KeyValue, 'value' | 'version'>): Tries {
  const released: Tries = { attempt: version, crashes: 0, alone: true };
  return parseRecord(value, released) ?? released;
}

/**
 * Attempts are counted for each step. If the job has stored more steps than `tries` knows of, the count starts again: the run that
 * stored the last step was the first attempt of the step after it.
 */
export function triesOfNextStep(tries: Tries, storedSteps: number): Tries {
  if (storedSteps <= (tries.steps ?? 0) || tries.isDying === true) return tries;
  return { ...tries, ...FIRST_ATTEMPT };
}

export function readFailure(pair: Pick<mvccpb.KeyValue, 'value'> | undefined): Failure | undefined {
  const failure = pair && parseRecord<Failure>(pair.value, { message: '', stack: '', timeMs: 0, attempts: 0, lane: '' });
  if (failure?.group !== undefined && (typeof (failure.group as unknown) !== 'string' || failure.group === '')) return undefined;
  return failure && FAILURE_LANE.test(failure.lane) ? failure : undefined;
}

function stackOf(error: unknown): unknown {
  try {
    return (error as Partial<Error> | null)?.stack ?? (error instanceof Error && error.message);
  } catch {
    // A getter of a nested error must not hide the message of the outer one.
    return undefined;
  }
}

/** Describes any thrown value in bounded space. */
export function describeError(error: unknown): Pick<Failure, 'message' | 'stack'> {
  try {
    const stacks = withNestedErrors(error).map(stackOf);
    const stack = stacks.filter((each) => typeof each === 'string').join('\nCaused by: ');
    const isPlainObject = typeof error === 'object' && error !== null && !('message' in error);
    const message = isPlainObject ? JSON.stringify(error) : messageOf(error) || (error instanceof Error ? error.name : '');
    return { message: message.slice(0, MAX_MESSAGE_CHARS), stack: stack.slice(0, MAX_STACK_CHARS) };
  } catch {
    return { message: 'the handler threw a value that cannot be converted to a string', stack: '' };
  }
}
