// Checks that a client connects from an address that its certificate is valid for.
import type { TLSSocket } from 'node:tls';
import type { X509Certificate } from 'node:crypto';
import { NetError } from '../../net-error.ts';
import { remoteAddressOf, resolveHost } from '../addresses.ts';
import { nodeDns } from '../builtin.ts';
import { altNamesOf, isForHost } from './names.ts';

/** Implements `ServerTls.checkClientAddress`. Rejects with NetError `tls`. */
export async function checkAddress(socket: TLSSocket, leaf: X509Certificate | undefined): Promise<void> {
  const address = remoteAddressOf(socket);
  // A client on a Unix socket has no address.
  if (leaf !== undefined && address !== undefined) await verifyAddress(leaf, address);
}

/**
 * As in etcd, a certificate that lists no hosts is accepted from any address. DNS names are matched by both reverse and
 * forward lookups.
 */
async function verifyAddress(certificate: X509Certificate, address: string): Promise<void> {
  const { subjectAltName = '' } = certificate;
  const names = altNamesOf(certificate, 'DNS');
  if ((names.length === 0 && altNamesOf(certificate, 'IP Address').length === 0) || isForHost(certificate, address)) return;
  const { reverse } = nodeDns().promises;
  const matchesReverseLookup = async (): Promise<boolean> => {
    const found = await reverse(address);
    return found.some((name) => names.some((allowed) => matchesName(name.toLowerCase().replace(/\.$/, ''), allowed)));
  };
  const matchesForwardLookup = async (name: string): Promise<boolean> => (await resolveHost(name)).includes(address);
  // The lookups run concurrently, because one of them can hang for a long time if no DNS server is reachable.
  const lookups =
    names.length === 0 ? [] : [matchesReverseLookup(), ...names.filter((name) => !name.startsWith('*.')).map(matchesForwardLookup)];
  if (await anyTrue(lookups)) return;
  const remedy = 'add that address to the certificate, or start this member with --peer-skip-client-san-verification';
  throw new NetError('tls', `TLS: client certificate is valid for ${subjectAltName}, but the client connected from ${address}: ${remedy}`);
}

/** Resolves to true as soon as any check does. A rejected check counts as false. */
async function anyTrue(checks: readonly Promise<boolean>[]): Promise<boolean> {
  const orFail = checks.map(async (check) => {
    if (!(await check)) throw new Error('no');
  });
  return Promise.any(orFail).then(
    () => true,
    () => false,
  );
}

function matchesName(name: string, allowed: string): boolean {
  return allowed.startsWith('*.') ? name.endsWith(allowed.slice(1)) : name === allowed;
}
