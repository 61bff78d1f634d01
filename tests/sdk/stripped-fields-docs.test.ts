// Runs the scripts with which the page on upgrades finds and removes the fields that a schema strips.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { json, open } from 'distrokv';
import { freePorts, repository, temporaryDirectory } from '../support/cluster.ts';
import { blocksOf } from '../support/manual.ts';

test('the scripts find a stored password, and remove it without changing the rest', async (t) => {
  const directory = temporaryDirectory();
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const kv = await open(directory, { listen: `http://${address}` });
  t.after(() => kv.close().then(() => fs.rmSync(directory, { recursive: true })));
  const run = async (heading: string): Promise<string> => {
    const script = blocksOf('operations/upgrades', heading, 'js').join('').replace('127.0.0.1:2379', address);
    return (await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', script], { cwd: repository })).stdout;
  };

  const stored = kv.space('users/', json<Record<string, string>>());
  const [ada, expires] = [{ email: 'ada@example.com', balance: '19.9' }, new Date(Date.now() + 3_600_000)];
  await stored.set('ada', { ...ada, password: 'correct horse' }, { ttl: expires });
  await stored.set('bob', { email: 'bob@example.com', balance: '0' });

  assert.equal(await run('Find the fields'), '.email 2\n.balance 2\n.password 1\n');
  await run('Remove the fields');
  assert.equal(await run('Find the fields'), '.email 2\n.balance 2\n');
  assert.deepEqual(await stored.get('ada'), ada);
  assert.deepEqual((await stored.entry('ada')).expires, expires);
});
