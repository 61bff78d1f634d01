import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fromBytes, toBase64 } from './bytes.ts';
import { editableText } from './editable.ts';

test('an edit changes no other byte of a value, whatever its line endings are', () => {
  for (const value of ['', 'a\nb', 'a\r\nb\r\n', 'a\r\nb\nc', 'a\rb', '\r\r\n\n', '\ufeffa\0', '↵\r\n', '↵\n']) {
    const editable = editableText(toBase64(value));
    assert.doesNotMatch(editable?.text ?? '\r', /\r/);
    assert.equal(editable?.stored(`x${editable.text}y`), `x${value}y`);
  }
  assert.equal(editableText(toBase64('a\r\n'))?.stored('a\nb\n'), 'a\r\nb\r\n');
  assert.deepEqual([editableText(toBase64('↵\r')), editableText(fromBytes(Uint8Array.of(0xff)))], [undefined, undefined]);
});
