// Finds the address to advertise for a server that listens on a wildcard address and has no advertise URL configured.
import { readFile } from 'node:fs/promises';
import { endianness, networkInterfaces } from 'node:os';

type Interfaces = ReturnType<typeof networkInterfaces>;

/**
 * Returns the IPv4 address of the default route's interface, as etcd does, or "localhost" if the machine has no
 * network.
 */
export async function defaultAdvertiseAddress(): Promise<string> {
  // Only Linux has this file. Other systems fall back to the first external interface.
  const routes = await readOrEmpty('/proc/net/route');
  try {
    return addressFromInterfaces(networkInterfaces(), routes);
  } catch {
    // Listing the interfaces needs a netlink socket, which a sandbox such as systemd's RestrictAddressFamilies forbids.
    return addressFromFibTrie(await readOrEmpty('/proc/net/fib_trie'), routes);
  }
}

function readOrEmpty(path: string): Promise<string> {
  return readFile(path, 'utf8').catch(() => '');
}

/** The columns of the preferred default route; empty if there is none. */
function defaultRoute(routes: string): readonly string[] {
  const rows = routes.split('\n').map((line) => line.split(/\s+/));
  return rows.find((row) => row[1] === '00000000' && row[7] === '00000000') ?? [];
}

/**
 * Picks a local address from `trie`, the text of /proc/net/fib_trie. It names no interfaces, so the address that shares
 * the longest prefix with the default gateway is taken.
 */
export function addressFromFibTrie(trie: string, routes: string): string {
  // The kernel prints the address's four bytes as an integer in the host's byte order.
  const gatewayBytes = Buffer.from(defaultRoute(routes)[2] ?? '00000000', 'hex');
  const gateway = endianness() === 'LE' ? gatewayBytes.readUInt32LE() : gatewayBytes.readUInt32BE();
  const sharedBits = (address: string): number => Math.clz32(Buffer.from(address.split('.').map(Number)).readUInt32BE() ^ gateway);
  const local = [...trie.matchAll(/([\d.]+)\n\s+\/32 host LOCAL/g)].map(([, address = '']) => address);
  return local.filter((address) => !address.startsWith('127.')).sort((a, b) => sharedBits(b) - sharedBits(a))[0] ?? 'localhost';
}

/**
 * `routes` is the text of /proc/net/route. Its columns start with interface, destination and gateway, and the mask is
 * the eighth. The preferred route comes first.
 */
export function addressFromInterfaces(interfaces: Interfaces, routes: string): string {
  const [name] = defaultRoute(routes);
  const candidates = [...(interfaces[name ?? ''] ?? []), ...Object.values(interfaces).flatMap((addresses) => addresses ?? [])];
  return candidates.find(({ family, internal }) => family === 'IPv4' && !internal)?.address ?? 'localhost';
}
