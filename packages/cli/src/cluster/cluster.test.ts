// Tests `distrokv cluster`: port assignment, exit messages, and the lifecycle of a real member.
import assert from 'node:assert/strict';
import { createServer } from 'node:net';
import type { AddressInfo } from 'node:net';
import { test } from 'node:test';
import { stripVTControlCharacters } from 'node:util';
import { reservePorts } from '@distrokv/env';
import { FakeHost } from '../test-support/fake-host.ts';
import { planCluster } from './plan.ts';
import { Printer } from './printer.ts';
import { describeExit, runCluster } from './run.ts';
import { temporaryDirectory } from 'distrokv/internal/test-support/temporary-directory';

const options = { nodes: 3, dataDirectory: 'cluster.distrokv', basePort: undefined, logLevel: undefined };

test("three members use etcd's default ports and share one initial cluster", () => {
  const plan = planCluster(options);
  assert.deepEqual(
    plan.map(({ name, clientPort, peerPort }) => [name, clientPort, peerPort]),
    [
      ['node1', 2379, 2380],
      ['node2', 22379, 22380],
      ['node3', 32379, 32380],
    ],
  );
  assert.equal(
    plan[1]?.args.join(' '),
    'server --name node2 --data-dir cluster.distrokv/node2 --listen-client-urls http://127.0.0.1:22379 --listen-peer-urls http://127.0.0.1:22380 ' +
      '--initial-cluster node1=http://127.0.0.1:2380,node2=http://127.0.0.1:22380,node3=http://127.0.0.1:32380 --initial-cluster-token distrokv-local',
  );
});

test('--base-port assigns consecutive ports, and out-of-range options are rejected', () => {
  const plan = planCluster({ ...options, nodes: 2, basePort: 7000, logLevel: 'warn' });
  assert.deepEqual(
    plan.flatMap(({ clientPort, peerPort }) => [clientPort, peerPort]),
    [7000, 7001, 7002, 7003],
  );
  assert.deepEqual(plan[0]?.args.slice(-2), ['--log-level', 'warn']);
  for (const bad of [{ nodes: 0 }, { nodes: 6 }, { basePort: 0 }, { basePort: 65_531 }])
    assert.throws(() => planCluster({ ...options, ...bad }), { code: 'usage' });
});

test('the message for an exited member gives the cause, the quorum state and the restart command', () => {
  const [first] = planCluster(options);
  assert.ok(first);
  assert.match(
    describeExit(first, 'was killed by SIGKILL', 2, 3),
    /^node1 was killed by SIGKILL: 2 of 3 members are running, quorum is intact\. Restart it with: npx distrokv server --name node1 /,
  );
  assert.match(describeExit(first, 'exited with code 1', 1, 3), /1 of 3 members are running, quorum is lost/);
  assert.match(
    describeExit(first, 'exited with code 1', 2, 3, true),
    /Move cluster\.distrokv\/node1 aside, then rejoin it as a new member with: npx distrokv server .* --initial-cluster-state existing --rejoin$/,
  );
});

test('a port in use is reported before any member starts', async (t) => {
  const occupant = createServer();
  await new Promise<void>((resolve) => occupant.listen(0, '127.0.0.1', resolve));
  t.after(() => occupant.close());
  const { port } = occupant.address() as AddressInfo;
  // Make the occupied port the last of the four that two members need, unless the base port would fall below 1.
  const basePort = Math.max(1, port - 3);
  const host = new FakeHost();
  await assert.rejects(runCluster(host, { ...options, nodes: 2, basePort }), {
    code: 'failed',
    message: new RegExp(`port .*\\b${port}\\b.* in use`),
  });
  assert.equal(host.out, '');
});

test('a member process becomes ready and stops when its IPC channel closes', async (t) => {
  const dataDirectory = temporaryDirectory(t);
  const [basePort = 0] = await reservePorts(2);
  const host = new FakeHost();
  const done = runCluster(host, { ...options, nodes: 1, dataDirectory, basePort });
  await Promise.race([host.waitForOutput('cluster | ready to serve client requests\n'), done]);
  assert.match(host.out, new RegExp(`cluster \\| node1 serves clients on 127.0.0.1:${basePort}\n`));
  assert.match(host.out, /^cluster \| process IDs: node1 is \d+$/m);
  assert.match(host.out, /^node1 {3}\| .*serving clients$/m);
  host.requestStop('SIGINT');
  await done;
  assert.match(host.out, /^node1 {3}\| .*stopped$/m);
});

test('on a terminal, a cluster shows its leader instead of the routine log, unless a log level is given', async (t) => {
  const outputWith = async (logLevel: string | undefined): Promise<string> => {
    const [basePort = 0] = await reservePorts(2);
    const host = new FakeHost({ terminal: true });
    const done = runCluster(host, { nodes: 1, dataDirectory: temporaryDirectory(t), basePort, logLevel });
    await Promise.race([host.waitForOutput('ready to serve client requests\n'), done]);
    host.requestStop('SIGINT');
    await done;
    return stripVTControlCharacters(host.out);
  };
  const quiet = await outputWith(undefined);
  assert.match(quiet, /^cluster \| node1 is the leader in term 1$/m);
  assert.match(quiet, /^cluster \| node1 serves clients on \S+, process ID \d+$/m);
  assert.doesNotMatch(quiet, /INFO/);
  assert.match(await outputWith('info'), /INFO: opened the storage engine/);
});

test('a quiet cluster shows warnings until it stops, and always errors and lines that are no log records', () => {
  const host = new FakeHost();
  const printer = new Printer(host, true);
  const lines = ['[10:00:00.000] INFO: a', '[10:00:00.000] WARN: b', '[10:00:00.000] ERROR: c', 'Error: d'];
  for (const line of lines) printer.member('node1', 0, line);
  printer.stopping();
  for (const line of lines) printer.member('node1', 0, line);
  assert.deepEqual(host.out.match(/\w+$/gm), ['b', 'c', 'd', 'stopping', 'c', 'd']);
});

test('a quiet cluster shows that a member cannot reach another only after its start', () => {
  const host = new FakeHost();
  const printer = new Printer(host, true);
  printer.member('node1', 0, '[10:00:00.000] WARN: failed to reach peer early');
  printer.endStart();
  printer.member('node1', 0, '[10:00:00.000] WARN: failed to reach peer late');
  assert.deepEqual(host.out.match(/\w+$/gm), ['late']);
});
