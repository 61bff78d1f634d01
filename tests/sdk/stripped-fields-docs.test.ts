// Runs the scripts with which the manual finds and removes the fields that a schema strips.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { json, open, strict } from 'distrokv';
import { memoryStore } from 'distrokv/testing';
import { z } from 'zod';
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

test('the loop goes on if the schema returns undefined for a field, and stops if a record would change', async () => {
  const note = z
    .string()
    .nullish()
    .transform((text) => text ?? undefined);
  const [script = ''] = blocksOf('operations/upgrades', 'Remove the fields', 'js');
  await using kv = await memoryStore();
  const loop = script.slice(script.indexOf('// A field')).replace('await kv.close();', '');
  const source = `import { isDeepStrictEqual } from 'node:util'; export default async (users) => { ${loop} }`;
  const { default: rewrite } = (await import(`data:text/javascript,${encodeURIComponent(source)}`)) as {
    default: (space: unknown) => Promise<void>;
  };
  await kv.set('a/1', '{"note":null,"posts":[{"note":null}],"password":"secret"}');
  await rewrite(kv.space('a/', strict(z.object({ note, posts: z.array(z.object({ note })) }))));
  assert.equal(await kv.get('a/1'), '{"posts":[{}]}');
  await assert.rejects(rewrite(kv.space('a/', { ...json(), encode: () => json().encode({}) })), /would change/);
});
