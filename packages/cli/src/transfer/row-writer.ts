// Writes imported rows in batches, one batch at a time, so that the last row with a key wins, and the jobs of a group keep
// the order of their rows. The definitions of indexed spaces come last, because a server refuses the records that follow one.
import { hex } from '@distrokv/base';
import { classifyFailure } from '@distrokv/client';
import { KvError, type Pair, type Space, bytes, connectWith } from '@distrokv/kv';
import { nameInDefinitionKey } from '@distrokv/proto';
import { BatchedGroups, groupOfKey } from '@distrokv/queue-store';
import { retryRequest } from '../client/retry.ts';
import type { IndexGate } from '../indexes/index-gate.ts';
import { LineError, type Row } from './row.ts';
import { raiseWhileShared } from '../data-dir/advice.ts';

/** DistroKV takes this many keys in one request. For etcd, it is halved until it fits `--max-txn-ops`. */
const BATCH_ROWS = 2048;
/** The default of `--max-request-bytes`, here and in etcd. */
const DEFAULT_REQUEST_BYTES = 1536 << 10;
/** More than a request adds to its row. */
const REQUEST_OVERHEAD_BYTES = 256;
/** Well below the default request limit. A larger row is a batch of its own. */
const BATCH_BYTES = 512 << 10;
/** No practical request limit is lower than this. */
const ALWAYS_ACCEPTED_BYTES = 16 << 10;
/** A batch is repeated for long enough to ride out a leader election. */
const MAX_ATTEMPTS = 10;

export function sizeOf({ key, value }: Row): number {
  return key.length + value.length;
}

/** Returns a warning for a row that a server with the default limit may reject. */
export function sizeWarningOf(row: Row, hasDataDir: boolean): string | undefined {
  if (sizeOf(row) + REQUEST_OVERHEAD_BYTES <= DEFAULT_REQUEST_BYTES) return undefined;
  const exception = hasDataDir ? `you ${raiseWhileShared('maxRequestBytes')}` : 'the server has a higher --max-request-bytes';
  const limit = `a request is limited to ${DEFAULT_REQUEST_BYTES} bytes (1.5 MiB) unless ${exception}`;
  return `this row has ${sizeOf(row)} bytes, so the import may fail: ${limit}`;
}

export function hasExpired({ ttl }: Row): boolean {
  return ttl instanceof Date && ttl.getTime() <= Date.now();
}

export class RowWriter {
  written = 0;
  /** The number of rows that were skipped because their absolute expiry has passed. */
  expired = 0;
  readonly #space: Space<Uint8Array, Uint8Array>;
  readonly #gate: IndexGate;
  readonly #definitions = new Map<string, Row & { readonly name: Uint8Array }>();
  #batch: Pair<Uint8Array, Uint8Array>[] = [];
  #batchBytes = 0;
  #batchRows = BATCH_ROWS;
  readonly #groups = new BatchedGroups();
  /** The batch in flight, while the next is being read. */
  #writing: Promise<void> = Promise.resolve();

  /**
   * The server's size limit is unknown, so a large `largest`, the largest row of the import, is written ahead of its
   * turn, unless it is the job of a group or a definition. Throws LineError if the server rejects it.
   */
  static async create(gate: IndexGate, largest: (Row & { readonly line: number }) | undefined, hasDataDir: boolean): Promise<RowWriter> {
    const store = await connectWith(gate.client, {}, hasDataDir ? raiseWhileShared : undefined);
    const writer = new RowWriter(gate, store.space(new Uint8Array(0), bytes, bytes));
    if (
      largest === undefined ||
      sizeOf(largest) < ALWAYS_ACCEPTED_BYTES ||
      (groupOfKey(largest.key) ?? nameInDefinitionKey(largest.key)) !== undefined
    )
      return writer;
    await writer.#write([[largest.key, largest.value, { ttl: largest.ttl }]]).catch((error: unknown) => {
      throw error instanceof KvError && error.code === 'too-large' ? new LineError(largest.line, error.message) : error;
    });
    writer.written = 0;
    return writer;
  }

  private constructor(gate: IndexGate, space: Space<Uint8Array, Uint8Array>) {
    this.#gate = gate;
    this.#space = space;
  }

  /** Returns a promise only if the row must wait for a batch to be written. The caller must await it before adding another. */
  add(row: Row): Promise<void> | undefined {
    const { key, value, ttl } = row;
    if (hasExpired(row)) return void this.expired++;
    const name = nameInDefinitionKey(key);
    if (name !== undefined) return void this.#definitions.set(hex(name), { ...row, name });
    const isFull = this.#batch.length >= this.#batchRows || this.#batchBytes + sizeOf(row) > BATCH_BYTES;
    if (this.#batch.length > 0 && (isFull || this.#groups.wouldOvertake(key))) return this.#flush().then(() => this.add(row));
    this.#groups.add(key);
    this.#batch.push([key, value, { ttl }]);
    this.#batchBytes += sizeOf(row);
    return undefined;
  }

  async finish(): Promise<void> {
    await this.#flush();
    await this.#writing;
    for (const { name, key, value, ttl } of this.#definitions.values())
      if (await this.#gate.putDefinition(name, value)) this.written++;
      else await this.#write([[key, value, { ttl }]]);
  }

  async #flush(): Promise<void> {
    await this.#writing;
    if (this.#batch.length === 0) return;
    this.#writing = this.#write(this.#batch);
    this.#writing.catch(() => undefined); // The next flush throws it.
    [this.#batch, this.#batchBytes] = [[], 0];
    this.#groups.clear();
  }

  async #write(batch: readonly Pair<Uint8Array, Uint8Array>[]): Promise<void> {
    let outages = 0;
    // Writing the same values twice does no harm.
    const shouldRetry = (error: unknown): boolean => {
      const failure = classifyFailure(error);
      return failure === 'overload' || (failure === 'outage' && ++outages < MAX_ATTEMPTS);
    };
    try {
      await retryRequest(() => this.#space.setMany(batch), { shouldRetry });
      this.written += batch.length;
    } catch (error) {
      if (!(error instanceof KvError && error.code === 'too-large' && batch.length > 1)) throw error;
      while (error.reason === 'operation-count' && this.#batchRows >= batch.length) this.#batchRows >>= 1;
      await this.#write(batch.slice(0, batch.length >> 1));
      await this.#write(batch.slice(batch.length >> 1));
    }
  }
}
