import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { KeyValue } from './store-client.ts';
import { toBase64 } from './bytes.ts';
import { csv, buildExportFile, type ExportFormat, json } from './export.ts';

const pair = (key: string, value?: string): KeyValue => ({ key, mod_revision: '2', version: '1', ...(value !== undefined && { value }) });
const hostile = [
  pair(toBase64('=cmd|"/c calc"!A0'), toBase64('<script>alert(1)</script>')),
  pair(toBase64('a,b'), toBase64('+1\r\n"two"')),
  pair(toBase64('-'), toBase64('@SUM(A1)')),
  pair(toBase64('\tx'), toBase64('\ry')),
  pair(toBase64('empty')),
  pair('/wA=', '+A=='),
];

async function* pagesOf(pairs: readonly KeyValue[], size: number): AsyncGenerator<readonly KeyValue[], void> {
  for (let from = 0; from < pairs.length; from += size) yield pairs.slice(from, from + size);
}

async function exportText(format: ExportFormat, pairs: readonly KeyValue[]): Promise<string> {
  const file = await buildExportFile(pagesOf(pairs, 2), format, () => true);
  assert.equal(file?.count, pairs.length);
  assert.equal(file.isComplete, true);
  return file.blob.text();
}

test('CSV export escapes formulas and writes binary data as base64', async () => {
  const lines = [
    'key,value,key_base64,value_base64,ttl_ms,expires',
    `"'=cmd|""/c calc""!A0","<script>alert(1)</script>","","","",""`,
    `"a,b","'+1\r\n""two""","","","",""`,
    `"'-","'@SUM(A1)","","","",""`,
    `"'\tx","'\ry","","","",""`,
    '"empty","","","","",""',
    `"","","/wA=","'+A==","",""`,
    '',
  ];
  assert.equal(await exportText(csv, hostile), lines.join('\r\n'));
});

test('JSON export leaves keys and values unchanged', async () => {
  assert.deepEqual(JSON.parse(await exportText(json, hostile)), [
    { key: '=cmd|"/c calc"!A0', value: '<script>alert(1)</script>' },
    { key: 'a,b', value: '+1\r\n"two"' },
    { key: '-', value: '@SUM(A1)' },
    { key: '\tx', value: '\ry' },
    { key: 'empty', value: '' },
    { key_base64: '/wA=', value_base64: '+A==' },
  ]);
  assert.deepEqual(JSON.parse(await exportText(json, [])), []);
});

test('the jobs of a group are exported in the order in which they were created', async () => {
  const job = (id: string, revision: number): KeyValue => {
    const created = { create_revision: `${revision}` };
    return { ...pair(toBase64(`q/todo/g/000000000000001/${id}/ada/${id}`), toBase64(id)), ...created };
  };
  const rows = JSON.parse(await exportText(json, [job('a', 10), job('b', 9), job('c', 9), pair(toBase64('z'))])) as { value: string }[];
  assert.deepEqual(
    rows.map(({ value }) => value),
    ['', 'b', 'c', 'a'],
  );
});

test('an export is truncated at the size limit, and a canceled export produces no file', async () => {
  const file = await buildExportFile(pagesOf(hostile, 1), json, () => true, 100);
  assert.equal(file?.isComplete, false);
  assert.deepEqual(JSON.parse(await file.blob.text()), [{ key: '=cmd|"/c calc"!A0', value: '<script>alert(1)</script>' }]);
  assert.equal(await buildExportFile(pagesOf(hostile, 1), csv, (count) => count < 3), undefined);
});

test('CSV export keeps an escaped formula apart from text that starts with an apostrophe', async () => {
  const pairs = [{ key: btoa("'=a"), value: btoa("'b") }] as KeyValue[];
  assert.equal((await exportText(csv, pairs)).split('\r\n')[1], `"''=a","'b","","","",""`);
});
