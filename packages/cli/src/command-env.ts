// The `Env` of the commands that work on files. A `FileWatch` times each of its file operations, so that the command can report one
// that hangs, and can exit on request without waiting for it.
import { type Env, FileWatch, type Patience, createNodeEnv, describeHang, withFsError } from '@distrokv/env';
import type { Host } from './host.ts';
import { formatSize } from './output/format.ts';

/** After a stop request, one file operation may take this long. Supervisors usually wait for 30 s before they kill. */
export const STOP_PATIENCE: Patience = { waitMs: 20_000, hungMs: 20_000 };
const PROGRESS_MS = 10_000;
/** Progress is reported only after this many bytes, or after `QUIET_MS`, because scripts take any output for a problem. */
const QUIET_BYTES = 256 << 20;
const QUIET_MS = 120_000;

let watch: FileWatch | undefined;
let unsubscribe: (() => void) | undefined;

/** The watch over all files of this process, including those of a backup target. */
export function processWatch(): FileWatch {
  return (watch ??= FileWatch.of(createNodeEnv()));
}

/** From now on, reports hangs on standard error. */
export function reportHangs(host: Host): void {
  unsubscribe?.();
  unsubscribe = processWatch().onHang((hang) => host.stderr.write(`Warning: ${describeHang(hang)}\n`));
}

/** Returns the watched environment, and reports its hangs. */
export function commandEnv(host: Host): Env {
  reportHangs(host);
  return processWatch().env;
}

/** Wraps a direct call of node:fs so that it behaves like a method of `Env`: it is watched for hangs, and fails with FsError. */
export function watchCall<T>(host: Host, operation: string, path: string, call: Promise<T>): Promise<T> {
  FileWatch.adopt(commandEnv(host).fs, { operation, path, ms: 0 }, call);
  return withFsError(call, operation, path);
}

/** Whether a call or a thread has stood still for a second. */
export function isStalled(): boolean {
  return (watch?.oldest?.ms ?? 0) > 0;
}

/** Ends the process, as a crash would, if a hung file operation keeps an interrupted command from cleaning up. */
export async function exitIfHung(host: Host): Promise<void> {
  if (host.exit === undefined) return;
  const hang = await watch?.waitUnlessHung(new Promise(() => {}), STOP_PATIENCE);
  if (hang === undefined) return;
  host.stderr.write(`Error: interrupted without cleaning up, because ${describeHang(hang)}\n`);
  await host.exit(1);
}

interface ReportOptions {
  /** Called before each report, so that the caller can end the line of a progress bar. */
  readonly beforeLine?: () => void;
  /** The watch whose reads and writes are reported. The default is that of the process. */
  readonly of?: FileWatch;
}

/** Prints periodically what large or very slow `work` has read and written. */
export async function withActivityReports<T>(
  host: Host,
  work: Promise<T>,
  { beforeLine, of = processWatch() }: ReportOptions = {},
): Promise<T> {
  const before = of.activity;
  let elapsedMs = 0;
  const timer = of.env.timers.every(PROGRESS_MS, () => {
    const { readBytes, writtenBytes, path } = of.activity;
    const [read, written] = [readBytes - before.readBytes, writtenBytes - before.writtenBytes];
    elapsedMs += PROGRESS_MS;
    if (read + written <= (elapsedMs < QUIET_MS ? QUIET_BYTES : 0)) return;
    beforeLine?.();
    host.stderr.write(`still working: read ${formatSize(read)}, wrote ${formatSize(written)}, now at ${path}\n`);
  });
  try {
    return await work;
  } finally {
    timer.cancel();
  }
}
