// Tests graceful shutdown (SIGTERM) under load. A member completes the calls that it has accepted, the remaining calls
// fail in a way that is safe to retry on another member, and no acknowledged write is lost.
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { type TestContext, test } from 'node:test';
import { fromUtf8, utf8 } from '@distrokv/base';
import { createChannel, GrpcError } from '@distrokv/grpc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { Api } from '../support/api.ts';
import { STEADY_LEADER, TestCluster, distrokv, freePorts, temporaryDirectory } from '../support/cluster.ts';
import { findLeader } from '../support/verify.ts';

const WRITERS = 200;
const WRITES_BEFORE_STOP = 3 * WRITERS;

/** Runs concurrent writers on one connection until each gets an error. Returns the acknowledged keys and the errors. */
async function writeUntilClosed(
  endpoint: string,
  onProgress: (written: number) => void,
): Promise<{ acked: string[]; failures: GrpcError[] }> {
  const channel = createChannel(endpoint);
  const acked: string[] = [];
  const failures: GrpcError[] = [];
  await Promise.all(
    Array.from({ length: WRITERS }, async (_, writer) => {
      for (let i = 0; ; i++) {
        const key = `${writer}/${i}`;
        try {
          await channel.unary(pb.KV.methods.put, pb.PutRequest.create({ key: utf8(key), value: utf8(key) }));
          onProgress(acked.push(key));
        } catch (error) {
          assert.ok(error instanceof GrpcError);
          failures.push(error);
          return;
        }
      }
    }),
  );
  channel.close();
  return { acked, failures };
}

/** Sends SIGTERM to `member` under load, and returns the acknowledged keys. */
async function stopUnderLoad(t: TestContext, cluster: TestCluster, member: number): Promise<string[]> {
  let stopped: ReturnType<TestCluster['kill']> | undefined;
  const { acked, failures } = await writeUntilClosed(cluster.endpoint(member), (written) => {
    if (written === WRITES_BEFORE_STOP) stopped = cluster.kill(member, 'SIGTERM');
  });
  assert.equal((await stopped)?.code, 0);
  t.diagnostic(`${acked.length} writes acknowledged, ${failures.length} calls not accepted`);
  for (const failure of failures) assert.ok(failure.neverSent, `an accepted call failed with ${failure.code}: ${failure.message}`);
  return acked;
}

async function assertKeysExist(endpoint: string, acked: readonly string[]): Promise<void> {
  using api = new Api(endpoint);
  const keys = new Set((await api.all({ serializable: false })).kvs.map(({ key }) => fromUtf8(key)));
  assert.deepEqual(
    acked.filter((key) => !keys.has(key)),
    [],
  );
}

test('a single member shuts down gracefully under load', async (t) => {
  await using cluster = await TestCluster.start(1);
  const acked = await stopUnderLoad(t, cluster, 0);
  await cluster.startAll();
  await assertKeysExist(cluster.endpoint(0), acked);
});

for (const role of ['leader', 'follower']) {
  test(`the ${role} of a three-member cluster shuts down gracefully under load`, async (t) => {
    await using cluster = await TestCluster.start(3, STEADY_LEADER);
    const leader = await findLeader(cluster.endpoints);
    const member = role === 'leader' ? leader : (cluster.members.find((each) => each !== leader) as number);
    const acked = await stopUnderLoad(t, cluster, member);
    await assertKeysExist(cluster.endpoint(cluster.members.find((each) => each !== member) as number), acked);
  });
}

test('a member exits although nothing reads its log', { skip: process.platform === 'win32' && 'needs a FIFO' }, async (t) => {
  const directory = temporaryDirectory();
  execFileSync('mkfifo', [`${directory}/log`]);
  const log = fs.openSync(`${directory}/log`, fs.constants.O_RDWR | fs.constants.O_NONBLOCK);
  const [client, peer] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`) as [string, string];
  const flags = ['--data-dir', `${directory}/data`, '--listen-client-urls', client, '--listen-peer-urls', peer];
  const server = spawn(process.execPath, [distrokv, 'server', ...flags], { stdio: ['ignore', 'pipe', log] });
  t.after(() => {
    server.kill('SIGKILL');
    fs.closeSync(log);
    fs.rmSync(directory, { recursive: true, force: true });
  });
  await once(server.stdout ?? assert.fail(), 'data');
  const filler = fs.openSync(`${directory}/log`, fs.constants.O_WRONLY | fs.constants.O_NONBLOCK);
  assert.throws(() => {
    for (;;) fs.writeSync(filler, '\n');
  }, /EAGAIN/);
  fs.closeSync(filler);
  server.kill('SIGTERM');
  assert.deepEqual(await once(server, 'exit'), [0, null]);
});

for (const isSupervised of [true, false]) {
  const behavior = isSupervised ? 'of `distrokv cluster` stops' : 'that another program forks and leaves goes on';
  test(`a member ${behavior} if its parent disconnects while it starts`, { timeout: 120_000 }, async (t) => {
    const directory = temporaryDirectory();
    const [client, peer] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`) as [string, string];
    const flags = ['--data-dir', directory, '--listen-client-urls', client, '--listen-peer-urls', peer];
    const args = [distrokv, 'server', ...flags, ...(isSupervised ? ['--supervised'] : [])];
    const server = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'ignore', 'ipc'] });
    const exited = once(server, 'exit');
    t.after(async () => {
      server.kill('SIGKILL');
      await exited;
      fs.rmSync(directory, { recursive: true });
    });
    server.disconnect();
    if (isSupervised) return assert.deepEqual(await exited, [0, null]);
    await once(server.stdout ?? assert.fail(), 'data');
    await assertKeysExist(new URL(client).host, []);
  });
}
