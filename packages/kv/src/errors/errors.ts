// The error type of the typed API, and the translation of client errors into it.
import { CodedError, type CodedErrorOptions, equalBytes, shareAcrossBundles } from '@distrokv/base';
import { ClientError, type ClientErrorCode, OVER_A_SIZE_LIMIT, isRefusal } from '@distrokv/client';
import { type RefusalCode } from '@distrokv/proto';
import { type KvErrorReason, type LimitRemedies, explain, isTemporary, reasonOf } from './error-reasons.ts';

export type { KvErrorReason, LimitRemedies };

/**
 * Why a {@link Store} call failed. In addition to the codes of {@link ClientErrorCode}:
 *
 * - `conflict`: a condition did not hold, or concurrent writers kept changing the same keys. Nothing was written.
 * - `busy`: a lock, leadership or semaphore slot did not become free within `wait`.
 * - `unreadable`: the codec cannot decode the key or value stored under `key`.
 * - `too-large`: a value or a transaction exceeds the server's limit.
 * - `locked`: the data directory is already open, or `close` could not release it because its disk hangs.
 * - `replaced`: the store has `backup.restore`, and a later start has taken it over. No call will succeed again, so exit.
 * - `backup-incomplete`: the store has `backup.restore`, and `close` has left writes out of its backup.
 *
 * A read with `at` also fails with `compacted` if that revision has been compacted.
 */
export type KvErrorCode = ClientErrorCode | 'conflict' | 'busy' | 'unreadable' | 'too-large' | 'locked' | 'replaced' | 'backup-incomplete';

/** Constructor options of {@link KvError}. Each sets the property of the same name. */
export interface KvErrorOptions extends CodedErrorOptions {
  readonly reason?: KvErrorReason | undefined;
  readonly maybeApplied?: boolean;
  readonly key?: Uint8Array | undefined;
  readonly revision?: number | undefined;
}

/**
 * The error that a store's calls reject with. Branch on `code` (see {@link KvErrorCode}), not on the message. Invalid
 * arguments cause a `TypeError` instead.
 *
 * @example
 * ```ts
 * import { KvError } from 'distrokv';
 *
 * try {
 *   await kv.set('owner', 'ada', { ifAbsent: true });
 * } catch (error) {
 *   if (!(error instanceof KvError) || error.code !== 'conflict') throw error;
 *   console.log('already taken at revision', error.revision);
 * }
 * ```
 */
export class KvError extends CodedError<KvErrorCode> {
  /** For `refused`, `too-large`, `unreachable` and `conflict`, the kind of failure, if it is a known one. */
  readonly reason: KvErrorReason | undefined;
  /**
   * True if the call had no effect and the same call may succeed later: the cluster was unreachable, without a leader or
   * overloaded, a lock was `busy`, or the call gave up after conflicts with other writers.
   */
  readonly retryable: boolean;
  /** True if the write may have been applied, or may still be. Read the key before retrying. */
  readonly maybeApplied: boolean;
  /**
   * For `conflict`, `unreadable` and a denied call on one key, the full key in the store, including the prefix of its
   * space.
   */
  readonly key: Uint8Array | undefined;
  /**
   * For `conflict` and `unreadable`, the key's mod revision. For a watch that fails with `compacted`, the first
   * revision that can be watched.
   */
  readonly revision: number | undefined;

  static {
    shareAcrossBundles(this, 'KvError');
  }

  constructor(code: KvErrorCode, message: string, options: KvErrorOptions = {}) {
    super(code, message, options);
    this.maybeApplied = options.maybeApplied ?? false;
    this.reason = options.reason;
    const passes = this.reason ? isTemporary(this.reason) : code === 'unreachable' || code === 'no-answer' || code === 'busy';
    this.retryable = passes && !this.maybeApplied;
    // The key may share its buffer with others.
    this.key = options.key && new Uint8Array(options.key);
    this.revision = options.revision;
  }
}

/** Converts a ClientError to a KvError with the same outcome, and returns any other error unchanged. */
export function asKvError(error: unknown, limitRemedies?: LimitRemedies): unknown {
  if (!(error instanceof ClientError)) return error;
  const { code, maybeApplied, compactRevision: revision } = error;
  if (isRefusal(error, 'replaced')) return new KvError('replaced', error.message, { cause: error, reason: 'stopped', maybeApplied });
  const reason = reasonOf(error);
  const message = explain(error, reason, limitRemedies);
  const options = { cause: error, reason, maybeApplied };
  if (isTooLarge(error)) return new KvError('too-large', `the request exceeds the server's limit: ${message}`, options);
  if (code === 'refused' && reason === undefined && isRefusal(error, 'compacted')) return new KvError('compacted', message, options);
  return new KvError(code, message, { ...options, key: reason === 'permission-denied' ? soleKeyOf(error) : undefined, revision });
}

/** A `catch` handler for a later step of a call whose earlier steps have had an effect, which its error must not deny. */
export function throwAfterEffect(error: unknown): never {
  if (!(error instanceof KvError) || error.maybeApplied) throw error;
  const { code, message, reason, key, revision } = error;
  throw new KvError(code, `${message}; an earlier step of the call has taken effect`, {
    cause: error,
    reason,
    key,
    revision,
    maybeApplied: true,
  });
}

/**
 * For a read at a revision that the store itself has reported, and not the caller. If that lies in the future, the store was
 * restored, which has discarded the revision as a compaction would.
 */
export function orRolledBack(error: unknown): unknown {
  if (!(error instanceof KvError && isRefusedWith(error, 'future-revision'))) return error;
  return new KvError('compacted', 'the store was rolled back during the read, for example by a restore; read again', {
    cause: error.cause,
  });
}

/** Whether a call has failed because of an outage or an overload, with or without an effect (see `throwAfterEffect`). */
export function isPassing(error: unknown): error is KvError {
  if (!(error instanceof KvError) || error.reason === 'contended') return false;
  return error.retryable || error.code === 'unknown-outcome' || isPassing(error.cause);
}

function soleKeyOf({ request }: ClientError): Uint8Array | undefined {
  const [first, ...others] = request?.keys ?? [];
  return first !== undefined && others.every((key) => equalBytes(key, first)) ? first : undefined;
}

export function isTooLarge(error: ClientError): boolean {
  return error.code === 'refused' && isRefusal(error, ...OVER_A_SIZE_LIMIT);
}

/** Whether the server rejected a write because the lease that it names has expired or was revoked. */
export function isLeaseGone(error: unknown): boolean {
  return error instanceof KvError && isRefusedWith(error, 'lease-not-found');
}

/** A KvError may wrap another before the client's error (see `throwAfterEffect`). */
function isRefusedWith({ code, cause }: KvError, refusal: RefusalCode): boolean {
  return code === 'refused' && (cause instanceof KvError ? isRefusedWith(cause, refusal) : isRefusal(cause, refusal));
}
