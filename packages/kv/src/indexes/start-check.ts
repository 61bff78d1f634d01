// What `migrate` does when there is nothing to migrate. It compares a sample, and repairs the indexes if they only lack entries.
//
// A stale entry forbids that, because it may belong to another key function, with which the running release still reads and writes.
// The search for one reads the whole space, so its result is stored, and later starts look there first.
import { fromUtf8, quote } from '@distrokv/base';
import type { Call } from '../call.ts';
import { KvError } from '../errors.ts';
import { commit } from '../spaces/commit.ts';
import { readLatest } from '../spaces/reads.ts';
import type { IndexError } from './index-error.ts';
import { Mismatches } from './mismatches.ts';
import type { Table, View } from './table.ts';
import { findStale, verify } from './verify.ts';
import { type KvWarningCode, warn } from '../warnings.ts';

export async function checkAtStart<V, K>(table: Table<V, K>, view: View<V>, call: Call): Promise<void> {
  const { env } = table.session;
  const { missing: found, surplus } = await new Mismatches(table, view, call).sample();
  if (found?.isChanged === true) throw found.error;
  const report = (code: KvWarningCode, error: IndexError, message = error.message, cause: unknown = error): void =>
    warn(env, { code, message, fields: { space: fromUtf8(table.prefix), index: error.index ?? '' }, error: cause });
  if (found === undefined || surplus !== undefined) return surplus && report('index-stale', surplus.error);
  const lacked = `the index ${found.error.index} of ${quote(table.prefix)} lacked entries, as after an import`;
  try {
    if (await hasStale(table, view, call)) return report('index-incomplete', found.error);
    const { missing, errors } = await verify(table, { repair: true, ...call });
    const [failure] = errors;
    if (failure === undefined) report('index-repaired', found.error, `${lacked}; migrate has found ${missing} and added them`);
    else
      report('index-incomplete', found.error, `${lacked}; migrate has found ${missing} and could not add all: ${failure.message}`, failure);
  } catch (error) {
    // A process that may only read, or whose store is full, can still start.
    if (!(error instanceof KvError && error.code === 'refused')) throw error;
    report('index-incomplete', found.error, `${lacked}; call verify({ repair: true }), which has failed here: ${error.message}`, error);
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
