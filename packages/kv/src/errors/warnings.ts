// Warnings: problems that no call can reject with, because they happen in the background or leave the call successful.
// They go to the application's `onWarning` if it has one, and otherwise become process warnings.
import { messageOf } from '@distrokv/base';
import type { Env } from '@distrokv/env';

/** What a {@link KvWarning} is about. A code keeps its meaning, but a later version may add codes. */
export type KvWarningCode =
  | 'backup-failed'
  | 'backup-incomplete'
  | 'callback-failed'
  | 'close-timed-out'
  | 'directory-set-aside'
  | 'disk-hung'
  | 'job-failed'
  | 'job-stuck'
  | 'job-unreported'
  | 'migration-undone'
  | 'open-waiting'
  | 'registration-failed'
  | 'replaced'
  | 'schedule-ignored'
  | 'unknown-step'
  | 'waiting-for-space';

/**
 * A problem that the store reports to the option `onWarning`.
 *
 * @example
 * ```ts
 * import { connect } from 'distrokv';
 *
 * const kv = await connect('127.0.0.1:2379', {
 *   onWarning: ({ code, message, fields, error }) => console.warn(message, { code, ...fields }, error),
 * });
 * ```
 */
export interface KvWarning {
  readonly code: KvWarningCode;
  /** A sentence for people. Its wording may change. */
  readonly message: string;
  /** What the warning concerns, such as `queue` and `job`. The names depend on the code. */
  readonly fields: Readonly<Record<string, string | number | boolean>>;
  /** What was thrown, if an error caused the warning. */
  readonly error?: unknown;
}

/** The part of an environment that receives warnings. */
export type WarningSink = Pick<Env, 'onWarning' | 'warn'>;

/** Reports a warning to the application. */
export function warn(sink: WarningSink, warning: KvWarning): void {
  if (sink.onWarning === undefined) sink.warn?.(warning.message);
  else sink.onWarning(warning);
}

/** Returns an environment whose warnings go to the option `onWarning`, if that is set. */
export function withOnWarning(env: Env, onWarning: ((warning: KvWarning) => unknown) | undefined): Env {
  if (onWarning === undefined) return env;
  if (typeof (onWarning as unknown) !== 'function') throw new TypeError(`onWarning: expected a function, got ${typeof onWarning}`);
  const deliver = (warning: KvWarning): void => {
    // The function runs after the present step of the store has ended, so it may call the store.
    Promise.resolve(warning)
      .then(onWarning)
      .catch((error: unknown) => env.warn?.(`${warning.message} (onWarning failed: ${messageOf(error)})`));
  };
  return { ...env, onWarning: deliver };
}
