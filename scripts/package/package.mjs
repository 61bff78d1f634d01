// Assembles the published `distrokv` package from the compiled workspaces (decisions/0012-one-package.md).
import { copyFileSync, cpSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { dirname, relative, resolve } from 'node:path';
import { bundle } from './bundle.mjs';
import { libraryEntries, cliEntries, workerEntries } from './entry-points.mjs';
import { writeManual } from './manual.mjs';
import { writeNotices } from './notices.mjs';
import { writePublishedFiles } from './published-files.mjs';
import { pageLibraries } from '../dashboard-page.mjs';
import { writeTypes } from './declarations.mjs';

/**
 * Makes source maps name their sources as if `dist` were in the checkout, so that they are the same wherever it is built.
 * @param {string} root
 * @returns {import('rolldown').Plugin}
 */
const sourcesInPackage = (root) => ({
  name: 'sources-in-package',
  outputOptions: (options) => ({
    ...options,
    sourcemapPathTransform: (source, mapPath) => relative(`${root}/dist`, resolve(dirname(mapPath), source)).replaceAll('\\', '/'),
  }),
});

/** Writes the bundle, its type declarations, the manual and the license notices to `dist` in `folder`. */
export async function writePackage(root, folder = root) {
  const staging = `${folder}/dist.unfinished`;
  rmSync(staging, { recursive: true, force: true });
  const manifest = JSON.parse(readFileSync(`${root}/package.json`, 'utf8'));
  const files = await bundle(root, staging, { ...libraryEntries, ...cliEntries, ...workerEntries }, [sourcesInPackage(root)]);
  writeNotices([...files, ...pageLibraries.map((file) => `${root}/${file}`)], staging, manifest);
  writeTypes(root, staging);
  writeManual(root, `${staging}/manual`, manifest.version);
  rmSync(`${folder}/dist`, { recursive: true, force: true });
  renameSync(staging, `${folder}/dist`);
}

/** Writes every file of the package into a separate directory, without modifying the repository. */
export async function writeWholePackage(root, folder) {
  await writePackage(root, folder);
  writePublishedFiles(root, folder);
  copyFileSync(`${root}/LICENSE`, `${folder}/LICENSE`);
  cpSync(`${root}/bin`, `${folder}/bin`, { recursive: true });
}
