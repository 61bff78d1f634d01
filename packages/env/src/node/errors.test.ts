// Tests that errors from node:fs are classified by their code and not by their class.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runInNewContext } from 'node:vm';
import { fromNode, isMissing } from './errors.ts';

test('an error from another realm, as under Jest, is recognized by its code', () => {
  const thrown: unknown = runInNewContext("Object.assign(new Error('no such file'), { code: 'ENOENT' })");
  assert.ok(!(thrown instanceof Error));
  assert.ok(isMissing(thrown));
  assert.equal(fromNode(thrown, 'stat', 'file').code, 'not-found');
  const other: unknown = runInNewContext("Object.assign(new Error('too slow'), { code: 'ETIME' })");
  assert.match(fromNode(other, 'stat', 'file').message, /file: too slow$/);
});

test('a read-only volume is named as such', () => {
  const error = fromNode(Object.assign(new Error('read-only file system'), { code: 'EROFS' }), 'open', 'file');
  assert.deepEqual([error.code, error.message], ['permission', 'cannot open file: read-only file system: mount the volume read-write']);
});

test('a denied access names the user who needs it', { skip: process.platform === 'win32' && 'Windows has no user IDs' }, () => {
  const { code, message } = fromNode(Object.assign(new Error('permission denied'), { code: 'EACCES' }), 'create', '/data/store');
  assert.deepEqual([code, message], ['permission', `cannot create /data/store: permission denied for user ID ${process.geteuid?.()}`]);
});
