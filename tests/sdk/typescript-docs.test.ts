// Tests the examples in the README and the guides, which must compile and print what their comments say. A list of common
// mistakes must fail to compile.
import assert from 'node:assert/strict';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { repository, temporaryDirectory } from '../support/cluster.ts';
import { compilePages, readPages, runPage } from '../support/doc-examples.ts';

const project = temporaryDirectory();
after(() => rmSync(project, { recursive: true, force: true }));
const pages = readPages(repository);

const INDEXED =
  "void (await import('distrokv')).indexed(kv.space('a/', json<{ email: string; age: number }>()), " +
  '{ version: 1, indexes: { email: { key: (user) => user.email }, both: { key: (user) => [user.email, user.age] } } })';

const mistakes = {
  'a duration without a unit': "await kv.set('a', 'b', { ttl: 30 });",
  'a type that does not survive a JSON round trip': 'json<{ at: Date }>();',
  'an optional property that does not survive a JSON round trip': 'json<{ name: string; at?: Date }>();',
  'a prefix without a trailing separator': "kv.space('users', json());",
  'a misspelled option': "await kv.set('a', 'b', { tll: '30s' });",
  'an update function that returns nothing': "await kv.update('a', () => {});",
  'an async update function': "await kv.update('a', async () => 'b');",
  'a schema whose output type differs from its input type': "json((await import('zod')).z.string().transform(Number));",
  'a prefix of the wrong type': "kv.space('a/', json(), (await import('distrokv')).tuple<[string, number]>()).list({ prefix: [1] });",
  'an unknown index': `${INDEXED}.by.mail.find('a');`,
  'an index key of the wrong type': `${INDEXED}.by.email.find(1);`,
  'a prefix of the wrong type in a composite index': `${INDEXED}.by.both.list({ prefix: [1] });`,
  'an index of a field that does not exist': `${INDEXED.replace('user.age', 'user.born')};`,
  'an index key that a tuple cannot hold': `${INDEXED.replace('user.age', 'new Map()')};`,
  'a job of the wrong type': "await kv.transaction(async (tx) => tx.send(kv.queue('q', json<number>()), 'text'));",
};

/** Common usage patterns that must compile. */
const validProgram = `
import { type Codec, type Json, type Lock, type LockOptions, type Store, json, tuple } from 'distrokv';
import { z } from 'zod';
const user = z.looseObject({ name: z.string(), visits: z.number().default(0), tags: z.array(z.string()).optional() });
export const users: Codec<z.output<typeof user>> = json(user);
interface Tree { readonly value: number; readonly children?: readonly Tree[]; readonly more?: unknown }
type Any = string | number | boolean | null | Any[] | { [name: string]: Any };
interface Message { readonly id: string; readonly payload: Any }
export const codecs: unknown[] = [json<Tree>(), json<Any>(), json<Message>(), json<string | null>(), json<[number, 'a' | 'b']>(), json<Record<string, boolean>>(), json()];
export const keys: Codec<[string, bigint]> = tuple();
export type Same = Json<Tree>;
type Id = string & { readonly __brand: 'id' };
export const branded: Codec<{ id: Id; others?: readonly (Id | null)[] }> = json<{ id: Id; others?: readonly (Id | null)[] }>();
declare const kv: Store;
${INDEXED}.by.both.list({ prefix: ['a'], gte: ['a', 1] }).page();
export const lock = (kv: Store, options: LockOptions = { wait: '5s' }): Promise<Lock> => kv.lock('locks/a', options);
`;

test('the examples compile, and common mistakes do not', () => {
  writeFileSync(join(project, 'fine.ts'), validProgram);
  const files = Object.entries(mistakes).map(([description, code], i) => {
    const file = `mistake-${i}.ts`;
    writeFileSync(
      join(project, file),
      `import { type Store, json } from 'distrokv';\ndeclare const kv: Store;\nvoid [kv, json];\n${code}\n`,
    );
    return { description, file };
  });
  const diagnostics = compilePages(project, pages);
  for (const { description, file } of files)
    assert.ok(
      diagnostics.some((line) => line.startsWith(`${file}(4,`)),
      `${description} must not compile`,
    );
  assert.deepEqual(
    diagnostics.filter((line) => !line.startsWith('mistake-')),
    [],
  );
});

for (const page of pages.filter(({ program }) => program !== ''))
  test(`the examples in ${page.path} print what their comments say`, (t) => runPage(t, project, page));
