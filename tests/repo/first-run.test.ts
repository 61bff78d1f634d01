// Tests what a newcomer meets first: what is installed and built, the packing command, and the output of a server.
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { distrokv, freePorts, repository, temporaryDirectory } from '../support/cluster.ts';
import { unless } from '../support/programs.ts';
import { waitUntil } from '../support/wait.ts';

const scriptUrl = (name: string): string => pathToFileURL(path.join(repository, 'scripts', name)).href;
const { planInstall } = (await import(scriptUrl('install.mjs'))) as {
  planInstall: (root: string, scope: string) => { args: string[] } | undefined;
};

type Packages = Record<string, { version?: string; dev?: boolean; link?: boolean; resolved?: string }>;

function folder(t: TestContext): string {
  const directory = temporaryDirectory();
  t.after(() => fs.rmSync(directory, { recursive: true, force: true }));
  return directory;
}

test('the product is installed without the tools, which are added later without deleting it', (t) => {
  const root = folder(t);
  const product = { 'node_modules/compiler': { version: '1.0.0' } };
  const tools = { 'node_modules/linter': { version: '1.0.0', dev: true }, 'node_modules/stub': { link: true, resolved: 'stub' } };
  fs.writeFileSync(path.join(root, 'package-lock.json'), JSON.stringify({ packages: { ...product, ...tools, stub: { dev: true } } }));
  const plansWith = (packages: Packages): (string | undefined)[] => {
    for (const name of Object.keys(packages)) {
      fs.mkdirSync(path.join(root, name), { recursive: true });
      fs.writeFileSync(path.join(root, 'node_modules/.package-lock.json'), JSON.stringify({ packages }));
    }
    assert.deepEqual(planInstall(root, 'labs'), planInstall(root, 'product'), 'the labs need no tools');
    return ['product', 'everything'].map((scope) => planInstall(root, scope)?.args.join(' '));
  };
  const clean = ['ci --omit=dev', 'ci --include=dev'];
  assert.deepEqual(plansWith({}), clean);
  assert.deepEqual(plansWith(product), [undefined, 'install --no-save --include=dev']);
  assert.deepEqual(plansWith({ ...product, ...tools }), [undefined, undefined]);
  assert.deepEqual(plansWith({ ...product, ...tools, 'node_modules/linter': { version: '0.0.1' } }), [undefined, clean[1]]);
  assert.deepEqual(plansWith({ ...tools, 'node_modules/compiler': { version: '0.0.1' } }), clean);
});

test('the product includes the tools of its build, and none of the tests', () => {
  const { packages } = JSON.parse(fs.readFileSync(path.join(repository, 'package-lock.json'), 'utf8')) as { packages: Packages };
  const isTool = (name: string): boolean => packages[`node_modules/${name}`]?.dev === true;
  assert.deepEqual(['typescript', 'rolldown', '@types/node', '@jridgewell/sourcemap-codec'].filter(isTool), []);
  assert.ok(['puppeteer-core', 'oxlint', 'oxfmt', '@keyv/test-suite'].every(isTool));
});

test('before a build, the command says how to build', (t) => {
  const root = folder(t);
  fs.cpSync(path.join(repository, 'bin'), path.join(root, 'bin'), { recursive: true });
  for (const command of ['server', 'version']) {
    const { status, stderr } = spawnSync(process.execPath, [path.join(root, 'bin/distrokv.mjs'), command], { encoding: 'utf8' });
    assert.equal(status, 1);
    assert.match(stderr, /^Error: .*"npm run build".*\n$/);
  }
});

if (process.platform !== 'win32')
  test('a clone that is not writable is an expected failure', (t) => {
    const root = folder(t);
    fs.chmodSync(root, 0o555);
    // Root may write anywhere, so it becomes nobody once the code is loaded.
    const program = `
      const { withSetupLock } = await import(process.argv[1]);
      if (process.getuid() === 0) process.setuid(65534);
      await withSetupLock(process.argv[2], async () => {}).catch((error) => console.log(error.expected, error.message));`;
    const args = ['--input-type=module', '--eval', program, scriptUrl('setup-lock.mjs'), root];
    assert.match(spawnSync(process.execPath, args, { encoding: 'utf8' }).stdout, /^true .*The clone must be writable/);
  });

test('one quiet command installs the library into an application, even if npm skips hooks', (t) => {
  const parent = folder(t);
  const env = { ...process.env, INIT_CWD: parent, npm_config_ignore_scripts: 'true', npm_config_offline: 'true' };
  const packageInto = (directory: string): { status: number | null; stdout: string; stderr: string } =>
    spawnSync(process.execPath, [path.join(repository, 'scripts/run.mjs'), 'package', directory], { env, encoding: 'utf8' });
  assert.match(packageInto('app').stderr, /^error: .*app is not a directory; create it/m);
  const application = path.join(parent, 'app');
  fs.mkdirSync(application);
  fs.writeFileSync(path.join(parent, 'package.json'), '{}');
  const { status, stdout, stderr } = packageInto('app');
  assert.equal(status, 0, stderr);
  assert.ok((stdout + stderr).split('\n').length < 12, stdout + stderr);
  assert.match(fs.readFileSync(path.join(application, 'package.json'), 'utf8'), /"distrokv": "file:distrokv-[^/]+\.tgz"/);
  const program = ['--input-type=module', '--eval', "console.log(typeof (await import('distrokv')).open)"];
  assert.equal(spawnSync(process.execPath, program, { cwd: application, encoding: 'utf8' }).stdout, 'function\n');
});

async function serverArguments(t: TestContext): Promise<string[]> {
  const [clients = '', peers = ''] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
  return [distrokv, 'server', '--data-dir', folder(t), '--listen-client-urls', clients, '--listen-peer-urls', peers];
}

/** Runs a server with both its outputs in one file, calls `whenReady`, stops the server, and returns the file's text. */
async function outputOf(t: TestContext, program: string, args: string[], whenReady = (): void => {}): Promise<string> {
  const file = path.join(folder(t), 'log');
  const fd = fs.openSync(file, 'a');
  const child = spawn(program, args, { stdio: ['pipe', fd, fd], env: { ...process.env, NO_COLOR: '1' } });
  fs.closeSync(fd);
  t.after(() => child.kill('SIGKILL'));
  const exited = once(child, 'exit');
  await waitUntil('the server is ready', async () => fs.readFileSync(file, 'utf8').includes('ready to serve'));
  whenReady();
  if (program === 'script') child.stdin?.write('\x03');
  else child.kill('SIGTERM');
  await exited;
  return fs.readFileSync(file, 'utf8');
}

test('a file that takes both outputs gets one ready record, and a second server is told to move both ports', async (t) => {
  const args = await serverArguments(t);
  const log = await outputOf(t, process.execPath, args, () => {
    const { stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
    assert.match(stderr, /already in use.* --listen-client-urls and --listen-peer-urls/);
  });
  assert.equal(log.match(/ready to serve/g)?.length, 1);
  assert.match(log, /"msg":"opened the storage engine"/);
});

test('on a terminal, no log line splits the banner, unless a log level is given', { skip: unless('script') }, async (t) => {
  const onTerminal = async (...flags: string[]): Promise<string> => {
    const command = [process.execPath, ...(await serverArguments(t)), ...flags].map((word) => `'${word}'`).join(' ');
    return outputOf(t, 'script', ['--quiet', '--flush', '--command', `exec ${command}`, '/dev/null']);
  };
  assert.deepEqual((await onTerminal()).match(/(?<=INFO: )\w+/g), ['stopping', 'closed', 'stopped']);
  assert.match(await onTerminal('--log-level', 'info'), /INFO: opened the storage engine/);
});
