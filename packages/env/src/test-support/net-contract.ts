// The contract test suite that every implementation of `Network` must pass.
import assert from 'node:assert/strict';
import { describe, test, type TestContext } from 'node:test';
import { concatBytes, fromUtf8, utf8 } from '@distrokv/base';
import type { Env } from '../env.ts';
import { NetError } from '../net-error.ts';
import type { Listener, NetErrorCode, Socket } from '../net.ts';

type MakeEnv = (t: TestContext) => Env | Promise<Env>;

/** One end of a connection, with a record of its events. */
class Endpoint {
  readonly socket: Socket;
  readonly received: Uint8Array[] = [];
  readonly ended: PromiseWithResolvers<void> = Promise.withResolvers();
  readonly closed: PromiseWithResolvers<Error | undefined> = Promise.withResolvers();
  drains = 0;
  bytes = 0;
  #waiting: (() => void)[] = [];

  constructor(socket: Socket, onData?: (bytes: Uint8Array) => void) {
    this.socket = socket;
    socket.open({
      onData: (bytes) => {
        this.received.push(bytes);
        this.bytes += bytes.length;
        onData?.(bytes);
        this.#wake();
      },
      onDrain: () => {
        this.drains++;
        this.#wake();
      },
      onEnd: () => this.ended.resolve(),
      onClose: (error) => this.closed.resolve(error),
    });
  }

  get text(): string {
    return fromUtf8(concatBytes(this.received));
  }

  /** Resolves once `condition` is true. It is checked again after each data or drain event. */
  async until(condition: () => boolean): Promise<void> {
    while (!condition()) await new Promise<void>((resolve) => this.#waiting.push(resolve));
  }

  #wake(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }
}

interface Connected {
  readonly client: Endpoint;
  readonly server: Endpoint;
  readonly listener: Listener;
}

async function connected(t: TestContext, env: Env): Promise<Connected> {
  const accepted = Promise.withResolvers<Endpoint>();
  const listener = await env.net.listen({ host: '127.0.0.1', port: 0 }, (socket) => accepted.resolve(new Endpoint(socket)));
  const client = new Endpoint(await env.net.connect({ host: '127.0.0.1', port: listener.port }));
  const server = await accepted.promise;
  t.after(async () => {
    client.socket.destroy();
    server.socket.destroy();
    await listener.close();
  });
  return { client, server, listener };
}

async function failsWith(promise: Promise<unknown>, code: NetErrorCode): Promise<void> {
  await assert.rejects(promise, (error) => error instanceof NetError && error.code === code && !error.message.includes('\n'));
}

export function netContract(implementation: string, makeEnv: MakeEnv): void {
  describe(`${implementation}: connections`, () => {
    test('bytes arrive in order in both directions', async (t) => {
      const { client, server } = await connected(t, await makeEnv(t));
      for (let i = 0; i < 100; i++) client.socket.write(utf8(`${i},`));
      server.socket.write(utf8('hello'));
      const expected = Array.from({ length: 100 }, (_, i) => `${i},`).join('');
      await server.until(() => server.bytes === expected.length);
      await client.until(() => client.bytes === 5);
      assert.equal(server.text, expected);
      assert.equal(client.text, 'hello');
      assert.match(client.socket.remote, /^127\.0\.0\.1:\d+$/);
      assert.match(server.socket.remote, /^127\.0\.0\.1:\d+$/);
      assert.equal(client.socket.tls, undefined);
    });

    test('write signals backpressure while the reader is paused, and drain follows when it resumes', async (t) => {
      const { client, server } = await connected(t, await makeEnv(t));
      server.socket.pause();
      const block = new Uint8Array(64 << 10).fill(7);
      let written = 0;
      // The kernel buffers some data, but eventually stops accepting more.
      while (written < 256 << 20) {
        written += block.length;
        if (!client.socket.write(block)) break;
      }
      assert.ok(written < 256 << 20, `${written} unread bytes were accepted without backpressure`);
      server.socket.resume();
      await client.until(() => client.drains > 0);
      await server.until(() => server.bytes === written);
      assert.ok(client.socket.write(block), 'the send queue has space again');
    });

    test('after a half-close the peer can still write, and both sides then close cleanly', async (t) => {
      const { client, server } = await connected(t, await makeEnv(t));
      client.socket.write(utf8('question'));
      client.socket.end();
      assert.equal(client.socket.write(utf8('too late')), false);
      await server.ended.promise;
      assert.equal(server.text, 'question');
      server.socket.write(utf8('answer'));
      server.socket.end();
      assert.equal(await client.closed.promise, undefined);
      assert.equal(await server.closed.promise, undefined);
      assert.equal(client.text, 'answer');
    });

    test('destroying a connection closes both sides', async (t) => {
      const { client, server } = await connected(t, await makeEnv(t));
      server.socket.destroy();
      assert.equal(await server.closed.promise, undefined);
      // The kernel may close the connection gracefully, so the client can see this as a normal end of stream.
      await Promise.race([client.closed.promise, client.ended.promise]);
      client.socket.destroy();
      client.socket.write(utf8('nobody'));
      await client.closed.promise;
    });

    test('a connection can be handed over to a new event handler', async (t) => {
      const { client, server } = await connected(t, await makeEnv(t));
      client.socket.write(utf8('for the first'));
      await server.until(() => server.bytes === 13);
      const next = new Endpoint(server.socket);
      client.socket.write(utf8('for the next'));
      await next.until(() => next.bytes === 12);
      assert.equal(server.text, 'for the first');
      client.socket.destroy();
      await Promise.race([next.closed.promise, next.ended.promise]);
    });

    test('closing a listener leaves its connections open', async (t) => {
      const env = await makeEnv(t);
      const { client, server, listener } = await connected(t, env);
      await listener.close();
      await failsWith(env.net.connect({ host: '127.0.0.1', port: listener.port }), 'refused');
      client.socket.write(utf8('still here'));
      await server.until(() => server.bytes === 10);
    });
  });

  describe(`${implementation}: addresses`, () => {
    test('port 0 picks a free port, and a port in use is rejected', async (t) => {
      const env = await makeEnv(t);
      const first = await env.net.listen({ host: '127.0.0.1', port: 0 }, (socket) => socket.destroy());
      const second = await env.net.listen({ host: '127.0.0.1', port: 0 }, (socket) => socket.destroy());
      assert.ok(first.port > 0 && first.port !== second.port);
      await failsWith(
        env.net.listen({ host: '127.0.0.1', port: first.port }, () => undefined),
        'address-in-use',
      );
      await first.close();
      const again = await env.net.listen({ host: '127.0.0.1', port: first.port }, () => undefined);
      assert.equal(again.port, first.port);
      await again.close();
      await second.close();
    });

    test('both wildcard addresses accept IPv4 and IPv6 connections', async (t) => {
      const env = await makeEnv(t);
      const ipv6 = await env.net.listen({ host: '::1', port: 0 }, (socket) => socket.destroy()).catch(() => undefined);
      await ipv6?.close();
      for (const wildcard of ['0.0.0.0', '::']) {
        const remotes: string[] = [];
        const listener = await env.net.listen({ host: wildcard, port: 0 }, (socket) => {
          remotes.push(socket.remote);
          socket.destroy();
        });
        for (const host of ['127.0.0.1', ...(ipv6 === undefined ? [] : ['::1'])]) {
          const client = new Endpoint(await env.net.connect({ host, port: listener.port }));
          await Promise.race([client.closed.promise, client.ended.promise]);
          client.socket.destroy();
        }
        assert.equal(remotes.length, ipv6 === undefined ? 1 : 2);
        assert.match(remotes[0] ?? '', /^127\.0\.0\.1:\d+$/);
        await listener.close();
      }
    });

    test('listening on a non-local address fails', async (t) => {
      const env = await makeEnv(t);
      await failsWith(
        env.net.listen({ host: '203.0.113.1', port: 0 }, () => undefined),
        'address-not-available',
      );
    });

    test('connect fails with refused on a closed port, and with aborted when its signal aborts', async (t) => {
      const env = await makeEnv(t);
      const listener = await env.net.listen({ host: '127.0.0.1', port: 0 }, (socket) => socket.destroy());
      await listener.close();
      const { port } = listener;
      await failsWith(env.net.connect({ host: '127.0.0.1', port }), 'refused');
      await failsWith(env.net.connect({ host: '127.0.0.1', port, signal: AbortSignal.abort() }), 'aborted');
      const controller = new AbortController();
      const connecting = env.net.connect({ host: '127.0.0.1', port, signal: controller.signal });
      controller.abort();
      await failsWith(connecting, 'aborted');
    });
  });
}
