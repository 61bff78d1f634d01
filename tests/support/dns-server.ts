// A DNS server on 127.0.0.1:53, for a process that has a network namespace of its own.
import { createSocket } from 'node:dgram';
import { once } from 'node:events';

const HEADER_BYTES = 12;
const TYPE_A = 1;
const NO_SUCH_NAME = 3;
/** Points to the name in the question, and gives it the address 127.0.0.1. */
const LOOPBACK_RECORD = [0xc0, HEADER_BYTES, 0, TYPE_A, 0, 1, 0, 0, 0, 5, 0, 4, 127, 0, 0, 1];

/** Resolves the `known` names to 127.0.0.1, never answers for `silent` in any domain, and denies all other names. */
export async function startDnsServer(known: readonly string[], silent: string): Promise<void> {
  const socket = createSocket('udp4').on('message', (query, from) => {
    const labels: string[] = [];
    let at = HEADER_BYTES;
    for (let length; (length = query.readUInt8(at++)) > 0; at += length) labels.push(query.toString('latin1', at, at + length));
    const name = labels.join('.');
    if (labels[0] === silent) return;
    const record = known.includes(name) && query.readUInt16BE(at) === TYPE_A ? LOOPBACK_RECORD : [];
    const header = [
      ...query.subarray(0, 2),
      0x85,
      0x80 | (known.includes(name) ? 0 : NO_SUCH_NAME),
      0,
      1,
      0,
      Number(record.length > 0),
      0,
      0,
      0,
      0,
    ];
    socket.send(Buffer.from([...header, ...query.subarray(HEADER_BYTES, at + 4), ...record]), from.port, from.address);
  });
  await once(socket.bind(53, '127.0.0.1'), 'listening');
}
