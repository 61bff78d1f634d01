// The error type of the low-level client.
import { CodedError, type CodedErrorOptions, shareAcrossBundles } from '@distrokv/base';
import type { ConnectionFailure, StatusName } from '@distrokv/grpc';
import { type Refusal, type RefusalCode, refusalOf } from '@distrokv/proto';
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
  | 'invalid-endpoint'
  | 'unreachable'
  | 'refused'
  | 'no-answer'
  | 'unknown-outcome'
  | 'cancelled'
  | 'closed'
  | 'compacted'
  | 'lost';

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
  /** @internal */
  readonly refusals?: readonly Refusal[];
  /** @internal */
  readonly lossReason?: string;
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
  /**
   * What the servers that were tried have answered. By default, these are the refusals of the cause, or else the one that
   * the message of a `refused` error stands for.
   *
   * @internal
   */
  declare readonly refusals: readonly Refusal[];
  /**
   * For `unknown-outcome`, why there was no response.
   *
   * @internal
   */
  declare readonly lossReason: string | undefined;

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
    const refusals = options.refusals ?? defaultRefusals(code, message, options.cause);
    Object.defineProperties(this, {
      request: { value: options.request },
      isResolvable: { value: options.isResolvable === true },
      refusals: { value: refusals },
      lossReason: { value: options.lossReason },
    });
  }
}

function defaultRefusals(code: ClientErrorCode, message: string, cause: unknown): readonly Refusal[] {
  // The cause of a cancelled call is the reason of its signal, which may be the error of another call.
  if (cause instanceof ClientError && code !== 'cancelled') return cause.refusals;
  return code === 'refused' ? refusalsIn(message) : [];
}

/** @internal */
export function refusalsIn(serverMessage: string): Refusal[] {
  const refusal = refusalOf(serverMessage);
  return refusal === undefined ? [] : [refusal];
}

/**
 * Returns the first refusal of a ClientError that has one of these codes.
 *
 * @internal
 */
export function findRefusal(error: unknown, ...codes: readonly RefusalCode[]): Refusal | undefined {
  return error instanceof ClientError ? error.refusals.find(({ code }) => codes.includes(code)) : undefined;
}

/** @internal */
export function isRefusal(error: unknown, ...codes: readonly RefusalCode[]): boolean {
  return findRefusal(error, ...codes) !== undefined;
}
