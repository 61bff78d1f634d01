// Produces the responses of one watcher for a revision that is too large to hold, a chunk at a time. They are one gRPC
// message, or fragments if the watcher accepts them.
//
// The store divides the events into parts, and reads one part at a time. There are two ways to take the output: `next` returns
// consecutive chunks of framed gRPC messages, and `part` returns the unframed pieces of a single message by their index.
import type { Prefetch, RevisionPart, StreamableRevision } from '@distrokv/mvcc';

/** The compression flag and the length that precede a gRPC message. */
const PREFIX_BYTES = 5;

/** Encodes all fields of a response except its events. `isFragment` is true if more fragments follow. */
type FieldsOf = (isFragment: boolean) => Uint8Array;

export class StreamedRevision {
  readonly events: StreamableRevision;
  readonly #fragmentBytes: number;
  readonly #fieldsOf: FieldsOf;
  /** The index of the part that `next` is producing. */
  #part = 0;
  /** The bytes of that part that have been produced. */
  #offset = 0;
  /** The index of the first part after the current message. */
  #messageEnd = 0;

  /** A fragment stays below `fragmentBytes`, unless it is a single part. It is Infinity if the watcher accepts no fragments. */
  constructor(events: StreamableRevision, fragmentBytes: number, fieldsOf: FieldsOf) {
    this.events = events;
    this.#fragmentBytes = fragmentBytes;
    this.#fieldsOf = fieldsOf;
  }

  get isDone(): boolean {
    return this.#part === this.events.parts.length;
  }

  /** Whether it is one message that is worth sending in parts. */
  get isOneLongMessage(): boolean {
    return this.#fragmentBytes === Infinity && this.events.parts.length > 1;
  }

  /** Loads what `part(index)` reads, or without an index, what `next` reads. As in `part`, the events begin at index 1. */
  prefetch(index: number = this.#part + 1): Prefetch {
    const part = this.events.parts[index - 1];
    return part && this.events.prefetch(part);
  }

  /** Returns a part of the one message: its other fields at index 0, and then its events. */
  part(index: number): Uint8Array {
    return index === 0 ? this.#fieldsOf(false) : this.events.read(this.events.parts[index - 1] as RevisionPart);
  }

  /** Returns the beginning of a message, or at most `maxBytes` of its events. */
  next(maxBytes: number): Uint8Array {
    if (this.#part === this.#messageEnd) return this.#beginMessage();
    const encoded = this.events.read(this.events.parts[this.#part] as RevisionPart);
    const chunk = encoded.subarray(this.#offset, this.#offset + maxBytes);
    this.#offset += chunk.length;
    if (this.#offset === encoded.length) [this.#part, this.#offset] = [this.#part + 1, 0];
    // A piece is copied, or a client that stops reading would keep the whole part in memory.
    return chunk.length === encoded.length ? encoded : new Uint8Array(chunk);
  }

  /** Chooses the parts of the next message, and returns its gRPC prefix and its fields other than the events. */
  #beginMessage(): Uint8Array {
    const { parts } = this.events;
    let bytes = 0;
    for (let part = parts[this.#messageEnd]; part !== undefined; part = parts[++this.#messageEnd]) {
      if (bytes > 0 && bytes + part.byteLength >= this.#fragmentBytes) break;
      bytes += part.byteLength;
    }
    const fields = this.#fieldsOf(this.#messageEnd < parts.length);
    const front = Buffer.alloc(PREFIX_BYTES + fields.length);
    front.writeUInt32BE(fields.length + bytes, 1);
    front.set(fields, PREFIX_BYTES);
    return front;
  }
}
