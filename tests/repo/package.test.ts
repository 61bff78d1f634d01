// Tests the published `distrokv` package: it is packed, installed offline into an empty project, and used through every
// entry point and on every supported runtime.
import assert from 'node:assert/strict';
import { execFile, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import { type TestContext, after, before, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { createCertificate, createCrl } from '../support/certificates.ts';
import { freePorts, repository, temporaryDirectory } from '../support/cluster.ts';
import { linkPeers, npm, packedPackage } from '../support/package.ts';
import { unless } from '../support/programs.ts';

const temporary = temporaryDirectory();
const projectDirectory = path.join(temporary, 'user');
const installed = path.join(projectDirectory, 'node_modules/distrokv');
after(() => fs.rmSync(temporary, { recursive: true }));

interface Manifest {
  readonly main: string;
  readonly types: string;
  readonly typesVersions: Readonly<Record<string, Readonly<Record<string, readonly string[]>>>>;
  readonly exports: Readonly<Record<string, string | { readonly types: string; readonly default: string }>>;
  readonly scripts: Readonly<Record<string, string>>;
  readonly dependencies?: object;
  readonly optionalDependencies?: object;
}

const manifest = (): Manifest => JSON.parse(fs.readFileSync(path.join(installed, 'package.json'), 'utf8')) as Manifest;
const entryPoints = (): string[] => Object.keys(manifest().exports).filter((entryPoint) => entryPoint !== './package.json');
const specifierOf = (entryPoint: string): string => path.posix.join('distrokv', entryPoint);

/** Runs Node in the test project and returns its stdout. */
function run(file: string, ...args: string[]): string {
  return execFileSync(process.execPath, [file, ...args], { cwd: projectDirectory, encoding: 'utf8' });
}

before(() => {
  const tarball = packedPackage();
  assert.ok(fs.statSync(tarball).size < 2.5e6, `the tarball is ${fs.statSync(tarball).size} bytes`);
  fs.mkdirSync(projectDirectory);
  fs.writeFileSync(path.join(projectDirectory, 'package.json'), '{ "private": true, "type": "module" }');
  npm(projectDirectory, 'install', '--no-save', '--offline', '--ignore-scripts', '--no-audit', '--no-fund', tarball);
  linkPeers(projectDirectory);
});

test('the package has no dependencies and no install scripts', () => {
  const { scripts, dependencies, optionalDependencies } = manifest();
  assert.deepEqual([dependencies, optionalDependencies], [undefined, undefined]);
  assert.deepEqual(
    Object.keys(scripts).filter((name) => /^(pre|post)|^install$/.test(name)),
    [],
  );
});

test('the installed package is smaller than 10 MB', () => {
  const entries = fs.readdirSync(installed, { recursive: true, encoding: 'utf8' }).map((name) => fs.statSync(path.join(installed, name)));
  const bytes = entries.reduce((sum, entry) => sum + (entry.isFile() ? entry.size : 0), 0);
  assert.ok(bytes < 10e6, `the installed package is ${bytes} bytes`);
});

test('`main` and `types` match the root export, and every entry point reports an unsupported Node version', () => {
  const { main, types, exports } = manifest();
  assert.deepEqual({ types, default: main }, exports['.']);
  for (const entryPoint of entryPoints()) {
    const program = `Object.defineProperty(process.versions, 'node', { value: '24.21.0' }); await import('${specifierOf(entryPoint)}').catch(({ message }) => console.log(message));`;
    assert.match(run('--input-type=module', '--eval', program), /^distrokv needs Node 26 or later, and this is Node 24/, entryPoint);
  }
});

test('`typesVersions` resolves every entry point for CommonJS projects in which TypeScript 5 ignores `exports`', () => {
  const { exports, typesVersions } = manifest();
  const [pattern = ''] = typesVersions['*']?.['*'] ?? [];
  for (const entryPoint of entryPoints().filter((each) => each !== '.')) {
    const { types } = exports[entryPoint] as { readonly types: string };
    assert.equal(`./${pattern.replace('*', path.basename(entryPoint))}`, types);
  }
});

test('the types need no `esModuleInterop`', () => {
  const files = fs.globSync('**/*.d.ts', { cwd: installed });
  assert.ok(files.length > 0);
  for (const file of files)
    assert.doesNotMatch(fs.readFileSync(path.join(installed, file), 'utf8'), /^import (type )?\w+(,.*)? from 'node:/m, file);
});

test('the SBOM and the license notices list the bundled libraries', () => {
  const read = (name: string): string => fs.readFileSync(path.join(installed, 'dist', name), 'utf8');
  const { components } = JSON.parse(read('sbom.json')) as {
    readonly components: readonly { readonly name: string; readonly version: string }[];
  };
  const noticed = [...read('THIRD-PARTY.txt').matchAll(/^== (\S+) (\S+) \(/gm)].map(([, name, version]) => `${name} ${version}`);
  assert.ok(noticed.some((each) => each.startsWith('@aws-sdk/client-s3 ')));
  assert.doesNotMatch(read('THIRD-PARTY.txt'), /^== @(aws|smithy).*\n\n\n/m, 'a package of the AWS SDK has no license text');
  // Preact is embedded as a string in the dashboard page, so the bundler does not see it as a module.
  assert.ok(noticed.some((each) => each.startsWith('preact ')));
  assert.deepEqual(
    components.map(({ name, version }) => `${name} ${version}`),
    noticed,
  );
});

test('the installed CLI runs', () => {
  assert.match(run('node_modules/.bin/distrokv', 'version'), /^distrokv version: \d+\.\d+\.\d+\n/);
});

const STATIC_IMPORT = /^import .*"\.\/(.+)";$/gm;
const ANY_IMPORT = /(?:\bfrom ?|\bimport[ (]?)["`]\.\/([\w-]+\.js)["`]/g;

/** Returns `file` and all files in dist/ that it imports, directly or indirectly. */
function importClosure(file: string, imports = STATIC_IMPORT): string[] {
  const loaded = new Set([file]);
  for (const each of loaded) {
    const code = fs.readFileSync(path.join(installed, 'dist', each), 'utf8');
    for (const [, part = ''] of code.matchAll(imports)) loaded.add(part);
  }
  return [...loaded].sort();
}

test('importing `distrokv` loads neither the storage engine nor the CLI', () => {
  assert.deepEqual(importClosure('index.js'), ['index.js', 'part-client.js', 'part-env.js', 'part-kv.js', 'part-rolldown-runtime.js']);
});

/** Returns the code of every file that an application can load, even through a dynamic import. */
function libraryCode(): string {
  const files = new Set(entryPoints().flatMap((name) => importClosure(`${name === '.' ? 'index' : path.basename(name)}.js`, ANY_IMPORT)));
  assert.ok(files.has('part-server.js') && files.has('part-web-socket.js'));
  return [...files].map((file) => fs.readFileSync(path.join(installed, 'dist', file), 'utf8')).join('');
}

test('no entry point can load code of the CLI', () => {
  // The bundler starts each module with a comment that names it.
  const cliModule = /^\/\/ (packages\/cli\/|node_modules\/(commander|pino)\/).*/gm;
  assert.match(fs.readFileSync(path.join(installed, 'dist/part-commands.js'), 'utf8'), cliModule);
  assert.equal(libraryCode().match(cliModule), null);
});

test('no entry point depends on `import.meta`, which a CommonJS bundle lacks', () => {
  const withFallback = /resolveWorkerEntry\("[\w.-]+", import\.meta\.url\)|import\.meta\.url \?\? /g;
  assert.equal(
    libraryCode()
      .replace(withFallback, '')
      .match(/import\.meta.*/g),
    null,
  );
});

test('the CLI and an embedded store import no built-in module, which would evaluate all its lazy exports', () => {
  for (const file of new Set([...importClosure('part-commands.js'), ...importClosure('part-embedded.js')]))
    assert.equal(/^import .* from "node:.*/m.exec(fs.readFileSync(path.join(installed, 'dist', file), 'utf8'))?.[0], undefined);
});

test('an embedded store loads no code for ports, peers, backups, repairs or CBOR, and not `node:crypto`', () => {
  const read = (file: string): string => fs.readFileSync(path.join(installed, 'dist', file), 'utf8');
  const code = importClosure('part-embedded.js').map(read).join('');
  assert.match(code, /^\/\/ packages\/server\/dist\/member\.js$/m);
  const unused = [
    'client-ports',
    'http/gateway',
    'grpc-peer-transport',
    'auto-membership',
    'operations/backup',
    'tools/repair',
    'descriptors',
    'codecs/cbor',
    'health-summary',
  ];
  for (const name of unused) {
    const comment = new RegExp(`^// packages/.*/${name}\\b.*`, 'm');
    assert.match(libraryCode(), comment);
    assert.equal(comment.exec(code)?.[0], undefined);
  }
  assert.equal(/^const [^=]* = process\.getBuiltinModule\("node:crypto"\)/m.exec(code)?.[0], undefined);
});

test('the CRL parser is loaded only for a CRL, and works', async () => {
  const files = fs.readdirSync(path.join(installed, 'dist')).filter((file) => file.endsWith('.js'));
  assert.deepEqual(
    files.filter((file) => importClosure(file).includes('part-crl.js')),
    ['part-crl.js'],
  );
  const issuer = await createCertificate('CN=ca', { isCa: true });
  const { cert, serial } = await createCertificate('CN=stolen', { issuer });
  fs.writeFileSync(path.join(projectDirectory, 'crl.der'), await createCrl(issuer, [serial]));
  const program = `
    import { parseCrlFile } from './node_modules/distrokv/dist/part-crl.js';
    const list = await parseCrlFile(fs.readFileSync('crl.der'));
    console.log(list.isRevoked(new (await import('node:crypto')).X509Certificate(${JSON.stringify(cert)}).raw));`;
  assert.equal(run('--input-type=module', '--eval', `import fs from 'node:fs';${program}`), 'true\n');
});

test('only the code that sends S3 requests loads the AWS SDK', () => {
  const files = fs.readdirSync(path.join(installed, 'dist')).filter((file) => file.endsWith('.js'));
  assert.deepEqual(files.filter((file) => importClosure(file).includes('part-aws-sdk.js')).sort(), [
    'part-aws-sdk.js',
    'part-s3-bucket.js',
  ]);
});

test('each entry point exports the same names as its workspace', async () => {
  const list = `console.log(JSON.stringify(Object.fromEntries(await Promise.all(process.argv.slice(2).map(async (name) => [name, Object.keys(await import(name))])))))`;
  fs.writeFileSync(path.join(projectDirectory, 'list.js'), list);
  const exportNames = JSON.parse(run('list.js', ...entryPoints().map(specifierOf))) as Record<string, readonly string[]>;
  for (const entryPoint of entryPoints()) {
    const { default: file } = manifest().exports[entryPoint] as { readonly default: string };
    const link = (await import(pathToFileURL(path.join(repository, file)).href)) as object;
    assert.deepEqual(exportNames[specifierOf(entryPoint)], Object.keys(link), entryPoint);
  }
});

test('the type declarations are self-contained and compile in strict mode without skipLibCheck', () => {
  const imports = entryPoints().map(
    (entryPoint, i) =>
      `import * as entry${i} from '${specifierOf(entryPoint)}';\nexport const names${i}: string[] = Object.keys(entry${i});`,
  );
  const program = `${imports.join('\n')}
import { type Client, createClient } from 'distrokv';
export const client: Client = createClient({ endpoints: ['127.0.0.1:2379'] });
/** Fails to compile if the type has degraded to \`any\`. */
export const isTyped: 0 extends 1 & Client ? never : true = true;
`;
  fs.writeFileSync(path.join(projectDirectory, 'program.ts'), program);
  const options = ['--noEmit', '--strict', '--exactOptionalPropertyTypes', '--module', 'nodenext', '--target', 'es2023', '--lib', 'es2023'];
  run(
    path.join(repository, 'node_modules/typescript/bin/tsc'),
    ...options,
    '--types',
    'node',
    '--typeRoots',
    path.join(repository, 'node_modules/@types'),
    'program.ts',
  );
});

test('the example in the published README runs', () => {
  const page = fs.readFileSync(path.join(installed, 'README.md'), 'utf8');
  const [, example = ''] = /^```ts\n([^`]*)^```/m.exec(page) ?? [];
  fs.writeFileSync(path.join(projectDirectory, 'example.js'), example);
  assert.equal(run('example.js'), 'hello\n');
});

test('with `--enable-source-maps`, a stack trace names the TypeScript file and line', () => {
  const program = `import { open } from 'distrokv'; await open('traced', { history: 'soon' }).catch(({ stack }) => console.log(stack));`;
  const stack = run('--enable-source-maps', '--input-type=module', '--eval', program);
  const [, file = '', line = ''] = /^ +at .*[\\/](packages[\\/].+\.ts):(\d+):/m.exec(stack) ?? assert.fail(stack);
  assert.match(fs.readFileSync(path.join(repository, file), 'utf8').split('\n')[Number(line) - 1] ?? '', /new \w*Error\(/, stack);
});

/** Writes more than one memtable of data, and prints the number of worker threads started and of keys stored. */
test('source maps name no path outside the package, wherever it was built', () => {
  const maps = fs.readdirSync(path.join(installed, 'dist')).filter((name) => name.endsWith('.js.map'));
  const sourcesOf = (name: string): string[] =>
    (JSON.parse(fs.readFileSync(path.join(installed, 'dist', name), 'utf8')) as { sources: string[] }).sources;
  const sources = maps.flatMap(sourcesOf);
  assert.ok(sources.includes('../packages/raft/src/raft.ts'));
  assert.deepEqual(
    sources.filter((source) => source.startsWith('../../') || source.includes(repository)),
    [],
  );
});

const writerProgram = `
import { open } from 'distrokv/lsm';
let threads = 0;
process.on('worker', () => threads++);
const store = await open(process.argv[2], { memtableBytes: 64 << 10 });
for (let i = 0; i < 40; i++) {
  const batch = store.batch();
  batch.put(store.keyspace('data'), new Uint8Array([i]), new Uint8Array(10_000));
  await store.write(batch);
}
await store.settle();
console.log(JSON.stringify({ threads, keys: store.keyspace('data').count({}), hasFlushed: store.stats().flushes > 0 }));
await store.close();
`;

test('the storage engine flushes on its worker thread', () => {
  fs.writeFileSync(path.join(projectDirectory, 'writer.js'), writerProgram);
  assert.deepEqual(JSON.parse(run('writer.js', 'store')), { threads: 1, keys: 40, hasFlushed: true });
});

/** Prints the path of every enumerable property that is reachable from the objects of the public API. */
const inspectorProgram = `
import { open } from 'distrokv';
import * as lsm from 'distrokv/lsm';
const engine = await lsm.open('printed');
const data = engine.keyspace('data');
const readers = [data.iterator({}), engine.snapshot()];
const store = await open('printed-store');
const seen = new Set();
function show(value, path) {
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value) || seen.has(value)) return;
  seen.add(value);
  for (const [name, field] of Object.entries(value instanceof Map || value instanceof Set ? [...value] : value)) {
    console.log(path + '.' + name);
    show(field, path + '.' + name);
  }
}
show({ engine, data, batch: engine.batch(), readers, env: lsm.createNodeEnv(), store }, '');
for (const each of [...readers, engine, store]) await each.close();
`;

test('internal classes have ordinary properties, and none of them is reachable from the public API', () => {
  const plain = /\w\$[A-Z]\w+/;
  assert.match(fs.readFileSync(path.join(installed, 'dist/part-server.js'), 'utf8'), plain);
  fs.writeFileSync(path.join(projectDirectory, 'printer.js'), inspectorProgram);
  const paths = run('printer.js').split('\n');
  assert.ok(paths.includes('.data.name'));
  assert.deepEqual(paths.filter((fieldPath) => plain.test(fieldPath)).slice(0, 10), []);
});

/** Bundles an application and all its imports into a single file. */
async function bundle(name: string): Promise<void> {
  const { rolldown } = await import('rolldown');
  const build = await rolldown({ input: path.join(projectDirectory, name), platform: 'node', external: /^node:/ });
  await build.write({ file: path.join(projectDirectory, 'bundled', name), codeSplitting: false });
  await build.close();
}

/** Makes an embedded store do work that normally runs on worker threads: a large etcd snapshot and a password hash. */
const serverProgram = `
import { createAuthClient, open, snapshot } from 'distrokv';
const [, , folder, address] = process.argv;
const kv = await open(folder, { listen: 'http://' + address });
for (let i = 0; i < 5; i++) await kv.set('key' + i, 'x'.repeat(200_000));
let bytes = 0;
for await (const { blob } of snapshot({ endpoints: [address] })) bytes += blob.length;
const auth = createAuthClient({ endpoints: [address] });
await auth.addUser('ada', 'secret');
await auth.close();
await kv.close();
console.log(bytes > 1_000_000);
`;

test('a single-file bundle, which lacks the worker files, serves snapshots and hashes passwords', async () => {
  fs.writeFileSync(path.join(projectDirectory, 'served.js'), serverProgram);
  await bundle('served.js');
  const [port] = await freePorts(1);
  assert.equal(run('bundled/served.js', 'bundled/served', `127.0.0.1:${port}`), 'true\n');
});

/** A program, and the arguments that precede a script. */
type Runtime = readonly [program: string, ...args: string[]];

const CLI = 'node_modules/distrokv/bin/distrokv.mjs';
/** The variables keep Deno from checking for updates, and Bun from uploading crash reports. */
const inProject = { cwd: projectDirectory, env: { ...process.env, DENO_NO_UPDATE_CHECK: '1', DO_NOT_TRACK: '1' } };

/** Starts the installed server. `stop` asks it to shut down, and checks that it does so cleanly. */
async function startServer(
  t: TestContext,
  [program, ...args]: Runtime,
  directory: string,
): Promise<{ url: string; stop(): Promise<void> }> {
  const [url = '', peerUrl = ''] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
  const flags = ['--data-dir', directory, '--listen-client-urls', url, '--advertise-client-urls', url, '--listen-peer-urls', peerUrl];
  const child = spawn(program, [...args, CLI, 'server', ...flags], inProject);
  t.after(() => child.kill('SIGKILL'));
  const closed = once(child, 'close');
  let output = '';
  await new Promise<void>((resolve, reject) => {
    for (const stream of [child.stdout, child.stderr])
      stream.setEncoding('utf8').on('data', (text: string) => {
        output += text;
        if (output.includes('ready to serve client requests')) resolve();
      });
    closed.then(() => reject(new Error(`the server exited:\n${output}`)), reject);
  });
  const stop = async (): Promise<void> => {
    child.kill('SIGTERM');
    assert.deepEqual(await closed, [0, null], output);
  };
  return { url, stop };
}

const runtimes: readonly (readonly [name: string, runtime: Runtime, skip: string | false])[] = [
  ['the oldest Node', ['oldest-node'], unless('oldest-node')],
  ['Node', [process.execPath], false],
  ['Bun', ['bun', '--no-install'], unless('bun')],
  ['Deno', ['deno', 'run', '--allow-all'], unless('deno')],
];

for (const [name, runtime, skip] of runtimes)
  test(`the server, the CLI, the client and an embedded store work on ${name}`, { skip }, async (t) => {
    const [program, ...args] = runtime;
    const runScript = async (...script: string[]): Promise<string> =>
      (await promisify(execFile)(program, [...args, ...script], { ...inProject, signal: t.signal })).stdout;
    fs.copyFileSync(new URL('../support/smoke.js', import.meta.url), path.join(projectDirectory, 'smoke.js'));
    const directory = fs.mkdtempSync(path.join(temporary, 'smoke-'));
    const server = await startServer(t, runtime, path.join(directory, 'server'));
    assert.equal(await runScript('smoke.js', directory, server.url), 'passed\n');
    assert.equal(
      await runScript(CLI, '--endpoints', server.url, '--dial-timeout=60s', '--command-timeout=60s', 'get', 'guarded'),
      'guarded\ndone\n',
    );
    assert.match(await (await fetch(`${server.url}/metrics`)).text(), /^etcd_server_has_leader 1$/m);
    const response = await fetch(`${server.url}/v3/kv/range`, { method: 'POST', body: JSON.stringify({ key: btoa('guarded') }) });
    assert.ok((await response.text()).includes(btoa('done')));
    await server.stop();
  });

for (const [name, [program, ...args], skip] of runtimes)
  test(`the first program of the repository's README runs on ${name}`, { skip }, async () => {
    const [, example = ''] = /^```js\n([^]*?)^```/m.exec(fs.readFileSync(path.join(repository, 'README.md'), 'utf8')) ?? [];
    const cwd = fs.mkdtempSync(path.join(projectDirectory, 'readme-'));
    fs.writeFileSync(path.join(cwd, 'app.mjs'), example);
    const { stdout } = await promisify(execFile)(program, [...args, 'app.mjs'], { cwd, env: { ...inProject.env, NO_COLOR: '1' } });
    assert.match(stdout, /name: ['"]Ada['"]/);
  });

for (const [name, [program, ...args], skip] of runtimes)
  test(`a forced garbage collection does not crash the process on ${name}`, { skip }, async () => {
    const scheduler = new URL('../../../packages/cli/dist/runtime/gc-scheduler.js', import.meta.url);
    const script = `(await import(${JSON.stringify(scheduler)})).collectAbove(0); setTimeout(() => {}, 100);`;
    fs.writeFileSync(path.join(projectDirectory, 'collect.mjs'), script);
    await promisify(execFile)(program, [...args, 'collect.mjs'], inProject);
  });
