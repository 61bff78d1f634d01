// Opens a store for a tool, outside a running member.
import type { Env } from '@distrokv/env';
import type { Engine } from '@distrokv/lsm';
import { openStoreEngine } from '@distrokv/mvcc';

/** The caller must have `directory` to itself. Writes that `use` does not flush are lost. */
export async function withEngine<T>(env: Env, directory: string, use: (engine: Engine) => T | Promise<T>): Promise<T> {
  const engine = await openStoreEngine({ env, directory, directoryIsLocked: true });
  try {
    return await use(engine);
  } finally {
    await engine.close();
  }
}
