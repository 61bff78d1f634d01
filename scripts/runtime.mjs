// Locates Node binaries. The pinned Node is an optional dependency for each platform, which contains only the binary
// and has no install script (decisions/0002-pinned-node.md).
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { log } from './processes.mjs';

const platforms = { 'linux-x64': 'linux-x64', 'linux-arm64': 'linux-arm64', 'win32-x64': 'win-x64' };

export function isRuntimePackage(name) {
  return /^node-(linux|win|darwin)-/.test(name);
}

/** Returns the path of the pinned Node, or undefined if it is not installed or cannot run on this machine. */
export function pinnedNode(root) {
  const platform = platforms[`${process.platform}-${process.arch}`];
  const path = `${root}/node_modules/node-${platform}/bin/node${process.platform === 'win32' ? '.exe' : ''}`;
  if (!existsSync(path)) return undefined;
  if (realpathSync(path) === realpathSync(process.execPath)) return path;
  const { stdout, status } = spawnSync(path, ['--version'], { encoding: 'utf8' });
  return status === 0 && stdout.startsWith('v') ? path : undefined;
}

/** Returns the Node that commands run on: the pinned one if it is available, and otherwise the current one. */
export function chooseNode(root) {
  const pinned = pinnedNode(root);
  if (pinned !== undefined) return pinned;
  const wanted = Object.values(JSON.parse(readFileSync(`${root}/scripts/package.json`, 'utf8')).optionalDependencies)[0];
  log(`using Node ${process.versions.node}: the pinned Node ${wanted} is not available for ${process.platform}-${process.arch}`);
  return process.execPath;
}

/** Returns the path and version of a system-wide Node that differs from `node` and is at least 26, if any. */
export function systemNode(node) {
  const candidates = [
    process.env.npm_node_execpath,
    process.execPath,
    ...(process.env.PATH ?? '').split(':').map((directory) => `${directory}/node`),
  ];
  for (const path of candidates) {
    if (!path || path.includes('node_modules') || !existsSync(path) || realpathSync(path) === realpathSync(node)) continue;
    const { stdout, status } = spawnSync(path, ['--version'], { encoding: 'utf8' });
    if (status === 0 && parseInt(stdout.slice(1)) >= 26) return { path, version: stdout.trim() };
  }
  return undefined;
}
