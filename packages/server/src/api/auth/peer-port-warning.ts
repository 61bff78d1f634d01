// Authentication covers only the client port. The peer port serves snapshots and takes Raft messages from every client
// that it accepts, so without certificates or the peer secret it bypasses users and roles.
import type { ServerConfig } from '../../common/config/config.ts';
import { openPeerUrls, peerSecretFileOf } from '../../common/network/peer-secret.ts';

/**
 * Returns the warning that applies while authentication is on and the cluster does not require the peer secret, or
 * undefined if every peer URL requires a certificate.
 */
export function peerPortWarning(
  config: Pick<ServerConfig, 'autoMembership' | 'listenPeerUrls' | 'peerSecretFile' | 'peerTls'>,
): string | undefined {
  const open = openPeerUrls(config);
  if (open.length === 0) return undefined;
  const flaw = open.some(({ isSecure }) => !isSecure) ? 'has no TLS' : 'does not require client certificates';
  const remedy =
    peerSecretFileOf(config) === undefined
      ? 'Use https peer URLs with --peer-cert-file, --peer-key-file and --peer-trusted-ca-file, or give every member --peer-secret-file'
      : 'The port will require the peer secret once every member runs this version with that secret, and without --hold-feature-level';
  return (
    `authentication is enabled, but the peer port (${open.map(({ text }) => text).join(', ')}) ${flaw}: ` +
    `any client that reaches it can read and change all data without credentials. ${remedy}`
  );
}
