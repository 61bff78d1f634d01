// `export` and `import` on the store of another user. Only root can run these tests.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { FakeHost } from '../test-support/fake-host.ts';
import { temporaryDirectory } from 'distrokv/internal/test-support/temporary-directory';
import { runCommandLine } from '../program.ts';
import { prepareHandBack } from 'distrokv/internal/embedded/host/hand-back';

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
    const warnings: string[] = [];
    const handBack = prepareHandBack(path, (warning) => warnings.push(warning));
    fs.renameSync(join(path, 'earlier'), join(path, 'PEERS'));
    fs.symlinkSync(secret, join(path, 'VERSION'));
    fs.linkSync(secret, join(path, 'WITNESS'));
    fs.writeFileSync(join(path, 'STARTS'), '');
    handBack?.finish();
    assert.deepEqual(filesOfRoot(path).sort(), ['PEERS', 'VERSION', 'WITNESS']);
    assert.match(warnings.join(), /WITNESS has another name too/);
  });

  test("root keeps new files that are not the store's, and says so once", () => {
    const path = directoryOfUser('others');
    const warnings: string[] = [];
    const handBack = prepareHandBack(path, (warning) => warnings.push(warning));
    for (const name of ['db', 'keys', 'snapshot.out']) fs.mkdirSync(join(path, name));
    for (const name of ['ca.key', 'db/ca.key', 'db/000001.sst', 'keys/manifest']) fs.writeFileSync(join(path, name), '');
    fs.linkSync(join(path, 'db/000001.sst'), join(path, 'snapshot.out/000001.sst'));
    handBack?.run();
    handBack?.finish();
    assert.deepEqual(filesOfRoot(path).sort(), ['ca.key', 'db/ca.key', 'keys', 'keys/manifest']);
    assert.equal(warnings.length, 1);
    assert.match(warnings.join(), /is not one of the store's files, and 2 more/);
  });

  test("a linked db is handed back if it is the user's directory, and reported otherwise", async () => {
    const [path, volume] = [directoryOfUser('linked'), directoryOfUser('volume')];
    const runImport = async (): Promise<string> => {
      const host = new FakeHost({ stdin: ROW });
      assert.equal(await runCommandLine(['import', '-', '--data-dir', path], host), 0, host.err);
      return host.err;
    };
    await runImport();
    fs.renameSync(join(path, 'db'), join(volume, 'db'));
    fs.symlinkSync(join(volume, 'db'), join(path, 'db'));
    assert.doesNotMatch(await runImport(), /Warning/);
    assert.deepEqual(filesOfRoot(volume), []);
    fs.chownSync(join(volume, 'db'), 0, 0);
    assert.match(await runImport(), /Warning: .*db links to a directory of another user/);
    assert.ok(filesOfRoot(volume).length > 1);
  });
}
