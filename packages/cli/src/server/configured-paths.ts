// Lists the files and directories that a server's settings name. A member refuses to make its first start in a data directory that
// holds another program's files. With only one volume, its own configured files are there too, so that check needs this list.
import { realpathSync } from 'node:fs';
import { basename, dirname, join, relative, resolve } from 'node:path';
import { DirectoryBackupTarget } from '@distrokv/server';
import type { ServerSetup } from './config.ts';
import { findServerFlag } from './flags.ts';
import { logFilesOf } from './log-outputs.ts';
import type { Settings } from './settings.ts';

export function configuredPathsOf(settings: Settings, { config, logOutputs }: ServerSetup): string[] {
  const { listenClientUrls, listenPeerUrls, listenClientHttpUrls = [], listenMetricsUrls = [], backup, jwt } = config;
  const isPath = (flag: string): boolean => ['FILE', 'DIR'].includes(findServerFlag(flag)?.placeholder ?? '');
  const backupFolder = backup?.place instanceof DirectoryBackupTarget ? backup.place.folder : undefined;
  const paths = [
    ...[...settings.values].filter(([flag]) => isPath(flag)).map(([, { value }]) => value),
    ...[listenClientUrls, listenPeerUrls, listenClientHttpUrls, listenMetricsUrls].flat().map(({ host }) => /^unix:(.+)/.exec(host)?.[1]),
    ...logFilesOf(logOutputs),
    settings.configFile,
    jwt?.privateKeyFile,
    jwt?.publicKeyFile,
    backupFolder,
  ];
  // A configured path and the data directory may each be spelled through symbolic links. So the list has every spelling of each path,
  // also as seen through the configured spelling of the data directory.
  const data = resolve(config.dataDirectory);
  const spellings = paths.flatMap((path) => (path ? spellingsOf(resolve(path)) : []));
  return [...new Set([...spellings, ...spellings.map((path) => join(data, relative(realPathOf(data), path)))])];
}

/** Returns the path itself, and one variant for each of its leading parts, in which the symbolic links of that part are resolved. */
function spellingsOf(path: string): string[] {
  if (dirname(path) === path) return [path];
  return [realPathOf(path), ...spellingsOf(dirname(path)).map((parent) => join(parent, basename(path)))];
}

/** A configured path need not exist yet. */
function realPathOf(path: string): string {
  try {
    return realpathSync(path);
  } catch {
    return path;
  }
}
