// Packs the published `distrokv` package, and installs it into a project as a user would.
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { repository } from './cluster.ts';

export function npm(cwd: string, ...args: string[]): string {
  return execFileSync('npm', args, { cwd, encoding: 'utf8', shell: process.platform === 'win32' });
}

/** Writes the package to the new directory `directory`, and returns the path of its tarball. */
export async function packPackage(directory: string): Promise<string> {
  fs.mkdirSync(directory);
  const script = pathToFileURL(path.join(repository, 'scripts/package/package.mjs')).href;
  const { writeWholePackage } = (await import(script)) as { readonly writeWholePackage: (root: string, folder: string) => Promise<void> };
  await writeWholePackage(repository, directory);
  return path.join(directory, npm(directory, 'pack', '--silent').trim());
}

/** Writes a tarball of the package to `directory` that has only the command, without the library and its types. */
export async function packCommand(directory: string): Promise<void> {
  const load = <T>(name: string): Promise<T> => import(pathToFileURL(path.join(repository, 'scripts/package', name)).href) as Promise<T>;
  const { bundle } = await load<{ bundle: (root: string, folder: string, entries: object) => Promise<unknown> }>('bundle.mjs');
  const { cliEntries, workerEntries } = await load<{ cliEntries: object; workerEntries: object }>('entry-points.mjs');
  const { writePublishedFiles } = await load<{ writePublishedFiles: (root: string, folder: string) => void }>('published-files.mjs');
  const folder = path.join(directory, 'package');
  fs.cpSync(path.join(repository, 'bin'), path.join(folder, 'bin'), { recursive: true });
  await bundle(repository, path.join(folder, 'dist'), { ...cliEntries, ...workerEntries });
  writePublishedFiles(repository, folder);
  const { version } = JSON.parse(fs.readFileSync(path.join(folder, 'package.json'), 'utf8')) as { readonly version: string };
  execFileSync('tar', ['-czf', `distrokv-${version}.tgz`, 'package'], { cwd: directory });
}

/** Adds the package to the project in `directory`, with the optional peer dependencies that a user would install separately. */
export function installPackage(directory: string, tarball: string): void {
  npm(directory, 'install', '--no-save', '--offline', '--ignore-scripts', '--no-audit', '--no-fund', tarball);
  const manifest = fs.readFileSync(path.join(directory, 'node_modules/distrokv/package.json'), 'utf8');
  for (const name of Object.keys((JSON.parse(manifest) as { readonly peerDependencies: object }).peerDependencies))
    fs.symlinkSync(path.join(repository, 'node_modules', name), path.join(directory, 'node_modules', name));
}
