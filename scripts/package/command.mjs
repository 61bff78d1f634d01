// `npm run package`: packs the library, and installs it into an application if one is named. Unlike `npm pack`, it needs
// no lifecycle hook, and does not replace any file of the checkout while it runs.
import { copyFileSync, existsSync, mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { runNpm } from '../npm.mjs';
import { Failure, log, mustSucceed } from '../processes.mjs';

const USAGE = `npm run package                 write the package's tarball into the clone
npm run package -- DIRECTORY    write it into the application in DIRECTORY, and install it there`;

/**
 * @param {{ root: string }} context
 * @param {string[]} args
 */
export async function packageLibrary({ root }, args) {
  if (args.includes('--help')) return void process.stdout.write(`${USAGE}\n`);
  const [given, ...others] = args;
  if (others.length > 0 || given?.startsWith('-')) throw new Failure(`expected at most one directory:\n${USAGE}`);
  if (given === undefined) return void process.stdout.write(`${join(root, await writeTarball(root, root))}\n`);
  // npm runs a script in the root, and records in INIT_CWD where the user typed the command.
  const application = resolve(process.env.INIT_CWD ?? '.', given);
  if (!statSync(application, { throwIfNoEntry: false })?.isDirectory())
    throw new Failure(`${application} is not a directory; create it, or name the directory of your application`);
  if (existsSync(join(application, 'scripts/package/command.mjs')))
    throw new Failure(`${application} is a clone of DistroKV; name the directory of your application`);
  const tarball = await writeTarball(root, application);
  log(`installing ${tarball} in ${application}`);
  // Without a package.json, npm would install into the nearest parent directory that has one.
  const here = existsSync(join(application, 'package.json')) ? [] : ['--prefix', '.'];
  mustSucceed(await runNpm(['install', ...here, `./${tarball}`], { cwd: application }), '`npm install`');
  process.stdout.write(`The application can now import 'distrokv'. Keep ${tarball}, to which its package.json refers.\n`);
}

/**
 * Writes the tarball into `directory`, and returns its name.
 *
 * @param {string} root
 * @param {string} directory
 * @returns {Promise<string>}
 */
async function writeTarball(root, directory) {
  log('packing the library');
  // The bundler is available only after the dependencies have been installed.
  const { writeWholePackage } = await import('./package.mjs');
  const name = `distrokv-${JSON.parse(readFileSync(`${root}/package.json`, 'utf8')).version}.tgz`;
  const staging = mkdtempSync(join(tmpdir(), 'distrokv-package-'));
  try {
    await writeWholePackage(root, staging);
    const { code, text } = await runNpm(['pack', '--loglevel=error'], { cwd: staging, capture: true });
    if (code !== 0) throw new Failure(`\`npm pack\` failed:\n${text}`);
    try {
      copyFileSync(join(staging, name), join(directory, name));
    } catch (error) {
      throw new Failure(`cannot write ${name} into ${directory}: ${/** @type {Error} */ (error).message}`);
    }
    return name;
  } finally {
    rmSync(staging, { recursive: true, force: true });
  }
}
