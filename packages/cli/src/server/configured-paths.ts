// Lists the files and directories that a server's settings name. A member with one volume keeps them in its data directory,
// where they must not pass for another program's data.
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
  // Either side may be spelled through a symbolic link.
  const data = resolve(config.dataDirectory);
  const spellings = paths.flatMap((path) => (path ? spellingsOf(resolve(path)) : []));
  return [...new Set([...spellings, ...spellings.map((path) => join(data, relative(realPathOf(data), path)))])];
}

/** Returns the path as it is, and with the links in each of its beginnings resolved. */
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
