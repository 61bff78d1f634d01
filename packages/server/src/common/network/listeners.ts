// Creates gRPC servers and binds them to the listen URLs of the configuration.
import { type Env, type Logger, NetError, hostAndPort } from '@distrokv/env';
import { GrpcError, type LocalServer, type Server, type ServerOptions, createServer } from '@distrokv/grpc';
import type { EndpointUrl, ServerConfig } from '../config/config.ts';
import { ServerError } from '../errors.ts';
import { listenAddressOf } from './listen-address.ts';
import { RejectedConnectionLog } from './rejected-connections.ts';
import type { TlsFiles } from './tls-files.ts';
import { type Terms, type Wording, word } from '../terms.ts';

/** The allowance for gRPC framing and the proposal header on top of the maximum request size. etcd allows the same. */
export const OVERHEAD_BYTES: number = 512 << 10;

export interface ListenerOptions {
  readonly config: ServerConfig;
  readonly env: Env;
  readonly logger: Logger;
  /** Overrides the HTTP/2 limits of the client and peer ports. See `Harness`. */
  readonly http2?: ServerOptions['http2'];
}

export interface ServerUrls {
  readonly server: Server;
  readonly urls: readonly EndpointUrl[];
}

/** Whether the member listens on any socket. An embedded member may have none. */
export function hasListenUrls({
  listenClientUrls,
  listenClientHttpUrls = [],
  listenMetricsUrls = [],
  listenPeerUrls,
}: ServerConfig): boolean {
  return [listenClientUrls, listenClientHttpUrls, listenMetricsUrls, listenPeerUrls].some((urls) => urls.length > 0);
}

/** Binds each server to its URLs and returns the bound addresses. TLS listeners pick up renewed certificates. */
export async function listenOn(
  servers: readonly ServerUrls[],
  config: ServerConfig,
  tls: TlsFiles | undefined,
  logger: Logger,
): Promise<string[]> {
  const addresses: string[] = [];
  const tlsListeners: { setTls: (tls: TlsFiles['server']) => void }[] = [];
  for (const { server, urls } of servers) {
    for (const url of urls) {
      const address = listenAddressOf(url, urls, config, tls);
      const listener = address && (await server.listen(address));
      addresses.push(hostAndPort(url.host, listener?.port ?? url.port));
      if (listener && url.isSecure) tlsListeners.push(listener);
    }
  }
  tls?.watch(logger, () => {
    for (const listener of tlsListeners) listener.setTls(tls.server);
  });
  return addresses;
}

export function createGrpcServer(
  { env, logger }: Pick<ListenerOptions, 'env' | 'logger'>,
  port: 'clients' | 'metrics' | 'peers',
  options: ServerOptions,
): Server & LocalServer {
  const rejections = new RejectedConnectionLog(env, logger, port);
  return createServer({
    env,
    usesReserve: port !== 'clients',
    onUnexpectedError: (error, path) => logger.error('request handler failed', { path, error }),
    onBadConnection(remote, error) {
      // TCP health checks disconnect during the handshake, which does not deserve a warning.
      if (error instanceof NetError && error.code !== 'tls' && error.code !== 'too-many')
        logger.debug('connection failed', { from: remote, reason: error.message });
      else rejections.add(remote, error.message);
    },
    ...options,
  });
}

/** Converts a failure to listen into a ServerError. Returns other errors unchanged. */
export function listenError(error: unknown, context: Wording = 'listen', otherPort: Wording = 'another port'): unknown {
  if (!(error instanceof GrpcError)) return error;
  const isInUse = error.cause instanceof NetError && error.cause.code === 'address-in-use';
  const remedy = (terms: Terms): string =>
    isInUse
      ? `stop the process that listens there, or choose ${word(otherPort, terms)}`
      : 'check the URL and its settings, and start again';
  return new ServerError(
    isInUse ? 'address-in-use' : 'cannot-listen',
    (terms) => `${word(context, terms)}: ${error.message}; ${remedy(terms)}`,
    { cause: error },
  );
}
