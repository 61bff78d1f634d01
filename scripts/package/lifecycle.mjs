// The npm lifecycle scripts (decisions/0003-no-hooks.md). npm packs the files in the repository root, so the
// bundle has to be written there first. For an install from a Git URL, `prepare` is the only script that can do so.
import { existsSync, realpathSync } from 'node:fs';
import { build, compile } from '../build.mjs';
import { ensureInstalled } from '../install.mjs';
import { writePublishedFiles } from './published-files.mjs';

/**
 * npm runs this for an install from a Git URL or a link to this directory, and sets `npm_package_resolved` in both
 * cases. It also runs it after `npm ci` in a checkout. Nothing is done then, because each command builds what it needs.
 */
export async function prepare(root) {
  const resolved = process.env.npm_package_resolved;
  if (resolved === undefined) return;
  const isPacked = existsSync(resolved) && realpathSync(resolved) === realpathSync(root);
  await ensureInstalled(root, 'product');
  if (!isPacked) return build(root, 'product');
  await compile(root, 'product');
  await bundlePackage(root);
}

/**
 * Runs before `npm pack` and `npm publish`. It removes `prepare` from package.json, so npm does not run that script
 * afterwards. `postpack` runs a build, which restores the checkout.
 */
export async function prepack({ root }) {
  await bundlePackage(root);
  writePublishedFiles(root);
}

/** Imports package.mjs lazily, because the bundler is available only after the dependencies have been installed. */
async function bundlePackage(root) {
  const { writePackage } = await import('./package.mjs');
  await writePackage(root);
}
