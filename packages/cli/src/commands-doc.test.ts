import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { test } from 'node:test';
import { createProgram } from './program.ts';
import { FakeHost } from './test-support/fake-host.ts';
import { etcdFlagNames } from './test-support/etcd-flag-names.ts';
import { type Page, countFlags, pages, withCurrentParts } from './test-support/flag-tables.ts';

const docs = new URL('../../../docs/', import.meta.url);

for (const name of Object.keys(pages) as Page[]) {
  test(`the flag tables in docs/${name} are up to date (regenerate them with UPDATE_DOCS=1)`, async () => {
    const page = new URL(name, docs);
    const text = await readFile(page, 'utf8');
    const current = withCurrentParts(name, text);
    if (process.env['UPDATE_DOCS'] === '1') await writeFile(page, current);
    else assert.equal(text, current);
  });
}

test('every etcd flag is supported, ignored, or rejected with a reason', () => {
  const { served, ignored, refused, unknown } = countFlags();
  assert.deepEqual(unknown, []);
  assert.equal(served + ignored + refused, etcdFlagNames.length);
});

test('docs/reference/cli.md mentions every command and every flag of the client commands', async () => {
  const text = await readFile(new URL('reference/cli.md', docs), 'utf8');
  const program = createProgram(new FakeHost());
  const commands = program.commands.flatMap((command) => (command.commands.length > 0 ? command.commands : [command]));
  for (const command of commands) {
    const words = command.parent === program ? command.name() : `${command.parent?.name()} ${command.name()}`;
    assert.ok(text.includes(`distrokv ${words}`), `distrokv ${words} is missing`);
    if (words === 'server') continue;
    for (const option of command.options) assert.ok(text.includes(option.long ?? ''), `${words} ${option.long} is missing`);
  }
});
