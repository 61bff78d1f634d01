// Reads the validity periods of certificates.
import { nodeCrypto } from '../builtin.ts';

/** In milliseconds since the Unix epoch. */
export interface Validity {
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
}

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g;

/** Returns the validity of each certificate in a PEM file. Those that cannot be parsed are left for TLS to reject. */
export function validitiesOf(pem: Uint8Array): Validity[] {
  return (Buffer.from(pem).toString('latin1').match(CERTIFICATE) ?? []).flatMap((block) => {
    try {
      const { validFrom, validTo } = new (nodeCrypto().X509Certificate)(block);
      return { notBeforeMs: Date.parse(validFrom), notAfterMs: Date.parse(validTo) };
    } catch {
      return [];
    }
  });
}
