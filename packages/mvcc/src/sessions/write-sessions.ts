// Write sessions, the server's half of exactly-once writes (section 6.3 of Ongaro's dissertation).
//
// A client sends each write in a free slot of its session, with a rising sequence number. The slot remembers the outcome of
// its last write. A client that has lost a response asks to resolve the write, and either gets that outcome, or the promise
// that the write will never be applied. decisions/0024-exactly-once-writes.md gives the reasons.
//
// Invariants:
// 1. A numbered write is applied only in a live session of its user, and only if its slot has a lower sequence number.
// 2. A numbered write that changes anything fills its slot in the same log entry.
// 3. A session is forgotten only as a whole, at a point that the log determines.
import { MAX_VARINT_BYTES, writeVarint } from '@distrokv/base';
import { SESSION_SLOTS, type keyspb } from '@distrokv/proto';
import { ApiError } from '../api-errors.ts';
import type { StoreKeyspaces } from '../storage/keyspaces.ts';
import {
  type Page,
  SLOTS_PER_PAGE,
  type Slot,
  type WriteSession,
  addPage,
  createSession,
  deleteSession,
  readSessions,
  writePage,
} from './records.ts';

// These numbers decide what is forgotten, so changing one takes a new feature level.
const MAX_TOTAL_BYTES = 16 << 20;
const EVICTED_BYTES = 1 << 20;
const MAX_SESSION_BYTES = 2 << 20;
const [SESSION_BYTES, PAGE_BYTES, SLOT_BYTES, NUMBER_BYTES] = [1024, 256, 96, 8];
const MAX_IDLE_ENTRIES = 10_000_000;
/** At most one idle session expires in this many log entries. */
const EXPIRY_PERIOD_ENTRIES = 1024;

const bytesOf = (slot: Slot | undefined): number => (slot === undefined ? 0 : SLOT_BYTES + NUMBER_BYTES * (slot.summary?.length ?? 0));
const pageOf = (slot: number): number => Math.floor(slot / SLOTS_PER_PAGE);

export class WriteSessions {
  /** The sum of the checksums of all records. */
  sum = 0;
  /** The user of the command that is being applied, or the empty string. */
  user = '';
  readonly #spaces: StoreKeyspaces;
  readonly #state: { readonly appliedIndex: number };
  readonly #byId: Map<number, WriteSession>;
  readonly #dirty: Page[] = [];
  #bytes = 0;
  #endedIndex = -1;

  /** Loads the sessions from the storage engine. `state` is the store's live state. */
  constructor(spaces: StoreKeyspaces, state: { readonly appliedIndex: number }) {
    this.#spaces = spaces;
    this.#state = state;
    this.#byId = readSessions(spaces.meta);
    for (const session of this.#byId.values()) this.#count(session);
  }

  get size(): number {
    return this.#byId.size;
  }

  /** Whether sessions take so much of their space that closed ones must give theirs back. */
  get isCrowded(): boolean {
    return this.#bytes > MAX_TOTAL_BYTES / 4;
  }

  open(id: number): undefined {
    if (id <= 0 || this.#byId.has(id)) throw new ApiError('write-number-used');
    const session = createSession(this.#spaces, id, this.user, this.#state.appliedIndex);
    this.#byId.set(id, session);
    this.#count(session);
    this.#evict();
  }

  /** Throws `ApiError` if the user has no such session. */
  close(id: number): undefined {
    this.#remove(this.#sessionOf({ session: id, slot: 0, sequence: 0 }));
  }

  /** Throws `ApiError` unless the write may be applied. */
  admit(id: keyspb.WriteId): WriteSession {
    const session = this.#sessionOf(id);
    if (id.sequence <= (slotOf(session, id)?.sequence ?? 0)) throw new ApiError('write-number-used');
    return session;
  }

  /** Records that an admitted write was applied. */
  remember(session: WriteSession, id: keyspb.WriteId, summary: readonly number[]): void {
    const fits = session.bytes - bytesOf(slotOf(session, id)) + NUMBER_BYTES * summary.length <= MAX_SESSION_BYTES;
    this.#fill(session, id, fits ? summary : []);
  }

  /** Corrects the numbers that `remember` has recorded, unless they have been forgotten. Their count must be the same. */
  amend(session: WriteSession, id: keyspb.WriteId, summary: readonly number[]): void {
    const [page, slot] = [session.pages.get(pageOf(id.slot)), slotOf(session, id)];
    if (this.#byId.get(session.id) !== session || page === undefined || slot?.sequence !== id.sequence) return;
    if (slot.summary?.length !== summary.length) return;
    page.slots[id.slot % SLOTS_PER_PAGE] = { sequence: id.sequence, summary };
    this.#markDirty(page);
  }

  /** Returns the outcome of a write. If it has none yet, it never will. Throws `ApiError` if it has been forgotten. */
  resolve(id: keyspb.WriteId): keyspb.WriteOutcome {
    const slot = slotOf(this.#sessionOf(id), id);
    const isKnown = slot?.sequence === id.sequence;
    if (!isKnown) this.#fill(this.admit(id), id, undefined);
    const summary = isKnown ? slot.summary : undefined;
    const bytes = new Uint8Array(MAX_VARINT_BYTES * (summary?.length ?? 0));
    const end = summary?.reduce((at, number) => writeVarint(bytes, at, number), 0);
    return { applied: summary !== undefined, summary: bytes.subarray(0, end) };
  }

  /** Keeps a later user of the same name from reading the outcomes. */
  removeUser(name: string): void {
    for (const session of this.#byId.values()) if (session.user === name) this.#remove(session);
  }

  endEntry(): void {
    for (let page = this.#dirty.pop(); page !== undefined; page = this.#dirty.pop()) {
      if (!page.isDirty) continue;
      page.isDirty = false;
      this.sum -= page.checksum;
      writePage(this.#spaces, page);
      this.sum += page.checksum;
    }
    const { appliedIndex } = this.#state;
    // The end of a deletion ends the last entry a second time.
    const isDue = appliedIndex % EXPIRY_PERIOD_ENTRIES === 0 && appliedIndex !== this.#endedIndex;
    this.#endedIndex = appliedIndex;
    const oldest = isDue ? this.#leastRecentlyUsed() : undefined;
    if (oldest !== undefined && appliedIndex - oldest.usedAt > MAX_IDLE_ENTRIES) this.#remove(oldest);
  }

  #sessionOf({ session: id, slot }: keyspb.WriteId): WriteSession {
    const session = this.#byId.get(id);
    if (session?.user !== this.user || slot >= SESSION_SLOTS) throw new ApiError('session-not-found');
    return session;
  }

  #fill(session: WriteSession, { slot, sequence }: keyspb.WriteId, summary: Slot['summary']): void {
    let page = session.pages.get(pageOf(slot));
    const filled = { sequence, summary };
    this.#charge(session, bytesOf(filled) + (page === undefined ? PAGE_BYTES : -bytesOf(page.slots[slot % SLOTS_PER_PAGE])));
    page ??= addPage(session, pageOf(slot));
    page.slots[slot % SLOTS_PER_PAGE] = filled;
    this.#markDirty(page);
    page.usedAt = session.usedAt = this.#state.appliedIndex;
    this.#evict();
  }

  #markDirty(page: Page): void {
    if (!page.isDirty) this.#dirty.push(page);
    page.isDirty = true;
  }

  #count(session: WriteSession): void {
    this.sum += session.checksum;
    this.#charge(session, SESSION_BYTES + session.user.length);
    for (const { checksum, slots } of session.pages.values()) {
      this.sum += checksum;
      this.#charge(session, PAGE_BYTES);
      for (const slot of slots) this.#charge(session, bytesOf(slot));
    }
  }

  #charge(session: WriteSession, bytes: number): void {
    session.bytes += bytes;
    this.#bytes += bytes;
  }

  /** Frees more than it must, so that the sessions are seldom sorted. */
  #evict(): void {
    if (this.#bytes <= MAX_TOTAL_BYTES) return;
    for (const session of [...this.#byId.values()].sort(byLastUse)) {
      this.#remove(session);
      if (this.#bytes <= MAX_TOTAL_BYTES - EVICTED_BYTES) return;
    }
  }

  #leastRecentlyUsed(): WriteSession | undefined {
    let oldest: WriteSession | undefined;
    for (const session of this.#byId.values()) if (oldest === undefined || byLastUse(session, oldest) < 0) oldest = session;
    return oldest;
  }

  #remove(session: WriteSession): void {
    deleteSession(this.#spaces, session);
    this.#byId.delete(session.id);
    this.#bytes -= session.bytes;
    this.sum -= session.checksum;
    for (const page of session.pages.values()) {
      this.sum -= page.checksum;
      page.isDirty = false;
    }
  }
}

function slotOf({ pages }: WriteSession, { slot }: keyspb.WriteId): Slot | undefined {
  return pages.get(pageOf(slot))?.slots[slot % SLOTS_PER_PAGE];
}

function byLastUse(a: WriteSession, b: WriteSession): number {
  return a.usedAt - b.usedAt || a.id - b.id;
}
