// What `du` and `top` share: the flags that select a level of the key hierarchy, and how its rows are printed.
import { ClientError } from '@distrokv/client';
import { textToBytes } from '../byte-text.ts';
import { CommandError, usage } from '../errors.ts';
import { parseGoInteger } from '../integer.ts';
import { escapeBytes, hexBytes } from '../output/escape.ts';

export interface LevelFlags {
  readonly delimiter?: string;
  readonly limit?: string;
}

export interface Level {
  readonly prefix: Uint8Array;
  readonly delimiter: Uint8Array;
  readonly limit: number;
}

/** Throws CommandError `usage`. */
export function parseLevel(prefix: string, flags: LevelFlags, rows: { readonly fallback: number; readonly max: number }): Level {
  const limit = flags.limit === undefined ? rows.fallback : (parseGoInteger(flags.limit) ?? 0);
  if (limit < 1 || limit > rows.max)
    throw usage(`--limit: invalid value ${JSON.stringify(flags.limit)}: expected a number from 1 to ${rows.max}`);
  if (flags.delimiter === '') throw usage('--delimiter must not be empty');
  return { prefix: textToBytes(prefix), delimiter: textToBytes(flags.delimiter ?? '/'), limit };
}

/** Rethrows an error, with an explanation if the server does not know the call. `what` names the missing report. */
export function explainUnsupported(error: unknown, what: string): never {
  if (!(error instanceof ClientError) || error.status !== 'unimplemented') throw error;
  const advice = 'it is etcd or an older version of DistroKV: upgrade it, or choose another member with --endpoints';
  throw new CommandError('failed', `the server does not report ${what}: ${advice}`, { cause: error });
}

/** Returns a name as one line of printable text without tabs. */
export function nameText(bytes: Uint8Array, hex: boolean): string {
  return hex ? hexBytes(bytes) : escapeBytes(bytes);
}

/** Shortens a name from its start, because folders that share a prefix differ at their end. */
export function shorten(name: string, columns: number): string {
  const characters = Array.from(name);
  return characters.length <= columns ? name : `…${characters.slice(1 - columns).join('')}`;
}

export function tabSeparated(rows: readonly (readonly (string | number)[])[]): string {
  return rows.map((row) => `${row.join('\t')}\n`).join('');
}
