// How the long lines of a report are broken.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { REPORT_COLUMNS, wrapReport } from './wrap.ts';

test('a line that fits stays as it is', () => {
  const report = `Problem: ${'x'.repeat(REPORT_COLUMNS - 9)}\n\n  [-]   c1#1`;
  assert.equal(wrapReport(report), report);
});

test('a long line breaks at a space or a comma, and its rest is indented', () => {
  const [a, b] = ['a'.repeat(100), 'b'.repeat(50)];
  assert.equal(wrapReport(`Problem: ${a} ${b}`), `Problem: ${a}\n         ${b}`);
  assert.equal(wrapReport(`  n1: ${a},${b}`), `  n1: ${a},\n      ${b}`);
});

test('any text fits, loses only spaces, and keeps its characters whole', () => {
  for (const line of ['x'.repeat(1000), `x${'😀'.repeat(300)}`, `${' '.repeat(500)}x`, 'store.put(1, 2), '.repeat(50)]) {
    const wrapped = wrapReport(line);
    assert.ok(wrapped.split('\n').every(({ length }) => length <= REPORT_COLUMNS));
    assert.equal(wrapped.replace(/\s/g, ''), line.replace(/\s/g, ''));
    assert.doesNotMatch(wrapped, /\p{Surrogate}/u);
  }
});
