// Import files in the forms that editors and spreadsheets save them in.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { readRows } from './read-rows.ts';
import { encodingOf, readText } from './read-text.ts';
import { temporaryDirectory } from 'distrokv/internal/test-support/temporary-directory';
import { FIELDS, LineError, MAX_ROW_CHARACTERS } from './row.ts';

const directory = temporaryDirectory();

async function read(contents: string | Uint8Array, encoding = 'utf-8', warnings: string[] = []): Promise<unknown[][]> {
  const path = join(directory, 'input');
  writeFileSync(path, contents);
  const rows: unknown[][] = [];
  const found = await encodingOf(path, encoding);
  const text = readText(path, found, () => {});
  for await (const some of readRows(text, found, (line, message) => warnings.push(`${line}: ${message}`)))
    for (const { key, value, ttl } of some)
      rows.push([Buffer.from(key).toString(), Buffer.from(value).toString(), ...(ttl === undefined ? [] : [ttl])]);
  return rows;
}

const objects = [
  { key: 'café', value: '{"a": "}\\\n"}' },
  { key: '=b', value: ' 007 ' },
];
const expected = objects.map(({ key, value }) => [key, value]);
const jsonLines = objects.map((object) => `${JSON.stringify(object)}\n`).join('');
const csv = (d: string): string => `key${d}value${d}key_base64${d}value_base64\r\ncafé${d}"{""a"": ""}\\\n""}"${d}${d}\r\n'=b${d} 007 \r\n`;

const forms: Readonly<Record<string, string | Uint8Array>> = {
  'JSON Lines': jsonLines,
  'JSON Lines with a byte order mark, CRLF and blank lines': `\uFEFF\r\n${jsonLines.replaceAll('}\n', '}\r\n\r\n')}`,
  'JSON Lines that PowerShell redirected': Buffer.from(`\uFEFF${jsonLines}`, 'utf16le'),
  'an indented JSON array': JSON.stringify(objects, null, 2),
  'CSV with commas': csv(','),
  'CSV with semicolons and a sep line': `sep=;\r\n${csv(';')}`,
  'Unicode text with tabs': Buffer.from(`\uFEFF${csv('\t')}`, 'utf16le'),
  'CSV with a title, capitals and empty rows': `[Draft] keys,,,\r\n\r\n${csv(',').replace('key,value', 'Key,Value')},,,\r\n`,
};
for (const [name, contents] of Object.entries(forms))
  test(`import reads ${name}`, async () => assert.deepEqual(await read(contents), expected));

test('import reads rows that span chunks, another encoding, expiries, and a file without rows', async () => {
  const value = 'é"\\'.repeat(100_000);
  assert.deepEqual(await read(JSON.stringify([{ key: 'a', value }])), [['a', value]]);
  assert.deepEqual(await read(`key,value\na,"${value.replaceAll('"', '""')}"`), [['a', value]]);
  assert.deepEqual(await read(Buffer.from(csv(','), 'latin1'), 'windows-1252'), expected);
  assert.deepEqual(await read('key,value,ttl_ms,expires\na,,1500,\nb,,,2030-01-31 13:00+01:00'), [
    ['a', '', '1500ms'],
    ['b', '', new Date('2030-01-31T12:00:00Z')],
  ]);
  assert.deepEqual(await read("key,value\n'plain,''=1"), [["'plain", "'=1"]]);
  for (const empty of ['', '[\n]\n', 'key,value\n']) assert.deepEqual(await read(empty), []);
});

test('import warns about a column that it ignores and a number that a spreadsheet rounded', async () => {
  const warnings: string[] = [];
  await read('key,value,note\na,1,x\nb,1.23457E+15,y\n', 'utf-8', warnings);
  assert.match(warnings.join('\n'), /^2: ignoring the field "note"\n3: a spreadsheet may have rounded [^\n]*$/);
});

const nested = '['.repeat(100_000) + ']'.repeat(100_000);

test('no field of any type causes an internal error', async () => {
  for (const name of [...FIELDS, 'lease', 'base64', 'kvs', 'mod_revision', 'flags', 'note'])
    for (const field of [nested, '{"toString":1,"valueOf":1}', 'null', 'true', '1e999'])
      await read(`{"key":"YQ==","value":"YQ==","mod_revision":1,"flags":0,"${name}":${field}}`).catch((error: unknown) =>
        assert.ok(error instanceof LineError, `${name}: ${String(error)}`),
      );
});

test('a valid row that is too long is not called truncated', async () => {
  async function* text(): AsyncGenerator<string> {
    yield '\n{"key":"a","value":"';
    const chunk = 'x'.repeat(1 << 20);
    for (let length = 0; length <= MAX_ROW_CHARACTERS; length += chunk.length) yield chunk;
    yield '"}';
  }
  const readAll = async (): Promise<void> => {
    for await (const rows of readRows(text(), 'utf-8', () => {})) assert.deepEqual(rows, []);
  };
  await assert.rejects(readAll(), { line: 2, message: /longer than the limit of 128 MiB/ });
});

test('import reports a bad row with the number of its line', async () => {
  const good = '{"key":"a","value":"b"}\n';
  const cases: readonly (readonly [string | Uint8Array, number, RegExp])[] = [
    [`${good}{"key":"a","value":"b\n${good}`, 2, /string is not closed/],
    [`${good}{"key":"a","value":"b"\n${good}`, 2, /object that starts here is not closed/],
    [`[\n${good}`, 3, /array is not closed/],
    [`${good}\n{"key":"a" "value":"b"}`, 3, /not valid JSON/],
    [`${good.replace('\n', '\r\n').repeat(20_000)}{"key":""}\n`, 20_001, /key is empty/],
    [`${good.replace(',', ',\r')}${good.replace('\n', '\r\r\n')}{"key":""}\n`, 5, /key is empty/],
    [`${good.trim()}${good}{"key":""}\n{"key" ""}\n`, 2, /key is empty/],
    [`${good}{"key":"a","value":42}`, 2, /value must be a string/],
    [`${good}{"key":"a","valeu":"b"}`, 2, /field value is missing/],
    [`${good}{"Key":"a","Value":"b"}`, 2, /field key is missing: write "Key" in lower case/],
    [`${good}{"key":"a","value":"\\ud800"}`, 2, /lone surrogate/],
    [`${good}{"key":"a","value_base64":"a!"}`, 2, /not valid base64/],
    [`${good}{"key":"a","value":"","ttl":60}`, 2, /use ttl_ms/],
    [`${good}{"key":"a","value":"","expires":${nested}}`, 2, /^expires is an array: expected a time/],
    [`${good}{"key":"a","value":"","ttl_ms":{"a":${nested}}}`, 2, /^ttl_ms is an object: expected/],
    [`${good}{"key":"a","value":"","expires":"${'9'.repeat(5000)}"}`, 2, /^expires is "9{100}…": expected/],
    ['key,value,ttl_ms\na,b,60.000', 2, /whole number/],
    ['key,value,expires\na,b,2030-02-30T00:00Z', 2, /time with a zone/],
    ['key,value,expires\na,b,2030-02-01 00:00', 2, /time with a zone/],
    ['key,value\r\na,"1\r\n2"\r\n\r\nb,1,5\r\n', 5, /more cells than the header/],
    ['key,value\na,b\n,c', 3, /key is empty/],
    ['key,value\na,b\nc,"d\ne,f\n', 3, /quote in this row/],
    ['key,key_base64,value_base64\na,,', 2, /field value is missing/],
    [`\`\`\`json\n${good}\`\`\`\n`, 1, /Markdown code fence/],
    [`${good}\`\`\`\n`, 2, /Markdown code fence/],
    ['The rows:\n\n```csv\nkey,value\na,b\n```\n', 3, /Markdown code fence/],
    [`# users\r\n${good}`, 1, /does not allow comments/],
    [`\n/* users,\n by name */ ${good}`, 2, /does not allow comments/],
    [`${good}// more\n${good}`, 2, /does not allow comments/],
    ['name,text\na,b', 1, /columns key and value/],
    [Buffer.from(`${good.repeat(20_000)}{"key":"é","value":""}`, 'latin1'), 20_001, /--encoding windows-1252/],
    ['PK\x03\x04', 1, /CSV UTF-8/],
  ];
  for (const [contents, line, message] of cases) await assert.rejects(read(contents), { line, message });
});

test('a CSV header that starts like a comment is none', async () => {
  assert.deepEqual([await read('#,key,value\n'), await read('#,key,value\n{1},a,b\n')], [[], [['a', 'b']]]);
});

test('import keeps a row of totals in a CSV file, and warns of it', async () => {
  const warnings: string[] = [];
  const rows = await read('key,value\nsums/total,1\nTotal,1\n', 'utf-8', warnings);
  assert.deepEqual(rows.flat(), ['sums/total', '1', 'Total', '1']);
  await read('{"key":"Total","value":"1"}', 'utf-8', warnings);
  assert.deepEqual(warnings, [`3: "Total" is taken as a key: if this is a spreadsheet's row of totals, remove it`]);
});

test('until it is decoded, a dump of etcd or Consul is refused', async () => {
  const etcd = (key: string, value: string): object => ({ key, create_revision: 2, mod_revision: 2, version: 1, value });
  const consul = (key: string, value: string): object => ({ key, flags: 0, value });
  await assert.rejects(read(JSON.stringify([etcd('L2FwcC9h', 'b25l')])), /dump of etcd, .*key_base64: \.key/);
  const warnings: string[] = [];
  await assert.rejects(read(JSON.stringify([consul('app/', ''), consul('app/db', '/w==')])), /dump of Consul, .*\{key, value_base64/);
  await assert.rejects(read(JSON.stringify({ header: {}, kvs: [etcd('L2FwcC9h', 'b25l')] })), /dump of etcd/);
  await assert.rejects(read('{"key":"L2FwcC9h","mod_revision":2}'), /dump of etcd/);
  const readable = [
    [etcd('/app/db1', 'main')],
    [etcd('L2FwcC9h', 'b25l'), etcd('/app/name', 'Ada')],
    [consul('app/debug', 'true'), consul('app/port', '8080'), consul('app/', '')],
    [{ key: 'token', value: 'bWFpbg==' }],
    [{ key: 'token', flags: ['rotate'], value: 'bWFpbg==' }],
  ];
  for (const rows of readable) assert.equal((await read(JSON.stringify(rows), 'utf-8', warnings)).length, rows.length);
  assert.doesNotMatch(warnings.join(), /dump of/);
});

test('import does not make a leased key permanent', async () => {
  const advice = /select\(\(\.lease .* leaves out the keys on a lease.*"distrokv export"/;
  await assert.rejects(read('{"kvs":[{"key":"L2FwcC9h","mod_revision":2,"lease":7}]}'), advice);
  await assert.rejects(read('[{"key":"L2FwcC9h","value":"b25l","mod_revision":2,"lease":7}]'), advice);
  const safe = 'key,value,lease,ttl_ms\na,,0,\nb,,,\nc,,7,1000\n';
  assert.equal((await read(safe, 'utf-8', [])).length, 3);
  await assert.rejects(read(`${safe}d,,7,`, 'utf-8', []), { line: 5, message: /on a lease.*ttl_ms/ });
});

test('import decodes a value that is marked as base64', async () => {
  const warnings: string[] = [];
  const rows = [
    { key: 'a', value: 'b25l', base64: true },
    { key: 'b', value: 'b25l', base64: false },
    { key: 'c', value_base64: 'b25l', base64: true },
  ];
  for (const file of [JSON.stringify(rows), 'key,value,base64\na,b25l,TRUE\nb,b25l,FALSE\nc,one,'])
    assert.deepEqual((await read(file, 'utf-8', warnings)).flat(), ['a', 'one', 'b', 'b25l', 'c', 'one']);
  assert.deepEqual(warnings, []);
  await assert.rejects(read('{"key":"a","value":"<p>","base64":true}'), /base64 is true, but value is not valid base64/);
});

test('import decodes text that changes between ASCII and other characters at the ends of chunks', async () => {
  const chunk = 256 << 10;
  const start = 'key,value\na,';
  const filler = 'x'.repeat(2 * chunk - start.length - 1);
  for (const rest of ['é', 'xé', 'x\uFEFF']) {
    const value = `${filler}${rest}${'y'.repeat(2 * chunk)}`;
    assert.ok((await read(start + value))[0]?.[1] === value, rest);
  }
  const cutOff = Buffer.concat([Buffer.from(start + filler), Buffer.of(0xc3), Buffer.alloc(chunk, 'y'), Buffer.of(0xa9)]);
  await assert.rejects(read(cutOff), /not valid utf-8/);
});
