// `export` and `import` on the store of another user. Only root can run these tests.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { FakeHost } from '../../test-support/fake-host.ts';
import { temporaryDirectory } from '../../test-support/temporary-directory.ts';
import { runCommandLine } from '../program.ts';
import { prepareHandBack } from './hand-back.ts';

const directory = temporaryDirectory();
const ROW = '{"key":"a","value":"1"}\n';
const USER = 4242;

function directoryOfUser(name: string): string {
  const path = join(directory, name);
  fs.mkdirSync(path);
  fs.chownSync(path, USER, USER);
  return path;
}

const filesOfRoot = (path: string): string[] =>
  fs.readdirSync(path, { recursive: true, encoding: 'utf8' }).filter((name) => fs.statSync(join(path, name)).uid === 0);

if (process.geteuid?.() === 0) {
  test("root's import and export leave a store to its user", async () => {
    const path = directoryOfUser('store');
    for (const command of ['import -', 'export', 'import -']) {
      const host = new FakeHost({ stdin: ROW });
      assert.equal(await runCommandLine([...command.split(' '), '--data-dir', path], host), 0, host.err);
      if (command === 'export') assert.equal(host.out, ROW);
      assert.deepEqual(filesOfRoot(path), [], command);
    }
  });

  test('root keeps its earlier files, even renamed, and those that a link leads to', () => {
    const [path, secret] = [directoryOfUser('links'), join(directory, 'secret')];
    for (const file of [secret, join(path, 'earlier')]) fs.writeFileSync(file, '');
    const handBack = prepareHandBack(path, assert.fail);
    fs.renameSync(join(path, 'earlier'), join(path, 'renamed'));
    fs.symlinkSync(secret, join(path, 'soft'));
    fs.linkSync(secret, join(path, 'hard'));
    fs.writeFileSync(join(path, 'new'), '');
    handBack();
    assert.deepEqual(filesOfRoot(path).sort(), ['hard', 'renamed', 'soft']);
  });
}
