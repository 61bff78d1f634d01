import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';

const isSampled = process.env['DISTROKV_TEST_TIER'] === 'default';

// Formatting the output takes the generator several seconds.
if (!isSampled)
  test('the generated code is up to date with the .proto files', () => {
    const generator = fileURLToPath(new URL('../generator/main.mjs', import.meta.url));
    const { status, stderr } = spawnSync(process.execPath, [generator, '--check'], { encoding: 'utf8' });
    assert.equal(status, 0, stderr);
  });

test('a method can use a message from another file', async () => {
  const { parseProto } = await import(new URL('../generator/parse.mjs', import.meta.url).href);
  const { emitTypes } = await import(new URL('../generator/emit-types.mjs', import.meta.url).href);
  const messages = parseProto('syntax = "proto3"; package a; message Ping {}', 'a.proto');
  const service = parseProto(
    'syntax = "proto3"; package b; import "a.proto"; service Echo { rpc Send(a.Ping) returns (a.Ping); }',
    'b.proto',
  );
  assert.match(emitTypes([messages, service], service), /^import \{ Ping \} from '\.\/a\.ts';$/m);
});

test('a declaration that the generator cannot emit is an error', async () => {
  const { parseProto } = await import(new URL('../generator/parse.mjs', import.meta.url).href);
  for (const body of ['message Inner {}', 'optional bool flag = 1;', 'repeated int32 numbers = 1 [packed = false];'])
    assert.throws(
      () => parseProto(`syntax = "proto3"; package a; message Ping { ${body} }`, 'a.proto'),
      /a\.proto: .* not supported/,
      body,
    );
});
