// The store's position in the log and in its own history. This record is written atomically with the data that it
// describes, so after a crash, log replay resumes exactly here, without repeating or skipping an entry.
// packages/mvcc/FORMAT.md specifies the bytes.
import {
  type LogIndex,
  type Revision,
  type Term,
  VarintReader,
  logIndex,
  revision,
  term,
  utf8,
  varintLength,
  writeVarint,
} from '@distrokv/base';
import type { Engine } from '@distrokv/lsm';
import { StoreError } from '../errors.ts';

export interface StoreState {
  /** The index and term of the last log entry that was applied. */
  readonly appliedIndex: LogIndex;
  readonly appliedTerm: Term;
  /** The revision of the last change. A new store is at revision 1. */
  readonly revision: Revision;
  /** The oldest readable revision, or -1 if the store has never been compacted. */
  readonly compactRevision: number;
  /** The lease clock: the milliseconds that leaders have counted so far (see leases/leases.ts). */
  readonly leaseClockMs: number;
}

export const STATE_KEY: Uint8Array = utf8('state');
const FORMAT = 2;
/** The legacy format, which lacks `compactRevision` and `leaseClockMs`. */
const FORMAT_BEFORE_COMPACTION = 1;

export function freshState(): StoreState {
  return { appliedIndex: logIndex(0), appliedTerm: term(0), revision: revision(1), compactRevision: -1, leaseClockMs: 0 };
}

export function readState(engine: Engine): StoreState {
  const stored = engine.keyspace('meta').getSync(STATE_KEY);
  return stored ? decodeState(stored) : freshState();
}

export function encodeState(state: StoreState): Uint8Array {
  const fields = [FORMAT, state.appliedIndex, state.appliedTerm, state.revision, state.compactRevision + 1, state.leaseClockMs];
  const out = new Uint8Array(fields.reduce((sum, n) => sum + varintLength(n), 0));
  let at = 0;
  for (const n of fields) at = writeVarint(out, at, n);
  return out;
}

export function decodeState(bytes: Uint8Array): StoreState {
  const reader = new VarintReader(bytes);
  const format = reader.varint();
  const isLegacy = format === FORMAT_BEFORE_COMPACTION;
  const state = {
    appliedIndex: logIndex(reader.varint()),
    appliedTerm: term(reader.varint()),
    revision: revision(reader.varint()),
    compactRevision: isLegacy ? -1 : reader.varint() - 1,
    leaseClockMs: isLegacy ? 0 : reader.varint(),
  };
  if (!reader.ok || !reader.done || (format !== FORMAT && !isLegacy) || state.revision < 1)
    throw new StoreError('corrupt', 'failed to decode the stored state record');
  return state;
}
