// gRPC status codes, and the error that carries a status.
import { CodedError, type CodedErrorOptions } from '@distrokv/base';
import type { TlsFailure } from '@distrokv/env';

/** Maps the name of each gRPC status code to its number on the wire. */
export const StatusCode = {
  ok: 0,
  cancelled: 1,
  unknown: 2,
  'invalid-argument': 3,
  'deadline-exceeded': 4,
  'not-found': 5,
  'already-exists': 6,
  'permission-denied': 7,
  'resource-exhausted': 8,
  'failed-precondition': 9,
  aborted: 10,
  'out-of-range': 11,
  unimplemented: 12,
  internal: 13,
  unavailable: 14,
  'data-loss': 15,
  unauthenticated: 16,
} as const;

export type StatusName = keyof typeof StatusCode;

/**
 * A specific reason that a connection failed, for callers that suggest a remedy. Besides the values of `TlsFailure`:
 *
 * - `tls`: any other TLS error, or a disconnect before the HTTP/2 handshake, which usually means that the server
 *   requires TLS or a different client certificate.
 * - `handshake-timeout`: the server accepted the connection but did not complete the HTTP/2 handshake in time.
 * - `stopped`: a server in this process has failed, and will not run again.
 */
export type ConnectionFailure = TlsFailure | 'tls' | 'handshake-timeout' | 'no-dns-answer' | 'stopped';

export interface GrpcErrorOptions extends CodedErrorOptions {
  readonly connectionFailure?: ConnectionFailure | undefined;
  readonly neverSent?: boolean;
  readonly wasRefused?: boolean;
  /** An encoded google.rpc.Status, sent as `grpc-status-details-bin`. It is omitted if it exceeds 4 KiB. */
  readonly details?: Uint8Array;
}

/** A non-OK gRPC status. Client calls fail with it, and handlers throw it to choose the status of a call. */
export class GrpcError extends CodedError<StatusName> {
  /**
   * True if the server cannot have processed the call, typically because there was no connection. The call is then safe
   * to retry on any server.
   */
  readonly neverSent: boolean;
  /** True if the call had a connection, which turned it away unprocessed. It implies `neverSent`. */
  readonly wasRefused: boolean;
  /** The encoded google.rpc.Status that accompanied the status, if any. */
  readonly details: Uint8Array | undefined;
  /** Refines `unavailable` when the connection failed for one of the known reasons. It is never sent on the wire. */
  readonly connectionFailure: ConnectionFailure | undefined;

  constructor(code: StatusName, message: string, options: GrpcErrorOptions = {}) {
    super(code, message, options);
    this.neverSent = options.neverSent ?? false;
    this.wasRefused = options.wasRefused ?? false;
    this.details = options.details;
    this.connectionFailure = options.connectionFailure;
  }
}

const names = new Map<number, StatusName>(Object.entries(StatusCode).map(([name, code]) => [code, name as StatusName]));

/** Returns the name of a numeric status code, or `unknown` if gRPC does not define it. */
export function statusName(code: number): StatusName {
  return names.get(code) ?? 'unknown';
}
