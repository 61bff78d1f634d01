// Implements the public `Keyspace` interface. It validates arguments, prefixes each key with the keyspace's id, and
// delegates to the reader.
import { copyRange, ensureCapacity, is } from '@distrokv/base';
import { hashKey } from '../keys/bloom.ts';
import { NEWEST } from '../keys/cursor.ts';
import type {
  KeyIterator,
  KeyValue,
  Keyspace,
  Peek,
  PointReads,
  RangeOptions,
  SampleOptions,
  SampledVersion,
  Snapshot,
  VersionIterator,
  VersionsOptions,
} from '../engine.ts';
import { LsmError } from '../errors.ts';
import { RANGE, SAMPLE, VERSIONS, checkInput } from '../api/checks.ts';
import { KeyspaceState } from '../keys/keyspace-state.ts';
import { checkBytes, keyRange } from '../keys/key-range.ts';
import type { ReadSteps } from './non-blocking-source.ts';
import type { Reader, PointLookup } from './reader.ts';

/** A non-blocking count yields after this many keys, which take a few hundred microseconds. */
const KEYS_PER_YIELD = 512;

export class EngineKeyspace extends KeyspaceState implements Keyspace {
  #reader: Reader | undefined;
  readonly #lookup: PointLookup = { key: new Uint8Array(64), keyEnd: 0, hash: 0, at: NEWEST, snapshot: undefined, isPrefixEnough: false };

  readonly prefixes: PointReads = {
    getEntrySync: (key, at, snapshot) => this.#checkedReader().getEntrySync(forPrefix(this.#prepareLookup(key, at, snapshot))),
    getEntry: (key, at, snapshot) => this.#checkedReader().getEntry(forPrefix(this.#prepareLookup(key, at, snapshot))),
    peekSync: (key) => this.#checkedReader().peekSync(forPrefix(this.#prepareLookup(key, undefined, undefined))),
    peek: (key, at, end) => this.#checkedReader().peek(forPrefix(this.#prepareLookup(key, at, undefined, end))),
  };

  /** Must be called once, before the first read. */
  attach(reader: Reader): void {
    this.#reader = reader;
  }

  getSync(key: Uint8Array, at?: number, snapshot?: Snapshot): Uint8Array | undefined {
    return this.#checkedReader().getSync(this.#prepareLookup(key, at, snapshot));
  }

  getEntrySync(key: Uint8Array, at?: number, snapshot?: Snapshot): KeyValue | undefined {
    return this.#checkedReader().getEntrySync(this.#prepareLookup(key, at, snapshot));
  }

  peekSync(key: Uint8Array): Peek | undefined {
    return this.#checkedReader().peekSync(this.#prepareLookup(key, undefined, undefined));
  }

  peek(key: Uint8Array, at?: number, end?: number): Peek | 'unread' | undefined {
    return this.#checkedReader().peek(this.#prepareLookup(key, at, undefined, end));
  }

  get(key: Uint8Array, at?: number, snapshot?: Snapshot): Promise<Uint8Array | undefined> {
    // This is not an async function because an already resolved promise costs half as much as one that an async
    // function settles.
    try {
      return Promise.resolve(this.#checkedReader().get(this.#prepareLookup(key, at, snapshot)));
    } catch (error) {
      return Promise.reject(error as Error);
    }
  }

  getEntry(key: Uint8Array, at?: number, snapshot?: Snapshot): KeyValue | undefined | Promise<KeyValue | undefined> {
    return this.#checkedReader().getEntry(this.#prepareLookup(key, at, snapshot));
  }

  isDiskSlow(): boolean {
    return this.#reader?.isDiskSlow() === true;
  }

  prefetch(key: Uint8Array, at?: number, isPrefixEnough = false): Promise<void> | undefined {
    try {
      const lookup = this.#prepareLookup(key, at, undefined);
      return this.#checkedReader()
        .prefetch(isPrefixEnough ? forPrefix(lookup) : lookup)
        ?.catch(() => {});
    } catch {
      return undefined; // The read that follows meets the same error, and reports it.
    }
  }

  async getMany(keys: readonly Uint8Array[], at?: number, snapshot?: Snapshot): Promise<(Uint8Array | undefined)[]> {
    const values: (Uint8Array | undefined)[] = [];
    const missing: Promise<void>[] = [];
    try {
      for (const [i, key] of keys.entries()) {
        const value = this.#checkedReader().get(this.#prepareLookup(key, at, snapshot));
        if (value instanceof Promise) missing.push(value.then((read) => void (values[i] = read)));
        values.push(value instanceof Promise ? undefined : value);
      }
    } finally {
      // Await the pending reads even if another key threw, because an unhandled rejection would end the process.
      if (missing.length > 0) await Promise.all(missing);
    }
    return values;
  }

  getFlushed(key: Uint8Array): Promise<Uint8Array | undefined> {
    return this.#checkedReader().getFlushed(this.#prepareLookup(key, undefined, undefined));
  }

  iterator(range: RangeOptions = {}): KeyIterator {
    checkInput('iterator', range, RANGE);
    const reader = this.#checkedReader();
    return reader.iterator(keyRange(this.id, this.#checkedAt(range.at), range), reader.checkSnapshot(range.snapshot));
  }

  allVersions(options: VersionsOptions = {}): VersionIterator {
    checkInput('allVersions', options, VERSIONS);
    const { from = this.retention, to, keysOnly = false, patient = false } = options;
    return this.#checkedReader().allVersions(keyRange(this.id, this.#checkedAt(to), { keysOnly, patient }), this.#checkedAt(from));
  }

  count(range?: RangeOptions & { readonly patient?: false }): number;
  count(range: RangeOptions & { readonly patient: true }): Promise<number>;
  count(range: RangeOptions): number | Promise<number>;
  count(range: RangeOptions = {}): number | Promise<number> {
    checkInput('count', range, RANGE);
    if (range.patient === true) return this.#countNonBlocking(range);
    const keys = this.iterator({ ...range, keysOnly: true });
    let count = 0;
    try {
      while (keys.next()) count++;
    } finally {
      keys.close();
    }
    return count;
  }

  async #countNonBlocking(range: RangeOptions): Promise<number> {
    const keys = this.iterator({ ...range, keysOnly: true });
    let count = 0;
    try {
      for (let step = keys.advance(); step !== false; step = keys.advance()) {
        if (step === true && ++count % KEYS_PER_YIELD !== 0) continue;
        await (step instanceof Promise ? step : this.#checkedReader().yield());
      }
    } finally {
      keys.close();
    }
    return count;
  }

  async approximateBytes(range: RangeOptions = {}): Promise<number> {
    checkInput('approximateBytes', range, RANGE);
    return this.#checkedReader().approximateBytes(keyRange(this.id, NEWEST, range));
  }

  *sampleVersions(options: SampleOptions, visit: (sampled: SampledVersion) => void): ReadSteps<boolean> {
    checkInput('sampleVersions', options, SAMPLE);
    checkInput('sampleVersions: visit', visit, is.function);
    const { from = this.retention, to, maxBlocks, ...bounds } = options;
    if (!(maxBlocks >= 1)) throw new LsmError('invalid', `maxBlocks must be at least 1, got ${maxBlocks}`);
    const range = keyRange(this.id, this.#checkedAt(to), bounds);
    if (to !== undefined && from > to) throw new LsmError('invalid', `from (${from}) must not be greater than to (${to})`);
    return yield* this.#checkedReader().sampleVersions({ range, from: this.#checkedAt(from), maxBlocks, visit });
  }

  setRetention(version: number): void {
    this.checkNotDropped();
    if (this.versions === 'latest')
      throw new LsmError('invalid', `keyspace ${this.name} does not support retention: it keeps only the latest version of each key`);
    if (!Number.isSafeInteger(version) || version < 0)
      throw new LsmError('invalid', `version must be a non-negative safe integer, got ${version}`);
    if (version > this.retention) this.retention = version;
  }

  /** This is a method because V8 calls into its runtime for every access to a private getter. */
  #checkedReader(): Reader {
    if (this.#reader === undefined) throw new LsmError('closed', 'the engine is not open yet');
    if (this.isDropped) this.checkNotDropped();
    return this.#reader;
  }

  /** Builds the lookup for a key. The result is borrowed: the next call overwrites it. */
  #prepareLookup(key: Uint8Array, at: number | undefined, snapshot: Snapshot | undefined, end: number = key.length): PointLookup {
    checkBytes(key);
    const lookup = this.#lookup;
    const keyEnd = end + 1;
    lookup.key = ensureCapacity(lookup.key, 0, keyEnd);
    lookup.key[0] = this.id;
    copyRange(key, 0, end, lookup.key, 1);
    lookup.keyEnd = keyEnd;
    lookup.hash = hashKey(lookup.key, 0, keyEnd);
    lookup.at = this.#checkedAt(at);
    lookup.snapshot = snapshot && this.#checkedReader().checkSnapshot(snapshot);
    lookup.isPrefixEnough = false;
    return lookup;
  }

  /** Validates the version that a read asks for, and returns the one to read at. */
  #checkedAt(at: number | undefined): number {
    if (at === undefined) return NEWEST;
    if (this.versions === 'latest')
      throw new LsmError('invalid', `keyspace ${this.name} does not support versioned reads: it keeps only the latest version of each key`);
    if (!Number.isSafeInteger(at) || at < 0) throw new LsmError('invalid', `version must be a non-negative safe integer, got ${at}`);
    if (at < this.retention)
      throw new LsmError(
        'compacted',
        `version ${at} of keyspace ${this.name} has been compacted; the oldest readable version is ${this.retention}`,
      );
    // A read at or above the last written version sees the newest entries. Only reads at `NEWEST` fill the row cache.
    return at < this.lastWritten ? at : NEWEST;
  }
}

function forPrefix(lookup: PointLookup): PointLookup {
  lookup.isPrefixEnough = true;
  return lookup;
}
