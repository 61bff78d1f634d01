// The production transport of a member: gRPC on the configured ports, and in-process calls. The code for ports is
// loaded lazily, because an embedded store usually has none.
import { GrpcError } from '@distrokv/grpc';
import { type ServerConfig, serverDefaults } from './common/config/config.ts';
import { OVERHEAD_BYTES, type ListenerOptions, createGrpcServer } from './common/network/listeners.ts';
import type { ClientTransport, PeerOptions, PeerTransport, Transport } from './consensus/peers/transport.ts';
import { TrustedHttp } from './trusted-http.ts';

export async function grpcTransport(options: ListenerOptions): Promise<Transport> {
  const { config } = options;
  const clients = needsClientPorts(config) ? (await import('./client-ports.ts')).clientPorts : inProcessTransport;
  const peers =
    config.listenPeerUrls.length > 0 ? (await import('./consensus/peers/grpc-peer-transport.ts')).grpcPeerTransport : noPeerTransport;
  // Preloaded here, because the member imports it before it listens.
  if (needsClientPorts(config)) await import('./http/routes.ts');
  return { peers: (peerOptions) => peers(peerOptions, options), clients: () => clients(options) };
}

/**
 * Whether the member needs the full client transport: it has a client or metrics port, exports traces, or logs slow
 * requests.
 */
function needsClientPorts({
  listenClientUrls,
  listenClientHttpUrls = [],
  listenMetricsUrls = [],
  slowRequestMs,
  tracing,
}: ServerConfig): boolean {
  const urls = [...listenClientUrls, ...listenClientHttpUrls, ...listenMetricsUrls];
  return urls.length > 0 || slowRequestMs !== undefined || tracing !== undefined;
}

function inProcessTransport({ config, ...host }: ListenerOptions): ClientTransport {
  const trustedHttp = new TrustedHttp(host.env, host.logger);
  const server = createGrpcServer(host, 'clients', {
    onHttp1: (socket, received) => trustedHttp.accept(socket, received),
    maxReceiveBytes: config.maxRequestBytes + OVERHEAD_BYTES,
    http2: { maxConcurrentStreams: serverDefaults.maxConcurrentStreams },
  });
  return {
    addService: (service, handlers) => server.addService(service, handlers),
    connectLocally: (target) => server.connectLocally(target),
    accept: (socket) => server.accept(socket),
    serveTrustedHttp: (createHandler) => trustedHttp.serve(server, createHandler),
    listen: () => Promise.resolve([]),
    close: async (closing) => void (await Promise.all([server.close(closing), trustedHttp.close(closing.graceMs)])),
  };
}

/** The peer transport of a member without a peer port. It sends nothing, because it could not receive the responses. */
function noPeerTransport({ onUnsent }: PeerOptions): PeerTransport {
  const reject = (): Promise<never> => Promise.reject(new GrpcError('unavailable', 'this member has no peer port'));
  return {
    send: onUnsent,
    update: () => {},
    part: () => {},
    meet: reject,
    connectedSinceMs: () => undefined,
    sendSnapshot: reject,
    erase: reject,
    promote: reject,
    renew: reject,
    wallMs: reject,
    listen: () => Promise.resolve(),
    close: () => Promise.resolve(),
  };
}
