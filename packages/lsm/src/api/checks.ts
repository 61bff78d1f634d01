// The checks of the options that applications pass to the engine. Limits, and keys and values, are checked where they are used.
import { type Check, type Checks, is } from '@distrokv/base';
import type {
  EngineOptions,
  ExternalLog,
  KeyspaceOptions,
  MemoryUse,
  RangeOptions,
  SampleOptions,
  ValueSeparation,
  VerifyOptions,
  VersionsOptions,
} from '../engine.ts';
import { LsmError } from '../errors.ts';

/** Throws LsmError `invalid`, with a message that starts with `label`, if the check fails. */
export function checkInput(label: string, value: unknown, check: Check): void {
  const problem = check(value);
  if (problem !== undefined) throw new LsmError('invalid', `${label}: ${problem}`);
}

const { optional, record } = is;
const flag = optional(is.boolean);
const number = optional(is.number);
const callback = optional(is.function);
const bound = optional(is.bytes);

export const RANGE: Check = is.options({
  gte: bound,
  gt: bound,
  lt: bound,
  lte: bound,
  prefix: is.selector(is.bytes),
  at: number,
  reverse: flag,
  limit: number,
  keysOnly: flag,
  snapshot: optional(is.accepting('a snapshot', (value) => typeof value === 'object' && value !== null && Symbol.dispose in value)),
  patient: flag,
} satisfies Checks<RangeOptions>);

export const VERSIONS: Check = is.options({ from: number, to: number, keysOnly: flag, patient: flag } satisfies Checks<VersionsOptions>);

export const SAMPLE: Check = is.options({
  gte: bound,
  lt: bound,
  from: number,
  to: number,
  maxBlocks: is.number,
} satisfies Checks<SampleOptions>);

export const KEYSPACE: Check = is.options({ name: is.string, versions: is.oneOf('caller', 'latest') } satisfies Checks<KeyspaceOptions>, {
  required: ['name', 'versions'],
});

export const VERIFY: Check = is.options({
  onProgress: callback,
  signal: optional(is.signal),
  bytesPerSecond: number,
  pacer: optional(record),
  checksumsOnly: flag,
  verified: optional(is.accepting('a Map', (value) => value instanceof Map)),
} satisfies Checks<VerifyOptions>);

/** The options that `open` and `openEngine` share. */
const SHARED: Checks<Omit<EngineOptions, 'directory'> & MemoryUse & ValueSeparation> = {
  env: optional(record),
  directoryIsLocked: flag,
  keyspaces: optional(is.arrayOf(KEYSPACE)),
  wal: optional(is.string),
  logger: optional(is.accepting('a logger', (value) => typeof (value as EngineOptions['logger'])?.warn === 'function')),
  memoryLimitBytes: number,
  memtableBytes: number,
  blockCacheBytes: number,
  blockBytes: number,
  mergeFanIn: number,
  maxOpenFiles: number,
  codecs: optional(is.arrayOf(is.string)),
  background: optional(is.string),
  mergeBytesPerSecond: number,
  onFatal: callback,
  sparesMemory: flag,
  separateValueBytes: (value) => (typeof value === 'function' ? undefined : number(value)),
  defersCompression: flag,
};
const EXTERNAL_LOG: Checks<ExternalLog> = { beforeFlushCommit: callback, waitsForSpace: flag };

export const OPEN: Check = is.options(SHARED);
export const OPEN_ENGINE: Check = is.options({ ...SHARED, ...EXTERNAL_LOG, directory: is.string }, { required: ['directory'] });
