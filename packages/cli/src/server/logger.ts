// Implements the server's Logger with pino. The output is either one JSON object per line or human-readable text.
import { hexId } from '@distrokv/base';
import type { LogFields, Logger, LogLevel } from '@distrokv/env';
import { pino } from 'pino';
import { prettyFactory } from 'pino-pretty';
import type { Output } from '../host.ts';
import { STYLED } from '../output/terminal.ts';

export interface LoggerOptions {
  readonly level: LogLevel;
  readonly format: 'json' | 'text';
  readonly color: boolean;
  readonly output: Output;
  /** The member name, which is included in every JSON line. */
  readonly member: string;
}

/** Fields can hold text from clients, such as a user name or a path. */
const MAX_FIELD_LENGTH = 4096;
/** Characters that JSON does not escape, but that can control a terminal, reorder text or end a line. */
const INVISIBLE = /[\u007f-\u009f\p{Cf}\p{Zl}\p{Zp}]/gu;

export function createLogger(options: LoggerOptions): Logger {
  const { output } = options;
  const pretty = prettyFactory({
    colorize: options.color,
    translateTime: 'SYS:HH:MM:ss.l',
    ignore: 'pid,hostname,member',
    singleLine: true,
  });
  const write =
    options.format === 'json'
      ? (line: string) => output.write(visible(line))
      : (line: string) => output.write(visible(pretty(keepEscaped(line))), STYLED);
  const base = { member: options.member };
  const log = pino(
    { level: options.level, base, timestamp: pino.stdTimeFunctions.isoTime, formatters: { level: (level) => ({ level }) } },
    { write },
  );
  const at =
    (level: LogLevel) =>
    (message: string, fields: LogFields = {}): void =>
      log[level](loggable(fields), message);
  return { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error'), fatal: at('fatal') };
}

/** pino-pretty decodes a line's JSON. This doubles the backslash of ESC and CR, so that they are printed as escapes. */
function keepEscaped(line: string): string {
  return line.replace(/\\(\\|u001b|r)/g, (escape, name) => (name === '\\' ? escape : `\\${escape}`));
}

function visible(line: string): string {
  return line.replace(INVISIBLE, (character) =>
    character.replace(/[^]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`),
  );
}

/** Formats bigints, which are IDs, in hexadecimal as etcd does, and serializes errors with their causes. */
function loggable(fields: LogFields): Record<string, unknown> {
  return Object.fromEntries(Object.entries(fields).map(([key, value]) => [key, loggableValue(value)]));
}

function loggableValue(value: unknown): unknown {
  if (typeof value === 'string' && value.length > MAX_FIELD_LENGTH)
    return `${value.slice(0, MAX_FIELD_LENGTH)}... (${value.length} characters)`;
  if (typeof value === 'bigint') return hexId(value);
  if (value instanceof Error) return pino.stdSerializers.err(value);
  return Array.isArray(value) ? value.map(loggableValue) : value;
}
