// A minimal DNS server for tests. It serves only SRV records (RFC 1035, RFC 2782).
import { createSocket } from 'node:dgram';
import { Resolver } from 'node:dns/promises';
import type { Host } from '../host.ts';

const SRV = 33;
const NXDOMAIN = 3;

export interface DnsServer {
  readonly resolveSrv: Host['resolveSrv'];
  close(): void;
}

/** `ports` maps each service name to the localhost ports that its records point to. */
export async function startDnsServer(ports: Readonly<Record<string, readonly number[]>>): Promise<DnsServer> {
  const socket = createSocket('udp4');
  socket.on('message', (query, { port, address }) => {
    const labels: string[] = [];
    let at = 12;
    for (let length = query[at++] ?? 0; length > 0; length = query[at++] ?? 0) labels.push(query.toString('latin1', at, (at += length)));
    const found = ports[labels.join('.')] ?? [];
    const question = query.subarray(12, at + 4);
    const header = Buffer.from([...query.subarray(0, 2), 0x84, found.length > 0 ? 0 : NXDOMAIN, 0, 1, 0, found.length, 0, 0, 0, 0]);
    const answers = found.map((each) => {
      const target = Buffer.from('\x09localhost\0', 'latin1');
      // The name is a compression pointer to the question, at offset 12.
      return Buffer.from([0xc0, 12, 0, SRV, 0, 1, 0, 0, 0, 60, 0, 6 + target.length, 0, 0, 0, 0, each >> 8, each & 0xff, ...target]);
    });
    socket.send(Buffer.concat([header, question, ...answers]), port, address);
  });
  await new Promise<void>((resolve) => socket.bind(0, '127.0.0.1', resolve));
  const resolver = new Resolver({ timeout: 5000 });
  resolver.setServers([`127.0.0.1:${socket.address().port}`]);
  return { resolveSrv: (name) => resolver.resolveSrv(name), close: () => socket.close() };
}
