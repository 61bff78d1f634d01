// Converts a listen URL into the options of a listening socket.
import { socketPathOf } from '@distrokv/env';
import type { ListenAddress } from '@distrokv/grpc';
import type { EndpointUrl } from '../config/config.ts';
import type { TlsFiles } from './tls-files.ts';

/**
 * Returns the listen address for `url`, which is one of `urls`. An http URL and an https URL may share an address. The
 * TLS listener then accepts both, and the result for the http URL is undefined.
 */
export function listenAddressOf(
  { host, port, isSecure }: EndpointUrl,
  urls: readonly EndpointUrl[],
  { reusePort = false }: { readonly reusePort?: boolean },
  tls: TlsFiles | undefined,
): ListenAddress | undefined {
  const isFixed = port > 0 || socketPathOf(host) !== undefined;
  const isShared = isFixed && urls.some((other) => other.host === host && other.port === port && other.isSecure !== isSecure);
  if (!isSecure || tls === undefined) return isShared ? undefined : { host, port, reusePort };
  return { host, port, reusePort, tls: tls.server, plainToo: isShared };
}
