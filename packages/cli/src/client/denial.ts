// Explains "etcdserver: permission denied". Programs match that string, so the server cannot add to it. The client
// knows the user and the request, and supplies the rest.
import { prefixEnd, quote } from '@distrokv/base';
import { ClientError, isRefusal } from '@distrokv/client';
import type { Command } from 'commander';
import type { Host } from '../host.ts';
import { readGlobals } from './globals.ts';

type Access = NonNullable<ClientError['request']>['accesses'][number];

const MAX_NAMED_ACCESSES = 3;
/** These commands log in to two clusters, and an error does not tell which user was denied. */
const TWO_USER_COMMANDS: ReadonlySet<string> = new Set(['migrate', 'mirror', 'make-mirror']);
/** Their requests name keys, but only as the subject of an administrative change. */
const ADMIN_COMMANDS: ReadonlySet<string> = new Set(['role', 'quota', 'tenant']);

/** Returns what to append to the message of `command` if a denial caused `error`, and otherwise an empty string. */
export function explainDenial(error: unknown, command: Command, host: Host): string {
  if (!(error instanceof ClientError)) return error instanceof Error ? explainDenial(error.cause, command, host) : '';
  // For a subcommand such as `role add`, this is the name of its group.
  const name = (command.parent?.parent ? command.parent : command).name();
  if (!isRefusal(error, 'permission-denied') || TWO_USER_COMMANDS.has(name)) return '';
  // Without --user, a token or a certificate identifies the user.
  const user = readGlobals(command, host).login?.username;
  const who = user === undefined ? 'the user' : `user ${JSON.stringify(user)}`;
  const { accesses = [], hasLease = false } = ADMIN_COMMANDS.has(name) ? {} : (error.request ?? {});
  // Each access is a key or a range that the request reads or writes. A denied request without any must have needed the root role.
  const needs = [...new Set(accesses.map(describe))];
  if (needs.length > MAX_NAMED_ACCESSES) needs.splice(MAX_NAMED_ACCESSES, Infinity, `${needs.length - MAX_NAMED_ACCESSES} more`);
  if (hasLease || (name === 'lease' && command.name() !== 'list')) needs.push('access to every key of the lease');
  if (needs.length === 0) return `: ${who} lacks the root role: log in as a user who has it`;
  const remedy = `"distrokv user get ${user ?? 'NAME'} --detail" lists its permissions, and root adds one with "distrokv role grant-permission"`;
  return `: ${who} lacks ${needs.length > 1 ? 'at least one of: ' : ''}${needs.join(', ')}. ${remedy}`;
}

function describe(access: Access): string {
  return `${access.kind === 'readwrite' ? 'read and write' : access.kind} access to ${rangeText(access)}`;
}

function rangeText({ key, rangeEnd }: Access): string {
  const isZero = (bytes: Uint8Array): boolean => bytes.length === 1 && bytes[0] === 0;
  if (rangeEnd.length === 0) return `the key ${quote(key)}`;
  if (isZero(rangeEnd)) return key.length === 0 || isZero(key) ? 'all keys' : `all keys from ${quote(key)}`;
  const end = prefixEnd(key);
  return end && Buffer.compare(end, rangeEnd) === 0 ? `the prefix ${quote(key)}` : `the range [${quote(key)}, ${quote(rangeEnd)})`;
}
