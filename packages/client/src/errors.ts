// The error type of the low-level client.
import { CodedError, type CodedErrorOptions, shareAcrossBundles } from '@distrokv/base';
import type { ConnectionFailure, StatusName } from '@distrokv/grpc';
import type { RequestSummary } from './request-summary.ts';

/**
 * Why a {@link Client} call failed, and what the caller can conclude.
 *
 * - `invalid-endpoint`: an address is malformed. Nothing was sent.
 * - `unreachable`: no endpoint accepted the call. It had no effect and is safe to retry.
 * - `refused`: a server responded with an error. `status` is the gRPC status, and the message is the server's, such as
 *   "etcdserver: key is not provided".
 * - `no-answer`: a read got no response. It is safe to retry.
 * - `unknown-outcome`: a write was sent but got no response. It may have been applied, or may still be.
 * - `cancelled`: the caller's signal aborted. `maybeApplied` says whether a write had been sent.
 * - `closed`: the client was closed. `maybeApplied` says whether a write had been sent.
 * - `compacted`: a watch needs a revision that has been compacted, or that was lost when the store was restored to an
 *   older state. `compactRevision` is the first revision that can be watched.
 * - `lost`: a lease, lock or leadership is no longer held.
 */
export type ClientErrorCode =
  'invalid-endpoint' | 'unreachable' | 'refused' | 'no-answer' | 'unknown-outcome' | 'cancelled' | 'closed' | 'compacted' | 'lost';

/** `response-timeout` means that the call was sent and its deadline passed. */
type FailureReason = ConnectionFailure | 'response-timeout';

/** Constructor options of {@link ClientError}. Each sets the property of the same name. */
export interface ClientErrorOptions extends CodedErrorOptions {
  readonly status?: StatusName;
  readonly endpoint?: string;
  readonly compactRevision?: number;
  /** @defaultValue whether the code is `unknown-outcome` */
  readonly maybeApplied?: boolean;
  /** @internal */
  readonly isResolvable?: boolean;
  /** @internal */
  readonly reasons?: readonly FailureReason[];
  /** @internal */
  readonly request?: RequestSummary | undefined;
}

/**
 * The error that the low-level client rejects with. Branch on `code` (see {@link ClientErrorCode}), not on the message.
 *
 * @example
 * ```ts
 * import { ClientError } from 'distrokv';
 *
 * try {
 *   await client.put('greeting', 'hello');
 * } catch (error) {
 *   if (!(error instanceof ClientError) || !error.maybeApplied) throw error;
 *   const { kvs } = await client.get('greeting'); // Check whether the write was applied.
 * }
 * ```
 */
export class ClientError extends CodedError<ClientErrorCode> {
  /** The underlying gRPC status, if there is one. */
  readonly status: StatusName | undefined;
  /** The endpoint that the error came from, if it is known. */
  readonly endpoint: string | undefined;
  /** For the code `compacted`, the first revision that can be watched. */
  readonly compactRevision: number | undefined;
  /** True if a write may have been applied, or may still be. It is false only if there is proof of the opposite. */
  readonly maybeApplied: boolean;
  /**
   * Whether the write had a number that was known to reach the member, so that the cluster can tell its outcome.
   *
   * @internal
   */
  declare readonly isResolvable: boolean;
  /**
   * Causes that are more specific than `code`, collected from every endpoint that was tried. The CLI chooses its advice
   * from them.
   *
   * @internal
   */
  readonly reasons: readonly FailureReason[];
  /**
   * The request that the server refused. It is not enumerable, so that logging the error does not print every key.
   *
   * @internal
   */
  declare readonly request: RequestSummary | undefined;

  static {
    shareAcrossBundles(this, 'ClientError');
  }

  constructor(code: ClientErrorCode, message: string, options: ClientErrorOptions = {}) {
    super(code, message, options);
    this.status = options.status;
    this.endpoint = options.endpoint;
    this.compactRevision = options.compactRevision;
    this.reasons = options.reasons ?? [];
    this.maybeApplied = options.maybeApplied ?? code === 'unknown-outcome';
    Object.defineProperties(this, { request: { value: options.request }, isResolvable: { value: options.isResolvable === true } });
  }
}
