// gRPC message framing ("gRPC over HTTP/2", section "Length-Prefixed-Message"). Each message is preceded by a one-byte
// compressed flag and a four-byte big-endian length. DATA frames can split a message at any byte, or carry several
// messages.
import { messageOf } from '@distrokv/base';
import { type Allocate, type MessageType, REFUSAL_MARKERS } from '@distrokv/proto';
import { GrpcError } from '../status.ts';
import { type Compression, decompress } from './compression.ts';

export const PREFIX_BYTES = 5;

/**
 * Encodes a message with its length prefix. `allocate` may supply the buffer. If `rest` is given, the encoder may
 * append the remainder of the message to it as separate chunks (see `MessageType.encode`).
 */
export function frame<T>(type: MessageType<T>, message: T, allocate?: Allocate, rest?: Uint8Array[]): Uint8Array {
  const bytes = type.encode(message, PREFIX_BYTES, allocate, rest);
  let length = bytes.length - PREFIX_BYTES;
  if (rest !== undefined) for (const chunk of rest) length += chunk.length;
  writePrefix(bytes, 0, length);
  return bytes;
}

/** Writes the prefix of an uncompressed message of `length` bytes. */
export function writePrefix(into: Uint8Array, at: number, length: number): void {
  into[at] = 0;
  into[at + 1] = length >>> 24;
  into[at + 2] = length >>> 16;
  into[at + 3] = length >>> 8;
  into[at + 4] = length;
}

/** Whether `bytes` holds exactly one uncompressed message, which can then be decoded in place. */
export function isOneMessage(bytes: Uint8Array): boolean {
  return bytes.length >= PREFIX_BYTES && bytes[0] === 0 && lengthAt(bytes, 0) === bytes.length - PREFIX_BYTES;
}

/** Reads the message length from the prefix at offset `at`. The length excludes the prefix. */
export function lengthAt(bytes: Uint8Array, at: number): number {
  return (
    (((bytes[at + 1] as number) << 24) |
      ((bytes[at + 2] as number) << 16) |
      ((bytes[at + 3] as number) << 8) |
      (bytes[at + 4] as number)) >>>
    0
  );
}

/**
 * The fields of a decoded message of at least this size refer to its bytes instead of being copied. The size is larger
 * for responses, because an application may keep a small field, and with it the whole message, indefinitely.
 */
const UNCOPIED_REQUEST_BYTES = 1 << 10;
const UNCOPIED_RESPONSE_BYTES = 64 << 10;
/** A message up to this size is assembled in one allocation if its first chunk is a full DATA frame. */
const FIRST_ALLOCATION_BYTES = 256 << 10;
/**
 * A buffer is never more than this many times as large as what has arrived, so that a false length costs little memory.
 * A DATA frame of 16 KiB, less the message's prefix, is just under a sixteenth of `FIRST_ALLOCATION_BYTES`.
 */
const MAX_ALLOCATION_FACTOR = 17;

/**
 * Reassembles messages from the chunks of a stream. A message that spans chunks is copied straight into a buffer of its
 * own. Memory grows with the bytes actually received, so a false length prefix cannot force a large allocation.
 */
export class MessageBuffer {
  readonly #maxBytes: number;
  readonly #source: { readonly compression: Compression };
  /** The received chunks. The unread data starts at `#offset` in the chunk at index `#firstChunk`. */
  readonly #chunks: Uint8Array[] = [];
  #firstChunk = 0;
  #offset = 0;
  /** The unread bytes in `#chunks`. */
  #bytes = 0;
  /** The length of the next message, or -1 until its prefix has been read. */
  #length = -1;
  #compressed = false;
  /** The received part of a message that spans chunks. The buffer grows as more arrives. */
  #assembly: Uint8Array | undefined;
  #assembledBytes = 0;

  /**
   * `maxBytes` limits the size of a message, both before and after decompression. `source.compression` is read lazily,
   * because a client learns it only from the response headers.
   */
  constructor(maxBytes: number, source: { readonly compression: Compression }) {
    this.#maxBytes = maxBytes;
    this.#source = source;
  }

  /** The number of buffered bytes. */
  get bytes(): number {
    return this.#bytes + this.#assembledBytes;
  }

  /**
   * Whether a complete message is buffered. Throws GrpcError if the prefix is invalid or the length exceeds the limit.
   */
  get hasMessage(): boolean {
    if (this.#length < 0 && !this.#readPrefix()) return false;
    return this.bytes >= this.#length;
  }

  /**
   * Whether any unread data remains. At the end of a stream, after all complete messages are read, this means
   * truncation.
   */
  get hasPartialMessage(): boolean {
    return this.bytes > 0 || this.#length >= 0;
  }

  /** The bytes that it will hold when the next message is complete, as far as that is known. */
  get expectedBytes(): number {
    return Math.max(this.bytes, this.#length);
  }

  /** The memory that it takes, which grows ahead of `bytes`. */
  get allocatedBytes(): number {
    return this.#bytes + (this.#assembly?.length ?? 0);
  }

  /** Returns a view of the message if `bytes` holds exactly the next one, which then need not be pushed. */
  inPlace(bytes: Uint8Array): Uint8Array | undefined {
    const isNext = !this.hasPartialMessage && isOneMessage(bytes) && bytes.length - PREFIX_BYTES <= this.#maxBytes;
    return isNext ? bytes.subarray(PREFIX_BYTES) : undefined;
  }

  /** Adds a copy of `bytes`. */
  push(bytes: Uint8Array): void {
    let from = 0;
    if (!this.hasPartialMessage && this.#startsLongerMessage(bytes)) {
      this.#compressed = false;
      this.#length = lengthAt(bytes, 0);
      from = PREFIX_BYTES;
    }
    // If the next message is complete but unread, these bytes belong to a later one.
    if (this.bytes < this.#length) from = this.#assemble(bytes, from);
    if (from === bytes.length) return;
    // Not `slice`, which returns a view when `bytes` is a Buffer.
    this.#chunks.push(new Uint8Array(from === 0 ? bytes : bytes.subarray(from)));
    this.#bytes += bytes.length - from;
  }

  /**
   * Returns the next complete message, which the caller then owns. Throws like `hasMessage`, and if decompression
   * fails.
   */
  next(): Uint8Array | undefined {
    if (!this.hasMessage) return undefined;
    const length = this.#length;
    const message = this.#assembly === undefined ? this.#take(length) : this.#assembly.subarray(0, length);
    this.#assembly = undefined;
    this.#assembledBytes = 0;
    this.#length = -1;
    return this.#compressed ? decompress(message, this.#source.compression, this.#maxBytes) : message;
  }

  clear(): void {
    this.#chunks.length = 0;
    this.#firstChunk = 0;
    this.#offset = 0;
    this.#bytes = 0;
    this.#length = -1;
    this.#assembly = undefined;
    this.#assembledBytes = 0;
  }

  /** Whether `bytes` begins with a valid, uncompressed message that continues in later chunks. */
  #startsLongerMessage(bytes: Uint8Array): boolean {
    if (bytes.length <= PREFIX_BYTES || bytes[0] !== 0) return false;
    const length = lengthAt(bytes, 0);
    return length > bytes.length - PREFIX_BYTES && length <= this.#maxBytes;
  }

  /** Appends the bytes from offset `from` that belong to the incomplete message. Returns the offset after them. */
  #assemble(bytes: Uint8Array, from: number): number {
    const before = this.bytes;
    const part = Math.min(bytes.length - from, this.#length - before);
    const received = before + part;
    let assembly = this.#assembly;
    if (assembly === undefined || received > assembly.length) {
      const capacity = Math.max(4 * received, Math.min(MAX_ALLOCATION_FACTOR * received, FIRST_ALLOCATION_BYTES));
      assembly = new Uint8Array(Math.min(this.#length, capacity));
      if (this.#assembly === undefined) this.#copyTo(assembly, before);
      else assembly.set(this.#assembly.subarray(0, before));
      this.#assembly = assembly;
      this.#bytes = 0;
    }
    assembly.set(part === bytes.length ? bytes : bytes.subarray(from, from + part), before);
    this.#assembledBytes = received;
    return from + part;
  }

  #readPrefix(): boolean {
    if (this.#bytes < PREFIX_BYTES) return false;
    const prefix = this.#take(PREFIX_BYTES);
    const flag = prefix[0] as number;
    if (flag > 1) throw new GrpcError('internal', `grpc: received unexpected payload format ${flag}`);
    if (flag === 1 && this.#source.compression === 'identity')
      throw new GrpcError('internal', 'grpc: compressed flag set with identity or empty encoding');
    const length = lengthAt(prefix, 0);
    if (length > this.#maxBytes) throw tooLarge(length, this.#maxBytes);
    this.#compressed = flag === 1;
    this.#length = length;
    return true;
  }

  /** Removes and returns the next `length` bytes, which must be buffered. They are copied only if they span chunks. */
  #take(length: number): Uint8Array {
    this.#bytes -= length;
    const first = this.#chunks[this.#firstChunk];
    if (first !== undefined && first.length - this.#offset >= length) {
      const view = first.subarray(this.#offset, this.#offset + length);
      this.#skip(length);
      return view;
    }
    const out = new Uint8Array(length);
    this.#copyTo(out, length);
    return out;
  }

  #copyTo(out: Uint8Array, length: number): void {
    for (let filled = 0; filled < length;) {
      const chunk = this.#chunks[this.#firstChunk] as Uint8Array;
      const part = Math.min(chunk.length - this.#offset, length - filled);
      out.set(chunk.subarray(this.#offset, this.#offset + part), filled);
      filled += part;
      this.#skip(part);
    }
  }

  /** Advances within the first chunk. Consumed chunks are removed from the array in batches. */
  #skip(length: number): void {
    this.#offset += length;
    if (this.#offset < (this.#chunks[this.#firstChunk]?.length ?? 0)) return;
    this.#offset = 0;
    this.#chunks[this.#firstChunk++] = EMPTY;
    if (this.#firstChunk === this.#chunks.length) {
      this.#chunks.length = 0;
      this.#firstChunk = 0;
    } else if (this.#firstChunk >= 1024) {
      this.#chunks.splice(0, this.#firstChunk);
      this.#firstChunk = 0;
    }
  }
}

const EMPTY = new Uint8Array(0);

/** Returns the error for an oversized message, with the same text as grpc-go. */
export function tooLarge(length: number, max: number): GrpcError {
  return new GrpcError('resource-exhausted', `${REFUSAL_MARKERS['received-too-large']} (${length} vs. ${max})`);
}

/**
 * Decodes a request, or throws the same error as grpc-go. If `isOwned` is true, the result may refer to `bytes` instead
 * of copying from it.
 */
export function decodeRequest<T>(type: MessageType<T>, bytes: Uint8Array, isOwned = false): T {
  return decode(type, bytes, isOwned && bytes.length >= UNCOPIED_REQUEST_BYTES, 'grpc: error unmarshalling request');
}

export function decodeResponse<T>(type: MessageType<T>, bytes: Uint8Array, isOwned = false): T {
  return decode(type, bytes, isOwned && bytes.length >= UNCOPIED_RESPONSE_BYTES, 'grpc: failed to unmarshal the received message');
}

function decode<T>(type: MessageType<T>, bytes: Uint8Array, isUncopied: boolean, problem: string): T {
  try {
    return type.decode(bytes, isUncopied);
  } catch (cause) {
    throw new GrpcError('internal', `${problem}: ${type.typeName}: ${messageOf(cause)}`, { cause });
  }
}
