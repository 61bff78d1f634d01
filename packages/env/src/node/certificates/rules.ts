// The checks that follow a TLS handshake: revocation, and the allowed common names and hosts.
import type { X509Certificate } from 'node:crypto';
import { messageOf } from '@distrokv/base';
import { NetError } from '../../net-error.ts';
import type { CertificateRules } from '../../net.ts';
import { anchorsIn, revocableIn } from './chain.ts';
import { commonNameOf, isForHost } from './names.ts';

/** Throws NetError `tls` if the connection's certificates are rejected. */
export type CertificateCheck = (chain: readonly X509Certificate[]) => void;

/**
 * Builds the check for `rules`. `ca` is the CA file that the handshake verifies against. Throws if that file is needed
 * and cannot be parsed.
 */
export function createCertificateCheck(rules: CertificateRules | undefined, ca: Uint8Array | undefined): CertificateCheck {
  if (rules === undefined) return () => undefined;
  const { revoked } = rules;
  const anchors = revoked && ca && anchorsIn(ca);
  return (chain) => {
    try {
      if (chain[0] === undefined) return;
      const found = revoked && revocableIn(chain, anchors).find(({ raw }) => revoked.isRevoked(raw));
      if (found !== undefined) throw new Error(`certificate with serial number ${found.serialNumber} has been revoked`);
      checkNames(chain[0], rules);
    } catch (cause) {
      throw new NetError('tls', `TLS: ${messageOf(cause)}`, { cause });
    }
  };
}

/** Throws unless the rules allow the certificate's common name and one of its hosts. */
export function checkNames(certificate: X509Certificate, { allowedNames, allowedHostnames }: CertificateRules): void {
  if (allowedNames) {
    const name = commonNameOf(certificate.toLegacyObject());
    if (name === undefined || !allowedNames.includes(name))
      throw new Error(`certificate common name ${JSON.stringify(name ?? '')} is not allowed`);
  }
  if (allowedHostnames && !allowedHostnames.some((host) => isForHost(certificate, host)))
    throw new Error(`certificate is valid for ${certificate.subjectAltName ?? 'no host'}, none of which is an allowed host name`);
}
