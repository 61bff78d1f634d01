// Size-based log rotation (`--enable-log-rotation`). Rotated files are named as in etcd: etcd.log becomes
// etcd-2026-12-21T04-05-06.789.log.
import { createReadStream, createWriteStream, existsSync, renameSync } from 'node:fs';
import { readdir, rename, rm } from 'node:fs/promises';
import { basename, dirname, extname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { usage } from '../errors.ts';
import type { SettingsReader } from './settings-reader.ts';

export interface LogRotation {
  readonly maxBytes: number;
  /** The maximum age of rotated files. For this and for `maxFiles`, 0 means no limit. */
  readonly maxAgeMs: number;
  readonly maxFiles: number;
  readonly localTime: boolean;
  readonly compress: boolean;
}

const DAY_MS = 24 * 3_600_000;
const MEGABYTE = 1 << 20;
const defaults = { maxsize: 100, maxage: 0, maxbackups: 0, localtime: false, compress: false };

/** Returns undefined if rotation is disabled. Throws CommandError `usage`. */
export function logRotationOf(read: SettingsReader): LogRotation | undefined {
  if (read.boolean('enable-log-rotation') !== true) return undefined;
  const files = (read.list('log-outputs') ?? []).filter(
    (output) => !/^(default|std(err|out)|systemd\/journal|\/dev\/std(err|out))$/.test(output),
  );
  if (new Set(files).size !== 1 || files[0]?.startsWith('/dev/'))
    throw usage('enable-log-rotation: requires exactly one file in --log-outputs');
  const { maxsize, maxage, maxbackups: maxFiles, localtime: localTime, compress } = parse(read.text('log-rotation-config-json') ?? '{}');
  return { maxBytes: (maxsize || 100) * MEGABYTE, maxAgeMs: maxage * DAY_MS, maxFiles, localTime, compress };
}

function parse(text: string): typeof defaults {
  const invalid = (): Error =>
    usage(
      `log-rotation-config-json: invalid value ${JSON.stringify(text)}; expected JSON such as {"maxsize": 100, "maxbackups": 5, "compress": true}`,
    );
  let given: [string, unknown][];
  try {
    given = Object.entries({ ...(JSON.parse(text) as object) });
  } catch {
    throw invalid();
  }
  // Go's JSON decoder matches keys case-insensitively, and skips nulls and unknown keys.
  const known = given
    .map(([name, value]) => [name.toLowerCase(), value] as const)
    .filter(([name, value]) => Object.hasOwn(defaults, name) && value !== null);
  for (const [name, value] of known) {
    const isCount = typeof value === 'number' && Number.isSafeInteger(value) && value >= 0;
    if (typeof value !== typeof defaults[name as keyof typeof defaults] || !(isCount || typeof value === 'boolean')) throw invalid();
  }
  return { ...defaults, ...Object.fromEntries(known) };
}

/**
 * Renames the log file synchronously, then compresses it and deletes expired files in the background. Background errors
 * are ignored so that they cannot disrupt logging.
 */
export function rotate(path: string, rotation: LogRotation, now: Date): Promise<void> {
  const extension = extname(path);
  const stem = path.slice(0, path.length - extension.length);
  const zoneMs = rotation.localTime ? now.getTimezoneOffset() * 60_000 : 0;
  const nameAt = (ms: number): string => `${stem}-${new Date(ms - zoneMs).toISOString().slice(0, -1).replaceAll(':', '-')}${extension}`;
  let ms = now.getTime();
  // Two rotations in the same millisecond must not overwrite each other.
  while (existsSync(nameAt(ms)) || existsSync(`${nameAt(ms)}.gz`)) ms++;
  const rotated = nameAt(ms);
  renameSync(path, rotated);
  return compressAndPrune(stem, extension, rotated, rotation, now).catch(() => undefined);
}

async function compressAndPrune(
  stem: string,
  extension: string,
  rotated: string,
  { compress, maxFiles, maxAgeMs }: LogRotation,
  now: Date,
): Promise<void> {
  if (compress) {
    const { createGzip } = await import('node:zlib');
    await pipeline(createReadStream(rotated), createGzip(), createWriteStream(`${rotated}.gz.tmp`, { mode: 0o600 }));
    await rename(`${rotated}.gz.tmp`, `${rotated}.gz`);
    await rm(rotated);
  }
  const directory = dirname(stem);
  const older = (await readdir(directory)).flatMap((name) => {
    const timeMs = timeOf(name, `${basename(stem)}-`, extension);
    return timeMs === undefined ? [] : [{ name, timeMs }];
  });
  older.sort((a, b) => b.timeMs - a.timeMs);
  const expired = older.filter(({ timeMs }, i) => (maxFiles > 0 && i >= maxFiles) || (maxAgeMs > 0 && now.getTime() - timeMs > maxAgeMs));
  for (const { name } of expired) await rm(join(directory, name), { force: true });
}

/** Parses the rotation time from a file name. Returns undefined if the file is not a rotated log. */
function timeOf(name: string, prefix: string, extension: string): number | undefined {
  const rest = name.endsWith('.gz') ? name.slice(0, -3) : name;
  if (!rest.startsWith(prefix) || !rest.endsWith(extension)) return undefined;
  const time = rest.slice(prefix.length, rest.length - extension.length);
  const match = /^(\d{4}-\d\d-\d\dT\d\d)-(\d\d)-(\d\d\.\d{3})$/.exec(time);
  return match === null ? undefined : Date.parse(`${match[1]}:${match[2]}:${match[3]}Z`);
}
