// Appends to a large temporary file through one reused buffer.
//
// Every chunk is synced, because a backlog of dirty pages would slow down the next sync of the Raft log. Nothing depends
// on the file being durable, so the caller fills the next chunk while that sync runs.
import { copyRange } from '@distrokv/base';
import type { File } from '@distrokv/env';

const CHUNK_BYTES = 1 << 20;
/** Room for the piece that fills a chunk, so that the buffer seldom grows. */
const SLACK_BYTES = 64 << 10;

export class Appender {
  readonly #file: File;
  #buffer: Buffer = Buffer.allocUnsafe(CHUNK_BYTES + SLACK_BYTES);
  #length = 0;
  #sync: Promise<void> | undefined;

  constructor(file: File) {
    this.#file = file;
  }

  /** Appends `length` bytes, and returns them for the caller to fill before its next call. They are not zeroed. */
  reserve(length: number): Buffer {
    const start = this.#grow(length);
    return this.#buffer.subarray(start, this.#length);
  }

  /** Appends `bytes[start, end)`. */
  append(bytes: Uint8Array, start: number, end: number): void {
    const at = this.#grow(end - start);
    copyRange(bytes, start, end, this.#buffer, at);
  }

  #grow(length: number): number {
    const start = this.#length;
    this.#length += length;
    if (this.#length > this.#buffer.length) this.#buffer = Buffer.concat([this.#buffer.subarray(0, start)], this.#length + SLACK_BYTES);
    return start;
  }

  /** If a chunk is full, writes it and returns a promise that the caller must await. It can reject with `FsError`. */
  flushIfFull(): Promise<void> | undefined {
    return this.#length < CHUNK_BYTES ? undefined : this.#flushAndSync();
  }

  /** Writes all that was reserved, and waits for the sync in flight. Rejects with `FsError`. */
  async flush(): Promise<void> {
    if (this.#length > 0) this.#file.writeSync(this.#buffer.subarray(0, this.#length), this.#file.size());
    this.#length = 0;
    await this.#sync;
  }

  async #flushAndSync(): Promise<void> {
    await this.flush();
    this.#sync = this.#file.sync();
    // The next flush reports a failure. If none follows, the caller has given up on the file.
    this.#sync.catch(() => {});
  }
}
