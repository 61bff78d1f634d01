// Tests the examples in the README and the guides. The `ts` blocks of each page form one program, which must compile
// and print what its comments say. A `ts no-run` block needs certificates or other machines, so it is only compiled,
// as a program of its own. A list of common mistakes must fail to compile.
import assert from 'node:assert/strict';
import { execFile, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { open } from 'distrokv';
import { freePorts } from '../support/cluster.ts';
import { HANG_MS } from '../support/wait.ts';

const root = fileURLToPath(new URL('../../../', import.meta.url));
const project = mkdtempSync(join(tmpdir(), 'distrokv-docs-'));
after(() => rmSync(project, { recursive: true, force: true }));

/** Only the published package has subpath exports, so examples import the workspaces behind them instead. */
const withWorkspaceImports = (code: string): string =>
  code
    .replace(/'distrokv\/(lsm|server)'/g, "'@distrokv/$1'")
    .replaceAll("'distrokv/cbor'", "'./node_modules/@distrokv/kv/dist/codecs/cbor.js'")
    .replaceAll("'distrokv/s3'", "'./node_modules/distrokv/dist/s3/index.js'")
    .replaceAll("'distrokv/testing'", "'./node_modules/distrokv/dist/testing/index.js'");

const guides = readdirSync(join(root, 'docs/guides')).map((name) => `docs/guides/${name}`);
const pages = ['README.md', 'packages/server/README.md', ...guides]
  .map((path) => {
    const text = readFileSync(join(root, path), 'utf8');
    const blocks = (pattern: RegExp): string[] => [...text.matchAll(pattern)].map(([, code = '']) => withWorkspaceImports(code));
    const program = blocks(/^```ts\n(.*?)^```/gms).join('\n');
    return { path, name: path.replace(/\.md$/, '').replaceAll('/', '-'), program, compileOnly: blocks(/^```ts no-run\n(.*?)^```/gms) };
  })
  .filter(({ program, compileOnly }) => program !== '' || compileOnly.length > 0);

/** The address at which examples expect a running server. */
const SERVER_ADDRESS = '127.0.0.1:2379';
const LOOPBACK_ADDRESS = /127\.0\.0\.1:\d+/g;

const INDEXED =
  "void (await import('distrokv')).indexed(kv.space('a/', json<{ email: string; age: number }>()), " +
  '{ version: 1, indexes: { email: { key: (user) => user.email }, both: { key: (user) => [user.email, user.age] } } })';

const mistakes = {
  'a duration without a unit': "await kv.set('a', 'b', { ttl: 30 });",
  'a type that does not survive a JSON round trip': 'json<{ at: Date }>();',
  'an optional property that does not survive a JSON round trip': 'json<{ name: string; at?: Date }>();',
  'a prefix without a trailing separator': "kv.space('users', json());",
  'a misspelled option': "await kv.set('a', 'b', { tll: '30s' });",
  'an update function that returns nothing': "await kv.update('a', () => {});",
  'an async update function': "await kv.update('a', async () => 'b');",
  'a schema whose output type differs from its input type': "json((await import('zod')).z.string().transform(Number));",
  'a prefix of the wrong type': "kv.space('a/', json(), (await import('distrokv')).tuple<[string, number]>()).list({ prefix: [1] });",
  'an unknown index': `${INDEXED}.by.mail.find('a');`,
  'an index key of the wrong type': `${INDEXED}.by.email.find(1);`,
  'a prefix of the wrong type in a composite index': `${INDEXED}.by.both.list({ prefix: [1] });`,
  'an index of a field that does not exist': `${INDEXED.replace('user.age', 'user.born')};`,
  'an index key that a tuple cannot hold': `${INDEXED.replace('user.age', 'new Map()')};`,
  'a job of the wrong type': "await kv.transaction(async (tx) => tx.send(kv.queue('q', json<number>()), 'text'));",
};

/** Common usage patterns that must compile. */
const validProgram = `
import { type Codec, type Json, type Lock, type LockOptions, type Store, json, tuple } from 'distrokv';
import { z } from 'zod';
const user = z.looseObject({ name: z.string(), visits: z.number().default(0), tags: z.array(z.string()).optional() });
export const users: Codec<z.output<typeof user>> = json(user);
interface Tree { readonly value: number; readonly children?: readonly Tree[]; readonly more?: unknown }
type Any = string | number | boolean | null | Any[] | { [name: string]: Any };
interface Message { readonly id: string; readonly payload: Any }
export const codecs: unknown[] = [json<Tree>(), json<Any>(), json<Message>(), json<string | null>(), json<[number, 'a' | 'b']>(), json<Record<string, boolean>>(), json()];
export const keys: Codec<[string, bigint]> = tuple();
export type Same = Json<Tree>;
type Id = string & { readonly __brand: 'id' };
export const branded: Codec<{ id: Id; others?: readonly (Id | null)[] }> = json<{ id: Id; others?: readonly (Id | null)[] }>();
declare const kv: Store;
${INDEXED}.by.both.list({ prefix: ['a'], gte: ['a', 1] }).page();
export const lock = (kv: Store, options: LockOptions = { wait: '5s' }): Promise<Lock> => kv.lock('locks/a', options);
`;

const options = {
  strict: true,
  exactOptionalPropertyTypes: true,
  module: 'nodenext',
  target: 'es2023',
  lib: ['es2023', 'esnext.disposable'],
};

test('the examples compile, and common mistakes do not', () => {
  assert.ok(pages.length >= 10);
  symlinkSync(join(root, 'node_modules'), join(project, 'node_modules'), 'dir');
  writeFileSync(join(project, 'package.json'), '{ "type": "module" }');
  writeFileSync(join(project, 'tsconfig.json'), JSON.stringify({ compilerOptions: { ...options, types: ['node'], skipLibCheck: true } }));
  for (const { name, program, compileOnly } of pages) {
    writeFileSync(join(project, `page-${name}.ts`), program);
    for (const [i, code] of compileOnly.entries()) writeFileSync(join(project, `block-${name}-${i}.ts`), code);
  }
  writeFileSync(join(project, 'fine.ts'), validProgram);
  const files = Object.entries(mistakes).map(([description, code], i) => {
    const file = `mistake-${i}.ts`;
    writeFileSync(
      join(project, file),
      `import { type Store, json } from 'distrokv';\ndeclare const kv: Store;\nvoid [kv, json];\n${code}\n`,
    );
    return { description, file };
  });
  const { stdout } = spawnSync(process.execPath, [join(root, 'node_modules/typescript/bin/tsc'), '-p', project], {
    encoding: 'utf8',
    cwd: project,
  });
  const diagnostics = stdout.split('\n').filter((line) => /^\S+\.ts\(/.test(line));
  for (const { description, file } of files)
    assert.ok(
      diagnostics.some((line) => line.startsWith(`${file}(4,`)),
      `${description} must not compile`,
    );
  assert.deepEqual(
    diagnostics.filter((line) => !line.startsWith('mistake-')),
    [],
  );
});

for (const { path, name, program } of pages.filter((page) => page.program !== ''))
  test(`the examples in ${path} print what their comments say`, async (t) => {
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
  });
