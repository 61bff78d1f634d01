// The format of a log segment: groups of committed entries, each with the time interval in which they were committed.
// Sizes are in bytes:
//
//   layout 2, in an envelope:  (time (8) | length (4) | earliest time (8) | previous entry's digest (16) | batch) …
//   layout 1:                  (time (8) | length (4) | batch) … | SHA-256 (32)
//
// A batch uses the encoding of the Raft log's files. Layout 2 segments can be merged by concatenation.
import { createHash } from 'node:crypto';
import { RECORD_HEADER_BYTES } from '@distrokv/log-file';
import { eraseToken } from '@distrokv/mvcc';
import type { Entry } from '@distrokv/raft';
import { ServerError } from '../../../common/errors.ts';
import { decodeRecord, encodeBatch } from '../../../consensus/raft-log/codec.ts';
import { ProposalReader } from '../../../consensus/replica/proposal-codec.ts';
import type { Archive } from './archive.ts';
import type { Segment } from './catalog.ts';

export interface EntryGroup {
  /** All entries were committed by this time. */
  readonly timeMs: number;
  /** No entry was acknowledged before this time, or 0 if that is unknown. Layout 1 does not record it. */
  readonly earliestMs: number | undefined;
  /**
   * The digest (`digestOf`) of the entry before the first one, if the writer still had that entry. It keeps a restore
   * from mixing the logs of two clusters.
   */
  readonly previous: string | undefined;
  readonly entries: readonly Entry[];
}

const LEGACY_HEADER_BYTES = 12;
const HEADER_BYTES = 36;
const DIGEST_BYTES = 16;
const HASH_BYTES = 32;
const NO_DIGEST = '0'.repeat(2 * DIGEST_BYTES);

/**
 * Returns the entry as a backup stores it, with session tokens erased from login commands. Does not modify the
 * original.
 */
export function withoutTokens(entry: Entry): Entry {
  if (entry.kind !== 'command') return entry;
  let { data } = entry;
  for (const proposal = new ProposalReader(entry.data); proposal.next();) {
    const erased = eraseToken(entry.data, proposal.start, proposal.end);
    if (erased === undefined) continue;
    if (data === entry.data) data = Buffer.from(data);
    data.set(erased, proposal.start);
  }
  return data === entry.data ? entry : { ...entry, data };
}

/**
 * Returns a digest of an entry. It ignores session tokens, so the entry has the same digest in the Raft log and in a
 * backup.
 */
export function digestOf(entry: Entry): string {
  const { index, term, kind, data } = withoutTokens(entry);
  return createHash('sha256').update(`${index} ${term} ${kind} `).update(data).digest('hex').slice(0, NO_DIGEST.length);
}

export function encodeGroup({ timeMs, earliestMs = 0, previous = NO_DIGEST, entries }: EntryGroup): Uint8Array[] {
  const { first, rest, byteLength } = encodeBatch({ hardState: undefined, entries: entries.map(withoutTokens) });
  const header = Buffer.alloc(HEADER_BYTES);
  header.writeBigUInt64BE(BigInt(timeMs), 0);
  header.writeUInt32BE(byteLength - RECORD_HEADER_BYTES, 8);
  header.writeBigUInt64BE(BigInt(earliestMs), 12);
  header.write(previous, 20, 'hex');
  return [header, first.subarray(RECORD_HEADER_BYTES), ...rest];
}

/** Downloads and verifies a segment. The groups are decoded lazily. Throws the same errors as `Archive.read`. */
export async function readSegment(archive: Archive, { name, kind, keyId, bytes: size }: Segment): Promise<Iterable<EntryGroup>> {
  if (kind !== 'legacy') return decodeGroups(await archive.read(name, size), HEADER_BYTES, name);
  archive.keyFor(keyId, name);
  const bytes = await archive.download(name, size);
  const body = bytes.subarray(0, -HASH_BYTES);
  if (!createHash('sha256').update(body).digest().equals(bytes.subarray(-HASH_BYTES)))
    throw new ServerError('corrupt', `${archive.titleOf(name)} is corrupt: its checksum does not match`);
  return decodeGroups(body, LEGACY_HEADER_BYTES, name);
}

function* decodeGroups(body: Uint8Array, headerBytes: number, name: string): Generator<EntryGroup> {
  const bytes = Buffer.from(body.buffer, body.byteOffset, body.length);
  const isLegacy = headerBytes === LEGACY_HEADER_BYTES;
  for (let offset = 0; offset < bytes.length;) {
    const end = offset + headerBytes + (offset + headerBytes <= bytes.length ? bytes.readUInt32BE(offset + 8) : 0);
    const record = end <= bytes.length ? decodeRecord(bytes.subarray(offset + headerBytes, end), name) : undefined;
    if (record?.kind !== 'batch') throw new ServerError('corrupt', `${name} is corrupt: cannot decode the record at byte ${offset}`);
    const previous = isLegacy ? NO_DIGEST : bytes.toString('hex', offset + 20, offset + HEADER_BYTES);
    yield {
      timeMs: Number(bytes.readBigUInt64BE(offset)),
      earliestMs: isLegacy ? undefined : Number(bytes.readBigUInt64BE(offset + 12)),
      previous: previous === NO_DIGEST ? undefined : previous,
      entries: record.entries,
    };
    offset = end;
  }
}
