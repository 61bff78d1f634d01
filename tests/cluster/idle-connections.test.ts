// Opens thousands of idle connections to a member, and checks their memory cost and that other clients are still
// served. DISTROKV_TEST_SCALE=5 opens 10,000.
import assert from 'node:assert/strict';
import { readdirSync, rmSync } from 'node:fs';
import { type Socket, connect } from 'node:net';
import { type TestContext, test } from 'node:test';
import { Api } from '../support/api.ts';
import { Distrokv, READY, TestCluster, freePorts, temporaryDirectory } from '../support/cluster.ts';
import { HANG_MS } from '../support/wait.ts';

const CONNECTIONS = Math.min(10_000, 2000 * Number(process.env['DISTROKV_TEST_SCALE'] ?? 1));
/** Limits concurrent connection attempts, so that they do not overflow the listen backlog. */
const MAX_CONCURRENT_CONNECTS = 200;
/** Far longer than a call takes on a loaded machine, so a timeout means that the call hung. */
const CALL_TIMEOUT_MS = 60_000;

const frame = (type: number, flags: number): Buffer => Buffer.of(0, 0, 0, type, flags, 0, 0, 0, 0);
/** The HTTP/2 client preface, an empty SETTINGS frame, and the acknowledgment of the server's SETTINGS. */
const handshake = Buffer.concat([Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'), frame(4, 0), frame(4, 1)]);

/** Resolves when the server responds to the handshake, or with undefined if this process is out of file descriptors. */
async function idleConnection(t: TestContext, port: number): Promise<Socket | undefined> {
  const socket = connect(port, '127.0.0.1');
  t.after(() => socket.destroy());
  return new Promise((resolve, reject) => {
    socket.once('data', () => resolve(socket.on('data', () => undefined)));
    socket.on('error', (error: NodeJS.ErrnoException) => (error.code === 'EMFILE' ? resolve(undefined) : reject(error)));
    socket.write(handshake);
  });
}

test(`${CONNECTIONS} idle connections use little memory, and stay open while puts are served`, async (t) => {
  await using cluster = await TestCluster.start(1);
  const port = Number(cluster.endpoint(0).split(':')[1]);
  using api = new Api(cluster.endpoint(0));
  const put = async (calls: number): Promise<void> => {
    for (let i = 0; i < calls; i++) await api.put('k', String(i), { timeoutMs: CALL_TIMEOUT_MS });
  };
  const rssMiB = async (): Promise<number> => {
    const metrics = await (await fetch(`http://${cluster.endpoint(0)}/metrics`)).text();
    return Number(/^process_resident_memory_bytes (\S+)/m.exec(metrics)?.[1]) / 2 ** 20;
  };
  await put(200);
  const beforeMiB = await rssMiB();
  const sockets: (Socket | undefined)[] = [];
  while (sockets.length < CONNECTIONS) {
    const length = Math.min(MAX_CONCURRENT_CONNECTS, CONNECTIONS - sockets.length);
    const [opened] = await Promise.all([Promise.all(Array.from({ length }, () => idleConnection(t, port))), put(5)]);
    if (opened.includes(undefined)) return t.skip(`the file descriptor limit allows only ${sockets.length} connections`);
    sockets.push(...opened);
  }
  await put(100);
  assert.equal(sockets.filter((socket) => socket?.readyState === 'open').length, CONNECTIONS, 'the member closed none to make room');
  const growthMiB = (await rssMiB()) - beforeMiB;
  // Allow 48 MiB for the member's normal growth, plus 16 KiB per connection.
  assert.ok(growthMiB < 48 + CONNECTIONS / 64, `${growthMiB.toFixed()} MiB`);
});

test(
  'near its file descriptor limit, a member rejects connections, logs the remedy and keeps descriptors in reserve',
  { skip: process.platform !== 'linux' && 'Linux only', timeout: HANG_MS },
  async (t) => {
    const [client, peer] = (await freePorts(2)) as [number, number];
    const directory = temporaryDirectory();
    const urls = ['--listen-client-urls', `http://127.0.0.1:${client}`, '--listen-peer-urls', `http://127.0.0.1:${peer}`];
    const member = new Distrokv(['server', '--data-dir', `${directory}/data`, ...urls], { maxFiles: 256 });
    t.after(async () => {
      await member.kill();
      rmSync(directory, { recursive: true, force: true });
    });
    await member.waitForOutput(READY);
    using api = new Api(`127.0.0.1:${client}`);
    await api.put('k', 'before', { timeoutMs: CALL_TIMEOUT_MS });
    const accepted = await Promise.all(
      Array.from({ length: 300 }, () => {
        const socket = connect(client, '127.0.0.1', () => socket.write(handshake)).on('error', () => undefined);
        t.after(() => socket.destroy());
        return new Promise<boolean>((resolve) => socket.once('data', () => resolve(true)).once('close', () => resolve(false)));
      }),
    );
    const open = accepted.filter(Boolean).length;
    assert.ok(open > 128 && open < 192, `${open} connections`);
    await member.waitForOutput('raise the limit (ulimit -n)');
    await api.put('k', 'after', { timeoutMs: CALL_TIMEOUT_MS });
    assert.ok(readdirSync(`/proc/${member.child.pid}/fd`).length < 250);
  },
);
