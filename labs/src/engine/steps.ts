// The steps of a history, and how a report shows them and their I/O.
import { inspect } from 'node:util';
import type { Call, Damage } from './disk.ts';

export interface Crash {
  /**
   * The moments of an operation are those before each of its syncs, and last the one after its return. Any other would
   * add nothing, because a crash before the next sync can leave the same disk. The index wraps around, and -1 is the last.
   */
  readonly moment: number;
  readonly damage: Damage;
  /** A crash during the recovery from this one. */
  readonly again?: Crash | undefined;
}

export type Operation =
  /** The first step of every history, and no other. */
  | { readonly kind: 'open' }
  | { readonly kind: 'put'; readonly key: string; readonly value: string }
  | { readonly kind: 'delete' | 'get'; readonly key: string }
  /** The caller stops after `limit` entries. */
  | { readonly kind: 'scan'; readonly start: string; readonly end?: string | undefined; readonly limit?: number | undefined };

/** After a crash, the engine is opened again, and everything is read. */
export type Step = Operation & { readonly crash?: Crash | undefined };

export const SCAN_ALL: Step = { kind: 'scan', start: '' };
/** A crash after the return, which loses all that is not synced. */
export const PLAIN_CRASH: Crash = { moment: -1, damage: { files: 'lost', names: 'lost', seed: 0 } };

const SHOWN_CHARACTERS = 24;
const LINE_COLUMNS = 110;
const MAX_IO_LINES = 10;

export const isRead = ({ kind }: Operation): boolean => kind === 'get' || kind === 'scan';
export const sizeOf = (step: Step): number => ('key' in step ? step.key.length : 0) + (step.kind === 'put' ? step.value.length : 0);

export const count = (number: number): string => Math.round(number).toLocaleString('en-US');
/** It rounds up, so that a size just above a bound does not look equal to it. */
export const kib = (bytes: number): string => `${count(Math.ceil(bytes / 1024))} KiB`;

/** Shortens a long string, and escapes the characters that a terminal would hide. */
export function show(value: unknown): string {
  if (typeof value !== 'string') return inspect(value, { breakLength: Infinity, maxArrayLength: 8, maxStringLength: SHOWN_CHARACTERS });
  if (value.length > SHOWN_CHARACTERS) return `${show(`${value.slice(0, 10)}…`)} (${count(value.length)} characters)`;
  return JSON.stringify(value).replace(/[\p{C}\p{Zl}]/gu, (character) => `\\u{${character.codePointAt(0)?.toString(16)}}`);
}

export function describeOperation(step: Operation): string {
  if (step.kind === 'open') return 'openEngine';
  if (step.kind === 'put') return `put(${show(step.key)}, ${show(step.value)})`;
  if (step.kind !== 'scan') return `${step.kind}(${show(step.key)})`;
  const range = `${show(step.start)}${step.end === undefined ? '' : `, ${show(step.end)}`}`;
  return `scan(${range})${step.limit === undefined ? '' : ` for ${step.limit === 1 ? 'one entry' : `${step.limit} entries`}`}`;
}

const isTransfer = ({ method }: Call): boolean => method === 'read' || method === 'append' || method === 'write';

/** Returns indented lines. The transfers between two other calls are summed up for each file. */
export function describeCalls(calls: readonly Call[]): string[] {
  const groups: Call[][] = [];
  const open = new Map<string, Call[]>();
  for (const call of calls) {
    if (!isTransfer(call)) open.clear();
    const id = `${call.method} ${call.name}`;
    if (open.get(id)?.push(call) !== undefined) continue;
    groups.push([call]);
    if (isTransfer(call)) open.set(id, groups.at(-1) as Call[]);
  }
  const lines = wrapped(groups.map(describeGroup));
  if (lines.length > MAX_IO_LINES) lines.splice(MAX_IO_LINES / 2, lines.length - MAX_IO_LINES, '…');
  return lines.map((line) => `    ${line}`);
}

function describeGroup(calls: readonly Call[]): string {
  const call = calls[0] as Call;
  const text = `${call.method} ${call.name}`.trimEnd();
  if (call.method === 'truncate') return `${text} to ${call.offset} B`;
  if (!isTransfer(call)) return text;
  if (calls.length > 1) return `${text} (${calls.reduce((sum, { length }) => sum + length, 0)} B in ${calls.length} calls)`;
  return `${text} (${call.length} B${call.offset === 0 ? '' : ` at ${call.offset}`})`;
}

/** Joins the items with commas, in as few lines as they fit. */
export function wrapped(items: readonly string[]): string[] {
  const lines: string[] = [];
  for (const [i, item] of items.entries()) {
    const text = i < items.length - 1 ? `${item},` : item;
    const last = lines.at(-1);
    if (last === undefined || last.length + text.length >= LINE_COLUMNS) lines.push(text);
    else lines[lines.length - 1] = `${last} ${text}`;
  }
  return lines;
}
