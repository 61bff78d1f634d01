// Tests that the import and lint rules are enforced. Each kind of violation is written into a sandbox with the
// repository's configuration, where the compiler, oxlint or scripts/import-rules.mjs must report it. Valid code must
// pass all three.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, test } from 'node:test';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('../../../', import.meta.url));

interface Violation {
  readonly what: string;
  readonly file: string;
  readonly code: string;
  readonly rejectedBy: 'tsc' | 'oxlint' | 'importRules';
}

const violations: readonly Violation[] = [
  ...['base', 'raft', 'proto', 'http2'].map((name): Violation => {
    return {
      what: `${name} imports a Node.js module`,
      file: `packages/${name}/src/a.ts`,
      code: "export { readFileSync } from 'node:fs';",
      rejectedBy: 'tsc',
    };
  }),
  { what: 'raft sets a timer', file: 'packages/raft/src/b.ts', code: 'export const x: unknown = setTimeout;', rejectedBy: 'tsc' },
  { what: 'raft reads the clock', file: 'packages/raft/src/c.ts', code: 'export const x: number = Date.now();', rejectedBy: 'oxlint' },
  { what: 'lsm reads the clock', file: 'packages/lsm/src/a.ts', code: 'export const x: Date = new Date();', rejectedBy: 'oxlint' },
  {
    what: 'lsm calls performance.now',
    file: 'packages/lsm/src/b.ts',
    code: 'export const x: number = performance.now();',
    rejectedBy: 'oxlint',
  },
  { what: 'mvcc calls Math.random', file: 'packages/mvcc/src/a.ts', code: 'export const x: number = Math.random();', rejectedBy: 'oxlint' },
  {
    what: 'mvcc destructures Math.random',
    file: 'packages/mvcc/src/b.ts',
    code: 'const { random } = Math;\nexport const x: number = random();',
    rejectedBy: 'oxlint',
  },
  {
    what: 'server sets a timer',
    file: 'packages/server/src/a.ts',
    code: 'export const x: unknown = setInterval(() => {}, 1);',
    rejectedBy: 'oxlint',
  },
  {
    what: 'server accesses setTimeout through globalThis',
    file: 'packages/server/src/b.ts',
    code: 'export const x: unknown = globalThis.setTimeout;',
    rejectedBy: 'oxlint',
  },
  {
    what: 'server calls queueMicrotask',
    file: 'packages/server/src/c.ts',
    code: 'queueMicrotask(() => {});\nexport {};',
    rejectedBy: 'oxlint',
  },
  {
    what: 'server accesses the process global',
    file: 'packages/server/src/d.ts',
    code: 'export const x: number = process.pid;',
    rejectedBy: 'oxlint',
  },
  { what: 'lsm imports node:fs', file: 'packages/lsm/src/c.ts', code: "export { readFileSync } from 'node:fs';", rejectedBy: 'oxlint' },
  {
    what: 'lsm imports node:worker_threads',
    file: 'packages/lsm/src/t.ts',
    code: "export { Worker } from 'node:worker_threads';",
    rejectedBy: 'oxlint',
  },
  {
    what: 'lsm imports node:fs/promises dynamically',
    file: 'packages/lsm/src/d.ts',
    code: "export const x: unknown = await import('node:fs/promises');",
    rejectedBy: 'oxlint',
  },
  {
    what: 'server imports node:timers/promises',
    file: 'packages/server/src/e.ts',
    code: "export { setTimeout } from 'node:timers/promises';",
    rejectedBy: 'oxlint',
  },
  {
    what: 'server imports randomBytes',
    file: 'packages/server/src/f.ts',
    code: "export { randomBytes } from 'node:crypto';",
    rejectedBy: 'oxlint',
  },
  {
    what: 'the in-memory env reads the real clock',
    file: 'packages/env/src/memory/a.ts',
    code: 'export const x: number = Date.now();',
    rejectedBy: 'oxlint',
  },
  {
    what: 'env imports lsm, a higher layer',
    file: 'packages/env/src/b.ts',
    code: "export * from '@distrokv/lsm';",
    rejectedBy: 'importRules',
  },
  {
    what: 'raft imports a type from env, which is not a dependency',
    file: 'packages/raft/src/d.ts',
    code: "import type { Env } from '@distrokv/env';\nexport type X = Env;",
    rejectedBy: 'importRules',
  },
  {
    what: 'a test imports a package in a higher layer',
    file: 'packages/lsm/src/a.test.ts',
    code: "export * from '@distrokv/server';",
    rejectedBy: 'importRules',
  },
  {
    what: 'production code of the server imports the simulator',
    file: 'packages/server/src/sim.ts',
    code: "export * from '@distrokv/sim/world';",
    rejectedBy: 'importRules',
  },
  {
    what: 'a test of the server imports the whole simulator',
    file: 'packages/server/src/sim.test.ts',
    code: "export * from '@distrokv/sim';",
    rejectedBy: 'importRules',
  },
  {
    what: 'distrokv/testing imports the checkers',
    file: 'packages/distrokv/src/testing/a.ts',
    code: "export * from '@distrokv/sim/world';",
    rejectedBy: 'importRules',
  },
  {
    what: 'distrokv imports the simulated cluster outside testing/',
    file: 'packages/distrokv/src/sim.ts',
    code: "export * from '@distrokv/sim/cluster';",
    rejectedBy: 'importRules',
  },
  {
    what: 'mvcc imports an undeclared library',
    file: 'packages/mvcc/src/c.ts',
    code: "export { parse } from 'yaml';",
    rejectedBy: 'importRules',
  },
  {
    what: 'lsm imports a compiled file of base, bypassing its index',
    file: 'packages/lsm/src/e.ts',
    code: "export * from '@distrokv/base/dist/bytes.js';",
    rejectedBy: 'tsc',
  },
  {
    what: 'lsm imports a source file of base, bypassing its index',
    file: 'packages/lsm/src/f.ts',
    code: "export * from '@distrokv/base/src/bytes.ts';",
    rejectedBy: 'importRules',
  },
  {
    what: 'lsm imports another package by relative path',
    file: 'packages/lsm/src/g.ts',
    code: "export * from '../../base/src/bytes.ts';",
    rejectedBy: 'importRules',
  },
  {
    what: "shipped code imports the course's model",
    file: 'packages/distrokv/src/model.ts',
    code: "export * from '../../../labs/src/model/raft.ts';",
    rejectedBy: 'importRules',
  },
  {
    what: 'a folder of lsm imports a type from a higher layer',
    file: 'packages/lsm/src/keys/a.ts',
    code: "import type { bytes } from '../compaction/clean.ts';\nexport type X = typeof bytes;",
    rejectedBy: 'importRules',
  },
  {
    what: 'a folder of lsm imports another folder in the same layer',
    file: 'packages/lsm/src/table/a.ts',
    code: "export * from '../log/clean.ts';",
    rejectedBy: 'importRules',
  },
  {
    what: 'the lowest layer of lsm imports a higher one',
    file: 'packages/lsm/src/errors.ts',
    code: "export * from './keys/clean.ts';",
    rejectedBy: 'importRules',
  },
  {
    what: 'a lower layer of the server imports a higher one',
    file: 'packages/server/src/common/a.ts',
    code: "export * from '../api/clean.ts';",
    rejectedBy: 'importRules',
  },
  {
    what: 'a lower subfolder of a layer imports a higher one',
    file: 'packages/server/src/consensus/raft-log/a.ts',
    code: "export * from '../replica/clean.ts';",
    rejectedBy: 'importRules',
  },
  {
    what: 'a transaction imports the queue',
    file: 'packages/kv/src/transactions/a.ts',
    code: "export * from '../queue/common/clean.ts';",
    rejectedBy: 'importRules',
  },
  {
    what: 'the embedded store uses the process outside host/',
    file: 'packages/distrokv/src/embedded/a.ts',
    code: 'export const x: number = process.pid;',
    rejectedBy: 'oxlint',
  },
  {
    what: 'two files import types from each other',
    file: 'packages/mvcc/src/cycle-a.ts',
    code: "import type { B } from './cycle-b.ts';\nexport type A = B[];",
    rejectedBy: 'importRules',
  },
  {
    what: 'production code imports test code',
    file: 'packages/lsm/src/h.ts',
    code: "export * from './test-support/model.ts';",
    rejectedBy: 'importRules',
  },
  {
    what: 'a promise is neither awaited nor handled',
    file: 'packages/server/src/g.ts',
    code: 'export function x(): void {\n  Promise.reject(new Error());\n}',
    rejectedBy: 'oxlint',
  },
  { what: 'a declaration uses the type any', file: 'packages/server/src/h.ts', code: 'export const x: any = 1;', rejectedBy: 'oxlint' },
];

const validFiles: Readonly<Record<string, string>> = {
  'packages/base/src/clean.ts': 'export const x = 1;',
  'packages/base/src/bytes.ts': 'export const bytes = 1;',
  'packages/lsm/src/clean.ts':
    "import { utf8 } from '@distrokv/base';\nimport type { Env } from '@distrokv/env';\nexport type X = Env;\nexport const x: unknown = utf8('x');",
  'packages/lsm/src/compaction/clean.ts': 'export const bytes = 1;',
  'packages/lsm/src/keys/clean.ts': "import type { model } from '../engine.ts';\nexport type { model };",
  'packages/lsm/src/engine.ts': 'export const model = 1;',
  'packages/lsm/src/log/clean.ts': "export { type model } from '../keys/clean.ts';\nexport * from './below.ts';",
  'packages/lsm/src/log/below.ts': 'export const below = 1;',
  'packages/lsm/src/test-support/model.ts': 'export const model = 1;',
  'packages/lsm/src/clean.test.ts': "import { test } from 'node:test';\ntest('now', () => void Date.now());",
  'packages/server/src/common/clean.ts': 'export const x = 1;',
  'packages/server/src/api/handlers/clean.ts': "export * from '../common/clean.ts';",
  'packages/mvcc/src/cycle-b.ts': "import type { A } from './cycle-a.ts';\nexport interface B {\n  a: A;\n}",
  'packages/env/src/node/clean.ts': 'export const x: number = Date.now();',
};

const sandbox = mkdtempSync(join(tmpdir(), 'distrokv-import-rules-'));
after(() => rmSync(sandbox, { recursive: true }));

function writeSource(file: string, code: string): void {
  const path = join(sandbox, file);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, `${code}\n`);
}

/** Runs Node with `args` in the sandbox, and returns its stdout and stderr. */
function run(...args: string[]): string {
  const { stdout, stderr } = spawnSync(process.execPath, args, { cwd: sandbox, encoding: 'utf8' });
  return stdout + stderr;
}

for (const file of ['.oxlintrc.json', 'package.json', 'tsconfig.base.json', 'scripts'])
  cpSync(join(root, file), join(sandbox, file), { recursive: true, filter: (path) => !path.endsWith('node_modules') });
for (const name of readdirSync(join(root, 'packages'))) {
  for (const file of ['package.json', 'tsconfig.json']) cpSync(join(root, 'packages', name, file), join(sandbox, 'packages', name, file));
}
symlinkSync(join(root, 'node_modules'), join(sandbox, 'node_modules'));
for (const { file, code } of violations) writeSource(file, code);
for (const [file, code] of Object.entries(validFiles)) writeSource(file, code);

const tsc = ['base', 'raft', 'proto', 'http2', 'lsm']
  .map((name) => run('node_modules/typescript/bin/tsc', '-p', `packages/${name}`, '--noEmit'))
  .join('\n');
const findings = {
  tsc,
  oxlint: run('node_modules/oxlint/bin/oxlint', '--format=unix', 'packages'),
  importRules: run(
    '--input-type=module',
    '-e',
    "import { importViolations } from './scripts/import-rules.mjs';\nconsole.log(importViolations('.').join('\\n'));",
  ),
};

function reports(tool: keyof typeof findings, file: string): boolean {
  return findings[tool].split('\n').some((line) => line.startsWith(file));
}

for (const { what, file, rejectedBy } of violations) {
  test(`${rejectedBy} reports a violation: ${what}`, () => {
    assert.ok(reports(rejectedBy, file), `${rejectedBy} did not report ${file}:\n${findings[rejectedBy]}`);
  });
}

test('valid code passes every check', () => {
  for (const tool of ['tsc', 'oxlint', 'importRules'] as const) {
    for (const file of Object.keys(validFiles)) assert.ok(!reports(tool, file), `${tool} reported ${file}:\n${findings[tool]}`);
  }
});
