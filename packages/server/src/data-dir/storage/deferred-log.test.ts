// Tests that a member with peers starts without the flushed part of its log, and still uses and verifies that part.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { defined, utf8 } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import type { RunningServer } from '../../running-server.ts';
import { Members } from '../../test-support/members.ts';

const NAMES = ['n1', 'n2', 'n3'];
const CLUSTER = NAMES.map((name) => `${name}=http://${name}:2380`).join();
const SIZES = { segmentBytes: 4 << 10, recentBytes: 16 << 10, memtableBytes: 64 << 10 };

class Cluster {
  readonly members = new Members(1);
  readonly servers = new Map<string, RunningServer>();

  async start(...names: readonly string[]): Promise<void> {
    const start = async (name: string): Promise<void> => {
      this.members.world.machineNamed(name, SIZES);
      const server = await this.members.start(name, `http://${name}:2380`, CLUSTER);
      this.servers.set(name, server);
      await server.ready;
    };
    await this.members.waitFor(Promise.all(names.map(start)));
  }

  /** A graceful stop flushes the store. */
  stop(...names: readonly string[]): Promise<void> {
    return this.members.stop(...names.map((name) => defined(this.servers.get(name), name)));
  }

  async fillSegments(): Promise<void> {
    const channel = this.members.channel('n1');
    for (let i = 0; i < 8; i++) {
      const request = pb.PutRequest.create({ key: utf8(`k${i}`), value: new Uint8Array(2000).fill(1) });
      await this.members.waitFor(channel.unary(pb.KV.methods.put, request));
    }
    channel.close();
  }

  logOf(name: string): { firstIndex(): number } {
    return defined(this.members.machine(name).process?.running, name).storage.log;
  }
}

test('a follower that needs the deferred segments catches up from them, without a snapshot', async () => {
  const cluster = new Cluster();
  await cluster.start(...NAMES);
  await cluster.stop('n3');
  await cluster.fillSegments();
  await cluster.stop('n1', 'n2');
  await cluster.start('n1', 'n2');
  for (const name of ['n1', 'n2']) assert.ok(cluster.logOf(name).firstIndex() > 8, `${name} serves before it has read its whole log`);
  await cluster.start('n3');
  assert.equal(cluster.logOf('n3').firstIndex(), 1, 'a snapshot would have replaced the log');
  await cluster.members.time.advance(5000);
  for (const name of NAMES) assert.equal(cluster.logOf(name).firstIndex(), 1);
  await cluster.stop(...NAMES);
});

test('a member that finds corruption in a deferred segment rejoins as a new member', async () => {
  const cluster = new Cluster();
  const { members, servers } = cluster;
  await cluster.start(...NAMES);
  await cluster.fillSegments();
  await cluster.stop('n2');
  const id = servers.get('n2')?.memberId;
  const oldest = members
    .diskOf('n2')
    .files()
    .find(({ path }) => path.endsWith('01.raftlog'));
  members.diskOf('n2').damage(defined(oldest, 'the oldest segment').path, (contents) => void contents.fill(7, 2000, 2010));
  await cluster.start('n2');
  assert.equal(servers.get('n2')?.memberId, id);
  for (let i = 0; i < 30 && servers.get('n2')?.memberId === id; i++) await members.time.advance(1000);
  assert.notEqual(servers.get('n2')?.memberId, id, members.errors.join('\n'));
  await cluster.stop(...NAMES);
});
