// Decides where the values of one new SSTable go, and writes its new value files (value-format.ts).
//
// - A small value stays in the table.
// - A large value that is not separated yet moves to a new value file. It comes from a memtable, or from a table that
//   was written without separation, which is how an older store converts.
// - A handle is copied as it is, unless its file is being garbage collected. The record is then *relocated*: copied to
//   a new value file, and compressed if it is not yet.
//
// Every new value file is finished before its table, whose properties record the file's size.
import { EMPTY, defined, ensureCapacity } from '@distrokv/base';
import type { FileSystem } from '@distrokv/env';
import type { Codec } from '../engine.ts';
import { valueFileName } from '../file-names.ts';
import type { StoredValue } from '../keys/cursor.ts';
import { CODEC_NONE, compress } from './compression.ts';
import { SequentialFile } from './sequential-file.ts';
import { TRAILER_BYTES } from './table-format.ts';
import type { ValueFiles } from './value-files.ts';
import { MAX_HANDLE_BYTES, RECORD_HEADER_BYTES, RECORD_OVERHEAD_BYTES, ValueHandle, writeRecord } from './value-format.ts';
import { type ValueRef, ValueRefs } from './value-refs.ts';

/** While compression is deferred, one value in this many is compressed as a sample. */
const SAMPLE_INTERVAL = 64;
/** A file is worth compressing later if that saves this fraction of all its samples together. */
const MIN_SAVED_RATIO = 1 / 8;

export interface ValueFormat {
  /** Values of at least this size are separated. */
  readonly separateValueBytes: number;
  readonly valueCodec: Codec;
  /** Compresses only a sample of the values, to mark the files that are worth compressing later. */
  readonly defersCompression?: boolean;
}

/** The value files that the input's handles point into. */
export interface ValueInputs {
  readonly files: ValueFiles;
  /** The numbers of the files whose values must be relocated. */
  readonly relocate: ReadonlySet<number>;
}

export interface ValueWriterOptions extends ValueFormat {
  /** A value file ends at the first `drain` after it has reached this size. */
  readonly valueFileBytes: number;
  readonly nextNumber: () => number;
  /** Undefined if the input has no handles. */
  readonly valueInputs?: ValueInputs | undefined;
}

export interface WrittenFile {
  readonly number: number;
  readonly byteLength: number;
}

interface NewFile {
  readonly number: number;
  readonly file: SequentialFile;
  /** The number of values that arrived uncompressed. */
  candidates: number;
  /** The size of the samples, before and after their compression. */
  sampledBytes: number;
  compressedBytes: number;
}

export class ValueWriter {
  /** The value files that have been finished. */
  readonly files: WrittenFile[] = [];
  /** The size, before compression, of the value that `place` received last. */
  lastValueBytes = 0;
  /** The size, before compression, of all values that the table has handles for. */
  separatedBytes = 0;
  readonly #fs: FileSystem;
  readonly #directory: string;
  readonly #options: ValueWriterOptions | undefined;
  readonly #separateValueBytes: number;
  readonly #refs = new Map<number, ValueRef>();
  #current: NewFile | undefined;
  // Scratch objects that are reused for every value.
  readonly #handle = new ValueHandle();
  readonly #stored = { tombstone: false, separated: true, valueBytes: new Uint8Array(MAX_HANDLE_BYTES), valueStart: 0, valueEnd: 0 };
  #record: Uint8Array = EMPTY;

  /** Without `options`, all values stay in the table. */
  constructor(fs: FileSystem, directory: string, options: ValueWriterOptions | undefined) {
    this.#fs = fs;
    this.#directory = directory;
    this.#options = options;
    this.#separateValueBytes = options?.separateValueBytes ?? Infinity;
  }

  get bufferedBytes(): number {
    return this.#current?.file.bufferedBytes ?? 0;
  }

  /** Returns what the table stores for an entry's value. The result is valid until the next call. */
  place(entry: StoredValue): StoredValue {
    this.lastValueBytes = entry.valueEnd - entry.valueStart;
    if (entry.separated) return this.#placeHandle(entry);
    return this.lastValueBytes < this.#separateValueBytes ? entry : this.#separate(entry);
  }

  /** Starts writing the buffered records. See `SequentialFile.drain`. */
  async drain(): Promise<void> {
    const file = this.#current?.file;
    if (file === undefined) return;
    await (file.byteLength < (this.#options as ValueWriterOptions).valueFileBytes ? file.drain() : this.#finishFile());
  }

  /** Completes the last value file, and returns the list of all files that the table refers to. */
  async finish(): Promise<ValueRefs> {
    await this.#finishFile();
    return ValueRefs.of(this.#refs);
  }

  /** Deletes the new value files, ignoring errors. */
  async abandon(): Promise<void> {
    await this.#current?.file.abandon();
    for (const { number } of this.files) await this.#fs.removeFile(this.#pathOf(number)).catch(() => {});
  }

  #separate({ valueBytes, valueStart, valueEnd }: StoredValue): StoredValue {
    this.#handle.valueBytes = valueEnd - valueStart;
    this.separatedBytes += valueEnd - valueStart;
    return this.#append(valueBytes.subarray(valueStart, valueEnd), CODEC_NONE, valueBytes, valueStart);
  }

  #placeHandle(entry: StoredValue): StoredValue {
    const { files, relocate } = defined(this.#options?.valueInputs, 'the value files of the input');
    const handle = this.#handle.decode(entry.valueBytes, entry.valueStart, entry.valueEnd);
    const { file, byteLength, isCompressible } = files.usageOf(handle.file);
    this.lastValueBytes = handle.valueBytes;
    this.separatedBytes += handle.valueBytes;
    if (relocate.has(handle.file)) {
      this.#record = ensureCapacity(this.#record, 0, handle.recordBytes);
      const record = this.#record.subarray(0, handle.recordBytes);
      const codec = file.readRecordSync(record, handle.offset);
      return this.#append(record.subarray(RECORD_HEADER_BYTES, -TRAILER_BYTES), codec, entry.valueBytes, handle.prefixStart);
    }
    const ref = this.#refs.get(handle.file);
    if (ref === undefined) this.#refs.set(handle.file, { byteLength, isCompressible, referencedBytes: handle.recordBytes });
    else ref.referencedBytes += handle.recordBytes;
    return entry;
  }

  /** Appends a record and returns its handle. The value's first bytes are at `prefixStart` of `prefix`. */
  #append(contents: Uint8Array, codec: number, prefix: Uint8Array, prefixStart: number): StoredValue {
    const { valueCodec, defersCompression = false } = this.#options as ValueWriterOptions;
    const current = (this.#current ??= this.#startFile());
    // An uncompressed value is compressed now. While compression is deferred, the values are counted and only the samples are
    // compressed.
    if (codec === CODEC_NONE && (!defersCompression || current.candidates++ % SAMPLE_INTERVAL === 0)) {
      if (defersCompression) current.sampledBytes += contents.length;
      ({ bytes: contents, codec } = compress(valueCodec, contents));
      if (defersCompression) current.compressedBytes += contents.length;
    }
    const { number, file } = current;
    const handle = this.#handle;
    handle.file = number;
    handle.offset = file.byteLength;
    handle.recordBytes = contents.length + RECORD_OVERHEAD_BYTES;
    writeRecord(file.append(handle.recordBytes), contents, codec, number, handle.offset);
    this.#stored.valueEnd = handle.encode(this.#stored.valueBytes, prefix, prefixStart);
    return this.#stored;
  }

  #startFile(): NewFile {
    const number = (this.#options as ValueWriterOptions).nextNumber();
    return { number, file: new SequentialFile(this.#fs, this.#pathOf(number)), candidates: 0, sampledBytes: 0, compressedBytes: 0 };
  }

  async #finishFile(): Promise<void> {
    if (this.#current === undefined) return;
    const { number, file, sampledBytes, compressedBytes } = this.#current;
    const isCompressible = compressedBytes < sampledBytes * (1 - MIN_SAVED_RATIO);
    await file.finish();
    this.#current = undefined;
    const { byteLength } = file;
    this.files.push({ number, byteLength });
    this.#refs.set(number, { byteLength, isCompressible, referencedBytes: byteLength });
  }

  #pathOf(number: number): string {
    return `${this.#directory}/${valueFileName(number)}`;
  }
}
