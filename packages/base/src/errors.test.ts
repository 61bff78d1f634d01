import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { codeOf, messageOf } from './errors.ts';

test('messageOf and codeOf do not throw, whatever was thrown', () => {
  const bare: unknown = Object.create(null);
  const { proxy, revoke } = Proxy.revocable({}, {});
  revoke();
  const getters = Object.defineProperties({}, { message: { get: assert.fail }, code: { get: assert.fail } });
  for (const thrown of [bare, proxy, getters, { message: bare, code: bare }, { toString: assert.fail }])
    assert.deepEqual([messageOf(thrown), codeOf(thrown)], ['a value that cannot be converted to a string', '']);
});

test('an expected error keeps its code under --frozen-intrinsics', () => {
  const code = `
    import { CodedError } from ${JSON.stringify(import.meta.resolve('./errors.js'))};
    console.log(new (class extends CodedError {})('conflict', 'taken', { isAnswer: true }).code);`;
  const args = ['--frozen-intrinsics', '--no-warnings', '--input-type=module', '-e', code];
  assert.equal(execFileSync(process.execPath, args, { encoding: 'utf8' }), 'conflict\n');
});
