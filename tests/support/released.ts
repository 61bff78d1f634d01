// Lists the releases, and builds one from the repository's Git history.
import { execFileSync, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { cacheKey, copyFromCache, createOnce } from './cache.ts';
import { repository } from './cluster.ts';

/** The released commits, oldest first. */
export const releases = [
  'cbb3d05',
  '53872517',
  'ac9578ca',
  'd720c1df',
  'f964c899',
  '949cfac7',
  '7d983a64',
  '04bb424d',
  '6d7d4e75',
  'e3b2cc6e',
  '413736d0',
] as const;
export type Release = (typeof releases)[number];

export const previousRelease: Release = releases.at(-1) ?? releases[0];

/** The last release that lacks steps, purges and the feature levels above 7. */
export const RELEASE_0_8: Release = 'e3b2cc6e';

/** Returns the path of a release's `distrokv` script, or a skip reason if the commit is unavailable. */
export function releasedProgram(commit: Release): { readonly program: string } | { readonly missing: string } {
  const missing = missingReason(commit);
  return missing === undefined ? { program: path.join(buildRelease(commit), 'main.mjs') } : { missing };
}

/**
 * Returns the directory that contains a release's compiled `packages/`. The release is compiled once for all checkouts.
 * Each gets a copy in its own .cache, from where the third-party dependencies resolve to its node_modules.
 */
export function buildRelease(commit: Release): string {
  const key = cacheKey(`release-${commit}`, [import.meta.filename, path.join(repository, 'node_modules/typescript/package.json')]);
  const directory = path.join(repository, '.cache', key);
  createOnce(directory, (staging) => {
    copyFromCache(key, staging, (entry) => {
      // The compiler needs the checkout's dependencies too.
      const workspace = path.join(staging, 'workspace');
      fs.mkdirSync(workspace);
      compile(commit, workspace);
      fs.cpSync(workspace, entry, { recursive: true, verbatimSymlinks: true });
      fs.rmSync(workspace, { recursive: true });
    });
  });
  return directory;
}

/** Returns a skip reason if the commit is unavailable. */
export function missingReason(commit: Release): string | undefined {
  const { status, stderr, error } = spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: repository, encoding: 'utf8' });
  if (status === 0) return undefined;
  return `install git, and use a full clone for the earlier releases: ${commit}: ${error?.message ?? stderr.trim()}`;
}

/**
 * Compiles a release in `directory`. Its packages resolve each other there, and only third-party dependencies come from
 * the current installation.
 */
function compile(commit: Release, directory: string): void {
  const sources = ['packages', 'tsconfig.base.json', ':!*.test.ts', ':!*/test-support/*'];
  const archive = execFileSync('git', ['archive', commit, ...sources], { cwd: repository, maxBuffer: 1 << 28 });
  execFileSync('tar', ['-x', '-C', directory], { input: archive });
  const scope = path.join(directory, 'node_modules/@distrokv');
  fs.mkdirSync(scope, { recursive: true });
  for (const name of fs.readdirSync(path.join(directory, 'packages'))) fs.symlinkSync(`../../packages/${name}`, path.join(scope, name));
  // The build scripts generate the dashboard page. A stub is enough, because no test opens the dashboard of a release.
  const generated = path.join(directory, 'packages/dashboard/src/generated');
  fs.mkdirSync(generated, { recursive: true });
  fs.writeFileSync(path.join(generated, 'page.ts'), "export const html = '', style = '', script = '', chapters = {};\n");
  const projects = ['distrokv', 'abstract-level', 'keyv', 'unstorage'].map((name) => `packages/${name}`);
  const tsc = path.join(repository, 'node_modules/typescript/bin/tsc');
  execFileSync(process.execPath, [tsc, '-b', '--noCheck', '--sourceMap', 'false', '--declarationMap', 'false', ...projects], {
    cwd: directory,
    stdio: 'inherit',
  });
  const entry = `import { main } from './packages/distrokv/dist/cli/main.js';\nawait main(process.argv.slice(2));\n`;
  fs.writeFileSync(path.join(directory, 'main.mjs'), entry);
}
