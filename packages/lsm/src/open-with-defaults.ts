// How applications open an engine: with their options checked, and in `open` with defaults for the required ones.
import { createNodeEnv } from '@distrokv/env';
import { OPEN, OPEN_ENGINE, checkInput } from './api/checks.ts';
import type { Engine, EngineOptions, ExternalLog, MemoryUse, ValueSeparation } from './engine.ts';
import { openEngine as openUnchecked } from './open.ts';

/**
 * Options of {@link open}: those of {@link EngineOptions}, all optional. `env` defaults to `createNodeEnv()`, `wal` to
 * `'sync'`, and `keyspaces` to a single `latest` keyspace named `data`.
 */
export type OpenOptions = Partial<Omit<EngineOptions, 'directory'>> & MemoryUse & ValueSeparation;

/**
 * Opens the store in `directory`, and creates it if it does not exist. By default it has one keyspace, `data`, and
 * writes are synced to disk before they resolve.
 *
 * @throws {@link LsmError} `corrupt`, `newer-format` or `invalid`, and {@link FsError} `locked`. See
 * {@link openEngine}.
 * @example
 * ```ts
 * import { open } from 'distrokv/lsm';
 *
 * const engine = await open('./data');
 * const data = engine.keyspace('data');
 * const batch = engine.batch();
 * batch.put(data, Buffer.from('apple'), Buffer.from('red'));
 * await engine.write(batch);
 * const value = await data.get(Buffer.from('apple'));
 * await engine.close();
 * ```
 */
export async function open(directory: string, options: OpenOptions = {}): Promise<Engine> {
  checkInput('open', options, OPEN);
  const { env = createNodeEnv(), keyspaces = [{ name: 'data', versions: 'latest' }], wal = 'sync' } = options;
  return openEngine({ ...options, env, directory, keyspaces, wal });
}

/**
 * Opens the store in `options.directory` and replays its WAL, or creates a store if the directory has none.
 * {@link open} is a shorthand with defaults.
 *
 * @throws {@link LsmError} `corrupt` or `newer-format` if the store cannot be read. Its files are left unchanged.
 * @throws {@link LsmError} `invalid` if an option is invalid, a keyspace exists with a different version mode, or the
 * directory is a LevelDB database or a DistroKV server's data directory.
 * @throws {@link FsError} `locked` if the store is in use, or another code if the file system fails.
 * @example
 * ```ts
 * import { createNodeEnv, openEngine } from 'distrokv/lsm';
 *
 * const engine = await openEngine({
 *   env: createNodeEnv(),
 *   directory: './data',
 *   keyspaces: [{ name: 'history', versions: 'caller' }],
 *   wal: 'sync',
 *   memoryLimitBytes: 64 << 20,
 * });
 * await engine.close();
 * ```
 */
export async function openEngine(options: EngineOptions & MemoryUse & ValueSeparation & ExternalLog): Promise<Engine> {
  checkInput('openEngine', options, OPEN_ENGINE);
  return openUnchecked(options);
}
