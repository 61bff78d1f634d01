// The commands behind the npm scripts. Each one runs after the repository has been installed and built.
import { dirname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { generateApiDocs } from './api-docs/main.mjs';
import { build } from './build.mjs';
import { dev } from './dev.mjs';
import { firstLabList } from './first-lab-list.mjs';
import { lint } from './lint.mjs';
import { ensureInstalled } from './install.mjs';
import { packageLibrary } from './package/command.mjs';
import { restoreRepositoryFiles } from './package/published-files.mjs';
import { prepack, prepare } from './package/lifecycle.mjs';
import { Failure, propagateExit, run } from './processes.mjs';
import { withSetupLock } from './setup-lock.mjs';
import { runSoak } from './soak/main.mjs';
import { runCoverage, runTests } from './test.mjs';

const root = dirname(dirname(fileURLToPath(import.meta.url)));

/**
 * A command needs everything to be installed and built, unless its `scope` says otherwise.
 *
 * @typedef {{ root: string }} Context
 * @typedef {import('./install.mjs').Scope} Scope
 * @type {Record<string, { description: string, scope?: Scope, action: (context: Context, args: string[]) => Promise<void> }>}
 */
const commands = {
  start: {
    description: 'start one member on 127.0.0.1:2379; takes the flags of `distrokv server`',
    scope: 'product',
    action: (context, args) => runCli(context, ['server', ...args]),
  },
  cluster: {
    description: 'start a local three-member cluster',
    scope: 'product',
    action: (context, args) => runCli(context, ['cluster', ...args]),
  },
  test: {
    description: 'lint and run the main tests; `test -- --all` runs all, and `test NAME…` those whose path contains NAME',
    action: runTests,
  },
  soak: {
    description: 'run the long tests from a fresh seed, in parts that can resume; a release needs them',
    action: runSoak,
  },
  guest: {
    description: 'run the systemd unit, the image, Compose and the Helm chart in a QEMU guest; a release needs this',
    action: (context, args) => runScript(context, 'scripts/guest/main.mjs', args),
  },
  dev: { description: 'rebuild and rerun tests when a source file changes', action: dev },
  coverage: { description: 'run tests and report line coverage; takes the arguments of `test`', action: runCoverage },
  bench: {
    description: 'run a benchmark; without arguments, list them',
    action: (context, args) => runScript(context, 'bench/main.mjs', args),
  },
  'docs:api': { description: 'generate the API reference in docs/api/', action: generateApiDocs },
  'docs:excerpts': {
    description: 'copy the code that the course quotes from the source',
    action: (context, args) => runScript(context, 'labs/dist/source/main.js', args),
  },
  'docs:pictures': {
    description: 'draw the pictures of the course from runs of the code',
    action: (context, args) => runScript(context, 'labs/dist/pictures/main.js', args),
  },
  'docs:screenshots': {
    description: 'retake the screenshots in Chromium; `-- dashboard` or `-- playground` takes only those',
    action: (context, args) => runScript(context, 'tests/dist/support/screenshots.js', args),
  },
  site: {
    description: 'build the manual, the API reference and the playground as a static site; `site -- --serve` also serves it',
    action: (context, args) => runScript(context, 'scripts/site/main.mjs', args),
  },
  build: { description: 'install dependencies and compile changed files', action: async () => {} },
  lint: { description: 'check formatting, lint rules, import rules and the types of scripts', action: lint },
  format: { description: 'format all files', action: (context) => runScript(context, 'node_modules/oxfmt/bin/oxfmt', []) },
  sim: {
    description: 'run the deterministic simulator: `sim -- --seed N` replays one seed, `sim -- --seeds N` runs N seeds',
    action: (context, args) => runScript(context, 'packages/sim/dist/host/main.js', args),
  },
  chaos: {
    description: 'kill and partition real local members under load, and verify the history with the simulator checkers',
    action: (context, args) => runScript(context, 'packages/sim/dist/host/chaos/main.js', args),
  },
  playground: {
    description: 'run a simulated cluster in the browser; `playground -- --out DIR` writes a static site',
    scope: 'labs',
    action: (context, args) => runScript(context, 'scripts/playground/main.mjs', args),
  },
  lab: {
    description: 'list the labs of the course; `lab -- NAME` prepares one and checks your work',
    scope: 'labs',
    action: (context, args) => runScript(context, 'labs/dist/runner/main.js', args, { stopsWithParent: true }),
  },
  package: {
    description: 'pack the library; `package -- DIRECTORY` also installs it into the application there',
    scope: 'product',
    action: packageLibrary,
  },
  release: {
    description: '`release -- VERSION` sets the version and builds the package and the chart; `release -- --record` records it',
    // The bundler is available only after the dependencies have been installed.
    action: async (context, args) => (await import('./release/main.mjs')).release(context, args),
  },
  prepack: { description: 'bundle the package; npm runs this before `npm pack`', scope: 'product', action: prepack },
  postpack: { description: 'restore the checkout; npm runs this after `npm pack`', scope: 'product', action: async () => {} },
  generate: {
    description: 'generate code from the .proto files',
    action: (context, args) => runScript(context, 'packages/proto/generator/main.mjs', args),
  },
};

/** Runs the command named by the first argument, and passes it the remaining arguments. */
export async function main([name, ...args]) {
  if (name === 'prepare') return withSetupLock(root, () => prepare(root));
  const command = name === undefined ? undefined : commands[name];
  if (command === undefined) {
    const lines = Object.entries(commands).map(([each, { description }]) => `  ${each.padEnd(15)}${description}`);
    throw new Failure(`${name === undefined ? 'missing command' : `unknown command "${name}"`}:\n${lines.join('\n')}`);
  }
  const labs = name === 'lab' && args.length === 0 ? firstLabList(root) : undefined;
  if (labs !== undefined) return void process.stdout.write(labs);
  const { scope = 'everything' } = command;
  await withSetupLock(root, async () => {
    restoreRepositoryFiles(root);
    await ensureInstalled(root, scope);
    await build(root, scope);
  });
  await command.action({ root }, args);
}

/** Runs the `distrokv` CLI as a child process. Once it has loaded its code, it stops when this one exits, even after SIGKILL. */
async function runCli({ root }, args) {
  propagateExit(await run(process.execPath, [`${root}/packages/cli/bin/distrokv.mjs`, ...args], { stopsWithParent: true }));
}

async function runScript({ root }, script, args, options = {}) {
  propagateExit(await run(process.execPath, [`${root}/${script}`, ...args], { cwd: root, ...options }));
}
