// The options `maxTxnOps` and `maxRequestBytes`. tests/sdk/embedded-limits.test.ts opens such a store without them.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Store, open } from '../index.ts';
import { temporaryDirectory } from '../test-support/temporary-directory.ts';

const LARGE = 'x'.repeat(6 << 20);
const writeKeys = (kv: Store, count: number): Promise<void> =>
  kv.transaction(async (tx) => {
    for (let n = 0; n < count; n++) tx.set(`rows/${n}`, '');
  });

for (const shared of [false, true])
  test(`the errors of ${shared ? 'a shared' : 'an unshared'} store name the options that lift its limits`, async (t) => {
    const directory = temporaryDirectory(t);
    await using kv = await open(directory, { shared });
    await writeKeys(kv, 128);
    await assert.rejects(writeKeys(kv, 129), { reason: 'operation-count', message: /raise the option maxTxnOps of open$/ });
    const tooLarge = { reason: 'request-size', message: /raise the option maxRequestBytes of open$/ };
    await assert.rejects(kv.set('large', LARGE), tooLarge);
    await assert.rejects(kv.elect('election', LARGE), tooLarge);
    await kv.close();

    await using raised = await open(directory, { shared, maxTxnOps: 5000, maxRequestBytes: 8 << 20 });
    await writeKeys(raised, 5000);
    await raised.set('large', LARGE);
    assert.equal((await raised.entry('large')).value?.length, LARGE.length);
    await assert.rejects(writeKeys(raised, 5001), { code: 'too-large' });
  });

test('a limit must be an integer in the range of the server', async (t) => {
  for (const name of ['maxTxnOps', 'maxRequestBytes'])
    for (const value of [0, 1.5, '4MiB', null, Infinity, 2 ** 30 + 1])
      await assert.rejects(open(temporaryDirectory(t), { [name]: value }), { name: 'TypeError', message: RegExp(`^${name}: expected an`) });
});
