// Tests the framing of the JSON gateway's streams over HTTP/1.1, HTTP/2 and WebSockets, and the `Origin` headers that
// non-browser clients send.
import assert from 'node:assert/strict';
import { on, once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { connect } from 'node:http2';
import net from 'node:net';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { after, before, test } from 'node:test';
import { WebSocket } from 'ws';
import { TestCluster } from '../support/cluster.ts';

let cluster: TestCluster;
let endpoint = '';
before(async () => {
  cluster = await TestCluster.start(1, ['--memory-limit=128MiB']);
  endpoint = cluster.endpoint(0);
});
after(() => cluster[Symbol.asyncDispose]());

const base64 = (text: string): string => Buffer.from(text).toString('base64');
const create = (key: string): string => JSON.stringify({ create_request: { key: base64(key) } });

const post = async (path: string, request: object): Promise<string> =>
  (await fetch(`http://${endpoint}${path}`, { method: 'POST', body: JSON.stringify(request) })).text();

const LARGE = { keys: 60, value: base64('v'.repeat(200_000)) } as const;
let largeDelete: Promise<string> | undefined;

/** Returns the request that watches one delete, whose 12 MB of events exceed the size of a response that is held whole. */
function watchOfLargeDelete(): Promise<string> {
  return (largeDelete ??= (async () => {
    const keys = { key: base64('large/'), range_end: base64('large0') };
    for (let i = 0; i < LARGE.keys; i++) await post('/v3/kv/put', { key: base64(`large/${i}`), value: LARGE.value });
    const { header } = JSON.parse(await post('/v3/kv/deleterange', keys)) as { header: { revision: string } };
    await post('/v3/kv/put', { key: base64('large/next') });
    return JSON.stringify({ create_request: { ...keys, prev_kv: true, watch_id: 7, start_revision: header.revision } });
  })());
}

function assertIsLargeDelete(line: string): void {
  const { result } = JSON.parse(line) as { result: { watch_id: string; events?: { type: string; prev_kv: { value: string } }[] } };
  assert.deepEqual([Object.keys(result), result.watch_id, result.events?.length], [['header', 'watch_id', 'events'], '7', LARGE.keys]);
  assert.ok(result.events?.every(({ type, prev_kv: previous }) => type === 'DELETE' && previous.value === LARGE.value));
}

test('a revision that is too large to hold is still one HTTP chunk', async (t) => {
  const body = await watchOfLargeDelete();
  const socket = net.connect(Number(endpoint.split(':')[1]), '127.0.0.1').setEncoding('latin1');
  t.after(() => socket.destroy());
  socket.write(`POST /v3/watch HTTP/1.1\r\nHost: a\r\nContent-Length: ${body.length}\r\n\r\n${body}`);
  let [text, tail] = ['', ''];
  for await (const piece of socket) {
    text += piece as string;
    tail = (tail + (piece as string)).slice(-500);
    if (tail.endsWith('\n\r\n') && (tail.includes(base64('large/next')) || tail.includes('canceled'))) break;
  }
  const [, , size = '', chunk = '', , next = ''] = text.slice(text.indexOf('\r\n\r\n') + 4).split('\r\n');
  assertIsLargeDelete(chunk);
  assert.equal(Number.parseInt(size, 16), chunk.length);
  assert.match(next, /^\{"result":.*\}\n$/);
});

test('each streamed response is a separate HTTP chunk', async (t) => {
  const body = create('shared').repeat(20);
  const socket = net.connect(Number(endpoint.split(':')[1]), '127.0.0.1').setEncoding('latin1');
  t.after(() => socket.destroy());
  socket.write(`POST /v3/watch HTTP/1.1\r\nHost: a\r\nContent-Length: ${body.length}\r\n\r\n${body}`);
  let text = '';
  const received = socket[Symbol.asyncIterator]();
  const readLines = async (count: number): Promise<void> => {
    while (text.split('}\n').length <= count) text += (await received.next()).value as string;
  };
  await readLines(20);
  // One put produces a response for every watcher at the same time.
  await (await fetch(`http://${endpoint}/v3/kv/put`, { method: 'POST', body: JSON.stringify({ key: base64('shared') }) })).text();
  await readLines(40);
  const chunks = text.split('\r\n').filter((part) => part.startsWith('{'));
  assert.equal(chunks.length, 40);
  for (const chunk of chunks) assert.match(chunk, /^\{"result":.*\}\n$/);
});

interface Stream {
  send(text: string): void;
  next(): Promise<string>;
  close(): void;
}

function linesOf(response: Promise<Readable>): Stream['next'] {
  const lines = response.then((input) =>
    createInterface({ input })
      .on('error', () => undefined)
      [Symbol.asyncIterator](),
  );
  return async () => String((await (await lines).next()).value);
}

const transports: Readonly<Record<string, (path: string) => Promise<Stream>>> = {
  async 'HTTP/1.1'(path) {
    const call = request(`http://${endpoint}${path}`, { method: 'POST', agent: false });
    const response = once(call, 'response').then(([incoming]) => incoming as IncomingMessage);
    return { send: (text) => call.write(text), next: linesOf(response), close: () => call.destroy() };
  },
  async 'HTTP/2'(path) {
    const session = connect(`http://${endpoint}`);
    const call = session.request({ ':method': 'POST', ':path': path });
    return { send: (text) => call.write(text), next: linesOf(Promise.resolve(call)), close: () => session.destroy() };
  },
  async WebSocket(path) {
    const socket = new WebSocket(`ws://${endpoint}${path}`);
    const messages = on(socket, 'message');
    await once(socket, 'open');
    return { send: (text) => socket.send(text), next: async () => String((await messages.next()).value?.[0]), close: () => socket.close() };
  },
};

for (const [name, open] of Object.entries(transports)) {
  test(`${name}: requests are served as they arrive, regardless of chunk boundaries`, async (t) => {
    const stream = await open('/v3/watch');
    t.after(() => stream.close());
    stream.send(`${create('a')}\n${create('b')}{"cancel_req`);
    assert.match(await stream.next(), /^\{"result":\{"header":\{[^}]*\},"created":true\}\}$/);
    assert.match(await stream.next(), /"watch_id":"1","created":true/);
    stream.send('uest":{"watch_id":1}}');
    assert.match(await stream.next(), /"watch_id":"1","canceled":true/);
  });

  test(`${name}: a revision that is too large to hold is one response, and later ones follow it`, async (t) => {
    const stream = await open('/v3/watch');
    t.after(() => stream.close());
    stream.send(await watchOfLargeDelete());
    assert.match(await stream.next(), /"created":true/);
    assertIsLargeDelete(await stream.next());
    assert.ok((await stream.next()).includes(base64('large/next')));
  });

  test(`${name}: the size limit applies to each request, not to the whole stream`, async (t) => {
    const stream = await open('/v3/lease/keepalive');
    t.after(() => stream.close());
    for (let id = 1; id <= 50; id++) stream.send(`{"ID":${id}${' '.repeat(100_000)}}`);
    for (let id = 1; id <= 50; id++) assert.match(await stream.next(), new RegExp(`"ID":"${id}"`));
    stream.send(`{${' '.repeat(4_000_000)}`);
    stream.send(' '.repeat(1_000_000));
    assert.match(await stream.next(), /^\{"error":\{"code":8,"message":"a request is larger than \d+ bytes"/);
  });
}

test('Origin headers from client libraries are accepted, and those that a browser could send are rejected', async () => {
  const statusOf = (isWebSocket: boolean, extra: Readonly<Record<string, string>>): Promise<number | undefined> =>
    new Promise((resolve, reject) => {
      const upgrade = {
        connection: 'upgrade',
        upgrade: 'websocket',
        'sec-websocket-version': '13',
        'sec-websocket-key': base64('k'.repeat(16)),
      };
      const headers = { host: 'kv.example:2379', ...(isWebSocket && upgrade), ...extra };
      const onResponse = (response: IncomingMessage): void => {
        resolve(response.statusCode);
        response.socket.destroy();
      };
      const options = { method: isWebSocket ? 'GET' : 'POST', headers, agent: false };
      request(`http://${endpoint}/v3/maintenance/status`, options, onResponse).on('upgrade', onResponse).on('error', reject).end();
    });
  const origins = [
    ['http://kv.example:2379', 101, 403],
    ['https://KV.example', 101, 403],
    ['http://localhost', 101, 403],
    ['http://localhost/', 101, 200],
    ['kv.example', 101, 200],
    ['http://other.example', 403, 403],
    ['chrome-extension://abc', 403, 403],
    ['file://', 403, 403],
    ['null', 403, 403],
  ] as const;
  for (const [origin, ...expected] of origins) {
    assert.deepEqual([await statusOf(true, { origin }), await statusOf(false, { origin })], expected, origin);
    for (const browser of [{ 'user-agent': 'Mozilla/5.0' }, { 'accept-language': 'en' }, { 'sec-fetch-mode': 'cors' }])
      assert.deepEqual([await statusOf(true, { origin, ...browser }), await statusOf(false, { origin, ...browser })], [403, 403], origin);
  }
});
