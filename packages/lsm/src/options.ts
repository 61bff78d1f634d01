// Validates the engine's options and fills in their defaults.
import { silentLogger } from '@distrokv/env';
import type { Codec, EngineOptions, ExternalLog, MemoryUse, ValueSeparation } from './engine.ts';
import { LsmError } from './errors.ts';
import { isStoreFile } from './file-names.ts';

/** The options that only a member passes. Applications that open an engine do not get them. */
export interface MemberOptions {
  /** How long after opening the disk reserve grows to its full size, if free space is ample. It defaults to 0. */
  readonly reserveDelayMs?: number;
  /**
   * Makes the engine release the memory of a burst within seconds of its end (idle-reclaimer.ts). It then calls this
   * function, so that the member does the same.
   */
  readonly afterBurst?: (() => void) | undefined;
}

/** The validated options, with all defaults applied. See `EngineOptions` for their meaning. */
export interface Settings extends Required<Omit<EngineOptions, 'directoryIsLocked'> & MemoryUse & ValueSeparation & ExternalLog> {
  readonly memtableBytes: number;
  readonly separateValueBytes: () => number;
  readonly reserveDelayMs: number;
  readonly afterBurst: MemberOptions['afterBurst'];
}

/** Writes stall while this many frozen memtables are waiting to be flushed. */
export const MAX_FROZEN = 2;

/**
 * How long an engine waits after opening before it resumes compaction. That would slow down
 * the first requests, and a short-lived process would throw the work away.
 */
export const START_DELAY_MS = 1000;

/** The active memtable plus the frozen ones. */
const MAX_MEMTABLES = 1 + MAX_FROZEN;

/** A rate that no disk reaches, which stands for "no limit". */
const UNBOUNDED = Number.MAX_SAFE_INTEGER;

/**
 * A smaller value is cheaper to keep in its table: its handle would not be much smaller, and a scan would need one
 * read for each value instead of one for each block.
 */
export const DEFAULT_SEPARATE_VALUE_BYTES = 1024;

const MAX_DEFAULT_MEMTABLE_BYTES = 32 << 20;
/**
 * By default a memtable is at most this fraction of the disk, because the WAL, the reserve file and each flush all need
 * about as much space as a memtable.
 */
const MEMTABLE_DISK_FRACTION = 1 / 64;
const MIN_DEFAULT_MEMTABLE_BYTES = 1 << 20;

/**
 * Returns the disk space available to the store, including its existing files. Returns Infinity if the amount does not
 * affect the memtable size.
 */
export async function diskBytesFor({ env: { fs }, directory, memtableBytes }: EngineOptions): Promise<number> {
  if (memtableBytes !== undefined) return Infinity;
  let bytes = (await fs.freeBytes(directory)) ?? Infinity;
  if (bytes * MEMTABLE_DISK_FRACTION >= MAX_DEFAULT_MEMTABLE_BYTES) return Infinity;
  for (const name of (await fs.readDirectory(directory)).filter(isStoreFile)) bytes += (await fs.sizeOf(`${directory}/${name}`)) ?? 0;
  return bytes;
}

/**
 * Applies defaults to `options`. `diskBytes` is the result of `diskBytesFor`. Throws LsmError `invalid` if an option is
 * out of range.
 */
export function resolveSettings(
  options: EngineOptions & MemoryUse & ValueSeparation & ExternalLog & MemberOptions,
  diskBytes: number = Infinity,
): Settings {
  const names = new Set(options.keyspaces.map((keyspace) => keyspace.name));
  if (names.size !== options.keyspaces.length || names.has(''))
    throw new LsmError('invalid', 'keyspace names must be unique and non-empty');
  const memory = resolveMemoryBudget(options, diskBytes);
  return {
    env: options.env,
    directory: options.directory,
    keyspaces: options.keyspaces,
    wal: checkOneOf('wal', options.wal, ['sync', 'nosync', 'none']),
    logger: options.logger ?? silentLogger,
    ...memory,
    sparesMemory: options.sparesMemory ?? false,
    blockBytes: checkInteger('blockBytes', options.blockBytes ?? 4096, 64, 1 << 20),
    mergeFanIn: checkInteger('mergeFanIn', options.mergeFanIn ?? 4, 1, 64),
    maxOpenFiles: checkInteger('maxOpenFiles', options.maxOpenFiles ?? 2048, 1, 1 << 20),
    codecs: options.codecs ?? ['none'],
    separateValueBytes: resolveSeparation(options),
    defersCompression: options.defersCompression ?? false,
    background: checkOneOf('background', options.background ?? (options.env.fs.isHost ? 'thread' : 'inline'), ['inline', 'thread']),
    mergeBytesPerSecond: checkInteger('mergeBytesPerSecond', options.mergeBytesPerSecond ?? UNBOUNDED, 64 << 10, UNBOUNDED),
    beforeFlushCommit: options.beforeFlushCommit ?? (() => undefined),
    waitsForSpace: options.waitsForSpace ?? true,
    reserveDelayMs: options.reserveDelayMs ?? 0,
    afterBurst: options.afterBurst,
    onFatal: options.onFatal ?? (() => {}),
  };
}

type MemoryBudget = Pick<Settings, 'memoryLimitBytes' | 'memtableBytes' | 'blockCacheBytes'>;

/** Divides the memory limit between the memtables and the block cache, whose sum never exceeds it. */
function resolveMemoryBudget(options: EngineOptions, diskBytes: number): MemoryBudget {
  const limit = checkInteger('memoryLimitBytes', options.memoryLimitBytes ?? 256 << 20, 1 << 20, Number.MAX_SAFE_INTEGER);
  const diskBound = Math.max(MIN_DEFAULT_MEMTABLE_BYTES, Math.floor(diskBytes * MEMTABLE_DISK_FRACTION));
  const defaultMemtableBytes = Math.min(MAX_DEFAULT_MEMTABLE_BYTES, diskBound, Math.floor(limit / 8));
  const memtableBytes = checkInteger('memtableBytes', options.memtableBytes ?? defaultMemtableBytes, 1024, 1 << 30);
  // A memtable allocates somewhat more memory than the data that it holds.
  const forMemtables = Math.ceil(MAX_MEMTABLES * memtableBytes * 1.25);
  const forTables = Math.max(0, limit - forMemtables);
  const blockCacheBytes = checkInteger('blockCacheBytes', options.blockCacheBytes ?? forTables, 0, Number.MAX_SAFE_INTEGER);
  const sum = forMemtables + blockCacheBytes;
  if (sum <= limit) return { memoryLimitBytes: limit, memtableBytes, blockCacheBytes };
  // If the caller gave only the parts, the limit is their sum.
  if (options.memoryLimitBytes === undefined) return { memoryLimitBytes: sum, memtableBytes, blockCacheBytes };
  throw new LsmError(
    'invalid',
    `memoryLimitBytes is ${limit}, but the memtables (${forMemtables}) and the block cache (${blockCacheBytes}) need up to ${sum} bytes`,
  );
}

function resolveSeparation({ separateValueBytes: bytes = DEFAULT_SEPARATE_VALUE_BYTES }: ValueSeparation): () => number {
  const checked = (value: number): number => (value === Infinity ? value : checkInteger('separateValueBytes', value, 1, UNBOUNDED));
  if (typeof bytes === 'function') return () => checked(bytes());
  checked(bytes);
  return () => bytes;
}

/** Returns how to encode SSTables that are written to `level` now. */
export function encodingAt(
  { codecs, separateValueBytes }: Settings,
  level: number,
): { codec: Codec; valueCodec: Codec; separateValueBytes: number } {
  return {
    codec: codecs[Math.min(level, codecs.length - 1)] as Codec,
    valueCodec: codecs.at(-1) as Codec,
    separateValueBytes: separateValueBytes(),
  };
}

/** JavaScript callers are not type-checked, and a misspelled WAL mode would otherwise silently disable syncing. */
function checkOneOf<T extends string>(name: string, value: T, allowed: readonly T[]): T {
  if (allowed.includes(value)) return value;
  throw new LsmError('invalid', `${name} must be one of ${allowed.join(', ')}; got ${value}`);
}

function checkInteger(name: string, value: number, low: number, high: number): number {
  if (Number.isSafeInteger(value) && value >= low && value <= high) return value;
  throw new LsmError('invalid', `${name} must be an integer from ${low} to ${high}; got ${value}`);
}
