// Code shared by the backup commands: opening the target with its encryption keys, parsing the restore point from the
// flags, and rebuilding the store in a temporary directory.
import { messageOf } from '@distrokv/base';
import { type Env, FsError, type LogFields, type Logger, silentLogger } from '@distrokv/env';
import {
  Archive,
  type LogPosition,
  type RestorePoint,
  type RebuiltPoint,
  type RestorePlan,
  formatPosition,
  formatTime,
  planRestore,
  rebuildStore,
} from '@distrokv/server';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { commandEnv, watchCall } from '../command-env.ts';
import { decimalArgument } from '../kv/kv.ts';
import { CommandError, usage } from '../errors.ts';
import type { Host } from '../host.ts';
import { tryParseInstant } from '../instant.ts';
import { withProgress } from '../snapshot/progress.ts';
import { readBackupKeys } from './key-file.ts';
import { openBackup } from './open-target.ts';

export interface SourceFlags {
  readonly timeline?: string;
  readonly backupKeyFile?: string;
  readonly allowUnencrypted?: true;
}

export interface PointFlags extends SourceFlags {
  readonly at?: string;
  readonly revision?: string;
  readonly position?: string;
  readonly allowIncomplete?: true;
}

export interface Source {
  readonly env: Env;
  readonly archive: Archive;
  /** The timeline ID, if the flags or the URL specify one. */
  readonly timeline: string | undefined;
  /** Reads the key file again, if there is one. */
  readonly readKeys: (() => Uint8Array[]) | undefined;
}

/** Captures the day, the time and the optional zone of `--at`. */
const TIME = /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?)(Z|[+-]\d\d:?\d\d)?$/i;

/** Opens the backup at `url`. Throws CommandError `usage` for an invalid URL, timeline ID or key file. */
export function openSource(host: Host, url: string, flags: SourceFlags): Source {
  const { target, cluster } = openBackup(url, host.env);
  const timeline = flags.timeline?.toLowerCase() ?? cluster;
  if (timeline !== undefined && !/^[0-9a-f]{32}$/.test(timeline))
    throw usage(
      `--timeline: ${JSON.stringify(timeline)} is not an ID of 32 hexadecimal digits; run "distrokv backup list" to see the timeline IDs`,
    );
  if (cluster !== undefined && timeline !== cluster) throw usage(`--timeline does not match the timeline in the path, ${cluster}`);
  const keyFile = flags.backupKeyFile || host.env['DISTROKV_BACKUP_KEY_FILE'] || host.env['ETCD_BACKUP_KEY_FILE'];
  const env = commandEnv(host);
  const readKeys = keyFile ? (): Uint8Array[] => readBackupKeys(keyFile) : undefined;
  return { env, timeline, readKeys, archive: new Archive(target, { env, keys: readKeys?.(), allowsUnencrypted: flags.allowUnencrypted }) };
}

/** Throws CommandError `usage` for malformed or conflicting flags. */
export function parseRestorePoint({ env, timeline }: Source, { at, revision, position, allowIncomplete }: PointFlags): RestorePoint {
  if ([at, revision, position].filter((each) => each !== undefined).length > 1)
    throw usage('--at, --revision and --position are mutually exclusive');
  return {
    cluster: timeline,
    timeMs: at === undefined ? undefined : parseTime(at, env.clock.wallMs()),
    revision: revision === undefined ? undefined : decimalArgument(revision, '--revision'),
    position: position === undefined ? undefined : parsePosition(position),
    allowsIncomplete: allowIncomplete,
  };
}

/** A time without a zone is interpreted as UTC, like the timestamps in the logs. */
function parseTime(at: string, nowMs: number): number {
  const [, day = '', time = '', zone = 'Z'] = TIME.exec(at) ?? [];
  const timeMs = tryParseInstant(`${day}T${time}${zone}`)?.epochMilliseconds;
  if (timeMs === undefined)
    throw usage(
      `--at: ${JSON.stringify(at)} is not a valid time; expected a format such as 2026-03-01T12:30:00Z or 2026-03-01T13:30:00+01:00`,
    );
  if (timeMs > nowMs) throw usage(`--at: ${formatTime(timeMs)} is in the future; the current time is ${formatTime(nowMs)}`);
  return timeMs;
}

/** Parses INDEX, the position after a Raft log entry, or INDEX.N, the position after only the first N commands of that entry. */
function parsePosition(text: string): LogPosition {
  const [, index, commands] = /^(\d{1,15})(?:\.([1-9]\d{0,8}))?$/.exec(text) ?? [];
  if (index === undefined) throw usage(`--position: ${JSON.stringify(text)} is not a log position such as 1234 or 1234.2`);
  return { index: Number(index), commands: commands === undefined ? undefined : Number(commands) };
}

export function describePoint({ position, revision, timeMs }: Pick<RebuiltPoint, 'position' | 'revision' | 'timeMs'>): string {
  return `position ${formatPosition(position)} (revision ${revision}, ${timeMs === 0 ? 'time unknown' : formatTime(timeMs)})`;
}

/** Returns a logger that prints warnings and errors to standard error and discards everything else. */
export function warningLogger(host: Host): Logger {
  const warn = (message: string, fields: LogFields = {}): void =>
    host.stderr.write(`Warning: ${[message, ...Object.values(fields)].join(': ')}\n`);
  return { ...silentLogger, warn, error: warn };
}

/** `shortfall` is the reason why the backup did not reach the requested point, which only `--allow-incomplete` permits. */
export function warnOfShortfall(host: Host, { archive }: Source, shortfall: string | undefined): void {
  if (shortfall !== undefined)
    warningLogger(host).warn(`the restored state may differ from the requested one: ${archive.title} ${shortfall}`);
}

/**
 * Awaits `work`, and treats any failure of the backup target as an operational error rather than a bug. An error
 * without a `code` is wrapped in CommandError `failed`.
 */
export async function withTargetErrors<T>({ archive }: Source, work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    if (error instanceof FsError && error.code === 'not-a-directory')
      throw new CommandError(
        'failed',
        `${archive.title} is a file, but a backup target is a directory; use "distrokv snapshot restore" for a snapshot file`,
        {
          cause: error,
        },
      );
    if (error instanceof Error && 'code' in error) throw error;
    throw new CommandError('failed', `${archive.title}: ${messageOf(error)}`, { cause: error });
  }
}

export function planFor(source: Source, moment: RestorePoint): Promise<RestorePlan> {
  return withTargetErrors(source, planRestore(source.archive, moment));
}

export interface RebuildRequest {
  readonly plan: RestorePlan;
  /** The path prefix of the temporary directory, which needs space for the entire store. The default is in TMPDIR. */
  readonly prefix?: string;
  /** A key whose last change is to be reported in the rebuilt point. */
  readonly watched?: Uint8Array;
}

/** Rebuilds the store in a temporary directory, passes it to `use`, and then deletes it. */
export async function withRebuiltStore<T>(
  host: Host,
  source: Source,
  { prefix = join(tmpdir(), 'distrokv-'), ...request }: RebuildRequest,
  use: (point: RebuiltPoint, directory: string) => Promise<T>,
): Promise<T> {
  const { env, archive: place } = source;
  const directory = await watchCall(host, 'create', prefix, mkdtemp(prefix));
  try {
    const point = await withProgress(host, env.timers, 'temporary files were removed', (onProgress) =>
      withTargetErrors(
        source,
        rebuildStore({ env, place, ...request, directory: join(directory, 'db'), onProgress, logger: warningLogger(host) }),
      ),
    );
    warnOfShortfall(host, source, point.shortfall);
    return await use(point, join(directory, 'db'));
  } finally {
    await watchCall(host, 'remove', directory, rm(directory, { recursive: true, force: true }));
  }
}
