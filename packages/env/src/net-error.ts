// Network errors. Both implementations create them here, so that a failure has the same message on a real network and
// in memory.
import { CodedError, type CodedErrorOptions } from '@distrokv/base';
import type { NetErrorCode } from './net.ts';

/**
 * A specific cause of a `tls` error.
 *
 * - `invalid-certificate`: the peer's certificate has expired, is not yet valid or is for another host, or a local
 *   certificate, key or CA file cannot be parsed.
 * - `not-tls`: the peer sent something other than TLS, usually plaintext.
 */
export type TlsFailure = 'invalid-certificate' | 'not-tls';

export interface NetErrorOptions extends CodedErrorOptions {
  readonly tlsFailure?: TlsFailure | undefined;
}

/** A failed connection or listener. The message is one line and omits the address, which the caller adds. */
export class NetError extends CodedError<NetErrorCode> {
  /** Refines the code `tls`. Undefined for other codes and for other TLS errors. */
  readonly tlsFailure: TlsFailure | undefined;

  constructor(code: NetErrorCode, message: string = reasons[code], options: NetErrorOptions = {}) {
    super(code, message, options);
    this.tlsFailure = options.tlsFailure;
  }
}

/** The reason for a lookup that has timed out, or is still pending when its caller gives up. */
export const NO_DNS_ANSWER = 'cannot resolve host name: the DNS lookup got no answer';

const reasons: Readonly<Record<NetErrorCode, string>> = {
  'address-in-use': 'address already in use',
  'address-not-available': 'address not available on this host',
  permission: 'permission denied',
  refused: 'connection refused',
  unresolved: 'cannot resolve host name',
  unreachable: 'no route to host',
  'timed-out': 'connection timed out',
  reset: 'connection reset by peer',
  tls: 'TLS handshake failed',
  'too-many': 'too many connections',
  aborted: 'connection attempt aborted',
  os: 'operating system error',
};
