// Tests text files in the forms that editors and shells save them in.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { textFileLines } from './text-file.ts';

test('every encoding and line ending gives the same lines', () => {
  for (const ending of ['\n', '\r\n', '\r']) {
    const text = ` sé cret ${ending}second`;
    const utf16 = (): Buffer => Buffer.from(`\uFEFF${text}`, 'utf16le');
    for (const bytes of [Buffer.from(text), Buffer.from(`\uFEFF${text}`), utf16(), utf16().swap16()])
      assert.deepEqual(textFileLines(bytes), [' sé cret ', 'second'], bytes.toString('hex'));
  }
});
