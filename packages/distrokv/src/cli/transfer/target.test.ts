// `export` and `import` as root, on the store of another user.
import assert from 'node:assert/strict';
import { chown, readFile, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { type Store, open } from '../../index.ts';
import { FakeHost } from '../../test-support/fake-host.ts';
import { temporaryDirectory } from '../../test-support/temporary-directory.ts';
import type { Globals } from '../client/globals.ts';
import { runCommandLine } from '../program.ts';
import { withTarget } from './target.ts';

const directory = temporaryDirectory();
const ROW = '{"key":"a","value":"1"}\n';
const REFUSAL = /belongs to user \d+.*run this command as that user/;

async function openAsAnotherUser(t: TestContext, path: string, shared: boolean): Promise<Store> {
  const kv = await open(path, { shared });
  t.after(() => kv.close());
  if (process.geteuid?.() === 0) await chown(join(path, 'STARTS'), 1, 1);
  else t.mock.method(process as Required<typeof process>, 'geteuid', () => 0);
  return kv;
}

async function run(command: string, path: string): Promise<{ code: number; out: string; err: string }> {
  const host = new FakeHost({ stdin: ROW });
  return { code: await runCommandLine([...command.split(' '), '--data-dir', path], host), out: host.out, err: host.err };
}

// Windows has no user IDs.
if (process.geteuid !== undefined) {
  for (const shared of [false, true])
    test(`root leaves the stopped ${shared ? 'shared' : 'unshared'} store of another user as it is`, async (t) => {
      const path = join(directory, `stopped-${shared}`);
      await (await openAsAnotherUser(t, path, shared)).close();
      const files = (): Promise<unknown> => Promise.all([readdir(path, { recursive: true }), readFile(join(path, 'STARTS'))]);
      const before = await files();
      for (const { code, err } of await Promise.all([run('export', path), run('import -', path)])) {
        assert.equal(code, 1);
        assert.match(err, REFUSAL);
      }
      assert.deepEqual(await files(), before);
    });

  test('root uses the running shared store of another user, and does not take it over', async (t) => {
    const path = join(directory, 'running');
    const kv = await openAsAnotherUser(t, path, true);
    assert.equal((await run('import -', path)).code, 0);
    assert.equal((await run('export', path)).out, ROW);
    const outliving = withTarget(new FakeHost(), {} as Globals, path, (client) => kv.close().then(() => client.get('a')));
    await assert.rejects(outliving, REFUSAL);
  });
}
