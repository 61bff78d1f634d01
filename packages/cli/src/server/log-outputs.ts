// Opens the log destinations of a server: standard error (the default, as in etcd), standard output, or files. A script
// that waits for the ready line may read either stream, so run.ts also writes that line to standard output.
import { appendFileSync, statSync } from 'node:fs';
import { unescape } from 'node:querystring';
import { messageOf } from '@distrokv/base';
import { usage } from '../errors.ts';
import type { Host, Output } from '../host.ts';
import { type LogRotation, rotate } from './log-rotation.ts';

/**
 * The names that select standard error. That includes etcd's `systemd/journal`, because systemd sends standard error to
 * the journal.
 */
const STANDARD_ERROR: readonly string[] = ['default', 'stderr', '/dev/stderr', 'systemd/journal'];
const STANDARD_OUTPUT: readonly string[] = ['stdout', '/dev/stdout'];
const MAX_WAITING_BYTES = 16 << 20;

export interface LogOutputs {
  /** Writes to every destination. */
  readonly output: Output;
  /** Whether standard output is one of the destinations. */
  readonly hasStandardOutput: boolean;
  /** Whether standard error is one of them. */
  readonly hasStandardError: boolean;
  /** Called when a destination that has stopped reading takes lines again, with the number that it has missed. */
  onDropped: (lines: number) => void;
}

/** Opens the destinations in `--log-outputs`. Throws CommandError `usage` if a file is not writable. */
export function openLogOutputs(host: Host, names: readonly string[] = ['default'], rotation?: LogRotation): LogOutputs {
  const outputs = new Set<Output>();
  for (const name of names) {
    if (STANDARD_ERROR.includes(name)) outputs.add(host.stderr);
    else if (STANDARD_OUTPUT.includes(name)) outputs.add(host.stdout);
    else outputs.add(fileOutput(pathOf(name), host.stderr, rotation));
  }
  const all = [...outputs].map((one) => bounded(one, (lines) => log.onDropped(lines)));
  const output: Output = {
    isTerminal: all.every(({ isTerminal }) => isTerminal),
    write: (data, options) => all.forEach((one) => one.write(data, options)),
    drain: async () => void (await Promise.all(all.map((one) => one.drain()))),
  };
  const log: LogOutputs = {
    output,
    hasStandardOutput: outputs.has(host.stdout),
    hasStandardError: outputs.has(host.stderr),
    onDropped: () => {},
  };
  return log;
}

/** Returns the paths of the files among the destinations in `--log-outputs`. */
export function logFilesOf(names: readonly string[] = []): string[] {
  return names.filter((name) => !STANDARD_ERROR.includes(name) && !STANDARD_OUTPUT.includes(name)).map(pathOf);
}

/** Drops lines while too many wait for the reader, which would otherwise fill the member's memory. */
function bounded(output: Output, onDropped: (lines: number) => void): Output {
  let dropped = 0;
  const report = (): void => {
    const lines = dropped;
    dropped = 0;
    onDropped(lines);
  };
  return {
    isTerminal: output.isTerminal,
    write(data, options) {
      if ((output.waitingBytes ?? 0) < MAX_WAITING_BYTES) output.write(data, options);
      else if (dropped++ === 0) output.drain().then(report, () => {});
    },
    drain: () => output.drain(),
  };
}

/**
 * The file is reopened for every line, so it is recreated after an external tool such as logrotate moves it. A line
 * that cannot be written, for example because the disk is full, goes to `fallback`.
 */
function fileOutput(path: string, fallback: Output, rotation: LogRotation | undefined): Output {
  const append = (data: string | Uint8Array): void => {
    const bytes = typeof data === 'string' ? Buffer.from(data) : data;
    if (rotation !== undefined) rotateIfFull(path, rotation, bytes.length);
    appendFileSync(path, bytes, { mode: 0o600 });
  };
  try {
    append('');
  } catch (error) {
    throw usage(`log-outputs: ${path}: cannot be written: ${messageOf(error)}`);
  }
  return {
    isTerminal: false,
    write: (data) => {
      try {
        append(data);
      } catch {
        fallback.write(data);
      }
    },
    drain: () => Promise.resolve(),
  };
}

function rotateIfFull(path: string, rotation: LogRotation, addedBytes: number): void {
  const size = statSync(path, { throwIfNoEntry: false })?.size ?? 0;
  if (size === 0 || size + addedBytes <= rotation.maxBytes) return;
  try {
    void rotate(path, rotation, new Date());
  } catch {
    // Windows refuses the rename while a log viewer has the file open. The file keeps growing until the viewer closes
    // it.
  }
}

/** Converts a file:// URL, which etcd's logger also accepts, to a path. */
function pathOf(name: string): string {
  return name.replace(/^file:\/\/(localhost)?(\/.*)$/, (_, __, path: string) => unescape(path));
}
