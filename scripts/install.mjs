// Installs the dependencies if node_modules does not match package-lock.json. The comparison uses npm's hidden lockfile
// (node_modules/.package-lock.json), so a manual install is recognized, and an up-to-date tree needs no network access.
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { runNpm } from './npm.mjs';
import { mustSucceed, log } from './processes.mjs';

/**
 * What a command needs. The `product` is the server, the CLI and the library. `labs` adds the labs, the simulator and
 * the playground, which need no further packages. `everything` adds the tests and the development dependencies.
 *
 * @typedef {'product' | 'labs' | 'everything'} Scope
 */

/**
 * @param {string} root
 * @param {Scope} scope
 */
export async function ensureInstalled(root, scope) {
  const plan = planInstall(root, scope);
  if (plan === undefined) return;
  log(plan.notice);
  // An interrupted installation must not look complete. npm may also rewrite this file in place, which would change it
  // in every checkout that shares it through a hard link.
  rmSync(hiddenLockfile(root), { force: true });
  // npm warns about the `engines` of every package in the lockfile, even of one that it omits.
  const args = [...plan.args, '--include=optional', '--ignore-scripts', '--loglevel=error'];
  mustSucceed(await runNpm(args, { cwd: root }), `\`npm ${args[0]}\``);
}

/**
 * Returns the arguments for npm, or undefined if node_modules has all that `scope` needs.
 *
 * @param {string} root
 * @param {Scope} scope
 * @returns {{ notice: string, args: string[] } | undefined}
 */
export function planInstall(root, scope) {
  const clean = ['ci', scope === 'everything' ? '--include=dev' : '--omit=dev'];
  if (!existsSync(hiddenLockfile(root))) return { notice: 'installing dependencies: no complete installation was found', args: clean };
  const differences = differencesOf(root, lockedPackages(hiddenLockfile(root))).filter(({ isTool }) => scope === 'everything' || !isTool);
  if (differences.length === 0) return undefined;
  const outdated = differences.find(({ isTool, isMissing }) => !(isTool && isMissing));
  // `npm ci` would first delete node_modules, from which a server may be running.
  if (outdated === undefined) return { notice: 'installing the development tools', args: ['install', '--no-save', '--include=dev'] };
  return { notice: `installing dependencies: ${outdated.name} ${outdated.isMissing ? 'is missing' : 'has changed'}`, args: clean };
}

/**
 * Lists the packages of package-lock.json that are not installed as it says. A tool is one that the product does not need.
 *
 * @param {string} root
 * @param {Record<string, { version?: string, integrity?: string }>} found
 * @returns {{ name: string, isTool: boolean, isMissing: boolean }[]}
 */
function differencesOf(root, found) {
  const wanted = lockedPackages(`${root}/package-lock.json`);
  return Object.entries(wanted).flatMap(([path, entry]) => {
    if (!path.includes('node_modules/')) return [];
    const name = path.slice(path.lastIndexOf('node_modules/') + 'node_modules/'.length);
    const installed = existsSync(`${root}/${path}`) ? found[path] : undefined;
    const isMissing = installed === undefined;
    if (isMissing && entry.optional && !isForThisMachine(entry)) return [];
    if (!isMissing && installed.version === entry.version && installed.integrity === entry.integrity) return [];
    return [{ name, isTool: (entry.link ? wanted[entry.resolved] : entry).dev === true, isMissing }];
  });
}

/**
 * Returns the path of the file in which npm records what it has installed.
 *
 * @param {string} root
 */
function hiddenLockfile(root) {
  return `${root}/node_modules/.package-lock.json`;
}

function lockedPackages(lockfile) {
  return JSON.parse(readFileSync(lockfile, 'utf8')).packages;
}

/** The C library is not detected here, so a package that is restricted to one is never required: npm decides. */
function isForThisMachine({ os, cpu, libc }) {
  return libc === undefined && allows(os, process.platform) && allows(cpu, process.arch);
}

/** Evaluates an `os` or `cpu` field of package.json: one name or a list, in which a leading `!` excludes a name. */
function allows(rule, value) {
  const names = rule === undefined ? [] : [rule].flat();
  const included = names.filter((name) => !name.startsWith('!'));
  return !names.includes(`!${value}`) && (included.length === 0 || included.includes(value));
}
