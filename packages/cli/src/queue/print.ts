// Formats queues and jobs. Names, values and errors come from other programs, so the text formats escape them even in a pipe,
// where a tab or a line feed would otherwise forge a column or a row.
import { isUtf8 } from 'node:buffer';
import { fromUtf8, utf8 } from '@distrokv/base';
import type { FinishedStep, JobResult, JobStatus, QueueCounts } from '@distrokv/kv';
import { formatDuration, measureText } from '@distrokv/pictures';
import { escapeBytes, hexBytes } from '../output/escape.ts';
import { renderTable } from '../output/table.ts';

/** The error column of a table takes the rest of the terminal's width, within these bounds. */
const ERROR_CHARS = { least: 24, most: 100 } as const;

export type Job = JobStatus<Uint8Array>;

export interface QueueSummary extends QueueCounts {
  readonly name: string;
  readonly group?: string | undefined;
  /** It is undefined for a group. */
  readonly oldestWaitingMs: number | undefined;
}

export interface Style {
  readonly isTable: boolean;
  readonly hex: boolean;
  readonly columns: number | undefined;
}

type Row = (string | number)[];

/** Escapes unprintable characters. It also escapes backslashes, so that different names never print alike. */
export const safe = (text: string): string => escapeBytes(utf8(text.replaceAll('\\', '\\\\')));

/** `JSON.stringify` escapes only the controls below U+0020, but a terminal acts on others too. */
export function jsonText(value: unknown): string {
  const escape = (unit: string): string => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return JSON.stringify(value).replaceAll(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, (character) => character.split('').map(escape).join(''));
}

function rowsText(head: string[], rows: readonly Row[], { isTable }: Style): string {
  if (rows.length === 0) return '';
  return isTable ? renderTable(head, rows) : rows.map((row) => `${row.join('\t')}\n`).join('');
}

export function queuesText(queues: readonly QueueSummary[], style: Style): string {
  const age = (ms: number | undefined): string | number => (ms === undefined ? '' : style.isTable ? measureText(formatDuration(ms)) : ms);
  const rows = queues.map((q) => [safe(q.name), q.waiting, q.delayed, q.running, q.dead, age(q.oldestWaitingMs), `${q.paused}`]);
  return rowsText(['QUEUE', 'WAITING', 'DELAYED', 'RUNNING', 'DEAD', 'OLDEST', 'PAUSED'], rows, style);
}

export function queueJson({ name, group, waiting, delayed, running, dead, paused, oldestWaitingMs }: QueueSummary): object {
  return { name, group, waiting, delayed, running, dead, paused, oldest_waiting_ms: oldestWaitingMs };
}

export function jobsText(jobs: readonly Job[], style: Style): string {
  const head = ['ID', 'STATE', 'GROUP', 'ATTEMPTS', 'DUE', 'LAST ERROR'];
  const rows = jobs.map(({ id, state, group = '', attempts, due }) => [safe(id), state, safe(group), attempts, timeText(due)]);
  const widths = head.slice(0, -1).map((name, i) => rows.reduce((most, row) => Math.max(most, `${row[i]}`.length), name.length));
  // Each column has a rule and two spaces, and the table has one more rule.
  const room = (style.columns ?? Infinity) - widths.reduce((sum, width) => sum + width, 3 * head.length + 1);
  const most = style.isTable ? Math.min(Math.max(room, ERROR_CHARS.least), ERROR_CHARS.most) : Infinity;
  const cut = (chars: readonly string[]): string => (chars.length > most ? `${chars.slice(0, most - 1).join('')}…` : chars.join(''));
  return rowsText(
    head,
    rows.map((row, i) => [...row, cut(Array.from(safe(jobs[i]?.error?.message ?? '')))]),
    style,
  );
}

function timeText(time: Date | undefined): string {
  return time?.toJSON()?.replace(/\.\d+Z$/, 'Z') ?? '';
}

export function jobText(job: Job | JobResult<Uint8Array>, { hex }: Style): string {
  const bytesText = (bytes: Uint8Array | undefined): string | undefined => bytes && (hex ? hexBytes(bytes) : escapeBytes(bytes));
  const { error, steps = [], waitingFor } = job;
  const facts = {
    ID: safe(job.id),
    State: job.state,
    Group: job.group && safe(job.group),
    Priority: job.priority,
    Attempts: job.attempts,
    Due: job.due && timeText(job.due),
    'Sleeps in': waitingFor?.kind === 'sleep' ? safe(waitingFor.name) : undefined,
    'Waits for': waitingFor?.kind === 'receive' ? (waitingFor.messages ?? [waitingFor.name]).map(safe).join(' or ') : undefined,
    Progress: job.progress === undefined ? undefined : jsonText(job.progress),
    Value: bytesText(job.value),
    Result: bytesText(job.result),
    'Failed at': error && timeText(error.time),
    'Last error': error && safe(error.message),
  };
  const lines = Object.entries(facts).flatMap(([name, value]) => (value === undefined ? [] : [`${`${name}:`.padEnd(12)}${value}\n`]));
  const stack = error === undefined || error.stack === '' ? [] : error.stack.split('\n').map((line) => `  ${safe(line)}\n`);
  return [...lines, ...stack, ...(steps.length === 0 ? [] : ['Steps:\n']), ...steps.map(stepText)].join('');
}

function stepText({ name, time, result, error, timedOut }: FinishedStep): string {
  const outcome = error === undefined ? (timedOut ? 'timed out' : result === undefined ? 'done' : jsonText(result)) : safe(error);
  return `  ${timeText(time)}  ${safe(name)}: ${outcome}\n`;
}

export function jobJson(job: Job | JobResult<Uint8Array>): object {
  const { id, state, group, priority, attempts, due, progress, value, result, error } = job;
  const steps = job.steps?.map(({ timedOut, ...step }) => ({ ...step, timed_out: timedOut }));
  const values = { ...bytesJson('value', value), ...bytesJson('result', result) };
  return { id, state, group, priority, attempts, due, progress, ...values, error, steps, waiting_for: job.waitingFor };
}

/** The command does not know the queue's codec. As in an export, bytes that are not UTF-8 are in base64. */
function bytesJson(name: string, bytes: Uint8Array | undefined): object {
  if (bytes === undefined) return {};
  return isUtf8(bytes) ? { [name]: fromUtf8(bytes) } : { [`${name}_base64`]: Buffer.from(bytes).toString('base64') };
}
