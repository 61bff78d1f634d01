// What `migrate` does when there is nothing to migrate. It compares a sample, and repairs the indexes if they only lack entries.
//
// A stale entry forbids that, because it may belong to another key function, with which the running release still reads and writes.
// The search for one reads the whole space, so its result is stored, and later starts look there first.
import { quote } from '@distrokv/base';
import type { Call } from '../call.ts';
import { KvError } from '../errors.ts';
import { commit } from '../spaces/commit.ts';
import { readLatest } from '../spaces/reads.ts';
import { Mismatches } from './mismatches.ts';
import type { Table, View } from './table.ts';
import { findStale, verify } from './verify.ts';

export async function checkAtStart<V, K>(table: Table<V, K>, view: View<V>, call: Call): Promise<void> {
  const { env } = table.session;
  const { missing: found, surplus } = await new Mismatches(table, view, call).sample();
  if (found?.isChanged === true) throw found.error;
  if (found === undefined || surplus !== undefined) return surplus && env.warn?.(surplus.error.message);
  const lacked = `the index ${found.error.index} of ${quote(table.prefix)} lacked entries, as after an import`;
  try {
    if (await hasStale(table, view, call)) return env.warn?.(found.error.message);
    const { missing, errors } = await verify(table, { repair: true, ...call });
    env.warn?.(`${lacked}; migrate has found ${missing} and ${errors[0] ? `could not add all: ${errors[0].message}` : 'added them'}`);
  } catch (error) {
    // A process that may only read, or whose store is full, can still start.
    if (!(error instanceof KvError && error.code === 'refused')) throw error;
    env.warn?.(`${lacked}; call verify({ repair: true }), which has failed here: ${error.message}`);
  }
}

async function hasStale<V, K>(table: Table<V, K>, view: View<V>, call: Call): Promise<boolean> {
  const [known] = await readLatest(table.session, [table.staleKey], call);
  if (known !== undefined && (await findStale(table, view, call, known.value)) !== undefined) return true;
  const value = await findStale(table, view, call);
  // The hint only saves work, so a process that may not write does without it.
  if (value !== undefined) await commit(table.session, [], [{ key: table.staleKey, value }], call).catch(() => undefined);
  return value !== undefined;
}
