import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { splitRequests } from './request-splitter.ts';

async function split(chunks: readonly string[], maxBytes = 100): Promise<string[]> {
  async function* source(): AsyncGenerator<Uint8Array> {
    yield* chunks.map((chunk) => utf8(chunk));
  }
  const requests: string[] = [];
  for await (const request of splitRequests(source(), maxBytes)) requests.push(request);
  return requests;
}

test('splitting does not depend on chunk boundaries', async () => {
  const requests = ['{}', '{"a": {"b": [{}]}}', String.raw`{"}":"\"{\\"}`, '{\n}'];
  const text = ` ${requests[0]}${requests[1]}\r\n${requests[2]} ${requests[3]}\n`;
  for (let at = 0; at <= text.length; at++) assert.deepEqual(await split([text.slice(0, at), text.slice(at)]), requests, `cut at ${at}`);
  assert.deepEqual(await split(text.split('')), requests);
});

test('invalid or incomplete text is passed on to the parser', async () => {
  assert.deepEqual(await split(['{} [1]']), ['{}', '[1]']);
  assert.deepEqual(await split(['{"a"', ':']), ['{"a":']);
});

test('the size limit applies to each request, not to the stream', async () => {
  assert.equal((await split(['{"a":1}'.repeat(50)], 7)).length, 50);
  await assert.rejects(split(['{"a"', ':1, '], 7), { code: 'resource-exhausted', message: 'a request is larger than 7 bytes' });
});
