// Checks the certificate of an open connection again, after the CRL or the CA file has changed.
import type { X509Certificate } from 'node:crypto';
import type { TLSSocket } from 'node:tls';
import { messageOf } from '@distrokv/base';
import type { Trust, VerifiedConnection } from '../../net.ts';
import { nodeCrypto } from '../builtin.ts';
import { anchorsIn, lastBelowAnchors } from './chain.ts';
import { createCertificateCheck } from './rules.ts';

/** `ca` is the CA file against which the handshake has verified `chain`. */
export function verifiedConnection(
  socket: TLSSocket,
  remote: string,
  chain: readonly X509Certificate[],
  ca: Uint8Array | undefined,
): VerifiedConnection {
  // A parsed certificate takes several times the memory.
  const encoded = chain.map(({ raw }) => raw);
  return {
    remote,
    recheck(trust) {
      const reason = rejectionOf(
        encoded.map((raw) => new (nodeCrypto().X509Certificate)(raw)),
        ca,
        trust,
      );
      if (reason !== undefined) socket.destroy();
      return reason;
    },
  };
}

function rejectionOf(chain: readonly X509Certificate[], formerCa: Uint8Array | undefined, { ca, rules }: Trust): string | undefined {
  const isAnchoredIn = (file: Uint8Array): boolean => lastBelowAnchors(chain, anchorsIn(file)) !== undefined;
  try {
    // OpenSSL may have verified another path than the one that Node reports, so only the loss of a known anchor counts.
    if (ca && formerCa && !isAnchoredIn(ca) && isAnchoredIn(formerCa)) return 'TLS: the CA of the certificate is no longer trusted';
    createCertificateCheck(rules, ca)(chain);
    return undefined;
  } catch (error) {
    return messageOf(error);
  }
}
