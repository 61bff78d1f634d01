// `import` refuses the dump of another store, and prints a conversion. These tests run that command.
import assert from 'node:assert/strict';
import { execSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { Distrokv, LONG_TIMEOUTS, outputOf, temporaryDirectory } from '../support/cluster.ts';
import { unless } from '../support/programs.ts';

const base64 = (text: string): string => Buffer.from(text).toString('base64');
const ROWS = [
  { key: 'shop/', value: '' },
  { key: 'shop/café', value: '8080' },
];

const DUMPS = {
  etcd: { kvs: ROWS.map(({ key, value }) => ({ key: base64(key), mod_revision: 2, value: base64(value) || undefined })) },
  Consul: ROWS.map(({ key, value }) => ({ key, flags: 0, value: base64(value) })),
  "Consul's HTTP API": ROWS.map(({ key, value }) => ({ LockIndex: 0, Key: key, Flags: 0, Value: base64(value) || null, ModifyIndex: 7 })),
};

/** PowerShell saves the output of a command as UTF-16. */
const ENCODINGS = {
  'utf-8': (text: string) => Buffer.from(text),
  'utf-16le': (text: string) => Buffer.from(`\uFEFF${text}`, 'utf16le'),
  'windows-1252': (text: string) => Buffer.from(text, 'latin1'),
};

for (const [store, dump] of Object.entries(DUMPS))
  test(`the advised command converts a dump of ${store}, in any encoding`, { skip: unless('jq') }, async (t) => {
    const cwd = temporaryDirectory();
    t.after(() => fs.rmSync(cwd, { recursive: true }));
    const start = (...args: string[]): Distrokv => new Distrokv([...args, '--data-dir=data'], { cwd, env: LONG_TIMEOUTS });
    const converted = new Set<string>();
    for (const [encoding, encode] of Object.entries(ENCODINGS)) {
      fs.writeFileSync(path.join(cwd, 'FILE'), encode(JSON.stringify(dump)));
      const refused = start('import', 'FILE', ...(encoding === 'windows-1252' ? ['--encoding', encoding] : []));
      assert.equal((await refused.exited).code, 1);
      const [, named, command] = /a dump of (.*), whose .* convert it with (.*'), or omit/.exec(refused.output) ?? [];
      assert.equal(named, store, refused.output);
      converted.add(execSync(`cat FILE | ${command}`, { cwd, encoding: 'utf8' }));
    }
    assert.equal(converted.size, 1);
    fs.writeFileSync(path.join(cwd, 'rows'), [...converted].join(''));
    await outputOf(start('import', 'rows'));
    assert.deepEqual(
      (await outputOf(start('export'))).match(/^\{.*/gm),
      ROWS.map((row) => JSON.stringify(row)),
    );
  });
