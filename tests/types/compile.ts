// Type-checks programs against the declarations of one build of the package.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { repository, temporaryDirectory } from '../support/cluster.ts';
import type { EntryPoints } from './public-api.ts';

export interface Diagnostic {
  readonly file: string;
  readonly line: number;
  readonly message: string;
}

const options = {
  strict: true,
  exactOptionalPropertyTypes: true,
  module: 'nodenext',
  moduleDetection: 'force',
  target: 'es2023',
  lib: ['es2023', 'esnext.disposable', 'esnext.temporal'],
  types: ['node'],
  checkJs: true,
  skipLibCheck: true,
  noEmit: true,
};

/** `files` maps file names to their text. They must be free of syntax errors, after which the compiler checks no types. */
export function compile(files: ReadonlyMap<string, string>, entryPoints: EntryPoints): Diagnostic[] {
  const project = temporaryDirectory();
  try {
    const paths = Object.fromEntries(Object.entries(entryPoints).map(([specifier, file]) => [specifier, [file]]));
    fs.symlinkSync(path.join(repository, 'node_modules'), path.join(project, 'node_modules'), 'dir');
    fs.writeFileSync(path.join(project, 'package.json'), '{ "type": "module" }');
    fs.writeFileSync(path.join(project, 'tsconfig.json'), JSON.stringify({ compilerOptions: { ...options, paths } }));
    for (const [name, text] of files) fs.writeFileSync(path.join(project, name), text);
    const tsc = path.join(repository, 'node_modules/typescript/bin/tsc');
    const { status, stdout, stderr } = spawnSync(process.execPath, [tsc], { cwd: project, encoding: 'utf8', maxBuffer: 1 << 28 });
    const diagnostics = [...stdout.matchAll(/^(\S+)\((\d+),\d+\): error (.*(?:\n .*)*)/gm)].map(([, file = '', line, message = '']) => {
      assert.ok(files.has(file), `${file}: ${message}`);
      return { file, line: Number(line), message };
    });
    assert.equal(status === 0, diagnostics.length === 0, stdout + stderr);
    return diagnostics;
  } finally {
    fs.rmSync(project, { recursive: true });
  }
}
