// A block source for sequential scans, such as compactions, that reads each table in large chunks. It bypasses the
// block cache, which is reserved for foreground reads.
//
// On the main thread, `fill` reads ahead asynchronously between two time slices, so that a slice rarely blocks on the
// disk. A dedicated thread simply reads synchronously.
import { BufferPool } from '../table/buffer-pool.ts';
import type { Block } from '../table/block.ts';
import type { BlockSource, ValueSource } from './sorted-run.ts';
import type { TableIndex } from '../table/table-index.ts';
import type { Table } from '../table/table.ts';
import type { LoadedValue, ValueFile } from '../table/value-file.ts';
import type { ValueHandle } from '../table/value-format.ts';

const CHUNK_BYTES = 256 << 10;
/**
 * The limit on buffers kept from finished tables for reuse. It is rare for more than two inputs to finish a table at
 * the same time.
 */
const MAX_FREE_BYTES = 2 * CHUNK_BYTES;

/**
 * A range of a table's data. With blocking reads it reuses the buffer of the previous chunk, which the scan has
 * finished with.
 */
interface Chunk {
  readonly offset: number;
  readonly bytes: Uint8Array;
  /** The pooled buffer that contains `bytes`, if any. */
  readonly memory?: Uint8Array;
}

/** The offset that the scan has reached in a table, and the minimum size of the block that follows. */
interface ReadPosition {
  readonly offset: number;
  readonly minBytes: number;
}

export class ReadAhead implements BlockSource, ValueSource {
  readonly #chunks = new Map<Table, Chunk>();
  readonly #positions = new Map<Table, ReadPosition>();
  readonly #mayBlock: boolean;
  readonly #memory = new BufferPool(MAX_FREE_BYTES);
  /** The total size of the blocks returned so far. */
  consumedBytes = 0;

  /** If `mayBlock` is set, this thread may block on the disk and need not call `fill`. */
  constructor(mayBlock: boolean) {
    this.#mayBlock = mayBlock;
  }

  /** Reads the next chunk of every table that is being scanned. */
  async fill(): Promise<void> {
    for (const [table, { offset, minBytes }] of this.#positions) {
      if (offset >= table.dataBytes) {
        this.#positions.delete(table);
        continue;
      }
      const chunk = this.#chunks.get(table);
      // Half of the chunk is still unread, which is enough for the next slice.
      if (chunk !== undefined && offset >= chunk.offset && offset - chunk.offset < chunk.bytes.length / 2) continue;
      this.#chunks.set(table, { offset, bytes: await table.readData(offset, chunkLength(table, offset, minBytes)) });
    }
  }

  value(file: ValueFile, handle: ValueHandle): LoadedValue {
    return file.readSync(handle, false);
  }

  index(table: Table, page: number): TableIndex {
    return table.readIndexSync(page);
  }

  /**
   * Decodes a block from the table's current chunk. If the block is not in it, a dedicated thread reads the next chunk, whereas
   * the main thread reads only this block and leaves the next chunk to `fill`.
   */
  block(table: Table, page: TableIndex, block: number): Block {
    const offset = page.offset(block);
    const length = page.byteLength(block);
    const end = offset + length;
    this.consumedBytes += length;
    if (!this.#mayBlock) this.#positions.set(table, { offset: end, minBytes: block + 1 < page.count ? page.byteLength(block + 1) : 0 });
    let chunk = this.#chunks.get(table);
    if (chunk === undefined || offset < chunk.offset || end > chunk.offset + chunk.bytes.length) {
      if (!this.#mayBlock) return table.readBlockSync(offset, length);
      const bytes = chunkLength(table, offset, length);
      const previous = chunk?.memory;
      const memory = previous !== undefined && previous.length >= bytes ? previous : this.#memory.take(Math.max(CHUNK_BYTES, bytes));
      chunk = { offset, bytes: table.readDataSync(offset, bytes, memory), memory };
      this.#chunks.set(table, chunk);
    }
    const at = offset - chunk.offset;
    const decoded = table.decodeBlock(chunk.bytes.subarray(at, at + length), offset);
    if (end === table.dataBytes) {
      this.#chunks.delete(table);
      // The scan releases this last block when it enters the next table, which returns the buffer to the pool.
      if (chunk.memory !== undefined) decoded.attachBuffer(chunk.memory, this.#memory);
    }
    return decoded;
  }
}

/** Returns the length of the chunk that starts at `offset`. */
function chunkLength({ dataBytes }: Table, offset: number, minBytes: number): number {
  return Math.min(Math.max(CHUNK_BYTES, minBytes), dataBytes - offset);
}
