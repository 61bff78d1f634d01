// The binary encoding of a configuration, used in `config` entries and in forwarded configuration proposals
// (packages/server/src/consensus/raft-log/FORMAT.md). Member ids are eight bytes, big-endian. All other numbers are
// varints.
//
//   configuration = format (1) | member count | member*
//   member        = id | roles | address count | (length | UTF-8 address)*
//   roles         = bit set: 1 voter, 2 learner, 4 outgoing voter, 8 joining
import { concatBytes, fromUtf8, memberId, utf8, VarintReader, varints } from '@distrokv/base';
import type { MemberId } from '@distrokv/base';
import { faultOf } from './configuration.ts';
import type { Configuration } from './configuration.ts';

const FORMAT = 1;
const VOTER = 1;
const LEARNER = 2;
const OUTGOING = 4;
const JOINING = 8;

export function encodeConfiguration({ voters, learners, joining, outgoing, addresses }: Configuration): Uint8Array {
  const parts: Uint8Array[] = [varints(FORMAT, addresses.size)];
  for (const [id, urls] of addresses) {
    const idBytes = new Uint8Array(8);
    new DataView(idBytes.buffer).setBigUint64(0, id);
    const bit = (list: readonly MemberId[], role: number): number => (list.includes(id) ? role : 0);
    const roles = bit(voters, VOTER) + bit(learners, LEARNER) + bit(outgoing, OUTGOING) + bit(joining, JOINING);
    parts.push(idBytes, varints(roles, urls.length));
    for (const url of urls.map(utf8)) parts.push(varints(url.length), url);
  }
  return concatBytes(parts);
}

/** Returns undefined if the bytes are malformed or the configuration violates its invariants. */
export function decodeConfiguration(bytes: Uint8Array): Configuration | undefined {
  const reader = new VarintReader(bytes);
  const [format, count] = [reader.varint(), reader.varint()];
  if (format !== FORMAT) return undefined;
  const [voters, learners, joining, outgoing]: [MemberId[], MemberId[], MemberId[], MemberId[]] = [[], [], [], []];
  const addresses = new Map<MemberId, readonly string[]>();
  for (let i = 0; i < count && reader.ok; i++) {
    const id = readId(reader);
    const roles = reader.varint();
    if (roles & VOTER) voters.push(id);
    if (roles & LEARNER) learners.push(id);
    if (roles & OUTGOING) outgoing.push(id);
    if (roles & JOINING) joining.push(id);
    const addressCount = reader.varint();
    const urls: string[] = [];
    for (let n = 0; n < addressCount && reader.ok; n++) urls.push(fromUtf8(reader.take(reader.varint())));
    if (addresses.has(id) || roles > (VOTER | LEARNER | OUTGOING | JOINING)) return undefined;
    addresses.set(id, urls);
  }
  if (!reader.ok || !reader.done) return undefined;
  const configuration = { voters, learners, joining, outgoing, addresses };
  return faultOf(configuration) === undefined ? configuration : undefined;
}

function readId(reader: VarintReader): MemberId {
  const bytes = reader.take(8);
  return memberId(bytes.length === 8 ? new DataView(bytes.buffer, bytes.byteOffset).getBigUint64(0) : 0n);
}
