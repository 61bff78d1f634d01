// Tests the locks and elections that etcdctl and the DistroKV client share, watch failover, and fencing tokens, against
// a single member and a follower in a three-member cluster.
import assert from 'node:assert/strict';
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { createClient } from '@distrokv/client';
import { fromUtf8 } from '@distrokv/base';
import { useSharedClusters } from '../support/shared-clusters.ts';
import { unless } from '../support/programs.ts';
import { waitUntil } from '../support/wait.ts';

const run = promisify(execFile);
const nodes = useSharedClusters();

/** A long-running child process whose output a test can wait for. */
class RunningCommand {
  readonly child: ChildProcess;
  #output = '';
  #onOutput: () => void = () => {};

  constructor(program: string, args: readonly string[]) {
    this.child = spawn(program, args, { stdio: ['ignore', 'pipe', 'inherit'] });
    this.child.stdout?.setEncoding('utf8').on('data', (text: string) => {
      this.#output += text;
      this.#onOutput();
    });
  }

  waitForOutput(text: string): Promise<string> {
    return new Promise((resolve, reject) => {
      this.#onOutput = () => {
        if (this.#output.includes(text)) resolve(this.#output);
      };
      this.#onOutput();
      this.child.once('exit', () => reject(new Error(`the command exited before printing ${JSON.stringify(text)}: ${this.#output}`)));
    });
  }

  async stop(): Promise<void> {
    const exited = once(this.child, 'exit');
    this.child.kill('SIGINT');
    await exited;
  }
}

test('etcdctl and the DistroKV client share the wait queue of a lock and of an election', { skip: unless('etcdctl') }, async () => {
  for (const endpoint of nodes.endpoints) {
    await using client = createClient({ endpoints: [endpoint] });
    const waitForSecond = (queue: string): Promise<unknown> =>
      waitUntil(`a second client is in ${queue}`, async () => (await client.get(queue, { prefix: true, countOnly: true })).count >= 2);
    const etcdctlLock = new RunningCommand('etcdctl', [`--endpoints=${endpoint}`, 'lock', 'line/lock']);
    const etcdctlKey = (await etcdctlLock.waitForOutput('\n')).trim();
    const waiting = client.lock('line/lock');
    await waitForSecond('line/lock/');
    assert.equal((await client.get(etcdctlKey)).count, 1, 'etcdctl must still hold the lock');
    await etcdctlLock.stop();
    const held = await waiting;
    const { kvs } = await client.get(held.key);
    assert.equal(kvs[0]?.createRevision, held.revision, 'the fencing token is the create revision');
    const after = run('etcdctl', [`--endpoints=${endpoint}`, 'lock', 'line/lock', 'echo', 'then etcdctl']);
    await waitForSecond('line/lock/');
    await held.release();
    assert.match((await after).stdout, /then etcdctl/);

    const leader = await client.elect('line/election', 'ours');
    const candidate = new RunningCommand('etcdctl', [`--endpoints=${endpoint}`, 'elect', 'line/election', 'theirs']);
    const listener = new RunningCommand('etcdctl', [`--endpoints=${endpoint}`, 'elect', '-l', 'line/election']);
    await listener.waitForOutput('ours');
    await waitForSecond('line/election/');
    await leader.release();
    await candidate.waitForOutput('theirs');
    await listener.waitForOutput('theirs');
    for await (const { value } of client.observe('line/election')) {
      assert.equal(fromUtf8(value), 'theirs');
      break;
    }
    await Promise.all([candidate.stop(), listener.stop()]);
  }
});

test('reliability 30: a watch delivers events in order and without gaps while members are killed and restarted one after another', async () => {
  await using client = createClient({ endpoints: nodes.three.endpoints });
  const started = await client.put('fall/0', '0');
  const seen: number[] = [];
  const stop = new AbortController();
  const watching = (async () => {
    const options = { prefix: true, startRevision: started.header?.revision ?? 0, signal: stop.signal };
    for await (const { events } of client.watch('fall/', options))
      for (const event of events) {
        const n = Number(fromUtf8(event.kv?.value ?? new Uint8Array(0)));
        seen.push(n);
        if (n === 60) stop.abort();
      }
  })();
  for (let i = 1; i <= 60; i++) {
    if (i % 20 === 0) {
      const member = i / 20 - 1;
      await nodes.three.kill(member);
      await nodes.three.startAll();
    }
    // A put whose outcome is unknown is repeated. This can add a duplicate event, which is easy to recognize.
    await waitUntil(`put ${i} is acknowledged`, () => client.put(`fall/${i}`, String(i)), { retryOn: /./ });
  }
  await watching;
  // A retried put may appear twice, but no event may be missing or out of order.
  const firsts = seen.filter((n, at) => seen.indexOf(n) === at);
  assert.deepEqual(
    firsts,
    Array.from({ length: 61 }, (_, n) => n),
  );
});

test('reliability 39: when two clients believe that they hold a lock, the fencing token rejects the stale holder (Jepsen etcd 3.4.3)', async () => {
  for (const endpoint of nodes.endpoints) {
    await using client = createClient({ endpoints: [endpoint] });
    const paused = await client.lock('fence/lock');
    // Simulate a lease that expires while its holder is paused: the lock key is deleted before the holder notices.
    await client.delete(paused.key);
    const next = await client.lock('fence/lock');
    assert.ok(next.revision > paused.revision);
    const passesFence = async (holder: { key: Uint8Array; revision: number }): Promise<boolean> => {
      const compare = {
        key: holder.key,
        result: 0,
        target: 1,
        targetUnion: { case: 'createRevision', value: holder.revision } as const,
        rangeEnd: new Uint8Array(0),
      };
      return (await client.txn({ compare: [compare] })).succeeded;
    };
    assert.deepEqual(
      [await passesFence(paused), await passesFence(next)],
      [false, true],
      'only the fencing token of the current holder may pass the compare',
    );
    await next.release();
    await paused.release();
  }
});
