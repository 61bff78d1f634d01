// Tests the JSON gateway as applications and browsers use it. The table of expected responses also runs against a real
// etcd if one is installed.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type ClientHttp2Session, connect } from 'node:http2';
import net from 'node:net';
import { text } from 'node:stream/consumers';
import { after, before, describe, test } from 'node:test';
import { WebSocket } from 'ws';
import { rows } from './gateway/expected-responses.ts';
import { TestCluster } from '../support/cluster.ts';
import { RealEtcd } from '../support/etcd.ts';
import { installEtcdHint } from '../support/programs.ts';
import { waitUntil } from '../support/wait.ts';

const base64 = (text: string): string => Buffer.from(text).toString('base64');

interface HttpResponse {
  readonly status: number;
  readonly text: string;
  readonly headers: Headers;
}

/**
 * Sends a request (POST by default) and reads the whole response, or stops after `lines` lines of a streaming response.
 */
async function fetchText(url: string, init: RequestInit = {}, lines = Infinity): Promise<HttpResponse> {
  const response = await fetch(url, { method: 'POST', ...init });
  const { status, headers } = response;
  const decoder = new TextDecoder();
  let text = '';
  for await (const chunk of response.body ?? []) {
    text += decoder.decode(chunk as Uint8Array, { stream: true });
    if (text.split('\n').length > lines) break; // Leaving the loop cancels the request.
  }
  return { status, text, headers };
}

function normalizeHeaders(text: string): string {
  return text.replace(/"cluster_id":"\d+","member_id":"\d+"/g, '…').replace(/,"raft_term":"\d+"/g, '');
}

/**
 * Go's protobuf library varies its output with the hash of the binary: a space after each comma, and a no-break space
 * in its errors.
 */
function withoutBuildNoise(json: string): string {
  return json.replace(/("(?:[^"\\]|\\.)*")|, /g, (_, text?: string) => text?.replace('proto:\u00a0', 'proto: ') ?? ',');
}

function testAgainstTable(
  name: string,
  start: () => Promise<{ readonly endpoint: string; close(): Promise<void> } | undefined>,
  normalize = (text: string): string => text,
): void {
  test(`${name} returns the same responses as etcd 3.7 to ${rows.length} requests`, async (t) => {
    const server = await start();
    if (!server) return t.skip(installEtcdHint('3.7'));
    t.after(() => server.close());
    for (const [path, body, status, expected] of rows) {
      // A watch response never ends, so read only the expected number of lines.
      const lines = path === 'watch' ? expected.split('\n').length - 1 : Infinity;
      const actual = await fetchText(`http://${server.endpoint}/v3/${path}`, { body }, lines);
      assert.deepEqual([actual.status, normalizeHeaders(normalize(actual.text))], [status, expected], `${path} ${body.slice(0, 200)}`);
      assert.equal(actual.headers.get('content-type'), 'application/json');
    }
  });
}

testAgainstTable('a member', async () => {
  const cluster = await TestCluster.start(1);
  return { endpoint: cluster.endpoints[0] as string, close: () => cluster[Symbol.asyncDispose]() };
});

testAgainstTable(
  'etcd',
  async () => {
    const etcd = await RealEtcd.start();
    if (!etcd) return undefined;
    const close = (): Promise<void> => etcd[Symbol.asyncDispose]();
    // Earlier versions format errors differently.
    if (Number(etcd.version.split('.')[1]) >= 7) return { endpoint: etcd.endpoints[0] as string, close };
    await close();
    return undefined;
  },
  withoutBuildNoise,
);

describe('a single member', () => {
  let cluster: TestCluster;
  let url = '';
  before(async () => {
    cluster = await TestCluster.start(1, [
      '--cors=https://app.example.com/,http://other:80',
      '--host-whitelist=127.0.0.1,me.example.com',
      '--dashboard=read',
    ]);
    url = `http://${cluster.endpoints[0]}`;
  });
  after(() => cluster[Symbol.asyncDispose]());

  const put = (key: string, value: string, headers: Record<string, string> = {}): Promise<HttpResponse> =>
    fetchText(`${url}/v3/kv/put`, { body: JSON.stringify({ key: base64(key), value: base64(value) }), headers });

  test('a multi-megabyte response is sent in chunks that form one JSON document', async () => {
    const value = 'v'.repeat(700_000);
    for (let i = 0; i < 8; i++) assert.equal((await put(`large/${i}`, value)).status, 200);
    const body = JSON.stringify({ compare: [], success: [{ request_range: { key: base64('large/'), range_end: base64('large0') } }] });
    const { text, headers } = await fetchText(`${url}/v3/kv/txn`, { body });
    assert.equal(headers.get('content-length'), null);
    const { responses } = JSON.parse(text) as { responses: { response_range: { kvs: { key: string; value: string }[]; count: string } }[] };
    const { kvs, count } = responses[0]?.response_range ?? { kvs: [], count: '' };
    assert.equal(count, '8');
    assert.ok(kvs.every((kv, i) => kv.key === base64(`large/${i}`) && kv.value === base64(value)));
  });

  test('an oversized request is rejected with status 429', async () => {
    const { status, text } = await put('a', 'v'.repeat(2_100_000));
    assert.deepEqual([status, text], [429, '{"code":8,"message":"grpc: received message larger than max (2100008 vs. 2097152)"}']);
    const batch = await fetchText(`${url}/v3/kv/txn`, { body: `{"compare":[${'{},'.repeat(1_000_000)}{}]}` });
    assert.deepEqual([batch.status, batch.text], [429, '{"code":8,"message":"the body has more than 100000 values"}']);
    const oversized = await fetchText(`${url}/v3/kv/put`, { body: ' '.repeat(5_000_000) });
    assert.deepEqual([oversized.status, oversized.text], [429, '{"code":8,"message":"the body is larger than 4194304 bytes"}']);
  });

  test('a metadata value that equals the name of the timeout header is only a value', async () => {
    const headers = { 'grpc-metadata-first': 'grpc-timeout', 'grpc-metadata-second': 'x' };
    const { status, text } = await fetchText(`${url}/v3/kv/range`, { body: '{"key":"YQ=="}', headers });
    assert.equal(status, 200, text);
  });

  test('a watch streams events as they happen, and ends when the client aborts', async () => {
    const controller = new AbortController();
    const body = JSON.stringify({ create_request: { key: base64('watched') } });
    const { body: stream } = await fetch(`${url}/v3/watch`, { method: 'POST', body, signal: controller.signal });
    const reader = (stream as ReadableStream<Uint8Array>).getReader();
    const next = async (): Promise<unknown> => JSON.parse(new TextDecoder().decode((await reader.read()).value));
    assert.equal(((await next()) as { result: { created: boolean } }).result.created, true);
    for (const value of ['1', '2']) {
      await put('watched', value);
      const { result } = (await next()) as { result: { events: { kv: { value: string } }[] } };
      assert.equal(result.events[0]?.kv.value, base64(value));
    }
    controller.abort();
    await assert.rejects(reader.read());
  });

  test('the browse API lists one level of keys, counts and searches, with pagination', async () => {
    for (const key of ['look/a/1', 'look/a/2', 'look/b', 'look/c/1']) await put(key, `of ${key}`);
    const browse = async (method: string, request: object): Promise<Record<string, unknown>> =>
      JSON.parse((await fetchText(`${url}/v3/browse/${method}`, { body: JSON.stringify({ prefix: base64('look/'), ...request }) })).text);
    const first = await browse('list', { limit: 2 });
    assert.deepEqual([first['folders'], first['next']], [[base64('look/a/')], base64('look/c/1')]);
    assert.deepEqual(
      (first['keys'] as { key: string }[]).map(({ key }) => key),
      [base64('look/b')],
    );
    const { folders, next } = await browse('list', { start: first['next'] });
    assert.deepEqual([folders, next], [[base64('look/c/')], undefined]);
    assert.equal((await browse('count', {}))['count'], '4');
    const { kvs, seen } = await browse('search', { text: base64('A/'), ignore_case: true, start: base64('look/a/2') });
    assert.deepEqual([(kvs as { value: string }[]).map(({ value }) => value), seen], [[base64('of look/a/2')], '3']);
  });

  test('/v3beta is an alias of /v3, /v3alpha is not found, and methods other than POST are rejected', async () => {
    assert.equal((await fetchText(`${url}/v3beta/kv/range`, { body: '{"key":"YQ=="}' })).status, 200);
    assert.equal((await fetchText(`${url}//v3/kv/range`, { body: '{"key":"YQ=="}' })).status, 200);
    assert.equal((await fetchText(`${url}/v3alpha/kv/range`, { body: '{"key":"YQ=="}' })).status, 404);
    const { status, text } = await fetchText(`${url}/v3/kv/range`, { method: 'GET' });
    assert.deepEqual([status, text], [501, '{"code":12,"message":"Method Not Allowed"}']);
  });

  test('a cross-origin request cannot write unless --cors allows its origin', async () => {
    const allowed = (response: HttpResponse): unknown[] => [response.status, response.headers.get('access-control-allow-origin')];
    for (const origin of ['http://evil.example.com', 'null', 'http://127.0.0.1:1', 'https://app.example.com:1', 'http://me.example.com']) {
      assert.deepEqual(allowed(await put('page', 'x', { origin })), [403, null], origin);
      assert.deepEqual(allowed(await fetchText(`${url}/v3/kv/put`, { method: 'OPTIONS', headers: { origin } })), [403, null], origin);
      assert.deepEqual(allowed(await fetchText(`${url}/health`, { method: 'GET', headers: { origin } })), [200, null], origin);
    }
    assert.equal((await fetchText(`${url}/v3/kv/range`, { body: JSON.stringify({ key: base64('page') }) })).text.includes('kvs'), false);
    for (const origin of ['https://app.example.com', 'http://other', url]) {
      assert.deepEqual(allowed(await put('page', 'x', { origin })), [200, origin]);
      assert.deepEqual(allowed(await fetchText(`${url}/v3/kv/put`, { method: 'OPTIONS', headers: { origin } })), [200, origin]);
    }
    assert.deepEqual(allowed(await put('program', 'x')), [200, null]);
  });

  test('the gateway works over HTTP/2, and rejects hosts that are not in --host-whitelist', async () => {
    const session = connect(url);
    try {
      const body = '{"key":"YWJzZW50"}';
      const range = (authority: string): Promise<string> =>
        postOverHttp2(session, { ':path': '/v3/kv/range', ':authority': authority }, body);
      assert.match(await range('me.example.com:2379'), /^200 \{"header":/);
      assert.match(await range('evil.example.com'), /^421 .*"evil.example.com".*--host-whitelist/);
    } finally {
      session.close();
    }
  });

  test('a read-only dashboard rejects writes on the server side', async () => {
    const call = (method: string): Promise<HttpResponse> =>
      fetchText(`${url}/dashboard/v3/${method}`, { body: '{"key":"YQ==","value":"YQ=="}' });
    assert.deepEqual(
      [await call('kv/put'), await call('cluster/member/add'), await call('kv/range')].map(({ status }) => status),
      [403, 403, 200],
    );
    assert.match((await call('kv/put')).text, /is read-only because it was started with --dashboard=read/);
    assert.match((await fetchText(`${url}/dashboard/stream`, { method: 'GET' }, 1)).text, /"readOnly":"started with --dashboard=read"/);
    assert.equal((await fetchText(`${url}/dashboard/nothing.js`, { method: 'GET' })).status, 404);
  });

  test('GET / describes the member in HTML, plain text or JSON, depending on the Accept header', async () => {
    const get = (accept: string): Promise<HttpResponse> => fetchText(url, { method: 'GET', headers: { accept } });
    assert.match((await get('text/html,*/*')).text, /^<!doctype html>.*\/dashboard\/page\.js/s);
    assert.match((await get('*/*')).text, /^DistroKV member n1: /);
    assert.equal((JSON.parse((await get('application/json')).text) as { gateway: string }).gateway, '/v3/');
  });

  test('a WebSocket is a bidirectional stream, and cross-origin upgrades are rejected', async () => {
    const url = `ws://${cluster.endpoints[0]}/v3`;
    const create = (key: string): object => ({ create_request: { key: base64(key) } });
    const responses = await exchange(`${url}/watch`, [create('a'), create('b'), { cancel_request: { watch_id: 1 } }], 3);
    const result = (rest: string): string => `{"result":{"header":{…},${rest}}}`;
    const withoutRevision = responses.map((response) => response.replace(/,"revision":"\d+"/, ''));
    assert.deepEqual(withoutRevision, [
      result('"created":true'),
      result('"watch_id":"1","created":true'),
      result('"watch_id":"1","canceled":true'),
    ]);
    assert.deepEqual(await exchange(`${url}/kv/range`, [{}], 9), ['{"code":3,"message":"etcdserver: key is not provided"}']);
    assert.deepEqual(await exchange(`${url}/watch`, [create('a')], 9, 'http://evil.example'), ['Unexpected server response: 403']);
  });
});

describe('raw HTTP/1.1 requests', () => {
  let cluster: TestCluster;
  before(async () => void (cluster = await TestCluster.start(1)));
  after(() => cluster[Symbol.asyncDispose]());

  /**
   * Writes the parts one at a time, and reads until `count` responses have started or the server closes the connection.
   */
  async function send(count: number, ...parts: readonly string[]): Promise<string> {
    const [host, port] = (cluster.endpoints[0] as string).split(':');
    const socket = net.connect({ host, port: Number(port), noDelay: true });
    let text = '';
    socket.setEncoding('latin1').on('data', (chunk: string) => {
      text += chunk;
      if (statuses(text).length >= count) socket.destroy();
    });
    const closed = once(socket, 'close');
    for (const part of parts) {
      await new Promise((resolve) => socket.write(part, 'latin1', resolve));
      await new Promise((resolve) => setImmediate(resolve));
    }
    await closed;
    return text;
  }

  const post = (path: string, body: string, headers = ''): string =>
    `POST ${path} HTTP/1.1\r\nHost: x\r\n${headers}Content-Length: ${body.length}\r\n\r\n${body}`;
  const statuses = (text: string): string[] => [...text.matchAll(/HTTP\/1\.1 (\d+)/g)].map(([, status]) => status as string);
  const range = post('/v3/kv/range', '{"key":"YQ=="}');

  test('pipelined requests get their responses in order', async () => {
    const batch = Array.from({ length: 201 }, (_, i) => post('/v3/lease/timetolive', `{"ID":"${i + 1}"}`)).join('');
    const text = await send(201, batch);
    assert.deepEqual(
      [...text.matchAll(/"ID":"(\d+)"/g)].map(([, id]) => Number(id)).slice(0, 200),
      Array.from({ length: 200 }, (_, i) => i + 1),
    );
  });

  test('a pipelined request is executed after the one before it', async () => {
    const keys = Array.from({ length: 20 }, (_, i) => btoa(`pipelined ${i}`));
    const calls = keys.flatMap((key) => ['put', 'range'].map((method) => post(`/v3/kv/${method}`, `{"key":"${key}"}`)));
    const text = await send(calls.length + 1, calls.join('') + range);
    assert.deepEqual([...text.matchAll(/"kvs":\[\{"key":"([^"]+)"/g)].map(([, key]) => key).slice(0, keys.length), keys);
  });

  test('a request that is split across TCP writes is served like a complete one', async () => {
    const head = range.indexOf('{');
    for (const cut of [1, 5, 20, head - 2, head, head + 3, range.length - 1])
      assert.deepEqual(statuses(await send(2, range + range.slice(0, cut), range.slice(cut))), ['200', '200'], `split at byte ${cut}`);
  });

  test('chunked, GET and cross-origin requests are handled correctly between ordinary POST requests', async () => {
    const chunked = 'POST /v3/kv/range HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n5\r\n{"key\r\n9\r\n":"YQ=="}\r\n0\r\n\r\n';
    const health = 'GET /health HTTP/1.1\r\nHost: x\r\n\r\n';
    assert.deepEqual(statuses(await send(5, range + chunked + range + health + range)), ['200', '200', '200', '200', '200']);
    assert.deepEqual(statuses(await send(2, range, post('/v3/kv/put', '{"key":"YQ=="}', 'Origin: http://evil\r\n'))), ['200', '403']);
  });

  test('a request with an h2c upgrade header is served over HTTP/1.1', async () => {
    const upgradeHeaders = 'Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: AAMAAABk\r\n';
    assert.deepEqual(statuses(await send(2, post('/v3/kv/range', '{"key":"YQ=="}', upgradeHeaders), range)), ['200', '200']);
    const pipelined = range + range + post('/v3/kv/range', '{"key":"YQ=="}', upgradeHeaders) + range;
    assert.deepEqual(statuses(await send(4, pipelined)), ['200', '200', '200', '200']);
    const offers = post('/v3/kv/range', '{"key":"YQ=="}', upgradeHeaders).repeat(30);
    assert.equal(statuses(await send(30, offers)).length, 30);
    assert.doesNotMatch(cluster.process(0).output, /MaxListenersExceeded/);
  });

  test('a request with ambiguous framing is rejected with status 400', async () => {
    const twice = post('/v3/kv/range', '{"key":"YQ=="}', 'Content-Length: 3\r\n');
    const both = post('/v3/kv/range', '{"key":"YQ=="}', 'Transfer-Encoding: chunked\r\n');
    const folded = post('/v3/kv/range', '{"key":"YQ=="}', 'Accept: a\r\n Content-Length: 3\r\n');
    const spaced = post('/v3/kv/range', '{"key":"YQ=="}', 'Content-Length : 3\r\n');
    for (const each of [twice, both, folded, spaced]) assert.deepEqual(statuses(await send(3, range + each + range)), ['200', '400'], each);
  });
});

/**
 * Sends the requests over a WebSocket, each after the previous response. Returns the responses and errors once the
 * socket closes or `maxMessages` have arrived.
 */
async function exchange(url: string, requests: readonly object[], maxMessages: number, origin?: string): Promise<string[]> {
  const socket = new WebSocket(url, { ...(origin !== undefined && { origin }) });
  const responses: string[] = [];
  let next = 0;
  const sendNext = (): void => {
    if (next < requests.length) socket.send(JSON.stringify(requests[next++]));
  };
  socket.on('open', sendNext).on('error', (error) => responses.push(error.message));
  socket.on('message', (data: Buffer) => {
    if (responses.push(normalizeHeaders(data.toString())) === maxMessages) socket.close();
    else sendNext();
  });
  await new Promise((resolve) => socket.on('close', resolve));
  return responses;
}

function postOverHttp2(session: ClientHttp2Session, headers: Record<string, string>, body: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const request = session.request({ ':method': 'POST', ...headers });
    let text = '';
    request.on('response', (head) => (text = `${head[':status']} ${text}`));
    request.setEncoding('utf8').on('data', (chunk: string) => (text += chunk));
    request.on('error', reject).on('end', () => resolve(text));
    request.end(body);
  });
}

test('on shutdown, pending gateway requests and streams end with "server stopped"', async () => {
  await using cluster = await TestCluster.start(1);
  const url = `http://${cluster.endpoints[0]}/v3`;
  const { key } = JSON.parse((await fetchText(`${url}/lock/lock`, { body: '{"name":"bA=="}' })).text) as { key: string };
  assert.ok(key.length > 0);
  const { body } = await fetch(`${url}/watch`, { method: 'POST', body: '{"create_request":{"key":"YQ=="}}' });
  const watching = text(body as AsyncIterable<Uint8Array>);
  // This request blocks on the lock. Its key creates revision 3, which shows that it has arrived before the shutdown.
  const waiting = fetchText(`${url}/lock/lock`, { body: '{"name":"bA=="}' });
  await waitUntil('the request has arrived', async () =>
    (await fetchText(`${url}/kv/range`, { body: '{"key":"YQ=="}' })).text.includes('"revision":"3"'),
  );
  const stopped = cluster.kill(0, 'SIGTERM');
  const stop = '{"code":14,"message":"etcdserver: server stopped"}';
  assert.deepEqual([(await waiting).status, (await waiting).text], [503, stop]);
  assert.match(await watching, new RegExp(`"created":true}}\n{"error":${stop}}\n$`));
  assert.equal((await stopped).code, 0);
});

test('cross-origin requests are rejected by default, --cors=* allows all origins, and the gateway can be disabled', async () => {
  const origin = 'https://app.example.com';
  const statusWith = async (flags: readonly string[]): Promise<unknown[]> => {
    await using cluster = await TestCluster.start(1, flags);
    const { status, headers } = await fetchText(`http://${cluster.endpoints[0]}/v3/kv/range`, {
      body: '{"key":"YQ=="}',
      headers: { origin },
    });
    return [status, headers.get('access-control-allow-origin')];
  };
  assert.deepEqual(await statusWith([]), [403, null]);
  assert.deepEqual(await statusWith(['--cors=*']), [200, '*']);
  assert.deepEqual(await statusWith(['--cors=*', '--enable-grpc-gateway=false']), [404, '*']);
});
