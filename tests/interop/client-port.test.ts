// Tests the client port with external tools and raw sockets: HTTP/1.1 and HTTP/2 alongside gRPC, curl, nghttp, h2load,
// and server reflection. A second suite uses TLS, including certificate renewal on a running member.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, statfsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { Agent, request as httpRequest } from 'node:http';
import { type IncomingHttpHeaders, connect as connectHttp2 } from 'node:http2';
import net from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, test } from 'node:test';
import tls from 'node:tls';
import { promisify } from 'node:util';
import { createFileRegistry, create, fromBinary } from '@bufbuild/protobuf';
import { type FileDescriptorProto, FileDescriptorProtoSchema, FileDescriptorSetSchema } from '@bufbuild/protobuf/wkt';
import { type TlsOptions, createClient } from '@distrokv/client';
import { createChannel } from '@distrokv/grpc';
import { etcdserverpb as pb, health, reflection } from '@distrokv/proto';
import { Api } from '../support/api.ts';
import { createAuthority, type Authority } from '../support/certificates.ts';
import { Distrokv, STEADY_LEADER, TestCluster, distrokv, freePorts, temporaryDirectory } from '../support/cluster.ts';
import { unless } from '../support/programs.ts';
import { waitUntil } from '../support/wait.ts';

const run = promisify(execFile);

/** Sorts file descriptors topologically, so that each file follows its imports. */
function sortByDependency(files: readonly FileDescriptorProto[]): FileDescriptorProto[] {
  const ordered: FileDescriptorProto[] = [];
  while (ordered.length < files.length) {
    const isReady = (file: FileDescriptorProto): boolean => file.dependency.every((name) => ordered.some((done) => done.name === name));
    ordered.push(...files.filter((file) => !ordered.includes(file) && isReady(file)));
  }
  return ordered;
}

describe('without TLS', () => {
  let cluster: TestCluster;
  let endpoint: string;
  before(async () => {
    cluster = await TestCluster.start(1);
    endpoint = cluster.endpoints[0] as string;
  });
  after(() => cluster[Symbol.asyncDispose]());

  /** Sends one HTTP/1.1 request on a new connection. */
  function http(target: string, method = 'GET'): Promise<{ status: number | undefined; body: string }> {
    const [host, port] = endpoint.split(':');
    return new Promise((resolve, reject) => {
      const request = httpRequest({ host, port, path: target, method, agent: false }, (response) => {
        let body = '';
        response
          .setEncoding('utf8')
          .on('data', (text: string) => (body += text))
          .on('end', () => resolve({ status: response.statusCode, body }));
      });
      request.on('error', reject).end();
    });
  }

  test("etcd's health and version endpoints are served over HTTP/1.1 on the client port", async () => {
    assert.deepEqual(await http('/version'), { status: 200, body: '{"etcdserver":"3.7.4","etcdcluster":"3.7.0","storage":"3.7.0"}' });
    assert.deepEqual(await http('/health'), { status: 200, body: '{"health":"true","reason":""}' });
    assert.deepEqual(await http('/health?serializable=true'), { status: 200, body: '{"health":"true","reason":""}' });
    assert.deepEqual(await http('/livez'), { status: 200, body: 'ok\n' });
    assert.deepEqual(await http('/readyz'), { status: 200, body: 'ok\n' });
    const { body } = await http('/readyz?verbose&exclude=data_corruption');
    assert.equal(body, '[+]serializable_read ok\n[+]linearizable_read ok\n[+]non_learner ok\nok\n');
    assert.deepEqual(await http('/livez/serializable_read'), { status: 200, body: 'ok\n' });
    assert.equal((await http('/livez/nothing')).status, 404);
    assert.deepEqual(await http('//version'), await http('/version'), 'a base URL with a trailing slash must work');
    assert.equal((await http('/nothing')).status, 404);
    assert.equal((await http('/health', 'POST')).status, 405);
  });

  /**
   * Sends bytes over one connection. Resolves with everything received once `isComplete` returns true or the server
   * closes the connection.
   */
  function raw(bytes: string, isComplete: (received: string) => boolean = () => false): Promise<string> {
    const [host, port] = endpoint.split(':');
    return new Promise((resolve) => {
      let received = '';
      const socket = net.connect({ host: host as string, port: Number(port) }, () => socket.write(bytes));
      socket
        .setEncoding('latin1')
        .on('data', (text: string) => {
          received += text;
          if (isComplete(received)) socket.destroy();
        })
        .on('error', () => undefined)
        .on('close', () => resolve(received));
    });
  }

  const responses = (received: string): string[] => received.match(/HTTP\/1\.1 \d+|\{"health":"true","reason":""\}|\bok$|^ok/gm) ?? [];

  test('HTTP/1.1: pipelined requests get their responses in order, and keep-alive reuses the connection', async () => {
    const get = (target: string): string => `GET ${target} HTTP/1.1\r\nHost: x\r\n\r\n`;
    const received = await raw(get('/health') + get('/nothing') + get('/livez'), (text) => text.endsWith('ok\n'));
    assert.deepEqual(responses(received), ['HTTP/1.1 200', '{"health":"true","reason":""}', 'HTTP/1.1 404', 'HTTP/1.1 200', 'ok']);
    const agent = new Agent({ keepAlive: true, maxSockets: 1 });
    const ports = new Set<number | undefined>();
    for (let i = 0; i < 3; i++) {
      const [host, port] = endpoint.split(':');
      await new Promise((resolve, reject) => {
        const request = httpRequest({ host, port, path: '/livez', agent }, (response) => response.resume().on('end', resolve));
        request.on('socket', (socket) => socket.once('connect', () => ports.add(socket.localPort)));
        request.on('error', reject).end();
      });
    }
    agent.destroy();
    assert.equal(ports.size, 1);
  });

  test('HTTP/1.1: HEAD returns the headers of GET and no body', async () => {
    const received = await raw('HEAD /version HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n');
    assert.match(received, /^HTTP\/1\.1 200 OK\r\n[^]*content-length: 62\r\n[^]*\r\n\r\n$/);
  });

  test('requests with 20 kB and 60 kB of headers are served over gRPC, the gateway and plain HTTP', async () => {
    const channel = createChannel(endpoint);
    for (const bytes of [20_000, 60_000]) {
      const headers = { 'x-baggage': 'b'.repeat(bytes) };
      await channel.unary(pb.KV.methods.range, pb.RangeRequest.create({ key: Uint8Array.of(1) }), { metadata: headers });
      assert.equal((await fetch(`http://${endpoint}/v3/kv/range`, { method: 'POST', body: '{"key":"AQ=="}', headers })).status, 200);
      assert.equal((await fetch(`http://${endpoint}/health`, { headers })).status, 200);
    }
    channel.close();
  });

  test('HTTP/1.1: a malformed request, oversized headers or ambiguous body framing gets a 4xx response and closes the connection', async () => {
    assert.match(await raw('GET / HTTP/9.9\r\n\r\n'), /^HTTP\/1\.1 400 /);
    assert.match(await raw('what is this\r\n\r\n'), /^HTTP\/1\.1 400 /);
    assert.match(await raw('GET /health HTTP/1.1\r\n\r\n'), /^HTTP\/1\.1 400 /, 'missing Host header');
    assert.match(await raw(`GET /health HTTP/1.1\r\nHost: x\r\nA: ${'b'.repeat(100_000)}\r\n\r\n`), /^HTTP\/1\.1 431 /);
    assert.match(await raw(`GET /${'a'.repeat(100_000)} HTTP/1.1\r\nHost: x\r\n\r\n`), /^HTTP\/1\.1 431 /);
    const smuggled =
      'POST /health HTTP/1.1\r\nHost: x\r\nContent-Length: 3\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\nGET /livez HTTP/1.1\r\n\r\n';
    assert.match(await raw(smuggled), /^HTTP\/1\.1 400 /);
    assert.equal((await http('/livez')).body, 'ok\n', 'other connections must still be served');
  });

  test('non-gRPC requests are served over HTTP/2, which browsers and Prometheus negotiate with ALPN', async () => {
    const session = connectHttp2(`http://${endpoint}`);
    const request = (path: string, method = 'GET', body?: string): Promise<{ status: number; length: string | undefined; body: string }> =>
      new Promise((resolve, reject) => {
        const stream = session.request({ ':path': path, ':method': method });
        let received: IncomingHttpHeaders = {};
        let text = '';
        stream
          .setEncoding('utf8')
          .on('response', (headers) => (received = headers))
          .on('data', (part: string) => (text += part))
          .on('error', reject)
          .on('close', () => resolve({ status: Number(received[':status']), length: received['content-length'], body: text }));
        stream.end(body);
      });
    try {
      assert.deepEqual(await request('/health'), { status: 200, length: '29', body: '{"health":"true","reason":""}' });
      assert.deepEqual(await request('/version', 'HEAD'), { status: 200, length: '62', body: '' });
      assert.match((await request('/metrics')).body, /^etcd_server_has_leader 1$/m);
      assert.deepEqual(await request('/nothing?x=1'), { status: 404, length: '19', body: '404 page not found\n' });
      assert.equal((await request('/health', 'POST', 'x'.repeat(1_000_000))).status, 405);
      assert.equal((await request('/etcdserverpb.KV/Range', 'POST', 'x')).status, 415, 'a gRPC path without the gRPC content type');
      assert.equal(
        (await Promise.all(Array.from({ length: 50 }, () => request('/livez')))).filter(({ body }) => body === 'ok\n').length,
        50,
      );
    } finally {
      session.destroy();
    }
  });

  test('/metrics uses the Prometheus text format and the metric names that etcd dashboards expect', async () => {
    using api = new Api(endpoint);
    await api.put('k', 'v');
    const { status, body } = await http('/metrics');
    assert.equal(status, 200);
    const values = new Map<string, number>();
    const lines = body.split('\n');
    assert.equal(lines.pop(), '', 'the last line must end with a newline');
    for (let i = 0; i < lines.length;) {
      const name = /^# HELP (\S+) \S/.exec(lines[i++] as string)?.[1] as string;
      const type = new RegExp(`^# TYPE ${name} (gauge|counter|histogram|summary)$`).exec(lines[i++] as string)?.[1];
      assert.ok(type !== undefined && !values.has(name), `${name} must have a type and appear only once`);
      const first = i;
      for (; i < lines.length && !lines[i]?.startsWith('#'); i++) {
        const sample = /^([a-z_]+)(?:\{[a-zA-Z_]+="[^"]*"(?:,[a-zA-Z_]+="[^"]*")*\})? (\d[\d.e+-]*|NaN)$/.exec(lines[i] as string);
        assert.equal(type === 'histogram' ? sample?.[1]?.replace(/_(bucket|sum|count)$/, '') : sample?.[1], name, lines[i]);
        values.set(name, Number(sample?.[2]));
      }
      assert.ok(i > first, `${name} must have a sample`);
    }
    assert.equal(values.get('etcd_server_has_leader'), 1);
    assert.equal(values.get('etcd_server_is_leader'), 1);
    assert.equal(values.get('etcd_server_leader_changes_seen_total'), 1);
    assert.equal(values.get('etcd_server_proposals_pending'), 0);
    assert.ok((values.get('etcd_server_proposals_applied_total') as number) >= 2);
    const { blocks, bsize } = statfsSync(tmpdir());
    assert.equal(values.get('etcd_server_quota_backend_bytes'), Math.max(2 ** 31, (blocks * bsize) / 2));
    assert.ok((values.get('etcd_mvcc_db_total_size_in_bytes') as number) > 0);
    assert.ok(values.has('distrokv_event_loop_stalls_total') && values.has('distrokv_event_loop_stall_seconds_max'));
    assert.equal((await http('/metrics', 'POST')).status, 405);
  });

  test('a gRPC range with a 24-hour deadline succeeds', async () => {
    using api = new Api(endpoint);
    assert.equal((await api.range({ key: Buffer.from('absent') }, { timeoutMs: 86_400_000 })).count, 0);
  });

  test('the gRPC health service reports the status of the server and of its services', async () => {
    const channel = createChannel(endpoint);
    try {
      const { check, list, watch } = health.Health.methods;
      const serving = { status: health.ServingStatus.SERVING };
      assert.deepEqual(await channel.unary(check, { service: '' }), serving);
      assert.deepEqual(await channel.unary(check, { service: 'etcdserverpb.KV' }), serving);
      await assert.rejects(channel.unary(check, { service: 'nothing' }), { code: 'not-found' });
      assert.deepEqual((await channel.unary(list, {})).statuses.get('etcdserverpb.KV'), serving);
      const call = channel.stream(watch);
      call.send({ service: '' });
      call.finish();
      const first = await call.responses[Symbol.asyncIterator]().next();
      assert.deepEqual(first.value, serving);
      call.cancel();
    } finally {
      channel.close();
    }
  });

  test('server reflection returns complete descriptors for every service', async () => {
    const channel = createChannel(endpoint);
    try {
      const call = channel.stream(reflection.ServerReflection.methods.serverReflectionInfo);
      const responses = call.responses[Symbol.asyncIterator]();
      const request = async (
        messageRequest: reflection.ServerReflectionRequest['messageRequest'],
      ): Promise<reflection.ServerReflectionResponse['messageResponse']> => {
        call.send({ host: '', messageRequest });
        const { value } = await responses.next();
        return value?.messageResponse;
      };
      const listed = await request({ case: 'listServices', value: '*' });
      assert.ok(listed?.case === 'listServicesResponse');
      const names = listed.value.service.map(({ name }) => name);
      for (const name of [
        'etcdserverpb.KV',
        'etcdserverpb.Watch',
        'grpc.health.v1.Health',
        'grpc.reflection.v1.ServerReflection',
        'proto.KVService',
      ])
        assert.ok(names.includes(name), `${name} in ${names.join()}`);
      for (const symbol of names) {
        const found = await request({ case: 'fileContainingSymbol', value: symbol });
        assert.ok(found?.case === 'fileDescriptorResponse', symbol);
        const files = found.value.fileDescriptorProto.map((bytes) => fromBinary(FileDescriptorProtoSchema, bytes));
        // The response must include every file that the requested file imports.
        const names = new Set(files.map((file) => file.name));
        for (const file of files) for (const name of file.dependency) assert.ok(names.has(name), `${name} for ${symbol}`);
        const registry = createFileRegistry(create(FileDescriptorSetSchema, { file: sortByDependency(files) }));
        assert.ok(registry.getService(symbol), symbol);
      }
      const missing = await request({ case: 'fileContainingSymbol', value: 'no.Such' });
      assert.deepEqual(missing, { case: 'errorResponse', value: { errorCode: 5, errorMessage: 'Symbol not found: no.Such' } });
    } finally {
      channel.close();
    }
  });

  test('curl works over HTTP/1.1, and can call gRPC with HTTP/2 prior knowledge', { skip: unless('curl') }, async () => {
    assert.equal((await run('curl', ['-s', `http://${endpoint}/health`])).stdout, '{"health":"true","reason":""}');
    const directory = temporaryDirectory();
    const body = path.join(directory, 'range');
    await writeFile(body, Uint8Array.from([0, 0, 0, 0, 3, 0x0a, 1, 0x61]));
    const { stdout } = await run('curl', [
      ...['-s', '-v', '--http2-prior-knowledge', '--data-binary', `@${body}`, '-H', 'content-type: application/grpc', '-H', 'te: trailers'],
      ...[
        '--output',
        path.join(directory, 'out'),
        '--write-out',
        '%{http_version} %{response_code}',
        `http://${endpoint}/etcdserverpb.KV/Range`,
      ],
    ]);
    assert.equal(stdout, '2 200');
  });

  test('nghttp and h2load make gRPC calls without errors', { skip: unless('nghttp', 'h2load') }, async () => {
    const body = path.join(temporaryDirectory(), 'range');
    await writeFile(body, Uint8Array.from([0, 0, 0, 0, 3, 0x0a, 1, 0x61]));
    const headers = ['-H', 'content-type: application/grpc', '-H', 'te: trailers'];
    const presented = await run('nghttp', ['-v', '-d', body, ...headers, `http://${endpoint}/etcdserverpb.KV/Range`]);
    assert.match(presented.stdout, /grpc-status: 0/);
    const load = await run('h2load', [
      '-n',
      '5000',
      '-c',
      '10',
      '-m',
      '50',
      '-d',
      body,
      ...headers,
      `http://${endpoint}/etcdserverpb.KV/Range`,
    ]);
    assert.match(load.stdout, /5000 succeeded, 0 failed, 0 errored/);
  });
});

describe('with TLS', () => {
  const directory = temporaryDirectory();
  const file = (name: string): string => path.join(directory, name);
  let authority: Authority;
  let cluster: TestCluster;

  async function renew(name: string, commonName: string): Promise<void> {
    const { cert, key } = await authority.issue(commonName);
    await writeFile(file(`${name}.crt`), cert);
    await writeFile(file(`${name}.key`), key);
  }

  before(async () => {
    authority = await createAuthority('ours');
    await writeFile(file('ca.crt'), authority.cert);
    await Promise.all([renew('server', 'server'), renew('peer', 'peer'), renew('client', 'alice')]);
    cluster = await TestCluster.start(3, [
      ...['--cert-file', file('server.crt'), '--key-file', file('server.key'), '--trusted-ca-file', file('ca.crt'), '--client-cert-auth'],
      ...['--peer-cert-file', file('peer.crt'), '--peer-key-file', file('peer.key'), '--peer-trusted-ca-file', file('ca.crt')],
      '--peer-client-cert-auth',
      ...STEADY_LEADER,
    ]);
  });
  after(() => cluster[Symbol.asyncDispose]());

  const flags = (): string[] => ['--cacert', file('ca.crt'), '--cert', file('client.crt'), '--key', file('client.key')];

  test('the distrokv CLI works with a three-member cluster that uses mutual TLS', async () => {
    const endpoints = `--endpoints=${cluster.endpoints.map((each) => `https://${each}`).join()}`;
    const cli = async (...args: string[]): Promise<string> =>
      (await run(process.execPath, [distrokv, ...args, endpoints, ...flags()])).stdout;
    assert.equal(await cli('put', 'a', '1'), 'OK\n');
    assert.equal(await cli('get', 'a'), 'a\n1\n');
    // Without --cacert, the CLI uses the system trust store.
    const trusting = { env: { ...process.env, SSL_CERT_FILE: file('ca.crt') } };
    assert.equal((await run(process.execPath, [distrokv, 'get', 'a', endpoints, ...flags().slice(2)], trusting)).stdout, 'a\n1\n');
  });

  test('etcdctl works with every member over mutual TLS', { skip: unless('etcdctl') }, async () => {
    for (const endpoint of cluster.endpoints) {
      const etcdctl = ['--endpoints', `https://${endpoint}`, ...flags()];
      assert.equal((await run('etcdctl', [...etcdctl, 'put', 'b', endpoint])).stdout, 'OK\n');
      assert.equal((await run('etcdctl', [...etcdctl, 'get', 'b'])).stdout, `b\n${endpoint}\n`);
    }
  });

  test('HTTP/2 negotiated with ALPN, as curl and Prometheus do, reaches the same HTTP handlers', { skip: unless('curl') }, async () => {
    const { stdout } = await run('curl', ['-s', '-w', ' %{http_version}', ...flags(), `https://${cluster.endpoints[0]}/health`]);
    assert.equal(stdout, '{"health":"true","reason":""} 2');
  });

  test('HTTP/1.1 can be negotiated with ALPN', { skip: unless('curl') }, async () => {
    const { stdout } = await run('curl', ['-s', '--http1.1', ...flags(), `https://${cluster.endpoints[0]}/health`]);
    assert.equal(stdout, '{"health":"true","reason":""}');
  });

  test('TLS failures are explained to the client and logged: no client certificate, an untrusted client CA, no TLS, an untrusted server CA', async () => {
    const ca = Buffer.from(authority.cert);
    const otherCa = await createAuthority('theirs');
    const { cert, key } = await otherCa.issue('mallory');
    const { endpoints } = cluster;
    const cases: readonly (readonly [endpoint: string, tls: TlsOptions | undefined, client: RegExp, log: RegExp | undefined])[] = [
      [
        `https://${endpoints[0]}`,
        { ca },
        /the client certificate may be missing or untrusted/,
        /"reason":"TLS: peer did not return a certificate"/,
      ],
      [
        `https://${endpoints[0]}`,
        { ca, cert: Buffer.from(cert), key: Buffer.from(key) },
        /the client certificate may be missing or untrusted/,
        /"reason":"TLS: certificate verification failed: certificate signed by unknown authority/,
      ],
      [
        `http://${endpoints[0]}`,
        undefined,
        /closed the connection before the HTTP\/2 handshake: it may require TLS, or have too many connections/,
        /"reason":"TLS: (wrong version number|http request)"/,
      ],
      // Here the client aborts the handshake, so the server does not learn why and no log line is expected.
      [`https://${endpoints[0]}`, { ca: Buffer.from(otherCa.cert) }, /TLS: .* certificate signed by unknown authority/, undefined],
    ];
    for (const [endpoint, tls, expectedError, expectedLog] of cases) {
      const rejected = createClient({ endpoints: [endpoint], ...(tls !== undefined && { tls }), requestTimeoutMs: 5000 });
      await assert.rejects(rejected.get('a'), expectedError);
      await rejected.close();
      if (expectedLog) await waitUntil(`the log matches ${expectedLog}`, () => expectedLog.test(cluster.process(0).output));
    }
    for (const line of cluster
      .process(0)
      .output.split('\n')
      .filter((each) => each.includes('rejected connection')))
      assert.match(line, /"from":"127\.0\.0\.1:\d+"/);
  });

  test('a thousand stalled TLS handshakes and unfinished HTTP/1.1 requests do not block other clients, and are closed eventually', async (t) => {
    const [host, port] = (cluster.endpoints[1] as string).split(':') as [string, string];
    const client = { cert: await readFile(file('client.crt')), key: await readFile(file('client.key')) };
    const hello = Buffer.from([0x16, 3, 1, 2, 0, 1, 0, 1, 0xfc, 3, 3]); // The start of a 512-byte ClientHello.
    const open = Array.from({ length: 1000 }, (_, i) => {
      const socket = net.connect(Number(port), host).on('error', () => undefined);
      if (i % 2 === 0) socket.write(hello);
      return socket;
    });
    t.after(() => open.forEach((socket) => socket.destroy()));
    const options = {
      ...{ host, port: Number(port), ca: authority.cert, ALPNProtocols: ['http/1.1'] },
      ...client,
    };
    for (let i = 0; i < 20; i++) {
      const socket = tls.connect(options, () => socket.write('GET /health HTTP/1.1\r\nHost: x\r\n'));
      open.push(socket.on('error', () => undefined));
    }
    const closed = Promise.all(open.map((socket) => new Promise((resolve) => socket.resume().on('close', resolve))));
    await Promise.all(open.map((socket) => once(socket, 'connect')));
    // The request timeout is shorter than the server's timeout for stalled connections. Otherwise the request could
    // succeed merely because they had been closed.
    const normalClient = createClient({
      ...{ endpoints: [`https://${cluster.endpoints[1]}`], requestTimeoutMs: 9000 },
      tls: { ca: Buffer.from(authority.cert), ...client },
    });
    const startMs = performance.now();
    await normalClient.get('a');
    t.diagnostic(`a handshake and a get alongside the stalled connections took ${(performance.now() - startMs).toFixed()} ms`);
    await normalClient.close();
    await closed; // The server allows each connection ten seconds, and checks for stalled requests every five.
    t.diagnostic(`the last stalled connection was closed after ${((performance.now() - startMs) / 1000).toFixed(1)} s`);
  });

  test('a renewed certificate is served without a restart', async () => {
    const [host, port] = (cluster.endpoints[0] as string).split(':') as [string, string];
    const presented = (): Promise<string | undefined> =>
      new Promise((resolve, reject) => {
        const options = { host, port: Number(port), ca: authority.cert, ALPNProtocols: ['h2'], rejectUnauthorized: false };
        const socket = tls.connect(options, () => {
          const { CN } = socket.getPeerCertificate().subject;
          resolve(Array.isArray(CN) ? CN[0] : CN);
          socket.destroy();
        });
        socket.on('error', reject);
      });
    assert.equal(await presented(), 'server');
    await renew('server', 'renewed');
    await waitUntil('the renewed certificate is served', async () => (await presented()) === 'renewed');
  });

  test('an invalid TLS configuration is reported before the data directory is created', async () => {
    const [port] = await freePorts(1);
    const secure = ['--listen-client-urls', `https://127.0.0.1:${port}`, '--advertise-client-urls', `https://127.0.0.1:${port}`];
    const cases: readonly (readonly [args: readonly string[], expectedError: RegExp])[] = [
      [['--listen-client-urls', 'https://127.0.0.1:1'], /https:\/\/127\.0\.0\.1:1 requires a certificate: set --cert-file and --key-file/],
      [['--cert-file', file('server.crt')], /cert-file and key-file must be set together/],
      [['--client-cert-auth'], /client-cert-auth: requires --cert-file/],
      [
        [...secure, '--cert-file', file('server.crt'), '--key-file', file('client.key')],
        /invalid certificate, key or CA file: key values mismatch/,
      ],
      [[...secure, '--cert-file', file('missing.crt'), '--key-file', file('server.key')], /cannot open .*missing\.crt/],
      [
        [...secure, '--cert-file', file('server.crt'), '--key-file', file('server.key'), '--trusted-ca-file', file('server.key')],
        /the CA file contains no certificates/,
      ],
    ];
    for (const [args, expectedError] of cases) {
      const process = new Distrokv(['server', '--data-dir', file('none'), ...args]);
      assert.notEqual((await process.exited).code, 0);
      assert.match(process.stderr, expectedError);
      assert.equal(existsSync(file('none')), false);
    }
  });
});
