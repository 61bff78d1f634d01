// The ports of an applicant. The peer port serves only the survey. Clients and probes learn what the process is waiting
// for: it is alive, so an orchestrator does not restart it, but it is not ready.
import { type Handlers, GrpcError } from '@distrokv/grpc';
import { type Service, peer } from '@distrokv/proto';
import { clientPorts } from '../client-ports.ts';
import { json, text } from '../common/network/http-responses.ts';
import type { HttpResponse } from '../common/network/http-types.ts';
import { type ListenerOptions, createGrpcServer, listenError, listenOn } from '../common/network/listeners.ts';
import { TlsFiles } from '../common/network/tls-files.ts';
import { NotReady } from '../consensus/replica/errors.ts';
import { clientServices } from '../api/pipeline/methods.ts';

export interface ApplicantPorts {
  readonly clientAddresses: readonly string[];
  close(): Promise<void>;
}

/** Throws `ServerError` if a port cannot be bound. */
export async function openApplicantPorts(
  options: ListenerOptions,
  onSurvey: (request: peer.SurveyRequest) => peer.SurveyResponse,
  waitingFor: () => string,
): Promise<ApplicantPorts> {
  const { env, config, logger } = options;
  const peers = createGrpcServer(options, 'peers', {});
  const notMember = (): GrpcError => new GrpcError('unavailable', 'this process is not a member yet', { isAnswer: true });
  peers.addService(peer.Peer, { ...rejecting(peer.Peer, notMember), survey: onSurvey });
  const clients = clientPorts({ ...options, config: { ...config, dashboard: undefined } });
  // UNIMPLEMENTED would keep clients from trying another member.
  for (const service of clientServices)
    clients.addService(
      service,
      rejecting(service, () => new NotReady(waitingFor())),
    );
  clients.addHttp?.(({ path }) => probeResponse(path, waitingFor()), { forMonitors: true });
  const tls = config.peerTls && (await TlsFiles.open(env, config.peerTls));
  const close = async (): Promise<void> => {
    tls?.close();
    await Promise.all([peers.close({ graceMs: 0 }), clients.close({ graceMs: 0 })]);
  };
  try {
    await listenOn([{ server: peers, urls: config.listenPeerUrls }], config, tls, logger);
    return { clientAddresses: await clients.listen(), close };
  } catch (error) {
    await close();
    throw listenError(error);
  }
}

function rejecting<S extends Service>(service: S, error: () => GrpcError): Handlers<S> {
  const reject = (): Promise<never> => Promise.reject(error());
  return Object.fromEntries(Object.keys(service.methods).map((method) => [method, reject])) as unknown as Handlers<S>;
}

function probeResponse(path: string, reason: string): HttpResponse | undefined {
  if (/^\/livez(\/|$)/.test(path)) return text(200, 'ok');
  if (/^\/readyz(\/|$)/.test(path)) return text(503, `[-]membership failed: ${reason}`);
  if (path === '/health') return json(503, { health: 'false', reason });
  // The alert for a missing leader must also fire if all members are waiting.
  if (path === '/metrics') return text(200, '# TYPE etcd_server_has_leader gauge\netcd_server_has_leader 0');
  return undefined;
}
