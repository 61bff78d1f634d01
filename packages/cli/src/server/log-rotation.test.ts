// Tests the rotation, compression and pruning of log files.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { test } from 'node:test';
import { gunzipSync } from 'node:zlib';
import { FakeHost } from '../test-support/fake-host.ts';
import { openLogOutputs } from './log-outputs.ts';
import { rotate } from './log-rotation.ts';
import { temporaryDirectory } from 'distrokv/internal/test-support/temporary-directory';

const rotation = { maxBytes: 10, maxAgeMs: 0, maxFiles: 0, localTime: false, compress: false };

test('a full log file is rotated without losing lines', async (t) => {
  const directory = temporaryDirectory(t);
  const path = join(directory, 'n1.log');
  const { output } = openLogOutputs(new FakeHost(), [path], rotation);
  for (const line of ['first\n', 'one\n', 'then\n', 'longer than a whole file\n']) output.write(line);
  const names = (await readdir(directory)).sort();
  assert.match(names[0] ?? '', /^n1-\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d\.\d{3}\.log$/);
  const texts = await Promise.all(names.map((name) => readFile(join(directory, name), 'utf8')));
  assert.equal(texts.join(''), 'first\none\nthen\nlonger than a whole file\n');
});

test('a file that cannot be renamed keeps growing, and is rotated once it can be', async (t) => {
  const directory = temporaryDirectory(t);
  const path = join(directory, 'n1.log');
  const { output } = openLogOutputs(new FakeHost(), [path], rotation);
  t.mock.method(fs, 'renameSync').mock.mockImplementationOnce(() => {
    throw Object.assign(new Error('resource busy or locked'), { code: 'EBUSY' });
  });
  syncBuiltinESMExports();
  for (const line of ['first line\n', 'second\n']) output.write(line);
  assert.equal(await readFile(path, 'utf8'), 'first line\nsecond\n');
  output.write('third\n');
  assert.equal(await readFile(path, 'utf8'), 'third\n');
});

test('rotated files are compressed and pruned by count and age, and unrelated files are kept', async (t) => {
  const directory = temporaryDirectory(t);
  const path = join(directory, 'n1.log');
  await writeFile(join(directory, 'n1-notes.log'), 'mine');
  const rotateOn = async (day: number, limits: Partial<typeof rotation>): Promise<string[]> => {
    await writeFile(path, `day ${day}`);
    await rotate(path, { ...rotation, ...limits }, new Date(Date.UTC(2026, 0, day)));
    return (await readdir(directory)).filter((name) => name !== 'n1-notes.log').map((name) => name.slice(11, 13) + name.slice(26));
  };
  assert.deepEqual(await rotateOn(1, { compress: true }), ['01.log.gz']);
  const [name = ''] = await readdir(directory);
  assert.equal(gunzipSync(await readFile(join(directory, name))).toString(), 'day 1');
  assert.deepEqual(await rotateOn(2, { maxFiles: 2 }), ['01.log.gz', '02.log']);
  assert.deepEqual(await rotateOn(3, { maxFiles: 2 }), ['02.log', '03.log']);
  assert.deepEqual(await rotateOn(9, { maxAgeMs: 5 * 24 * 3_600_000 }), ['09.log']);
  assert.equal(await readFile(join(directory, 'n1-notes.log'), 'utf8'), 'mine');
});

test('the copies that other programs make of a rotated file are not pruned', async (t) => {
  const directory = temporaryDirectory(t);
  const [path, stem] = [join(directory, 'n1.log'), 'n1-2020-01-01T00-00-00.000'];
  const strays = [
    `._${stem}.log`,
    `.${stem}.log.icloud`,
    ...[' 2.log', ' (1).log', '.log 2.gz', '.log~', '.log.bak'].map((end) => stem + end),
  ];
  for (const name of ['n1.log', `${stem}.log`, ...strays]) await writeFile(join(directory, name), '');
  await rotate(path, { ...rotation, maxFiles: 1 }, new Date(Date.UTC(2026, 0, 1)));
  assert.deepEqual((await readdir(directory)).sort(), [...strays, 'n1-2026-01-01T00-00-00.000.log'].sort());
});
