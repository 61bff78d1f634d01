// Builds copies of a message that differ only in one id field, such as a watch response for many watchers. The common
// fields are encoded once. The first copy is replicated by repeated doubling, and then each copy's id is patched in.
//
// Watch ids are numbered per stream, so streams whose watchers match the same events often need byte-identical output.
// That output is built for the first stream and cached until the end of the batch, and all the streams send the same
// buffer while it is still in the CPU cache.
import { assert, varintLength, writeVarint } from '@distrokv/base';
import type { FieldName, GeneratedType } from '@distrokv/proto';
import type { MessageMemory } from '../wire/buffer-pool.ts';
import { PREFIX_BYTES, writePrefix } from '../wire/framing.ts';

/** The smallest allocation that `MessageMemory` serves. */
const LARGE_BYTES = 64 << 10;
/** Sending releases only buffers larger than this, so smaller ones must not come from the pool. */
const FRAME_BYTES = 16 << 10;
/** A negative id takes one byte for the tag, and ten for the varint. */
const NEGATIVE_ID_BYTES = 11;

/** The encoded fields that precede and follow the id. They must not be modified, and are compared by identity. */
export interface MessageTemplate {
  readonly before: Uint8Array;
  readonly after: Uint8Array;
}

interface Copies {
  readonly message: MessageTemplate;
  readonly ids: readonly number[];
  readonly bytes: Uint8Array;
  /** The allocator that `bytes` must be released to. */
  readonly memory: MessageMemory;
}

export class SharedCopies<T> {
  readonly type: GeneratedType<T>;
  /** The protobuf tag of the id field, a one-byte varint. */
  readonly #tag: number;
  /** The output built in the current batch, keyed by its first id. */
  readonly #cache = new Map<number, Copies>();

  /** `field` names the id field, which must be an int64. */
  constructor(type: GeneratedType<T>, field: FieldName<T>) {
    this.type = type;
    this.#tag = type.fields[field] << 3;
    assert(this.#tag < 0x80, 'the tag of the id field must fit in one byte');
  }

  /** The number of cached buffers. */
  get size(): number {
    return this.#cache.size;
  }

  /**
   * Returns one copy of `message` per id, `byteLength` bytes in total. The buffer may be shared: the caller must send
   * it and must not modify it. `ids` is retained and must not be modified either.
   */
  get(message: MessageTemplate, ids: readonly number[], byteLength: number, memory: MessageMemory): Uint8Array {
    const first = ids[0] as number;
    const cached = this.#cache.get(first);
    if (cached && matches(cached, message, ids)) {
      cached.memory.share(cached.bytes);
      return cached.bytes;
    }
    const bytes = allocate(byteLength, memory);
    this.write(bytes, 0, message, ids);
    if (cached) cached.memory.giveBack(cached.bytes);
    this.#cache.set(first, { message, ids, bytes, memory });
    memory.share(bytes); // One reference for the cache and one for the caller.
    return bytes;
  }

  /** Writes one copy of `message` per id at offset `at`. `into` must be large enough. */
  write(into: Uint8Array, at: number, message: MessageTemplate, ids: readonly number[]): void {
    const tag = this.#tag;
    for (let from = 0; from < ids.length;) {
      const idBytes = idLength(ids[from] as number);
      let to = from + 1;
      while (to < ids.length && idLength(ids[to] as number) === idBytes) to++;
      at = writeRun(into, at, message, { tag, ids, from, to, bytesOfId: idBytes });
      from = to;
    }
  }

  /** Releases the cached buffers. Call this at the end of a batch. */
  clear(): void {
    if (this.#cache.size === 0) return;
    for (const { memory, bytes } of this.#cache.values()) memory.giveBack(bytes);
    this.#cache.clear();
  }
}

function matches({ message, ids }: Copies, wanted: MessageTemplate, wantedIds: readonly number[]): boolean {
  if (message.before !== wanted.before || message.after !== wanted.after || ids.length !== wantedIds.length) return false;
  for (let i = 0; i < ids.length; i++) if (ids[i] !== wantedIds[i]) return false;
  return true;
}

/**
 * Uses the pool for large buffers, because the garbage collector frees off-heap memory only after much has accumulated.
 */
function allocate(bytes: number, memory: MessageMemory): Uint8Array {
  const pooled = bytes > FRAME_BYTES ? memory.allocate(Math.max(bytes, LARGE_BYTES)) : undefined;
  return pooled?.subarray(0, bytes) ?? Buffer.allocUnsafeSlow(bytes);
}

/** Returns the length of the copy for `id`, including its prefix. */
export function copyLength({ before, after }: MessageTemplate, id: number): number {
  return PREFIX_BYTES + before.length + idLength(id) + after.length;
}

interface Run {
  readonly tag: number;
  readonly ids: readonly number[];
  readonly from: number;
  readonly to: number;
  readonly bytesOfId: number;
}

/** Writes a run of copies whose ids have the same encoded length. Returns the offset after the last copy. */
function writeRun(
  into: Uint8Array,
  start: number,
  { before, after }: MessageTemplate,
  { tag, ids, from, to, bytesOfId: idBytes }: Run,
): number {
  const count = to - from;
  const body = before.length + idBytes + after.length;
  const length = PREFIX_BYTES + body;
  writePrefix(into, start, body);
  const idOffset = PREFIX_BYTES + before.length;
  into.set(before, start + PREFIX_BYTES);
  into.set(after, start + idOffset + idBytes);
  for (let written = 1; written < count; written *= 2)
    into.copyWithin(start + written * length, start, start + Math.min(written, count - written) * length);
  if (idBytes > 0) for (let i = 0; i < count; i++) writeId(into, start + i * length + idOffset, tag, ids[from + i] as number);
  return start + count * length;
}

/** Returns the encoded length of the id field. As with any proto3 scalar, a value of 0 is omitted. */
export function idLength(id: number): number {
  if (id === 0) return 0;
  return id > 0 ? 1 + varintLength(id) : NEGATIVE_ID_BYTES;
}

/** Writes the id field for a nonzero id. A negative id is encoded as a 64-bit two's complement varint. */
function writeId(into: Uint8Array, at: number, tag: number, id: number): void {
  into[at] = tag;
  if (id > 0) {
    writeVarint(into, at + 1, id);
    return;
  }
  let rest = BigInt.asUintN(64, BigInt(id));
  for (let i = 1; i < 10; i++, rest >>= 7n) into[at + i] = Number(rest & 0x7fn) | 0x80;
  into[at + 10] = Number(rest);
}
