// The `put`, `get` and `del` commands, and the flag parsers that other commands share with them.
import type { KeySelection, Sort } from '@distrokv/client';
import { textToBytes } from '../byte-text.ts';
import { usage } from '../errors.ts';
import type { Host } from '../host.ts';
import type { IndexFlags } from '../indexes/flag.ts';
import { withGate } from '../indexes/index-gate.ts';
import { parseGoInteger } from '../integer.ts';
import { type Globals, withClient } from '../client/globals.ts';
import { parseTtl, putWithTtl } from './key-changes.ts';
import { parseLeaseId } from './lease-id.ts';

/** No server accepts a larger value, however its request limit is configured. */
const maxValueBytes = 512 * 1024 * 1024;

export interface PutFlags extends IndexFlags {
  readonly prevKv?: true;
  /** A hexadecimal lease ID. */
  readonly lease?: string;
  readonly ttl?: string;
  readonly ignoreValue?: true;
  readonly ignoreLease?: true;
}

export async function runPut(host: Host, globals: Globals, key: string, value: string | undefined, flags: PutFlags): Promise<void> {
  const { ignoreValue = false, ignoreLease = false, prevKv = false } = flags;
  if (ignoreValue && value !== undefined) throw usage('--ignore-value keeps the current value, so VALUE must be omitted');
  const bytes = ignoreValue ? new Uint8Array(0) : value === undefined || value === '-' ? await readValue(host, value) : textToBytes(value);
  const lease = parseLeaseId(flags.lease ?? '0');
  const ttlMs = flags.ttl === undefined ? undefined : parseTtl(flags.ttl);
  await withGate(host, globals, flags, async (client, format) => {
    const response =
      ttlMs === undefined
        ? client.put(textToBytes(key), bytes, { prevKv, lease, ignoreValue, ignoreLease })
        : putWithTtl(client, textToBytes(key), ignoreValue ? undefined : bytes, { ttlMs, prevKv });
    host.stdout.write(format.put(await response));
  });
}

async function readValue(host: Host, argument: '-' | undefined): Promise<Uint8Array> {
  if (argument === undefined && host.stdin.isTerminal)
    throw usage('missing value: use "distrokv put KEY VALUE", or pipe the value to standard input');
  const value = await host.stdin.readAll(maxValueBytes);
  // A script whose variable is unset omits the value too, and usually has no input.
  if (argument === undefined && value.length === 0)
    throw usage('missing value, and standard input is empty: to store an empty value, use distrokv put KEY ""');
  return value;
}

export interface GetFlags {
  readonly prefix?: true;
  readonly fromKey?: true;
  readonly limit?: string;
  readonly rev?: string;
  readonly keysOnly?: true;
  readonly countOnly?: true;
  readonly printValueOnly?: true;
  readonly consistency?: string;
  readonly order?: string;
  readonly sortBy?: string;
  readonly minModRev?: string;
  readonly maxModRev?: string;
  readonly minCreateRev?: string;
  readonly maxCreateRev?: string;
}

export async function runGet(host: Host, globals: Globals, key: string, rangeEnd: string | undefined, flags: GetFlags): Promise<void> {
  const valueOnly = flags.printValueOnly ?? false;
  const countOnly = flags.countOnly ?? false;
  if (valueOnly && (globals.format ?? 'simple') !== 'simple') throw usage('--print-value-only requires -w simple');
  if (flags.keysOnly && valueOnly) throw usage('--keys-only and --print-value-only are mutually exclusive');
  const serializable = isSerializable(flags);
  const options = {
    ...keySelection('get', rangeEnd, flags),
    limit: boundFlag(flags.limit, '--limit'),
    revision: boundFlag(flags.rev, '--rev'),
    serializable,
    keysOnly: flags.keysOnly ?? false,
    countOnly,
    ...sortOptions(flags),
    minModRevision: boundFlag(flags.minModRev, '--min-mod-rev'),
    maxModRevision: boundFlag(flags.maxModRev, '--max-mod-rev'),
    minCreateRevision: boundFlag(flags.minCreateRev, '--min-create-rev'),
    maxCreateRevision: boundFlag(flags.maxCreateRev, '--max-create-rev'),
  };
  await withClient(globals, 'simple', async (client, format) => {
    host.stdout.write(format.get(await client.get(textToBytes(key), options), { valueOnly, countOnly }));
  });
}

export function isSerializable({ consistency = 'l' }: { readonly consistency?: string }): boolean {
  if (consistency !== 'l' && consistency !== 's')
    throw usage(`--consistency: invalid value ${JSON.stringify(consistency)}: expected l (linearizable) or s (serializable)`);
  return consistency === 's';
}

/** The values of etcdctl's `--sort-by`, which are case-insensitive. */
const sortTargets: Readonly<Record<string, Sort['by']>> = {
  CREATE: 'create',
  KEY: 'key',
  MODIFY: 'mod',
  VALUE: 'value',
  VERSION: 'version',
};

function sortOptions({ order, sortBy }: GetFlags): { readonly sort?: Sort } {
  if (order === undefined && sortBy === undefined) return {};
  const by = sortTargets[(sortBy ?? 'KEY').toUpperCase()];
  if (by === undefined)
    throw usage(`--sort-by: invalid value ${JSON.stringify(sortBy)}: expected one of ${Object.keys(sortTargets).join(', ')}`);
  const direction = (order ?? 'ASCEND').toUpperCase();
  if (direction !== 'ASCEND' && direction !== 'DESCEND')
    throw usage(`--order: invalid value ${JSON.stringify(order)}: expected ASCEND or DESCEND`);
  return { sort: { by, descending: direction === 'DESCEND' } };
}

export interface DeleteFlags extends IndexFlags {
  readonly prefix?: true;
  readonly fromKey?: true;
  readonly prevKv?: true;
}

export async function runDelete(
  host: Host,
  globals: Globals,
  key: string,
  rangeEnd: string | undefined,
  flags: DeleteFlags,
): Promise<void> {
  const options = { ...keySelection('del', rangeEnd, flags), prevKv: flags.prevKv ?? false };
  await withGate(host, globals, flags, async (client, format) => {
    host.stdout.write(format.delete(await client.delete(textToBytes(key), options)));
  });
}

export function keySelection(verb: string, rangeEnd: string | undefined, flags: { prefix?: true; fromKey?: true }): KeySelection {
  if (flags.prefix && flags.fromKey) throw usage('--prefix and --from-key are mutually exclusive');
  if (rangeEnd === undefined) return { prefix: flags.prefix ?? false, fromKey: flags.fromKey ?? false };
  if (flags.prefix || flags.fromKey) throw usage(`${verb} does not accept a range end together with --prefix or --from-key`);
  return { rangeEnd: textToBytes(rangeEnd) };
}

export function decimalArgument(text: string, flag: string): number {
  const n = /^\+?\d+$/.test(text) ? Number(text) : NaN;
  if (!Number.isSafeInteger(n)) throw usage(`${flag}: invalid value ${JSON.stringify(text)}: expected a non-negative integer`);
  return n;
}

/**
 * Parses an integer flag of etcdctl or etcdutl, in any of Go's notations. Positional arguments are always decimal in
 * those programs: see `decimalArgument`.
 */
export function integerFlag(text: string, flag: string): number {
  const n = parseGoInteger(text);
  if (n === undefined || n < 0 || !Number.isSafeInteger(n))
    throw usage(`${flag}: invalid value ${JSON.stringify(text)}: expected a non-negative integer`);
  return n;
}

/** Parses a limit or revision flag of `get`. As in etcd, a negative value means no bound. */
function boundFlag(text: string | undefined, flag: string): number {
  return text === undefined || (parseGoInteger(text) ?? 0) < 0 ? 0 : integerFlag(text, flag);
}
