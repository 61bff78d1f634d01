import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseGoInteger } from './integer.ts';

test('integers may have a sign, a base prefix and underscores, as in Go', () => {
  for (const text of ['64', '+64', '6_4', '0x40', '0X_40', '0o100', '0O100', '0100', '0_100', '0b100_0000'])
    assert.equal(parseGoInteger(text), 64, text);
  assert.deepEqual(['0', '-0', '00', '-0xFf', '089'].map(parseGoInteger), [0, 0, 0, -255, 89]);
  for (const text of ['', '_1', '1_', '1__0', '0x', '0b2', '0o8', '1e3', '1.0', ' 1', '--1'])
    assert.equal(parseGoInteger(text), undefined, text);
});
