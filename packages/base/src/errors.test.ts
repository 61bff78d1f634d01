import assert from 'node:assert/strict';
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
