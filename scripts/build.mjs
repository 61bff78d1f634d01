// Builds the repository incrementally. `tsc -b` tracks changes in .tsbuildinfo files. Each is stored in its package's
// dist/, so deleting a dist/ rebuilds that package.
import { existsSync, mkdirSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { bundledWorkspaces } from './package/entry-points.mjs';
import { bundleProgram, linkPackage } from './package/links.mjs';
import { buildPage } from './dashboard-page.mjs';
import { mustSucceed, run, log } from './processes.mjs';

/** @typedef {import('./install.mjs').Scope} Scope */

/** A build that finishes within this time is silent. A longer one prints a notice if a source file has changed. */
const NOTICE_DELAY_MS = 1_500;

/**
 * A user is waiting for the product or the labs, so their builds skip type checking. The compiler records that, and the
 * next build of everything checks the types.
 */
const builds = {
  product: { options: ['--noCheck', ...bundledWorkspaces], folders: ['packages'], lastOutput: 'packages/distrokv/dist', name: 'DistroKV' },
  labs: {
    options: ['--noCheck', ...bundledWorkspaces, 'labs'],
    folders: ['packages', 'labs'],
    lastOutput: 'labs/dist',
    name: 'DistroKV and its labs',
  },
  everything: { options: [], folders: ['packages', 'labs', 'tests'], lastOutput: 'tests/dist', name: 'DistroKV, its tests and its labs' },
};

/**
 * Compiles the workspaces and then bundles the CLI from their output.
 *
 * @param {string} root
 * @param {Scope} scope
 */
export async function build(root, scope) {
  await compile(root, scope);
  await bundleProgram(root);
}

/**
 * @param {string} root
 * @param {Scope} scope
 */
export async function compile(root, scope) {
  const { options, folders, lastOutput, name } = builds[scope];
  linkPackage(root);
  const isFirstBuild = !existsSync(`${root}/${lastOutput}`);
  if (isFirstBuild) log(`compiling ${name} for the first time`);
  const stamp = `${root}/.cache/compiled-${scope}`;
  const timer = setTimeout(() => {
    // A build of everything includes the other scopes.
    const builtAtMs = Math.max(modifiedAtMs(stamp), modifiedAtMs(`${root}/.cache/compiled-everything`));
    if (!isFirstBuild && folders.some((folder) => hasNewerSource(`${root}/${folder}`, builtAtMs))) log('compiling changed files');
  }, NOTICE_DELAY_MS);
  try {
    await buildPage(root);
    mustSucceed(await run(process.execPath, [`${root}/node_modules/typescript/bin/tsc`, '-b', ...options], { cwd: root }), 'the build');
  } finally {
    clearTimeout(timer);
  }
  mkdirSync(`${root}/.cache`, { recursive: true });
  writeFileSync(stamp, new Date().toISOString());
}

/**
 * @param {string} folder
 * @param {number} sinceMs
 * @returns {boolean}
 */
function hasNewerSource(folder, sinceMs) {
  return readdirSync(folder, { withFileTypes: true }).some((entry) => {
    const path = `${folder}/${entry.name}`;
    if (entry.isDirectory()) return entry.name !== 'dist' && entry.name !== 'node_modules' && hasNewerSource(path, sinceMs);
    return entry.name.endsWith('.ts') && modifiedAtMs(path) > sinceMs;
  });
}

/** @param {string} path */
function modifiedAtMs(path) {
  return statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;
}
