// Tests behavior that is specific to the real file system.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { test } from 'node:test';
import { FsError } from '../errors.ts';
import { NodeFileSystem } from './file-system.ts';

test('makeDirectory fails instead of looping forever where directories cannot be created', async (t) => {
  if (!existsSync('/proc/self')) return t.skip('requires /proc');
  for (const path of ['/proc/none', '/proc/none/below'])
    await assert.rejects(new NodeFileSystem().makeDirectory(path), (error) => {
      assert.ok(error instanceof FsError);
      assert.equal(error.code, 'not-found');
      assert.match(error.message, /\/proc\/none/);
      return true;
    });
});

test('syncDirectory reports unsupported, not an I/O error, on a file system that cannot sync directories', async (t) => {
  if (!existsSync('/proc/self')) return t.skip('requires /proc');
  await assert.rejects(new NodeFileSystem().syncDirectory('/proc/self'), { code: 'unsupported', path: '/proc/self' });
});

test('readFile refuses a pipe, and does not take it for an empty file', (t) => {
  if (!existsSync('/proc/self')) return t.skip('requires /proc');
  const code = `
    const { NodeFileSystem } = await import(${JSON.stringify(import.meta.resolve('./file-system.js'))});
    await new NodeFileSystem().readFile('/dev/stdin', 100).catch(({ message }) => console.log(message));`;
  const script = 'yes | "$0" --input-type=module -e "$1"';
  assert.match(execFileSync('sh', ['-c', script, process.execPath, code], { encoding: 'utf8' }), /is a pipe/);
});
