// Produces the package.json and README.md of the published package. The files in the root describe the repository: they
// have workspaces, relative links, and lifecycle scripts, which make npm warn about a package or refuse it. npm packs
// the files in the root, so the published versions replace them there while it runs.
import { copyFileSync, existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { repositoryAddress } from './repository-address.mjs';

const replacedFiles = ['package.json', 'README.md'];

/** Writes both files into `folder`. If that is the root, the originals are saved for `restoreRepositoryFiles`. */
export function writePublishedFiles(root, folder = root) {
  const address = repositoryAddress();
  if (folder === root) {
    mkdirSync(`${root}/.cache/originals`, { recursive: true });
    for (const file of replacedFiles) copyFileSync(`${root}/${file}`, `${root}/.cache/originals/${file}`);
  }
  const manifest = JSON.parse(readFileSync(`${root}/package.json`, 'utf8'));
  // Keep the ordinary scripts. If packing is interrupted, `npm run` still works, and any command restores the
  // originals.
  const scripts = Object.fromEntries(Object.entries(manifest.scripts).filter(([name]) => !/^(pre|post)/.test(name)));
  const home = address && {
    homepage: `${address}#readme`,
    bugs: `${address}/issues`,
    repository: { type: 'git', url: `git+${address}.git` },
  };
  // JSON.stringify omits undefined properties.
  const trimmed = { ...manifest, ...home, scripts, workspaces: undefined, devDependencies: undefined, overrides: undefined };
  writeFileSync(`${folder}/package.json`, `${JSON.stringify(trimmed, null, 2)}\n`);
  writeFileSync(`${folder}/README.md`, readme(root, manifest.version, address));
}

/** The front page, which the API reference also shows, with a link to the manual before its first example. */
function readme(root, version, address) {
  const manual =
    address === undefined
      ? '[The manual](dist/manual/README.md) is part of this package, in `node_modules/distrokv/dist/manual/`.'
      : `Read [the manual](${address}/blob/v${version}/docs/README.md), or its copy in \`node_modules/distrokv/dist/manual/\`.`;
  return readFileSync(`${root}/scripts/package/front-page.md`, 'utf8').replace(/^```/m, (fence) => `${manual}\n\n${fence}`);
}

export function restoreRepositoryFiles(root) {
  for (const file of replacedFiles)
    if (existsSync(`${root}/.cache/originals/${file}`)) renameSync(`${root}/.cache/originals/${file}`, `${root}/${file}`);
}
