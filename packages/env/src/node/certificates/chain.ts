// Trust anchors, and the certificate chain that leads from a connection's peer to them.
import type { X509Certificate } from 'node:crypto';
import type { DetailedPeerCertificate, TLSSocket } from 'node:tls';
import { nodeCrypto } from '../builtin.ts';
import { wallMs } from '../host-time.ts';
import { encodePem, pemBlocks } from './pem.ts';

export interface Anchor {
  readonly certificate: X509Certificate;
  readonly pem: string;
}

/**
 * Reads a CA file. As in Go, every certificate in it is a trust anchor, whether it is self-signed or not.
 * Throws if the file has no certificate or one that cannot be read: OpenSSL would skip it without an error.
 */
export function anchorsIn(file: Uint8Array): Anchor[] {
  const { X509Certificate: Certificate } = nodeCrypto();
  const blocks = pemBlocks(file, 'the CA file').filter(({ label }) => /^(TRUSTED |X509 )?CERTIFICATE$/.test(label));
  if (blocks.length === 0) throw new RangeError('the CA file contains no certificates');
  const anchors = blocks.map(encodePem).map((pem) => ({ pem, certificate: new Certificate(pem) }));
  // OpenSSL prefers an expired intermediate in the file to its renewal in the handshake. Go finds the valid path.
  const usable = anchors.filter(({ certificate }) => Date.parse(certificate.validTo) >= wallMs() || isRoot(certificate));
  // With an empty list Node would trust the public CAs.
  return usable.length > 0 ? usable : anchors;
}

/**
 * Returns the peer's certificate followed by its issuers, which Node finds by name alone. The result is empty if the
 * peer sent no certificate.
 */
export function chainOf(socket: TLSSocket): X509Certificate[] {
  const { X509Certificate: Certificate } = nodeCrypto();
  const chain = new Map<string, X509Certificate>();
  let next: DetailedPeerCertificate | undefined = socket.getPeerCertificate(true);
  // A root is its own issuer.
  for (; next?.raw !== undefined && !chain.has(next.fingerprint256); next = next.issuerCertificate)
    chain.set(next.fingerprint256, new Certificate(next.raw));
  return [...chain.values()];
}

/**
 * Returns the certificates whose revocation invalidates `chain`: its own and those of the anchors above it, but no
 * root.
 *
 * Node does not expose the path that OpenSSL verified. A sender could hide a revoked intermediate behind a look-alike,
 * so this function checks the path to an anchor again and throws if it does not hold. Without `anchors` (the host's own
 * CAs are in use) it takes the chain as it is.
 */
export function revocableIn(chain: readonly X509Certificate[], anchors: readonly Anchor[] | undefined): X509Certificate[] {
  const path = new Set(chain);
  if (anchors !== undefined) {
    const trusted = anchors.map(({ certificate }) => certificate);
    const last = lastBelowAnchors(chain, anchors);
    if (last === undefined)
      throw new Error('the chain cannot be checked against the CRL: remove expired and unrelated CAs from the certificate file');
    const trustedPart = new Set([last]);
    // Iterating over a Set also visits the elements added on the way.
    for (const certificate of trustedPart) {
      path.add(certificate);
      for (const anchor of trusted) if (isIssuedBy(certificate, anchor)) trustedPart.add(anchor);
    }
  }
  return [...path].filter((certificate) => certificate === chain[0] || !isRoot(certificate));
}

/** Returns the certificate at which `chain` reaches one of the anchors, if it does. */
export function lastBelowAnchors(chain: readonly X509Certificate[], anchors: readonly Anchor[]): X509Certificate | undefined {
  for (const [i, certificate] of chain.entries()) {
    if (anchors.some(({ certificate: anchor }) => anchor.raw.equals(certificate.raw) || isIssuedBy(certificate, anchor)))
      return certificate;
    const issuer = chain[i + 1];
    if (issuer === undefined || !isIssuedBy(certificate, issuer) || !isValidNow(issuer)) break;
  }
  return undefined;
}

function isIssuedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  return certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
}

function isRoot(certificate: X509Certificate): boolean {
  return isIssuedBy(certificate, certificate);
}

function isValidNow({ validFrom, validTo }: X509Certificate): boolean {
  return Date.parse(validFrom) <= wallMs() && wallMs() <= Date.parse(validTo);
}
