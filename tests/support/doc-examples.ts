// Compiles and runs the examples in the README and the guides. The `ts` blocks of each page form one program, which must
// print what its comments say. A `ts no-run` block needs certificates or other machines, so it is only compiled, as a
// program of its own.
import assert from 'node:assert/strict';
import { execFile, spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { promisify } from 'node:util';
import { open } from 'distrokv';
import { freePorts, repository } from './cluster.ts';
import { HANG_MS } from './wait.ts';

export interface Page {
  readonly path: string;
  /** The path, in a form that suits a file name. */
  readonly name: string;
  readonly program: string;
  readonly compileOnly: readonly string[];
}

/** The address at which examples expect a running server. */
const SERVER_ADDRESS = '127.0.0.1:2379';
const LOOPBACK_ADDRESS = /127\.0\.0\.1:\d+/g;

const compilerOptions = {
  strict: true,
  exactOptionalPropertyTypes: true,
  module: 'nodenext',
  target: 'es2023',
  lib: ['es2023', 'esnext.disposable', 'esnext.temporal'],
  types: ['node'],
  skipLibCheck: true,
};

/** Only the published package has subpath exports, so examples import the workspaces behind them instead. */
const withWorkspaceImports = (code: string): string =>
  code
    .replace(/'distrokv\/(lsm|server)'/g, "'@distrokv/$1'")
    .replaceAll("'distrokv/cbor'", "'./node_modules/@distrokv/kv/dist/codecs/cbor.js'")
    .replaceAll("'distrokv/s3'", "'./node_modules/distrokv/dist/s3/index.js'")
    .replaceAll("'distrokv/testing'", "'./node_modules/distrokv/dist/testing/index.js'");

/** Returns the pages that have examples, from the checkout `root`. */
export function readPages(root: string): Page[] {
  const guides = readdirSync(join(root, 'docs/guides')).map((name) => `docs/guides/${name}`);
  const pages = ['README.md', 'packages/server/README.md', ...guides]
    .map((path) => {
      const text = readFileSync(join(root, path), 'utf8');
      const blocks = (pattern: RegExp): string[] => [...text.matchAll(pattern)].map(([, code = '']) => withWorkspaceImports(code));
      const program = blocks(/^```ts\n(.*?)^```/gms).join('\n');
      return { path, name: path.replace(/\.md$/, '').replaceAll('/', '-'), program, compileOnly: blocks(/^```ts no-run\n(.*?)^```/gms) };
    })
    .filter(({ program, compileOnly }) => program !== '' || compileOnly.length > 0);
  assert.ok(pages.length >= 10);
  return pages;
}

/** Compiles the examples, and any other file in the directory `project`, against today's code. Returns the compiler's errors. */
export function compilePages(project: string, pages: readonly Page[]): string[] {
  symlinkSync(join(repository, 'node_modules'), join(project, 'node_modules'), 'dir');
  writeFileSync(join(project, 'package.json'), '{ "type": "module" }');
  writeFileSync(join(project, 'tsconfig.json'), JSON.stringify({ compilerOptions }));
  for (const { name, program, compileOnly } of pages) {
    writeFileSync(join(project, `page-${name}.ts`), program);
    for (const [i, code] of compileOnly.entries()) writeFileSync(join(project, `block-${name}-${i}.ts`), code);
  }
  const tsc = join(repository, 'node_modules/typescript/bin/tsc');
  const { stdout } = spawnSync(process.execPath, [tsc, '-p', project], { encoding: 'utf8', cwd: project });
  return stdout.split('\n').filter((line) => /^\S+\.ts\(/.test(line));
}

/** Runs the program of a page that has been compiled in `project`, and checks what it prints. */
export async function runPage(t: TestContext, project: string, { name, program }: Page): Promise<void> {
  const printed = program.split('\n').flatMap((line) => /console\.log\(.*?\); \/\/ (.*)$/.exec(line)?.[1] ?? []);
  assert.ok(printed.length > 0);
  const directory = join(project, name);
  mkdirSync(directory);

  // Move every address to a free port, so that no example reaches a server that the developer is running.
  const addresses: string[] = [...new Set(program.match(LOOPBACK_ADDRESS))];
  const ports = await freePorts(addresses.length);
  const relocate = (address: string): string => `127.0.0.1:${ports[addresses.indexOf(address)]}`;
  if (addresses.includes(SERVER_ADDRESS)) {
    const server = await open(join(directory, 'server'), { listen: `http://${relocate(SERVER_ADDRESS)}` });
    t.after(() => server.close());
  }
  const compiled = readFileSync(join(project, `page-${name}.js`), 'utf8');
  const main = join(project, `run-${name}.js`);
  writeFileSync(main, compiled.replace(LOOPBACK_ADDRESS, relocate));

  const { stdout, stderr } = await promisify(execFile)(process.execPath, [main], { cwd: directory, timeout: HANG_MS });
  assert.deepEqual([stdout.trim().split('\n'), stderr], [printed, '']);
}
