// Tests the certificate checks that go beyond the issuer: revocation, allowed names, allowed hostnames and the source
// address. The client port and the peer port have separate rules.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { connect, createSecureServer } from 'node:http2';
import path from 'node:path';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { createClient } from '@distrokv/client';
import { createNodeEnv, silentLogger } from '@distrokv/env';
import { parseEndpointUrls, serverDefaults, startServer } from '@distrokv/server';
import { createAuthority, createCertificate, type Pem } from '../support/certificates.ts';
import { TestCluster, freePorts, temporaryDirectory } from '../support/cluster.ts';
import { waitUntil } from '../support/wait.ts';

test('certificates are checked against the CRL, the allowed names and hostnames, and the source address', async (t) => {
  const directory = temporaryDirectory();
  const authority = await createAuthority('ours');
  const [serverCert, alice, bob, carol, otherAddress, hostnameOnly] = await Promise.all([
    authority.issue('n1'),
    authority.issue('alice'),
    authority.issue('bob'),
    authority.issue('carol'),
    authority.issue('alice', 'ecdsa', '10.1.2.3'),
    authority.issue('dave', 'ecdsa', 'localhost'),
  ]);
  const save = async (name: string, contents: string | Uint8Array): Promise<string> => {
    await writeFile(path.join(directory, name), contents);
    return path.join(directory, name);
  };
  const files = {
    certFile: await save('n1.crt', serverCert.cert),
    keyFile: await save('n1.key', serverCert.key),
    trustedCaFile: await save('ca.crt', authority.cert),
    clientCertAuth: true,
  };
  const [clients, peers] = (await freePorts(2)).map((port) => parseEndpointUrls(`https://127.0.0.1:${port}`, 'test'));
  assert.ok(clients && peers);
  const server = await startServer({
    env: createNodeEnv(),
    logger: silentLogger,
    config: {
      ...serverDefaults,
      dataDirectory: path.join(directory, 'data'),
      listenClientUrls: clients,
      advertiseClientUrls: clients,
      listenPeerUrls: peers,
      initialAdvertisePeerUrls: peers,
      initialCluster: [{ name: serverDefaults.name, peerUrls: peers }],
      initialClusterState: 'new',
      clientTls: { ...files, crlFile: await save('revoked.crl', await authority.revoke(bob)), allowedNames: ['alice', 'bob'] },
      peerTls: { ...files, checkClientAddress: true, allowedHostnames: ['localhost', '10.1.2.3'] },
    },
  });
  t.after(() => server.stop({ graceMs: 0 }));

  const isAccepted = (url: string | undefined, { cert, key }: Pem): Promise<boolean> =>
    new Promise((resolve) => {
      const session = connect(url ?? '', { ca: authority.cert, cert, key });
      session.on('error', () => undefined).on('close', () => resolve(false));
      session.on('remoteSettings', () => {
        resolve(true);
        session.destroy();
      });
    });
  const [client, peer] = [clients[0]?.text, peers[0]?.text];
  assert.deepEqual(await Promise.all([alice, bob, carol, otherAddress].map((pem) => isAccepted(client, pem))), [true, false, false, true]);
  assert.deepEqual(await Promise.all([alice, bob, carol, otherAddress, hostnameOnly].map((pem) => isAccepted(peer, pem))), [
    true,
    true,
    true,
    false,
    true,
  ]);
});

test('open connections in both directions end when their certificate is revoked or its CA is removed', async (t) => {
  const directory = temporaryDirectory();
  const save = async (name: string, contents: string | Uint8Array): Promise<string> => {
    await writeFile(path.join(directory, name), contents);
    return path.join(directory, name);
  };
  const [ours, former] = await Promise.all([createAuthority('ours'), createAuthority('former')]);
  const [own, alice, bob, carol, peer] = await Promise.all([
    ours.issue('n1'),
    ours.issue('alice'),
    ours.issue('bob'),
    former.issue('carol'),
    ours.issue('n2'),
  ]);
  const files = {
    'cert-file': await save('crt', own.cert),
    'key-file': await save('key', own.key),
    'trusted-ca-file': await save('ca', ours.cert + former.cert),
  };
  const crl = await save('crl', await ours.revoke());
  const flags = Object.entries(files).flatMap(([flag, file]) => [`--${flag}`, file, `--peer-${flag}`, file]);
  await using cluster = await TestCluster.start(1, [...flags, '--client-crl-file', crl, '--peer-crl-file', crl], 1);

  const open = new Set<string>();
  for (const [name, { cert, key }] of Object.entries({ alice, bob, carol })) {
    const session = connect(`https://${cluster.endpoint(0)}`, { ca: ours.cert, cert, key });
    t.after(() => session.destroy());
    session.on('error', () => undefined).on('close', () => open.delete(name));
    await once(session, 'remoteSettings');
    open.add(name);
  }
  // A stand-in for a learner, which keeps the member's stream open and never dials.
  const learner = createSecureServer(peer).listen(Number(new URL(cluster.peerUrl(1)).port), '127.0.0.1');
  t.after(() => learner.close());
  learner.on('session', (session) => session.on('error', () => undefined));
  learner.on('stream', (stream) => {
    open.add('peer');
    stream.on('error', () => undefined).session?.on('close', () => open.delete('peer'));
  });
  const tls = { ca: utf8(ours.cert), cert: utf8(alice.cert), key: utf8(alice.key) };
  await using client = createClient({ endpoints: [`https://${cluster.endpoint(0)}`], tls, requestTimeoutMs: 60_000 });
  await client.memberAdd([cluster.peerUrl(1)], { learner: true });
  await waitUntil('the member has dialed the learner', () => open.has('peer'));

  await save('crl', await ours.revoke(bob, peer));
  await waitUntil('the revoked connections have ended', () => !open.has('bob') && !open.has('peer'));
  assert.deepEqual([...open], ['alice', 'carol']);
  await save('ca', ours.cert);
  await waitUntil('the connection of the removed CA has ended', () => !open.has('carol'));
  assert.deepEqual([...open], ['alice']);
});

test('a TLS connection comes from its local address', { skip: process.platform !== 'linux' && 'needs 127.0.0.2' }, async (t) => {
  const { cert, key } = await createCertificate('CN=n1');
  const [identity, protocols] = [{ cert: utf8(cert), key: utf8(key) }, ['h2']];
  const { net: network } = createNodeEnv();
  const remote = Promise.withResolvers<string>();
  const listener = await network.listen({ host: '127.0.0.1', port: 0, tls: { identity, protocols } }, (socket) => {
    remote.resolve(socket.remote);
    socket.destroy();
  });
  t.after(() => listener.close());
  const tls = { ca: identity.cert, protocols, localAddress: '127.0.0.2' };
  const client = await network.connect({ host: '127.0.0.1', port: listener.port, tls });
  t.after(() => client.destroy());
  assert.match(await remote.promise, /^127\.0\.0\.2:/);
});

test('if a certificate has several common names, the last one is the user name', async (t) => {
  const issuer = await createCertificate('CN=ca', { isCa: true });
  const { cert, key } = await createCertificate('CN=root, CN=alice', { issuer });
  const [identity, ca, protocols] = [{ cert: utf8(cert), key: utf8(key) }, utf8(issuer.cert), ['h2']];
  const { net: network } = createNodeEnv();
  const name = Promise.withResolvers<string | undefined>();
  const listener = await network.listen({ host: '127.0.0.1', port: 0, tls: { identity, clientCa: ca, protocols } }, (socket) => {
    name.resolve(socket.tls?.peerCommonName);
    socket.destroy();
  });
  t.after(() => listener.close());
  const client = await network.connect({ host: '127.0.0.1', port: listener.port, tls: { identity, ca, protocols } });
  t.after(() => client.destroy());
  assert.equal(await name.promise, 'alice');
});

test('a member warns of a certificate that expires, until it has been replaced', async () => {
  const directory = temporaryDirectory();
  const [certFile, keyFile] = [path.join(directory, 'n1.crt'), path.join(directory, 'n1.key')];
  const install = async (years: [number, number]): Promise<void> => {
    const { cert, key } = await createCertificate('CN=n1', { years });
    await Promise.all([writeFile(certFile, cert), writeFile(keyFile, key)]);
  };
  await install([2020, 2021]);
  await using cluster = await TestCluster.start(1, ['--peer-cert-file', certFile, '--peer-key-file', keyFile]);
  assert.match(cluster.process(0).output, /the certificate in \S+n1.crt expired at 2021/);
  const metric = async (): Promise<string | undefined> =>
    /^distrokv_certificate_expiring\S+ (\d)/m.exec(await (await fetch(`http://${cluster.endpoint(0)}/metrics`)).text())?.[1];
  assert.equal(await metric(), '1');
  await install([2020, 2120]);
  await cluster.process(0).waitForOutput('reloaded TLS certificates');
  assert.equal(await metric(), '0');
});
