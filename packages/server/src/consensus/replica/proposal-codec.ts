// The payload of a `command` entry: a batch of commands from one member, preceded by an ID with which that member
// recognizes its own proposal. packages/mvcc/FORMAT.md has the exact format.
//
//   origin (8 bytes, big-endian) | session (4 bytes, big-endian) | sequence (varint) | (length (varint) | command) …
import { MAX_VARINT_BYTES, type MemberId, VarintReader, copyRange, memberId, writeVarint } from '@distrokv/base';
import { type LogCommand, type LogSlice, StoreError } from '@distrokv/mvcc';

/** Identifies a proposal by the proposing member, the run of its process, and a sequence number within that run. */
export interface ProposalId {
  readonly origin: MemberId;
  readonly session: number;
  readonly sequence: number;
}

const FIXED_BYTES = 12;
/** Scratch space for the fixed part of a proposal. */
const fixed = new DataView(new ArrayBuffer(FIXED_BYTES));
const INITIAL_BUFFER_BYTES = 64 << 10;
/** A larger buffer is not reused for the next proposal. */
const MAX_RETAINED_BYTES = 2 << 20;
/**
 * A proposal that fills at least this fraction of the buffer, as a single large command does, takes ownership of the
 * buffer. Smaller proposals are copied out.
 */
const ZERO_COPY_FRACTION = 3 / 4;

/** Encodes commands directly into a proposal's buffer. A writer is reused for consecutive proposals. */
export class ProposalWriter {
  #bytes: Buffer = Buffer.allocUnsafe(INITIAL_BUFFER_BYTES);
  #end = 0;

  begin(id: ProposalId): void {
    fixed.setBigUint64(0, id.origin);
    fixed.setUint32(8, id.session);
    for (let i = 0; i < FIXED_BYTES; i++) this.#bytes[i] = fixed.getUint8(i);
    this.#end = writeVarint(this.#bytes, FIXED_BYTES, id.sequence);
  }

  add(command: Pick<LogCommand, 'byteLength' | 'writeTo'>): void {
    const at = this.#writeLength(command.byteLength);
    this.#end = command.writeTo(this.#bytes, at);
  }

  /** Returns the proposal. The writer does not reuse its memory. */
  finish(): Uint8Array {
    const proposal = this.#bytes.subarray(0, this.#end);
    const isFull = this.#end >= this.#bytes.length * ZERO_COPY_FRACTION;
    if (isFull || this.#bytes.length > MAX_RETAINED_BYTES) this.#bytes = Buffer.allocUnsafe(INITIAL_BUFFER_BYTES);
    return isFull ? proposal : Buffer.from(proposal);
  }

  /** Grows the buffer to fit a command, writes the command's length prefix, and returns the offset for its data. */
  #writeLength(length: number): number {
    const needed = this.#end + MAX_VARINT_BYTES + length;
    if (needed > this.#bytes.length) {
      const larger = Buffer.allocUnsafe(Math.max(needed, 2 * this.#bytes.length));
      copyRange(this.#bytes, 0, this.#end, larger, 0);
      this.#bytes = larger;
    }
    return writeVarint(this.#bytes, this.#end, length);
  }
}

/** Iterates over the commands of a proposal without copying them. */
export class ProposalReader implements ProposalId, LogSlice {
  readonly data: Uint8Array;
  readonly origin: MemberId;
  readonly session: number;
  readonly sequence: number;
  /** The current command is `data[start, end)`. */
  start = 0;
  end: number;
  readonly #reader: VarintReader;
  /** The number of commands visited, including the current one. */
  count = 0;

  /**
   * Validates the framing of the whole proposal first, so that a malformed one is never partly applied. Throws
   * StoreError `corrupt`.
   */
  constructor(data: Uint8Array) {
    const reader = new VarintReader(data);
    reader.skip(FIXED_BYTES);
    this.sequence = reader.varint();
    this.end = reader.at;
    while (!reader.done) reader.skip(reader.varint());
    if (!reader.ok || data.length < FIXED_BYTES) throw new StoreError('corrupt', 'cannot decode a proposal in the Raft log');
    for (let i = 0; i < FIXED_BYTES; i++) fixed.setUint8(i, data[i] as number);
    this.data = data;
    this.#reader = reader;
    this.origin = memberId(fixed.getBigUint64(0));
    this.session = fixed.getUint32(8);
  }

  get hasNext(): boolean {
    return this.end < this.data.length;
  }

  /** Advances to the next command. Returns false at the end. */
  next(): boolean {
    if (!this.hasNext) return false;
    const reader = this.#reader;
    reader.at = this.end;
    const length = reader.varint();
    this.start = reader.at;
    this.end = reader.at + length;
    this.count++;
    return true;
  }
}
