// Tests that the renewals of one stream share commits, and that the streams of a member share a budget.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createMemoryEnv } from '@distrokv/env';
import { etcdserverpb as pb } from '@distrokv/proto';
import { Members } from '../../../test-support/members.ts';
import { RenewalBudget, RenewalPipeline } from './lease-renewals.ts';
import { Requests } from '../requests.ts';
import { slowTest } from '../../../test-support/tier.ts';

const FSYNC_MS = 300;

for (const names of [['a'], ['a', 'b', 'c']])
  slowTest(`5,000 renewals on one stream take a few fsyncs of 0.3 s, in a cluster of ${names.length}`, async () => {
    const members = new Members(1);
    const cluster = names.map((name) => `${name}=http://${name}:2380`).join();
    const servers = await members.waitFor(Promise.all(names.map((name) => members.start(name, `http://${name}:2380`, cluster))));
    const channel = members.channel('a');
    await members.time.advance(3000);
    await members.waitFor(channel.unary(pb.Lease.methods.leaseGrant, { id: 7n, ttl: 15 }));
    for (const name of names) members.diskOf(name).delayBy((kind) => (kind === 'sync' ? members.time.timers.sleep(FSYNC_MS) : undefined));

    // Every seventh request is for the lease that exists.
    const ids = Array.from({ length: 5000 }, (_, i) => BigInt(i % 7 === 0 ? 7 : 100 + i));
    const stream = channel.stream(pb.Lease.methods.leaseKeepAlive);
    const startMs = members.time.monotonicMs();
    for (const id of ids) stream.send({ id });
    stream.finish();
    const responses: [bigint, number][] = [];
    const read = async (): Promise<void> => {
      for await (const { id, ttl } of stream.responses) responses.push([id, ttl]);
    };
    await members.waitFor(read());
    const tookMs = members.time.monotonicMs() - startMs;
    assert.ok(tookMs <= 6 * FSYNC_MS, `the renewals took ${tookMs} ms`);
    assert.deepEqual(
      responses,
      ids.map((id) => [id, id === 7n ? 15 : 0]),
    );
    channel.close();
    await members.stop(...servers);
  });

/** A stream whose client never runs out of requests, and whose renewals commit when the test says so. */
class GreedyStream {
  readonly sent: bigint[] = [];
  readonly inFlight: PromiseWithResolvers<void>[] = [];
  readonly result: Promise<unknown>;
  isReading = true;

  /** `idOf` gives the lease of the nth request, from 1 on. */
  constructor(env: ReturnType<typeof createMemoryEnv>, budget: RenewalBudget, idOf = (n: bigint) => n) {
    async function* requests(): AsyncGenerator<pb.LeaseKeepAliveRequest> {
      for (let n = 1n; ; n++) yield { id: idOf(n) };
    }
    const send = ({ id }: pb.LeaseKeepAliveResponse): boolean => this.sent.push(id) > 0 && this.isReading;
    const renew = async (id: bigint): Promise<pb.LeaseKeepAliveResponse> => {
      const commit = Promise.withResolvers<void>();
      this.inFlight.push(commit);
      await commit.promise;
      return pb.LeaseKeepAliveResponse.create({ id });
    };
    const call = { send, signal: new AbortController().signal, writable: () => Promise.withResolvers<void>().promise };
    this.result = new RenewalPipeline({ env, budget, call, requests: new Requests(requests()), renew, withHeader: (response) => response })
      .run()
      .catch((error: unknown) => error);
  }

  commitAll(): void {
    for (const commit of this.inFlight.splice(0)) commit.resolve();
  }
}

/** Enough for 2,048 renewals. */
const BUDGET_BYTES = 2 << 20;

test('a stream may use the whole budget, and yields half of it to a second stream', async () => {
  const [env, budget] = [createMemoryEnv({ seed: 1 }), new RenewalBudget(BUDGET_BYTES)];
  const first = new GreedyStream(env, budget);
  await env.time.settle();
  const second = new GreedyStream(env, budget);
  await env.time.settle();
  assert.deepEqual([first.inFlight.length, second.inFlight.length], [2048, 256]);
  for (const stream of [first, second, first]) {
    stream.commitAll();
    await env.time.settle();
  }
  assert.deepEqual([first.inFlight.length, second.inFlight.length], [1024, 1024]);
});

test('repeats share one renewal, which is proposed after they have arrived', async () => {
  const [env, budget] = [createMemoryEnv({ seed: 1 }), new RenewalBudget(BUDGET_BYTES)];
  const stream = new GreedyStream(env, budget, (n) => n % 3n);
  await env.time.settle();
  assert.equal(stream.inFlight.length, 3);
  stream.commitAll();
  await env.time.settle();
  assert.deepEqual([stream.sent, stream.inFlight.length], [[1n, 2n, 0n], 3]);
  stream.commitAll();
  await env.time.settle();
  assert.ok(stream.sent.length >= 2048 && stream.sent.length <= 2048 + 3, `${stream.sent.length} responses`);
  assert.ok(stream.sent.every((id, i) => id === BigInt((i + 1) % 3)));
  assert.equal(stream.inFlight.length, 3);
});

test('a client that stops reading gets no more renewals, and holds none of the budget', async () => {
  const [env, budget] = [createMemoryEnv({ seed: 1 }), new RenewalBudget(BUDGET_BYTES)];
  const stuck = new GreedyStream(env, budget);
  await env.time.settle();
  stuck.isReading = false;
  stuck.commitAll();
  await env.time.settle();
  const other = new GreedyStream(env, budget);
  await env.time.settle();
  assert.deepEqual([stuck.inFlight.length, other.inFlight.length], [0, 2048]);
});

test('a failed renewal ends the stream before any later response, and the budget is returned', async () => {
  const [env, budget] = [createMemoryEnv({ seed: 1 }), new RenewalBudget(BUDGET_BYTES)];
  const failing = new GreedyStream(env, budget);
  await env.time.settle();
  const error = new Error('timed out');
  failing.inFlight[2]?.reject(error);
  failing.commitAll();
  await env.time.settle();
  assert.deepEqual([await failing.result, failing.sent], [error, [1n, 2n]]);
  failing.commitAll();
  const other = new GreedyStream(env, budget);
  await env.time.settle();
  assert.equal(other.inFlight.length, 2048);
});
