// Runs the installed package in the hosts that applications use, each with its default settings. In every host, an
// embedded store is written until it flushes, and read back. Except under `next dev`, it is restarted in between.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { type TestContext, after, before, test } from 'node:test';
import { freePorts, repository } from '../support/cluster.ts';
import { unless } from '../support/programs.ts';
import { waitUntil } from '../support/wait.ts';
import { checkFilled, fill, request, summarize } from './notes-client.ts';
import { type Command, Project, type WebServer } from './project.ts';

const node = process.execPath;
const project = new Project();
after(() => project.remove());

const IMPORTS = `import * as distrokv from 'distrokv';\nimport { run } from './programs/application.js';\n`;
const RUN = 'void run(distrokv, process.env.DATA_DIR);\n';

before(() => {
  project.install();
  project.write('main.js', IMPORTS + RUN);
});

/** Runs programs/application.ts twice. Unless `warning` is given, it must not warn, so its flush has run on a thread. */
async function writeAndReadBack(
  t: TestContext,
  command: Command,
  options: { env?: NodeJS.ProcessEnv; warning?: RegExp } = {},
): Promise<void> {
  const env = { DATA_DIR: project.directoryOutside(), ...options.env };
  const first = await project.run(t, command, env);
  assert.match(first.stderr, options.warning ?? /^$/);
  assert.deepEqual([first.stdout, (await project.run(t, command, env)).stdout], ['wrote\n', 'read\n']);
}

// Runtimes, and ways of loading the package

test('the oldest Node, with `require`', { skip: unless('oldest-node') }, async (t) => {
  project.write('main.cjs', `const distrokv = require('distrokv');\nconst { run } = require('./programs/application.js');\n${RUN}`);
  await writeAndReadBack(t, ['oldest-node', 'main.cjs']);
});

test('Bun', { skip: unless('bun') }, (t) => writeAndReadBack(t, ['bun', '--no-install', 'main.js']));

test('Deno', { skip: unless('deno') }, (t) => writeAndReadBack(t, ['deno', 'run', '--allow-all', 'main.js']));

test('Deno, without the permission to list the environment', { skip: unless('deno') }, (t) =>
  writeAndReadBack(t, [
    'deno',
    'run',
    '--allow-read',
    '--allow-write',
    '--allow-net',
    '--allow-sys',
    '--allow-env=DATA_DIR,TMPDIR,TMP,TEMP',
    'main.js',
  ]),
);

test('a worker thread', async (t) => {
  project.write('threaded.js', `import { Worker } from 'node:worker_threads';\nnew Worker('./main.js');\n`);
  await writeAndReadBack(t, [node, 'threaded.js']);
});

test('`--input-type`', (t) => writeAndReadBack(t, [node, '--input-type=module', '--eval', IMPORTS + RUN]));

for (const [name, flags, env] of [
  ['--require', ['--require', './agent.cjs'], {}],
  ['--import', ['--import', './agent.cjs'], {}],
  ['NODE_OPTIONS', [], { NODE_OPTIONS: '--require ./agent.cjs' }],
] as const)
  test(`a preload script that listens on a port, in \`${name}\``, async (t) => {
    const [port] = await freePorts(1);
    project.write('agent.cjs', `require('node:http').createServer().listen(${port}, '127.0.0.1').unref();`);
    await writeAndReadBack(t, [node, ...flags, 'main.js'], { env });
  });

test('two copies of the package in one process', async (t) => {
  fs.cpSync(project.path('node_modules/distrokv'), project.path('node_modules/distrokv-copy'), { recursive: true });
  const program = `${IMPORTS}import * as copy from 'distrokv-copy';
    import { checkErrorClasses, mixCopies } from './programs/two-copies.js';
    await run(distrokv, process.env.DATA_DIR + '/restarted');
    await run(copy, process.env.DATA_DIR + '/restarted');
    await mixCopies(distrokv, copy, process.env.DATA_DIR);
    checkErrorClasses(distrokv, copy);
    checkErrorClasses(await import('distrokv/lsm'), await import('distrokv-copy/lsm'));
    checkErrorClasses({ ServerError: (await import('distrokv/server')).ServerError }, await import('distrokv-copy/server'));`;
  project.write('copies.js', program);
  const output = await project.run(t, [node, 'copies.js'], { DATA_DIR: project.directoryOutside() });
  assert.deepEqual([output.stdout, output.stderr], ['wrote\nread\n', '']);
});

// Bundlers

const NO_THREAD = /DISTROKV_NO_THREAD/;

/**
 * Writes a program that also loads the other entry points, except `distrokv/level`: its peer is a CommonJS package that
 * requires built-in modules, which esbuild does not support in an ES module.
 */
function writeBundleEntry(): void {
  const { exports } = JSON.parse(fs.readFileSync(project.path('node_modules/distrokv/package.json'), 'utf8')) as { exports: object };
  const others = Object.keys(exports).filter((name) => !['.', './level', './package.json'].includes(name));
  const imports = others.map((name, i) => `import * as entry${i} from 'distrokv/${name.slice(2)}';\nglobalThis.entry${i} = entry${i};\n`);
  project.write('bundled.js', IMPORTS + imports.join('') + RUN);
}

/** Bundles into `out`, which is outside the project. The bundler must not warn. */
async function bundle(t: TestContext, script: (out: string) => string): Promise<string> {
  const out = project.directoryOutside();
  writeBundleEntry();
  assert.equal((await project.run(t, [node, '--input-type=module', '--eval', script(JSON.stringify(out))])).stderr, '');
  // A file of the application that happens to have the name of one of our workers.
  fs.writeFileSync(path.join(out, 'background-worker.js'), `throw new Error('this is not a worker of DistroKV');`);
  return out;
}

for (const [format, file] of [
  ['esm', 'main.mjs'],
  ['cjs', 'main.cjs'],
] as const) {
  test(`an esbuild bundle, as ${format}`, async (t) => {
    const options = `entryPoints: ['bundled.js'], bundle: true, minify: true, platform: 'node', format: '${format}'`;
    const out = await bundle(t, (to) => `import { build } from 'esbuild'; await build({ ${options}, outfile: ${to} + '/${file}' });`);
    await writeAndReadBack(t, [node, path.join(out, file)], { warning: NO_THREAD });
  });

  test(`a webpack bundle, as ${format}`, async (t) => {
    const isModule = format === 'esm';
    // esbuild covers minification, which takes most of webpack's time.
    const options = `mode: 'production', target: 'node26', entry: './bundled.js', optimization: { minimize: false }`;
    const script = (to: string): string => `
      import webpack from 'webpack';
      const output = { path: ${to}, filename: '${file}', module: ${isModule} };
      webpack({ ${options}, output, experiments: { outputModule: ${isModule} } }, (error, stats) => {
        if (error || stats.hasErrors() || stats.hasWarnings()) console.error(error ?? stats.toString('errors-warnings'));
      });`;
    const out = await bundle(t, script);
    await withoutInstalledPackage(() => writeAndReadBack(t, [node, path.join(out, file)], { warning: NO_THREAD }));
  });
}

/** Hides the package, as on the machine to which a build is deployed. A bundle may contain the path where it was installed. */
async function withoutInstalledPackage(use: () => Promise<void>): Promise<void> {
  const [installed, hidden] = [project.path('node_modules/distrokv'), project.path('hidden')];
  fs.renameSync(installed, hidden);
  try {
    await use();
  } finally {
    fs.renameSync(hidden, installed);
  }
}

// Web frameworks, which run examples/next

const NEXT: Command = [node, 'node_modules/next/dist/bin/next'];

test('the example names the versions that are tested', () => {
  const dependenciesOf = (directory: string): object =>
    (JSON.parse(fs.readFileSync(path.join(repository, directory, 'package.json'), 'utf8')) as { dependencies: object }).dependencies;
  const tested = dependenciesOf('tests/hosts/frameworks');
  assert.deepEqual({ ...tested, ...dependenciesOf('examples/next') }, tested);
});

/** Fills the store, crashes the server, and reads from a new one, which it returns. */
async function crashAndReadBack(server: WebServer, restart: () => Promise<WebServer>, directory: string): Promise<WebServer> {
  const count = await fill(server, directory);
  await server.kill();
  const restarted = await restart();
  await checkFilled(restarted, count);
  return restarted;
}

/** Edits the code of the job. Once the server has picked that up, no job may run the old code. */
async function checkHotReload(t: TestContext, server: WebServer): Promise<void> {
  const original = fs.readFileSync(project.path('lib/summarize.js'), 'utf8');
  t.after(() => project.write('lib/summarize.js', original));
  assert.equal(await summarize(server, 'first', 'Buy milk'), 'Buy milk (8 characters)');
  project.write('lib/summarize.js', original.replace('characters', 'letters'));
  let attempts = 0;
  await waitUntil('a job runs the new code', async () => (await summarize(server, `waiting-${attempts++}`, 'Hello')).includes('letters'));
  const summaries = await Promise.all(Array.from({ length: 20 }, (_, i) => summarize(server, `reloaded-${i}`, 'Hello')));
  assert.deepEqual(new Set(summaries), new Set(['Hello (5 letters)']));
}

test("Vite's SSR server, with a hot reload", async (t) => {
  const program = `
    import http from 'node:http';
    import { createServer } from 'vite';
    const vite = await createServer({ server: { middlewareMode: true, ws: false }, appType: 'custom' });
    http.createServer(async (request, response) => {
      const route = await vite.ssrLoadModule('/app/notes/[id]/route.js');
      const result = await route[request.method](new Response(request), { params: { id: request.url.split('/')[2] } });
      response.writeHead(result.status).end(await result.text());
    }).listen(process.env.PORT, '127.0.0.1');`;
  project.write('vite-server.js', program);
  const directory = project.directoryOutside();
  const start = (): Promise<WebServer> => project.serve(t, [node, 'vite-server.js'], { DATA_DIR: directory });
  const server = await start();
  await checkHotReload(t, server);
  await crashAndReadBack(server, start, directory);
});

test('`next dev`, with a hot reload', async (t) => {
  const server = await project.serve(t, [...NEXT, 'dev', '--hostname', '127.0.0.1']);
  await checkHotReload(t, server);
  assert.match(await request(server, '/'), /first: Buy milk \(8 characters\)/);
  // A restart would compile the application again, and the other servers show that the data survives one.
  await checkFilled(server, await fill(server, project.path('data')));
});

test('`next build`', async (t) => {
  project.write('next.config.js', `export default { output: 'standalone' };`);
  t.after(() => fs.rmSync(project.path('next.config.js')));
  project.write('data/private', 'This must not be deployed.');
  // Unlike the example, this route opens a store on import, and runs during the build.
  const route = `
    import { open } from 'distrokv';
    const kv = await open(process.env.BUILD_DIR, { shared: true });
    export const dynamic = 'force-static';
    export async function GET() {
      await kv.set('greeting', 'built');
      return new Response(await kv.get('greeting'));
    }`;
  project.write('app/static/route.js', route);
  const env = { BUILD_DIR: project.directoryOutside() };
  const { stdout, stderr } = await project.run(t, [...NEXT, 'build'], env);
  assert.doesNotMatch(stdout + stderr, /warning:|\d+ warning/i);

  const checkServer = async (context: TestContext, command: Command): Promise<void> => {
    const directory = project.directoryOutside();
    const start = (): Promise<WebServer> => project.serve(context, command, { ...env, DATA_DIR: directory });
    const server = await crashAndReadBack(await start(), start, directory);
    assert.equal(await summarize(server, 'first', 'Buy milk'), 'Buy milk (8 characters)');
    assert.match(await request(server, '/'), /first: Buy milk/);
    assert.equal(await request(server, '/static'), 'built');
  };

  await t.test('`next start`', (context) => checkServer(context, [...NEXT, 'start', '--hostname', '127.0.0.1']));

  await t.test('standalone output, which does not contain the data directory', async (context) => {
    const deployed = project.directoryOutside();
    fs.cpSync(project.path('.next/standalone'), deployed, { recursive: true, verbatimSymlinks: true });
    assert.ok(!fs.existsSync(path.join(deployed, 'data')));
    await withoutInstalledPackage(() => checkServer(context, [node, path.join(deployed, 'server.js')]));
  });
});
