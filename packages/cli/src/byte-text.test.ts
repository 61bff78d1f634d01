import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { textToBytes, exactArguments, isWellFormed, bytesToText } from './byte-text.ts';
import { linesOf } from './lines.ts';

test('any bytes round-trip through text, and valid UTF-8 is unchanged', () => {
  const samples = ['', 'é😀', '\xff', 'a\xc3', '\xc3\xa9', '\xed\xb3\xbf', '\xf0\x9f\x98', '\xc3é'].map((text, i) =>
    i < 2 ? Buffer.from(text) : Buffer.from(text, 'latin1'),
  );
  for (let a = 0; a < 256; a += 5) samples.push(Buffer.of(a, 0xa9, (a * 7) % 256, 0x41));
  for (const bytes of samples) assert.deepEqual(Buffer.from(textToBytes(bytesToText(bytes))), bytes);
  assert.deepEqual([bytesToText(Buffer.from('é😀')), bytesToText(Buffer.of(0x61, 0xff))], ['é😀', 'a\udcff']);
  assert.deepEqual(['é😀', 'a\udcff'].map(isWellFormed), [true, false]);
});

test('raw argument bytes are recovered; if they are unavailable, using the argument fails', () => {
  const commandLine = Buffer.from('node\0main\0put\0\xef\xbf\xbd\0\xffv\0', 'latin1');
  assert.deepEqual(
    exactArguments(['put', '\uFFFD', '\uFFFDv'], () => commandLine),
    ['put', '\uFFFD', '\udcffv'],
  );
  for (const unusable of [undefined, Buffer.from('other\0words\0')])
    assert.throws(() => textToBytes(exactArguments(['put', '\uFFFDv'], () => unusable)[1] ?? ''), { code: 'usage' });
});

test('raw argument bytes are read from /proc on Linux', { skip: process.platform !== 'linux' && 'Linux only' }, () => {
  const module = new URL('./byte-text.js', import.meta.url).href;
  const code = `import { textToBytes, exactArguments } from ${JSON.stringify(module)};
    for (const word of exactArguments(process.argv.slice(1))) console.log(Buffer.from(textToBytes(word)).toString('hex'));`;
  // Use a shell, because Node cannot pass an argument that is not UTF-8.
  const script = `exec "$0" --input-type=module -e "$1" -- a "" "$(printf '\\377\\303\\251\\303')"`;
  assert.equal(execFileSync('sh', ['-c', script, process.execPath, code], { encoding: 'utf8' }), '61\n\nffc3a9c3\n');
});

test('lines are reassembled across chunk boundaries', async () => {
  const parts = ['a', 'b\r\n', '\nc\xc3', '\xa9\nd'].map((part) => Buffer.from(part, 'latin1'));
  const lines: string[] = [];
  for await (const line of linesOf(parts)) lines.push(line);
  assert.deepEqual(lines, ['ab\r\n', '\n', 'cé\n', 'd']);
});
