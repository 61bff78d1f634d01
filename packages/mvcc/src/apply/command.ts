// The encoding of commands in the Raft log. packages/mvcc/FORMAT.md specifies the bytes. A command has up to four parts:
//
// 1. The caller, which is the user on whose behalf the command runs. A command that has one is called *guarded*.
// 2. The number of the write (`WriteId`), if the client has numbered it so that it is applied at most once.
// 3. The tag, which is one byte for the kind of command.
// 4. The request, encoded with the codec that the command table has for that kind (commands/table.ts).
//
// A *borrowed* request is a put or a compare-and-swap that has not been decoded. It is a view of its wire bytes, and is valid only
// until the next request is parsed (fast-path/borrowed.ts).
import { EMPTY, VarintReader, copyRange } from '@distrokv/base';
import { type PipelinePlace, decodeWriteId, encodeWriteId, type keyspb, writeIdLength } from '@distrokv/proto';
import { CallerReader, encodeCaller } from '../auth/commands.ts';
import { NUMBERED } from '../commands/sessions.ts';
import { type Command, type Unguarded, commands, definitionOf, kindsByTag } from '../commands/table.ts';
import { StoreError } from '../errors.ts';
import { isBorrowed } from '../fast-path/borrowed.ts';
import { BorrowedTxn } from '../fast-path/compare-and-swap.ts';
import { BorrowedPut } from '../fast-path/put.ts';

/** The location of an encoded command in a log entry: `data[start, end)`. */
export interface LogSlice {
  readonly data: Uint8Array;
  readonly start: number;
  readonly end: number;
}

const peekedPut = { kind: 'put', request: new BorrowedPut() } as const;
const peekedSwap = { kind: 'txn', request: new BorrowedTxn() } as const;

/** A command that is ready to be copied into a log entry. */
export class LogCommand {
  /** The proposer may apply this without decoding the entry. It is undefined if the request was borrowed. */
  readonly command: Command | undefined;
  readonly byteLength: number;
  /** The part of `byteLength` that the number of the write takes. */
  readonly writeIdBytes: number;
  /**
   * Whether the proposer keeps waiting through an outage until the command's deadline: `never`, only `if-submitted`, when
   * an early error would leave its outcome unknown, or `always`. It is not part of the encoding.
   */
  outageWait: 'never' | 'if-submitted' | 'always' = 'never';
  /** Set for a pipelined write, which the proposer keeps in order. It is not part of the encoding either. */
  place: PipelinePlace | undefined = undefined;
  readonly #caller: Uint8Array;
  readonly #writeId: keyspb.WriteId | undefined;
  readonly #tag: number;
  #body: { readonly bytes: Uint8Array; readonly start: number; readonly end: number };

  /** If the request is borrowed, so is the result, until `keep` is called. */
  constructor(command: Command) {
    const { kind, request, writeId } = unguarded(command);
    const { tag, codec } = definitionOf(kind);
    this.#caller = command.kind === 'guarded' ? (command.by.mark ?? encodeCaller(command.by)) : EMPTY;
    this.#writeId = writeId;
    this.#tag = tag;
    if (isBorrowed(request)) this.#body = request.wire;
    else {
      // The codec leaves its first byte free for the tag. `writeTo` writes the tag itself, so the body starts after that byte.
      const bytes = codec.encode(request, 1);
      this.#body = { bytes, start: 1, end: bytes.length };
      this.command = command;
    }
    this.writeIdBytes = writeId === undefined ? 0 : 1 + writeIdLength(writeId);
    this.byteLength = this.#caller.length + this.writeIdBytes + 1 + this.#body.end - this.#body.start;
  }

  /** Makes the command safe to keep, copying it only if it is borrowed. */
  keep(): this {
    const { bytes, start, end } = this.#body;
    if (this.command === undefined) this.#body = { bytes: Buffer.from(bytes.subarray(start, end)), start: 0, end: end - start };
    return this;
  }

  /** Returns the command, which is decoded again if its request was borrowed. */
  decode(): Command {
    if (this.command !== undefined) return this.command;
    const bytes = Buffer.allocUnsafe(this.byteLength);
    return decodeCommand(bytes, 0, this.writeTo(bytes, 0));
  }

  /** Returns the kind and the request without decoding anything. The result is borrowed. */
  peek(): Unguarded {
    if (this.command !== undefined) return unguarded(this.command);
    const { bytes, start, end } = this.#body;
    const peeked = this.#tag === commands.put.tag ? peekedPut : peekedSwap;
    peeked.request.read(bytes, start, end);
    return peeked;
  }

  /** Writes the command at offset `at` and returns the offset after it. */
  writeTo(into: Uint8Array, at: number): number {
    let tagAt = copyRange(this.#caller, 0, this.#caller.length, into, at);
    if (this.#writeId !== undefined) {
      into[tagAt] = NUMBERED;
      tagAt = encodeWriteId(into, tagAt + 1, this.#writeId);
    }
    into[tagAt] = this.#tag;
    return copyRange(this.#body.bytes, this.#body.start, this.#body.end, into, tagAt + 1);
  }
}

export function unguarded(command: Command): Unguarded {
  return command.kind === 'guarded' ? command.request : command;
}

/** Returns whether the command is rejected while a NOSPACE alarm is active. */
export function addsData(command: Command): boolean {
  const { kind, request } = unguarded(command);
  return definitionOf(kind).addedBytes(request) > 0;
}

export function encodeCommand(command: Command): Uint8Array {
  const logged = new LogCommand(command);
  const bytes = Buffer.allocUnsafe(logged.byteLength);
  logged.writeTo(bytes, 0);
  return bytes;
}

/** Parses the optional number of a logged command. An instance is reused, and each `read` overwrites `id`. */
export class WriteIdReader {
  id: keyspb.WriteId | undefined;

  /** Returns the offset of the command's tag. Throws `StoreError` with code `corrupt` on a malformed number. */
  read(bytes: Uint8Array, start: number, end: number): number {
    this.id = undefined;
    if (start === end || bytes[start] !== NUMBERED) return start;
    const reader = new VarintReader(bytes, start + 1, end);
    this.id = decodeWriteId(reader);
    if (reader.done) throw new StoreError('corrupt', 'failed to decode the number of a command in the log');
    return reader.at;
  }
}

const writeIdReader = new WriteIdReader();
const callerReader = new CallerReader();

/**
 * Decodes the command `bytes[start, end)`. Large fields of the result may be views into `bytes`, so the caller must not
 * modify `bytes` afterward.
 *
 * @throws `StoreError` with code `corrupt`, or `ProtoError`, if `encodeCommand` cannot have produced the bytes.
 */
export function decodeCommand(bytes: Uint8Array, start = 0, end: number = bytes.length): Command {
  let at = callerReader.read(bytes, start, end);
  const { caller } = callerReader;
  if (caller === undefined && at > start) throw new StoreError('corrupt', 'log entry has a guarded command with no caller');
  at = writeIdReader.read(bytes, at, end);
  const { id: writeId } = writeIdReader;
  const tag = at < end ? bytes[at] : undefined;
  const kind = kindsByTag.get(tag);
  if (kind === undefined)
    throw new StoreError('corrupt', `log entry has a command of unknown kind ${tag}: it was written by a newer version`);
  const command = { kind, request: commands[kind].codec.decode(bytes.subarray(at + 1, end)), ...(writeId && { writeId }) } as Unguarded;
  return caller === undefined ? command : { kind: 'guarded', by: caller, request: command };
}

/** Returns the kind of an encoded command, guarded or not, without decoding its request. Undefined if it is unknown. */
export function commandKindOf(bytes: Uint8Array, start: number, end: number): Unguarded['kind'] | undefined {
  const at = callerReader.read(bytes, start, end);
  return at < end ? kindsByTag.get(bytes[at]) : undefined;
}

/**
 * Redacts an `authenticate` command: returns a command with the same length and effect on the store, but without the
 * token's secret. Returns undefined for any other command.
 */
export function eraseToken(bytes: Uint8Array, start: number, end: number): Uint8Array | undefined {
  if (bytes[start] !== commands.authenticate.tag) return undefined;
  const { name, letters } = commands.authenticate.codec.decode(bytes.subarray(start + 1, end));
  return encodeCommand({ kind: 'authenticate', request: { name, letters: '-'.repeat(letters.length) } });
}
