// Opens a store for a tool, outside a running member.
import type { Env } from '@distrokv/env';
import type { Engine } from '@distrokv/lsm';
import { openStoreEngine } from '@distrokv/mvcc';

/** The caller must have `directory` to itself. Nobody watches a tool's disk, so a full one fails its writes. */
export function openOfflineEngine(env: Env, directory: string): Promise<Engine> {
  return openStoreEngine({ env, directory, directoryIsLocked: true, waitsForSpace: false });
}

/** Runs `use` on an offline engine. Writes that it does not flush are lost. */
export async function withEngine<T>(env: Env, directory: string, use: (engine: Engine) => T | Promise<T>): Promise<T> {
  const engine = await openOfflineEngine(env, directory);
  try {
    return await use(engine);
  } finally {
    await engine.close();
  }
}
