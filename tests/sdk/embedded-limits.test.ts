// A store that was written with higher limits opens without them, also in the last release that lacks the options.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { test } from 'node:test';
import { open } from 'distrokv';
import { repository, temporaryDirectory } from '../support/cluster.ts';

const [KEYS, BYTES] = [6000, 6 << 20];
const WRITER = `
  import { open } from 'distrokv';
  const kv = await open(process.argv[1], { maxTxnOps: ${KEYS}, maxRequestBytes: 8 << 20 });
  await kv.transaction(async (tx) => { for (let n = 0; n < ${KEYS}; n++) tx.set('rows/' + n, ''); });
  await kv.set('large', 'x'.repeat(${BYTES}));
  if (process.argv[2] === 'closed') await kv.close();
  else process.kill(process.pid, 'SIGKILL');`;

for (const ending of ['closed', 'killed'])
  test(`a store that was ${ending} after larger writes opens`, async (t) => {
    const directory = temporaryDirectory();
    t.after(() => rmSync(directory, { recursive: true }));
    const { stderr } = spawnSync(process.execPath, ['--input-type=module', '-e', WRITER, directory, ending], { cwd: repository });
    assert.equal(String(stderr), '');
    await using kv = await open(directory);
    assert.equal(await kv.count({ prefix: 'rows/' }), KEYS);
    assert.equal((await kv.get('large'))?.length, BYTES);
    await kv.set('small', '');
  });
