// Authentication covers only the client port. The peer port serves snapshots and takes Raft messages from every client
// that it accepts, so without client certificates it bypasses users and roles.
import { socketPathOf } from '@distrokv/env';
import type { ServerConfig } from '../../common/config.ts';

/**
 * Returns the warning that applies while authentication is on, or undefined if every peer URL requires a certificate.
 */
export function peerPortWarning({ listenPeerUrls, peerTls }: Pick<ServerConfig, 'listenPeerUrls' | 'peerTls'>): string | undefined {
  const requiresCertificates = peerTls !== undefined && (peerTls.clientCertAuth || peerTls.trustedCaFile !== undefined);
  // File permissions protect a Unix socket.
  const open = listenPeerUrls.filter(({ host, isSecure }) => socketPathOf(host) === undefined && !(isSecure && requiresCertificates));
  if (open.length === 0) return undefined;
  const flaw = open.some(({ isSecure }) => !isSecure) ? 'has no TLS' : 'does not require client certificates';
  return (
    `authentication is enabled, but the peer port (${open.map(({ text }) => text).join(', ')}) ${flaw}: ` +
    'any client that reaches it can read and change all data without credentials. ' +
    'Use https peer URLs with --peer-cert-file, --peer-key-file and --peer-trusted-ca-file'
  );
}
