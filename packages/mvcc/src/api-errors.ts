// The etcd API errors that the state machine returns.
import { CodedError, type CodedErrorOptions } from '@distrokv/base';
import { type EtcdErrorCode, type EtcdErrorStatus, etcdMessage, etcdStatus } from '@distrokv/proto';

export type ApiErrorCode = EtcdErrorCode;

/** A request that the store rejects, identically on every member. `status` is the name of the gRPC status code. */
export class ApiError extends CodedError<ApiErrorCode> {
  readonly status: EtcdErrorStatus;

  /**
   * `detail` is appended to etcd's text. Go clients match the whole text, so pass it only for errors that etcd does not
   * have.
   */
  constructor(code: ApiErrorCode, { detail, ...options }: CodedErrorOptions & { readonly detail?: string } = {}) {
    super(code, detail === undefined ? etcdMessage(code) : `${etcdMessage(code)}: ${detail}`, { ...options, isAnswer: true });
    this.status = etcdStatus(code);
  }
}

/** Returns the error for a request that exceeds a limit that etcd does not have. `limit` describes the limit. */
export function requestTooLarge(limit: string): ApiError {
  return new ApiError('request-too-large', { detail: limit });
}
