// Tests behavior that is specific to the real network: Unix sockets, TCP keepalive and TLS handshakes.
import assert from 'node:assert/strict';
import { mkdtemp, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect as connectTls } from 'node:tls';
import { createSelfSignedCertificate } from './certificates/self-signed.ts';
import { nodeNetwork } from './net.ts';

test('listen replaces a stale Unix socket, but not a socket in use or a regular file', async (t) => {
  const directory = await mkdtemp(join(tmpdir(), 'distrokv-net-'));
  t.after(() => rm(directory, { recursive: true }));
  const listen = (name: string) => nodeNetwork.listen({ host: `unix:${join(directory, name)}`, port: 0 }, (socket) => socket.destroy());

  // Imitate a killed process: the server unlinks only the original name, so the renamed socket file stays.
  const left = join(directory, 'left.sock');
  const killed = createServer();
  await new Promise<void>((resolve) => killed.listen(`${left}.old`, resolve));
  await rename(`${left}.old`, left);
  await new Promise((resolve) => killed.close(resolve));

  const listener = await listen('left.sock');
  await assert.rejects(listen('left.sock'), { code: 'address-in-use' });
  (await nodeNetwork.connect({ host: `unix:${left}`, port: 0 })).destroy();
  await listener.close();
  await assert.rejects(nodeNetwork.connect({ host: `unix:${left}`, port: 0 }), { code: 'refused' });

  await assert.rejects(listen('x'.repeat(108)), { code: 'address-not-available' });
  await assert.rejects(listen('none/x.sock'), { code: 'permission', message: /no such directory/ });
  await writeFile(join(directory, 'text'), 'no socket');
  await assert.rejects(listen('text'), { code: 'address-in-use' });
});

test('each client of a Unix socket has an address of its own', async (t) => {
  const directory = await mkdtemp(join(tmpdir(), 'distrokv-net-'));
  t.after(() => rm(directory, { recursive: true }));
  const address = { host: `unix:${join(directory, 'clients.sock')}`, port: 0 };
  const remotes: string[] = [];
  const accepted = Promise.withResolvers<void>();
  const listener = await nodeNetwork.listen(address, (socket) => {
    if (remotes.push(socket.remote) === 2) accepted.resolve();
    socket.destroy();
  });
  for (let i = 0; i < 2; i++) (await nodeNetwork.connect(address)).destroy();
  await accepted.promise;
  await listener.close();
  assert.notEqual(remotes[0], remotes[1]);
});

/**
 * Returns, for both ends of each established connection to `port`, whether the kernel's keepalive timer is running. See
 * proc(5).
 */
async function keepaliveTimers(port: number): Promise<boolean[]> {
  const address = `0100007F:${port.toString(16).toUpperCase().padStart(4, '0')}`;
  const rows = (await readFile('/proc/net/tcp', 'latin1')).split('\n').map((row) => row.trim().split(/\s+/));
  const ends = rows.filter(([, local, remote, state]) => state === '01' && (local === address || remote === address));
  return ends.map((row) => row[5]?.startsWith('02:') === true);
}

for (const kind of ['plain', 'TLS', 'TLS on a port that also serves plain connections'])
  test(`both ends of a connection have TCP keepalive: ${kind}`, { skip: process.platform !== 'linux' }, async (t) => {
    const { cert, key } = createSelfSignedCertificate(['127.0.0.1'], 1, Date.now());
    const identity = { cert: Buffer.from(cert), key: Buffer.from(key) };
    const isSecure = kind !== 'plain';
    const listening = {
      host: '127.0.0.1',
      port: 0,
      plainToo: kind.includes('also'),
      ...(isSecure && { tls: { identity, protocols: ['h2'] } }),
    };
    const listener = await nodeNetwork.listen(listening, (socket) => t.after(() => socket.destroy()));
    t.after(() => listener.close());
    const { port } = listener;
    const socket = await nodeNetwork.connect({
      host: '127.0.0.1',
      port,
      ...(isSecure && { tls: { ca: identity.cert, protocols: ['h2'] } }),
    });
    t.after(() => socket.destroy());
    // The kernel shows the retransmission timer instead until the handshake's last bytes are acknowledged.
    let timers = await keepaliveTimers(port);
    for (let i = 0; i < 500 && timers.join() !== 'true,true'; i++) timers = await sleep(20).then(() => keepaliveTimers(port));
    assert.deepEqual(timers, [true, true]);
  });

for (const plainToo of [false, true])
  test(`a half-close ends a TLS handshake without a timeout, but not an established connection (plainToo: ${plainToo})`, async (t) => {
    const { cert, key } = createSelfSignedCertificate(['127.0.0.1'], 1, Date.now());
    const tls = { identity: { cert: Buffer.from(cert), key: Buffer.from(key) }, protocols: ['h2'] };
    const [host, refused, ignore] = ['127.0.0.1', Promise.withResolvers<void>(), (): void => {}];
    const listener = await nodeNetwork.listen(
      { host, port: 0, tls, plainToo, onRefused: (_, error) => refused.reject(error) },
      (socket) => {
        const answer = (): void => {
          socket.write(Buffer.from('answer'));
          socket.end();
        };
        socket.open({ onData: ignore, onDrain: ignore, onClose: ignore, onEnd: () => void setImmediate(answer) });
      },
    );
    t.after(() => listener.close());
    const startOfHandshake = Uint8Array.of(22, 3, 1);
    connect(listener.port, host).on('error', ignore).end(startOfHandshake).resume();
    await assert.rejects(refused.promise, { code: 'reset' });
    const client = connectTls({ host, port: listener.port, ca: cert }, () => void client.end('question'));
    assert.equal(await text(client), 'answer');
  });
