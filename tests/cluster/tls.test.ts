// Tests TLS over real sockets: certificate verification, negotiation of versions, cipher suites and protocols, and
// certificate rotation.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { connect as connectTcp } from 'node:net';
import { type ConnectionOptions, type TLSSocket, connect as connectTls } from 'node:tls';
import { fromUtf8, utf8 } from '@distrokv/base';
import {
  type ListenOptions,
  type Listener,
  NetError,
  type Socket,
  type TlsLimits,
  cipherSuites,
  createNodeEnv,
  isTls13Suite,
  createSelfSignedCertificate,
} from '@distrokv/env';
import { createChannel, createServer } from '@distrokv/grpc';
import { etcdserverpb as pb, type Method } from '@distrokv/proto';
import { createAuthority, type Pem } from '../support/certificates.ts';

const nodeNetwork = createNodeEnv().net;

const identity = ({ cert, key }: Pem) => ({ cert: utf8(cert), key: utf8(key) });

const noopHandlers = { onDrain: () => undefined, onEnd: () => undefined, onClose: () => undefined };

/** Starts a listener that sends each client the negotiated protocol and the common name of the client's certificate. */
async function serve(t: TestContext, options: Omit<ListenOptions, 'host' | 'port'>): Promise<Listener> {
  const sockets = new Set<Socket>();
  const listener = await nodeNetwork.listen({ host: '127.0.0.1', port: 0, ...options }, (socket) => {
    sockets.add(socket);
    socket.open({ ...noopHandlers, onData: () => undefined });
    socket.write(utf8(`${socket.tls?.protocol} ${socket.tls?.peerCommonName}`));
  });
  t.after(async () => {
    for (const socket of sockets) socket.destroy();
    await listener.close();
  });
  return listener;
}

/** Resolves with the first data that the server sends, and rejects if the connection closes first. */
function firstMessage(socket: Socket): Promise<string> {
  const greeting = Promise.withResolvers<string>();
  socket.open({
    ...noopHandlers,
    onData: (bytes) => greeting.resolve(fromUtf8(bytes)),
    onEnd: () => {
      greeting.reject(new NetError('reset'));
      socket.destroy();
    },
    onClose: (error) => greeting.reject(error ?? new NetError('reset')),
  });
  return greeting.promise;
}

const address = (listener: Listener) => ({ host: '127.0.0.1', port: listener.port });

test('client and server verify each other and negotiate a protocol', async (t) => {
  const authority = await createAuthority('ours');
  const server = await authority.issue('server');
  const client = await authority.issue('alice');
  const ca = utf8(authority.cert);
  const listener = await serve(t, { tls: { identity: identity(server), clientCa: ca, protocols: ['h2', 'http/1.1'] } });
  const socket = await nodeNetwork.connect({ ...address(listener), tls: { ca, identity: identity(client), protocols: ['h2'] } });
  assert.deepEqual(socket.tls, { protocol: 'h2', peerCommonName: 'server' });
  assert.equal(await firstMessage(socket), 'h2 alice');
  socket.destroy();
});

test('a client with no certificate or an untrusted one is rejected, and the listener is notified', async (t) => {
  const [trustedCa, otherCa] = await Promise.all([createAuthority('ours'), createAuthority('theirs')]);
  const ca = utf8(trustedCa.cert);
  const refused: string[] = [];
  const bothRefused = Promise.withResolvers<void>();
  const listener = await serve(t, {
    tls: { identity: identity(await trustedCa.issue('server')), clientCa: ca, protocols: ['h2'] },
    onRefused: (remote) => {
      if (refused.push(remote) === 2) bothRefused.resolve();
    },
  });
  for (const presented of [undefined, identity(await otherCa.issue('mallory'))]) {
    // In TLS 1.3, the client can finish its handshake before the server has verified the client certificate.
    const attempt = nodeNetwork
      .connect({ ...address(listener), tls: { ca, protocols: ['h2'], ...(presented && { identity: presented }) } })
      .then(firstMessage);
    await assert.rejects(attempt, NetError);
  }
  await bothRefused.promise;
  assert.match(refused[0] ?? '', /^127\.0\.0\.1:\d+$/);
});

test('a client rejects a server that it cannot verify, unless insecureSkipVerify is set', async (t) => {
  const authority = await createAuthority('ours');
  const listener = await serve(t, { tls: { identity: identity(await authority.issue('server')), protocols: ['h2'] } });
  await assert.rejects(nodeNetwork.connect({ ...address(listener), tls: { protocols: ['h2'] } }), { code: 'tls' });
  const socket = await nodeNetwork.connect({ ...address(listener), tls: { protocols: ['h2'], insecureSkipVerify: true } });
  assert.equal(await firstMessage(socket), 'h2 undefined');
  socket.destroy();
});

test('a client reports why the server certificate failed verification', async (t) => {
  const nowMs = Date.now();
  const decadeMs = 10 * 366 * 86_400_000;
  for (const [isTrusted, hosts, issuedMs, message] of [
    [true, ['127.0.0.1'], nowMs - decadeMs, /verification failed: certificate has expired$/],
    [true, ['127.0.0.1'], nowMs + decadeMs, /verification failed: certificate is not yet valid, or the local clock is behind$/],
    [true, ['db.example.com'], nowMs, /verification failed: certificate is valid for DNS:db\.example\.com, not 127\.0\.0\.1$/],
    [false, ['127.0.0.1'], nowMs, /verification failed: certificate signed by unknown authority$/],
  ] as const) {
    const pem = createSelfSignedCertificate(hosts, 1, issuedMs);
    const listener = await serve(t, { tls: { identity: identity(pem), protocols: ['h2'] } });
    const tls = { ...(isTrusted && { ca: utf8(pem.cert) }), protocols: ['h2'] };
    await assert.rejects(nodeNetwork.connect({ ...address(listener), tls }), { code: 'tls', message });
  }
});

test('a rotated certificate applies to new connections, and an invalid one is rejected without effect', async (t) => {
  const authority = await createAuthority('ours');
  const ca = utf8(authority.cert);
  const options = async (name: string) => ({ identity: identity(await authority.issue(name)), protocols: ['h2'] });
  const listener = await serve(t, { tls: await options('before') });
  const currentName = async (): Promise<string | undefined> => {
    const socket = await nodeNetwork.connect({ ...address(listener), tls: { ca, protocols: ['h2'] } });
    await firstMessage(socket);
    socket.destroy();
    return socket.tls?.peerCommonName;
  };
  assert.equal(await currentName(), 'before');
  listener.setTls(await options('after'));
  assert.equal(await currentName(), 'after');
  assert.throws(() => listener.setTls({ identity: { cert: utf8('none'), key: utf8('none') }, protocols: ['h2'] }), { code: 'tls' });
  assert.equal(await currentName(), 'after');
  await assert.rejects(
    nodeNetwork.listen(
      { host: '127.0.0.1', port: 0, tls: { identity: { cert: utf8('none'), key: utf8('none') }, protocols: [] } },
      () => undefined,
    ),
    { code: 'tls' },
  );
});

test('RFC 9113 §9.2.1: TLS 1.2 renegotiation and older TLS versions are rejected', async (t) => {
  const authority = await createAuthority('ours');
  const listener = await serve(t, { tls: { identity: identity(await authority.issue('server')), protocols: ['h2'] } });
  const dial = (options: ConnectionOptions): Promise<TLSSocket> =>
    new Promise((resolve, reject) => {
      const socket = connectTls({ ...address(listener), ca: authority.cert, ALPNProtocols: ['h2'], ...options }, () => resolve(socket));
      socket.once('error', reject);
      t.after(() => socket.destroy());
    });
  const old = await dial({ maxVersion: 'TLSv1.2' });
  assert.equal(old.getProtocol(), 'TLSv1.2');
  const renegotiationError = await new Promise<Error | null>((resolve) => {
    old.on('error', resolve);
    old.renegotiate({}, resolve);
  });
  assert.match(String(renegotiationError), /no renegotiation/);
  await assert.rejects(dial({ minVersion: 'TLSv1.1', maxVersion: 'TLSv1.1' }));
});

test('server and client enforce their limits on TLS versions and cipher suites', async (t) => {
  const authority = await createAuthority('ours');
  const ca = utf8(authority.cert);
  const serverIdentity = identity(await authority.issue('server', 'rsa'));
  const handshake = async (server: TlsLimits, client: TlsLimits): Promise<string> => {
    const listener = await serve(t, { tls: { identity: serverIdentity, protocols: ['h2'], limits: server } });
    const socket = await nodeNetwork.connect({ ...address(listener), tls: { ca, protocols: ['h2'], limits: client } });
    const greeting = await firstMessage(socket);
    socket.destroy();
    return greeting;
  };
  const [wide, narrow] = ['TLS_AES_256_GCM_SHA384', 'TLS_AES_128_GCM_SHA256'];
  const rsaKeyExchange = ['TLS_RSA_WITH_AES_128_GCM_SHA256', 'TLS_RSA_WITH_AES_256_GCM_SHA384'];
  const old = { maxVersion: 'TLS1.2' } as const;
  const compatible: [TlsLimits, TlsLimits][] = [
    [{ minVersion: 'TLS1.3' }, { minVersion: 'TLS1.3' }],
    [{ cipherSuites: [...cipherSuites.keys()].filter((suite) => !isTls13Suite(suite)) }, { minVersion: 'TLS1.3' }],
    [{ cipherSuites: [...cipherSuites.keys()].filter((suite) => !isTls13Suite(suite)) }, old],
    [{ cipherSuites: [wide] }, { cipherSuites: [wide, narrow] }],
    [{ cipherSuites: rsaKeyExchange }, { ...old, cipherSuites: rsaKeyExchange }],
  ];
  for (const [server, client] of compatible) assert.equal(await handshake(server, client), 'h2 undefined');
  const incompatible: [TlsLimits, TlsLimits][] = [
    [{ minVersion: 'TLS1.3' }, old],
    [old, { minVersion: 'TLS1.3' }],
    [{ cipherSuites: [wide] }, { cipherSuites: [narrow] }],
    [{ cipherSuites: [wide] }, old],
    // RSA key exchange has no forward secrecy, so the server does not allow it by default.
    [{}, { ...old, cipherSuites: rsaKeyExchange }],
  ];
  for (const [server, client] of incompatible)
    await assert.rejects(handshake(server, client), { code: 'tls' }, JSON.stringify([server, client]));
});

test('RFC 9113 §3.2: a client that offers no supported ALPN protocol gets a TLS alert', async (t) => {
  const authority = await createAuthority('ours');
  const listener = await serve(t, { tls: { identity: identity(await authority.issue('server')), protocols: ['h2'] } });
  await assert.rejects(nodeNetwork.connect({ ...address(listener), tls: { ca: utf8(authority.cert), protocols: ['spdy/3'] } }), {
    code: 'tls',
    message: /no application protocol/,
  });
});

test('connections that never start the handshake do not block other clients', async (t) => {
  const authority = await createAuthority('ours');
  const listener = await serve(t, { tls: { identity: identity(await authority.issue('server')), protocols: ['h2'] } });
  const idle = Array.from({ length: 50 }, () => connectTcp(listener.port, '127.0.0.1').on('error', () => undefined));
  t.after(() => idle.forEach((socket) => socket.destroy()));
  const socket = await nodeNetwork.connect({ ...address(listener), tls: { ca: utf8(authority.cert), protocols: ['h2'] } });
  assert.equal(await firstMessage(socket), 'h2 undefined');
  socket.destroy();
});

test('large messages arrive intact over TLS although their send buffers are reused', async (t) => {
  const authority = await createAuthority('ours');
  const tls = { identity: identity(await authority.issue('server')) };
  const server = createServer();
  const method: Method<pb.PutRequest, pb.PutRequest, 'server-stream'> = {
    path: '/test.Large/Stream',
    kind: 'server-stream',
    request: pb.PutRequest,
    response: pb.PutRequest,
  };
  const messages = 100;
  server.addService(
    { typeName: 'test.Large', methods: { stream: method } },
    {
      async stream(_, call) {
        for (let i = 0; i < messages; i++) {
          const value = new Uint8Array(300_000 + 5000 * i).fill(i);
          if (!call.send(pb.PutRequest.create({ value }))) await call.writable();
        }
      },
    },
  );
  const { port } = await server.listen({ host: '127.0.0.1', port: 0, tls });
  const channel = createChannel(`127.0.0.1:${port}`, { tls: { ca: utf8(authority.cert) } });
  t.after(async () => {
    channel.close();
    await server.close({ graceMs: 0 });
  });
  const call = channel.stream(method);
  call.send(pb.PutRequest.create({}));
  call.finish();
  let received = 0;
  for await (const { value } of call.responses) {
    assert.equal(value.length, 300_000 + 5000 * received);
    assert.ok(
      value.every((byte) => byte === received),
      `message ${received}`,
    );
    received++;
  }
  assert.equal(received, messages);
});
