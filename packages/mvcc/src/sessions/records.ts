// The storage format of write sessions, in the `meta` keyspace. packages/mvcc/FORMAT.md specifies the bytes.
//
// A write session remembers the outcomes of a client's writes, so that each is applied at most once (write-sessions.ts). The client
// sends each write in one of the session's *slots*, which keeps the outcome of its last write. Slots are stored in pages, so that a log
// entry with many writes of one client changes few records.
import { MAX_VARINT_BYTES, VarintReader, concatBytes, crc32Pure, fromUtf8, utf8, varints, writeVarint } from '@distrokv/base';
import type { Keyspace } from '@distrokv/lsm';
import { StoreError } from '../errors.ts';
import type { StoreKeyspaces } from '../storage/keyspaces.ts';
import { type Check, scan } from '../storage/scan.ts';

export const SLOTS_PER_PAGE = 16;
const PREFIX = utf8('session/');

/** The last write of a slot. */
export interface Slot {
  readonly sequence: number;
  /** The numbers from which the client rebuilds the response. Undefined if the write has not been applied, and now never will be. */
  readonly summary: readonly number[] | undefined;
}

export interface Page {
  readonly session: WriteSession;
  readonly key: Uint8Array;
  readonly slots: (Slot | undefined)[];
  /** The applied index at its last write. */
  usedAt: number;
  checksum: number;
  isDirty: boolean;
}

export interface WriteSession {
  readonly id: number;
  /** Empty if the session was opened while authentication was disabled. */
  readonly user: string;
  readonly pages: Map<number, Page>;
  readonly checksum: number;
  /** The applied index at its last change. */
  usedAt: number;
  /** An estimate of its memory, which is the same on every member. */
  bytes: number;
}

const keyOf = (...numbers: number[]): Uint8Array => concatBytes([PREFIX, varints(...numbers)]);
const checksumOf = (id: number, record: Uint8Array): number => crc32Pure(record, id >>> 0);
let scratch = new Uint8Array(1024);

export function createSession({ writer, meta }: StoreKeyspaces, id: number, user: string, usedAt: number): WriteSession {
  const record = concatBytes([varints(usedAt), utf8(user)]);
  writer.put(meta, keyOf(id), record);
  return { id, user, pages: new Map(), checksum: checksumOf(id, record), usedAt, bytes: 0 };
}

export function deleteSession({ writer, meta }: StoreKeyspaces, { id, pages }: WriteSession): void {
  writer.delete(meta, keyOf(id));
  for (const { key } of pages.values()) writer.delete(meta, key);
}

export function addPage(session: WriteSession, position: number): Page {
  const page = { session, key: keyOf(session.id, position), slots: [], usedAt: 0, checksum: 0, isDirty: false };
  session.pages.set(position, page);
  return page;
}

/** Also updates the page's checksum. */
export function writePage({ writer, meta }: StoreKeyspaces, page: Page): void {
  let numbers = 1;
  for (const slot of page.slots) numbers += 2 + (slot?.summary?.length ?? 0);
  if (numbers * MAX_VARINT_BYTES > scratch.length) scratch = new Uint8Array(numbers * MAX_VARINT_BYTES);
  let at = writeVarint(scratch, 0, page.usedAt);
  for (const slot of page.slots) {
    // A slot is its sequence number (0 if it is unused), the length of its summary plus one (0 if it has none), and the summary.
    const summary = slot?.summary;
    at = writeVarint(scratch, writeVarint(scratch, at, slot?.sequence ?? 0), summary === undefined ? 0 : summary.length + 1);
    if (summary !== undefined) for (const number of summary) at = writeVarint(scratch, at, number);
  }
  const record = scratch.subarray(0, at);
  writer.put(meta, page.key, record);
  page.checksum = checksumOf(page.session.id, record);
}

/** Leaves `bytes` at 0. Throws `StoreError` with code `corrupt` on a malformed record. */
export function readSessions(meta: Keyspace): Map<number, WriteSession> {
  const sessions = new Map<number, WriteSession>();
  for (const { key, value } of scan(meta, PREFIX)) {
    const [name, record] = [new VarintReader(key, PREFIX.length), new VarintReader(value)];
    const [id, usedAt] = [name.varint(), record.varint()];
    const [session, checksum] = [sessions.get(id), checksumOf(id, value)];
    // The key of a session's own record ends after its ID. The keys of its pages follow it, and also have the page's position.
    if (name.done) sessions.set(id, { id, user: fromUtf8(value.subarray(record.at)), pages: new Map(), checksum, usedAt, bytes: 0 });
    else if (session !== undefined) {
      const page = addPage(session, name.varint());
      page.usedAt = usedAt;
      page.checksum = checksum;
      session.usedAt = Math.max(session.usedAt, usedAt);
      while (!record.done) page.slots.push(readSlot(record));
    }
    if (!name.ok || !record.ok) throw new StoreError('corrupt', 'failed to decode a stored write session');
  }
  return sessions;
}

function readSlot(record: VarintReader): Slot | undefined {
  const [sequence, length] = [record.varint(), record.varint() - 1];
  const summary: number[] = [];
  while (summary.length < length && record.ok) summary.push(record.varint());
  return sequence === 0 ? undefined : { sequence, summary: length < 0 ? undefined : summary };
}

/** Yields the removal of each page whose session does not exist. */
export function* checkSessions({ meta }: StoreKeyspaces): Check {
  for (const { key } of scan(meta, PREFIX))
    if (meta.getSync(keyOf(new VarintReader(key, PREFIX.length).varint())) === undefined) yield [meta, key, undefined];
}
