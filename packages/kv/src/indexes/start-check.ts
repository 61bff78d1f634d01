// What `migrate` does when there is nothing to migrate. It compares a sample, and repairs the indexes if they only lack entries.
//
// A repair reads the whole space. One that cannot succeed leaves a key behind, so that later starts only warn.
import { EMPTY, quote } from '@distrokv/base';
import type { Call } from '../call.ts';
import { KvError } from '../errors.ts';
import { commit } from '../spaces/commit.ts';
import { readLatest } from '../spaces/reads.ts';
import type { IndexError } from './index-error.ts';
import { Mismatches } from './mismatches.ts';
import type { Table, View } from './table.ts';
import { verify } from './verify.ts';

export async function checkAtStart<V, K>(table: Table<V, K>, view: View<V>, call: Call): Promise<void> {
  const { session, unrepairedKey } = table;
  const { missing, surplus } = await new Mismatches(table, view, call).sample();
  if (missing?.isChanged === true) throw missing.error;
  if (missing === undefined || surplus !== undefined) return surplus && session.env.warn?.(surplus.error.message);
  if ((await readLatest(session, [unrepairedKey], call))[0] !== undefined) return session.env.warn?.(missing.error.message);
  if (!(await repair(table, missing.error, call))) await commit(session, [], [{ key: unrepairedKey, value: EMPTY }], call).catch(ifRefused);
}

/**
 * Returns false if the indexes also have stale entries, or the store refuses the writes. A stale entry may belong to another key
 * function, with which the running release still reads and writes.
 */
async function repair<V, K>(table: Table<V, K>, found: IndexError, call: Call): Promise<boolean> {
  const { warn } = table.session.env;
  const lacked = `the index ${found.index} of ${quote(table.prefix)} lacked entries, as after an import`;
  try {
    if ((await verify(table, call)).stale > 0) {
      warn?.(found.message);
      return false;
    }
    const { missing, errors } = await verify(table, { repair: true, ...call });
    warn?.(`${lacked}; migrate has found ${missing} and ${errors[0] ? `could not add all: ${errors[0].message}` : 'added them'}`);
    return true;
  } catch (error) {
    warn?.(`${lacked}; call verify({ repair: true }), which has failed here: ${ifRefused(error).message}`);
    return false;
  }
}

/** A process that may only read, or whose store is full, can still start. */
function ifRefused(error: unknown): KvError {
  if (error instanceof KvError && error.code === 'refused') return error;
  throw error as Error;
}
