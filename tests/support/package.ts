// Packs the published `distrokv` package, and installs it into a project as a user would.
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { cacheKey, createOnce } from './cache.ts';
import { repository } from './cluster.ts';

const scriptUrl = (name: string): string => pathToFileURL(path.join(repository, 'scripts/package', name)).href;

export function npm(cwd: string, ...args: string[]): string {
  return execFileSync('npm', args, { cwd, encoding: 'utf8', shell: process.platform === 'win32' });
}

/** Returns the path of the package's tarball. The tests of one build share it. */
export function packedPackage(): string {
  const filesIn = (folder: string): string[] => fs.readdirSync(path.join(repository, folder)).map((name) => `${folder}/${name}`);
  // The build rewrites dist/compiled whenever a workspace has been compiled.
  const inputs = ['dist/compiled', 'package.json', 'package-lock.json', 'LICENSE', ...filesIn('bin'), ...filesIn('scripts/package')];
  const manual = fs
    .readdirSync(path.join(repository, 'docs'), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.md'));
  const key = cacheKey(
    'package',
    [...inputs, ...manual.map((name) => `docs/${name}`)].map((file) => path.join(repository, file)),
  );
  const packages = path.join(repository, '.cache/packages');
  createOnce(path.join(packages, key), (directory) => {
    for (const name of fs.readdirSync(packages))
      if (!name.startsWith(key)) fs.rmSync(path.join(packages, name), { recursive: true, force: true });
    const folder = path.join(directory, 'files');
    fs.mkdirSync(folder);
    const program = 'await (await import(process.argv[1])).writeWholePackage(process.argv[2], process.argv[3]);';
    execFileSync(process.execPath, ['--input-type=module', '--eval', program, scriptUrl('package.mjs'), repository, folder]);
    fs.renameSync(path.join(folder, npm(folder, 'pack', '--silent').trim()), path.join(directory, 'distrokv.tgz'));
    fs.rmSync(folder, { recursive: true });
  });
  return path.join(packages, key, 'distrokv.tgz');
}

/** Writes a tarball of the package to `directory` in which only the command works. The build has already bundled that. */
export async function packCommand(directory: string): Promise<void> {
  const { writePublishedFiles } = (await import(scriptUrl('published-files.mjs'))) as {
    writePublishedFiles: (root: string, folder: string) => void;
  };
  const folder = path.join(directory, 'package');
  for (const name of ['bin', 'dist']) fs.cpSync(path.join(repository, name), path.join(folder, name), { recursive: true });
  writePublishedFiles(repository, folder);
  const { version } = JSON.parse(fs.readFileSync(path.join(folder, 'package.json'), 'utf8')) as { readonly version: string };
  execFileSync('tar', ['-czf', `distrokv-${version}.tgz`, 'package'], { cwd: directory });
}

/** Adds the package's optional peer dependencies, which a user would install separately, to the project in `directory`. */
export function linkPeers(directory: string): void {
  const manifest = fs.readFileSync(path.join(directory, 'node_modules/distrokv/package.json'), 'utf8');
  for (const name of Object.keys((JSON.parse(manifest) as { readonly peerDependencies: object }).peerDependencies))
    fs.symlinkSync(path.join(repository, 'node_modules', name), path.join(directory, 'node_modules', name));
}
