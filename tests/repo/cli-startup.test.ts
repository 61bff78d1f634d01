// Checks what the CLI loads before it dispatches a command. Every additional file or Node.js module slows down the
// startup of all commands.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { repository } from '../support/cluster.ts';

function loadedBy(entry: string): { files: string[]; modules: ReadonlySet<string> } {
  const files = new Set([entry]);
  const modules = new Set<string>();
  for (const file of files) {
    const text = fs.readFileSync(path.join(repository, 'dist', file), 'utf8');
    for (const [, other = ''] of text.matchAll(/^import .*"\.\/([\w-]+\.js)";$/gm)) files.add(other);
    for (const [, name = ''] of text.matchAll(/^const [^=]* = process\.getBuiltinModule\("node:([\w/]+)"\);/gm)) modules.add(name);
  }
  return { files: [...files].sort(), modules };
}

test('a client command loads five files at startup, and none of the slow modules of Node', () => {
  const { files, modules } = loadedBy('main.js');
  assert.deepEqual(files, ['main.js', 'part-client.js', 'part-commands.js', 'part-env.js', 'part-rolldown-runtime.js']);
  assert.ok(modules.has('fs'));
  assert.deepEqual(
    [...modules].filter((name) => /^(tls|crypto|https?|http2|worker_threads|inspector|child_process|perf_hooks|v8|os)$/.test(name)),
    [],
  );
});

test('before a server re-executes itself, it loads one file and only `node:fs`', () => {
  assert.deepEqual(loadedBy('runtime-flags.js'), { files: ['runtime-flags.js'], modules: new Set(['fs']) });
});

test('a server does not load `node:crypto` unless its settings need it', () => {
  const read = (file: string): string => fs.readFileSync(path.join(repository, 'dist', file), 'utf8');
  const chunks = fs.readdirSync(path.join(repository, 'dist')).filter((file) => /^part-.*\.js$/.test(file));
  const { files, modules } = loadedBy(chunks.find((file) => read(file).includes('async function runServer(')) ?? '');
  assert.ok(files.includes('part-server.js'));
  assert.ok(!modules.has('crypto'));
});
