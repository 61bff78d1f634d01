// Checks of single files, for a caller that decides whether to trust a store before it opens or copies it.
import type { Env } from '@distrokv/env';
import type { Fault } from './engine.ts';
import { parseName, splitPath } from './file-names.ts';
import { readManifest } from './log/manifest.ts';
import { Table } from './table/table.ts';
import { faultOf } from './tools/fault.ts';
import { checkTable } from './tools/verify-table.ts';
import { checkValueFile } from './tools/verify-value-file.ts';

export interface ManifestSummary {
  /** The highest version that each `caller` keyspace has flushed, by name. The engine accepts no lower one. */
  readonly lastVersions: ReadonlyMap<string, number>;
  /**
   * Whether there are SSTables that the manifest does not list, which opening the store deletes. A crash leaves such
   * tables, and so does the loss of the manifest's last edits.
   */
  readonly hasUnlistedTables: boolean;
}

/**
 * Returns undefined if the directory has no manifest. Modifies nothing.
 * @throws `LsmError` with code `corrupt` or `newer-format`.
 */
export async function summarizeManifest(env: Env, directory: string): Promise<ManifestSummary | undefined> {
  const { state } = (await readManifest(env, directory)) ?? {};
  if (state === undefined) return undefined;
  const files = (await env.fs.readDirectory(directory)).map(parseName);
  return {
    lastVersions: new Map(Array.from(state.keyspaces.values(), ({ id, name }) => [name, state.lastVersions.get(id) ?? 0])),
    hasUnlistedTables: files.some((file) => file?.kind === 'table' && !state.tables.has(file.number)),
  };
}

/** Verifies the checksums of a manifest, an SSTable or a value file, without the rest of its store. */
export async function verifyFile(env: Env, path: string): Promise<readonly Fault[]> {
  const { directory, name } = splitPath(path);
  const { kind, number = 0 } = parseName(name) ?? {};
  const byteLength = (await env.fs.sizeOf(path)) ?? 0;
  const step = (): Promise<void> => env.timers.yield();
  try {
    if (kind === 'manifest') await readManifest(env, directory);
    if (kind === 'values') return await checkValueFile(env.fs, directory, { number, byteLength }, step);
    if (kind !== 'table') return [];
    const table = await Table.openStandalone(env.fs, directory, number, byteLength);
    try {
      return await checkTable(table, step, true);
    } finally {
      await table.close();
    }
  } catch (error) {
    return [faultOf(error, path)];
  }
}
