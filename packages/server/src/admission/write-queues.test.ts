// Tests fair queuing against a model of the write pipeline, whose latency and bandwidth the tests choose.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EMPTY, fromUtf8, utf8 } from '@distrokv/base';
import { SimulatedTime } from '@distrokv/env';
import type { CallConnection } from '@distrokv/grpc';
import { type Command, LogCommand, readPut } from '@distrokv/mvcc';
import { keyspb, etcdserverpb as pb, quotapb } from '@distrokv/proto';
import type { Sender } from './sender.ts';
import { WriteQueues } from './write-queues.ts';
import { slowTest } from '../test-support/tier.ts';

const PUT: Command = { kind: 'put', request: pb.PutRequest.create({ key: utf8('k'), value: new Uint8Array(4000) }) };
const TOO_MANY = { message: 'etcdserver: too many requests' };

/** A FIFO pipeline that commits one batch at a time. A batch takes `latencyMs`, plus `msPerWrite` for each write. */
class Pipeline {
  readonly time = new SimulatedTime();
  readonly queues: WriteQueues;
  readonly completed = new Map<string, number>();
  latencyMs: number;
  isLosingWrites = false;
  onPropose: (logged: LogCommand) => void = () => {};
  readonly #msPerWrite: number;
  #batch: (() => void)[] = [];
  #isBusy = false;

  constructor(latencyMs: number, msPerWrite: number, capacityBytes = 64 << 20, maxQueuedBytes = 0) {
    this.latencyMs = latencyMs;
    this.#msPerWrite = msPerWrite;
    const propose = (logged: LogCommand): Promise<undefined> => {
      this.onPropose(logged);
      if (this.isLosingWrites) return new Promise(() => {});
      if (!this.#isBusy) void this.#run();
      return new Promise((resolve) => this.#batch.push(() => resolve(undefined)));
    };
    this.queues = new WriteQueues({
      env: { clock: this.time, timers: this.time.timers },
      capacityBytes,
      maxQueuedBytes,
      timeoutMs: 7000,
      submit: propose,
    });
  }

  submit(sender: Partial<Sender>, logged: LogCommand, deadlineMs?: number): Promise<unknown> {
    return this.queues.submit(Object.assign(sender, { throttleMs: sender.throttleMs ?? 0 }) as Sender, logged, { deadlineMs });
  }

  async #run(): Promise<void> {
    this.#isBusy = true;
    for (await this.time.timers.yield(); this.#batch.length > 0; await this.time.timers.yield()) {
      const batch = this.#batch.splice(0);
      await this.time.timers.sleep(this.latencyMs + batch.length * this.#msPerWrite);
      for (const complete of batch) complete();
    }
    this.#isBusy = false;
  }

  /** Keeps `count` writes of a flow in flight. */
  flood(flow: string, count: number): void {
    const write = (): void =>
      void this.submit({ flow }, new LogCommand(PUT)).then(() => {
        this.completed.set(flow, (this.completed.get(flow) ?? 0) + 1);
        write();
      });
    for (let i = 0; i < count; i++) write();
  }

  /** Returns the writes per second of each flow. */
  async rates(ms: number): Promise<Record<string, number>> {
    this.completed.clear();
    await this.time.advance(ms);
    return Object.fromEntries([...this.completed].map(([flow, count]) => [flow, (1000 * count) / ms]));
  }
}

test('a quiet flow is not delayed by the backlog of a flood, which keeps most of its throughput', async () => {
  const pipeline = new Pipeline(2, 0.2); // In FIFO order, a write would wait 400 ms.
  pipeline.flood('flood', 2000);
  pipeline.flood('quiet', 1);
  await pipeline.time.advance(1500);
  const { flood = 0, quiet = 0 } = await pipeline.rates(2000);
  assert.ok(1000 / quiet < 100, `a quiet write took ${1000 / quiet} ms`);
  assert.ok(flood > 4000, `the flood had ${flood} of at most 5,000 writes per second`);
});

test('a flood loses less than a tenth of its throughput to the window', async () => {
  const pipeline = new Pipeline(4, 0.2);
  pipeline.flood('flood', 1000);
  await pipeline.time.advance(1000);
  const { flood = 0 } = await pipeline.rates(2040);
  assert.ok(flood > 4410, `the flood had ${flood} of at most 4,900 writes per second`);
});

test('busy flows get equal shares, however many writes each has sent', async () => {
  const pipeline = new Pipeline(2, 0.2);
  pipeline.flood('large', 2000);
  pipeline.flood('small', 200);
  await pipeline.time.advance(2000);
  const { large = 0, small = 0 } = await pipeline.rates(1000);
  assert.ok(Math.abs(large / small - 1) < 0.1, `${large} against ${small} writes per second`);
});

slowTest('the window grows when the disk becomes slow, and shrinks again when it recovers', async () => {
  const pipeline = new Pipeline(2, 0.2);
  pipeline.flood('flood', 500);
  pipeline.flood('quiet', 1);
  await pipeline.time.advance(500);
  pipeline.latencyMs = 300;
  await pipeline.time.advance(5000);
  const { flood = 0 } = await pipeline.rates(4000);
  assert.ok(flood > 1100, `the flood had ${flood} of at most 1,250 writes per second`);
  pipeline.latencyMs = 2;
  await pipeline.time.advance(8000);
  const { quiet = 0 } = await pipeline.rates(1000);
  assert.ok(1000 / quiet < 100, `a quiet write took ${1000 / quiet} ms`);
});

test('writes that were lost do not block their flow until they time out', async () => {
  const pipeline = new Pipeline(2, 0.2);
  pipeline.isLosingWrites = true;
  pipeline.flood('flood', 500);
  pipeline.isLosingWrites = false;
  await pipeline.time.advance(1600);
  const { flood = 0 } = await pipeline.rates(200);
  assert.ok(flood > 3000, `the flood had ${flood} writes per second`);
});

test('a probe of the baseline latency does not wait for writes that were lost', async () => {
  const pipeline = new Pipeline(2, 1); // Even the minimum window misses the target, so probes recur.
  pipeline.flood('quiet', 1);
  await pipeline.time.advance(50); // The quiet flow establishes the baseline.
  pipeline.isLosingWrites = true;
  pipeline.flood('flood', 5);
  pipeline.isLosingWrites = false;
  pipeline.flood('flood', 500);
  await pipeline.time.advance(8000);
  const { flood = 0 } = await pipeline.rates(1000);
  assert.ok(flood > 700, `the flood had ${flood} writes per second`);
});

test('when memory runs out, only a flow that holds it and cannot be paused is refused', async () => {
  const pipeline = new Pipeline(2, 0.2, 4 << 20);
  const submit = (flow: string, count: number) => Array.from({ length: count }, () => pipeline.submit({ flow }, new LogCommand(PUT)));
  const flood = Promise.allSettled(submit('flood', 2000));
  const others = Promise.all([...submit('quiet', 1), ...submit('moderate', 40)]);
  assert.ok(pipeline.queues.queuedBytes < 4 << 20);
  await pipeline.time.advance(1000);
  await others;
  const refused = (await flood).filter((outcome) => outcome.status === 'rejected');
  assert.ok(refused.length > 900 && refused.length < 1100, `${refused.length} writes were refused`);
  for (const { reason } of refused) assert.equal(reason.message, TOO_MANY.message);
  assert.deepEqual([pipeline.queues.refused, pipeline.queues.queued, pipeline.queues.queuedBytes], [refused.length, 0, 0]);
});

/** Sends `count` writes of 4 kB as fast as its connection is read. Resolves with the number that failed. */
async function sendBurst(pipeline: Pipeline, flow: string, count: number): Promise<number> {
  let paused: Promise<void> | undefined;
  const pause = (): (() => void) => {
    const resumed = Promise.withResolvers<void>();
    paused = resumed.promise;
    return () => resumed.resolve();
  };
  const [sender, call] = [{ flow, throttleMs: 0 } as Sender, { connection: { pause } as CallConnection, peer: flow }];
  const writes: Promise<boolean>[] = [];
  for (let i = 0; i < count; i++, await paused)
    writes.push(
      pipeline.queues.submit(sender, new LogCommand(PUT), call).then(
        () => false,
        () => true,
      ),
    );
  return (await Promise.all(writes)).filter(Boolean).length;
}

test('a burst of ten times the memory is slowed down, and served', async () => {
  const pipeline = new Pipeline(2, 0.1, 4 << 20);
  const failures = sendBurst(pipeline, 'burst', 10_000);
  await pipeline.time.advance(5000);
  assert.equal(await failures, 0);
});

for (const [what, latencyMs, msPerWrite] of [['stalls', 5000, 0] as const, ['completes only 2 MB/s', 2, 2] as const])
  test(`a connection is read again within a second if the pipeline ${what}`, async () => {
    const pipeline = new Pipeline(latencyMs, msPerWrite, 4 << 20);
    const failures = sendBurst(pipeline, 'burst', 3000);
    await pipeline.time.advance(1000);
    const { refused } = pipeline.queues;
    assert.ok(refused > 1000, `${refused} writes were refused`);
    await pipeline.time.advance(20_000);
    await failures;
  });

test('a stop ends the pauses, so that every write gets a response', async () => {
  const pipeline = new Pipeline(100, 0, 4 << 20);
  const failures = sendBurst(pipeline, 'burst', 2000);
  await pipeline.time.advance(10);
  pipeline.queues.stopPausing();
  await pipeline.time.advance(1);
  assert.ok(pipeline.queues.refused > 900);
  await pipeline.time.advance(10_000);
  await failures;
});

test('the writes of many flows overdraw the memory by at most a quarter', async () => {
  const pipeline = new Pipeline(1000, 0, 4 << 20);
  const bursts = Array.from({ length: 1000 }, (_, i) => sendBurst(pipeline, `flow ${i}`, 3));
  await pipeline.time.advance(10);
  assert.ok(3000 - pipeline.queues.refused <= (5 << 20) / 4000);
  await pipeline.time.advance(10_000);
  await Promise.all(bursts);
});

for (const isOneUser of [false, true])
  slowTest(`a fleet of ${isOneUser ? "one user's" : 'anonymous'} connections with one write each has a larger bound`, async () => {
    for (const [count, refused] of [
      [4000, 0],
      [5000, 5000 - Math.floor((16 << 20) / new LogCommand(PUT).byteLength)],
    ] as const) {
      const { queues, time } = new Pipeline(10, 0, 4 << 20, 16 << 20);
      const write = async (peer: string): Promise<unknown> =>
        await queues.submit({ flow: isOneUser ? 'user' : peer, throttleMs: 0 } as Sender, new LogCommand(PUT), { peer });
      const outcomes = Promise.allSettled(Array.from({ length: count }, (_, i) => write(`client ${i}`)));
      await time.advance(5000);
      assert.equal((await outcomes).filter(({ status }) => status === 'rejected').length, refused);
    }
  });

test('a write that has been queued for longer than the request timeout is refused without being proposed', async () => {
  const pipeline = new Pipeline(8000, 0);
  let proposed = 0;
  pipeline.onPropose = () => proposed++;
  const writes = Array.from({ length: 3000 }, () => pipeline.submit({ flow: 'flood' }, new LogCommand(PUT)));
  const last = assert.rejects(writes[2999] as Promise<unknown>, TOO_MANY);
  const outcomes = Promise.allSettled(writes);
  await pipeline.time.advance(17_000);
  await last;
  assert.equal((await outcomes).filter(({ status }) => status === 'fulfilled').length, proposed);
});

test('a write of a sender without limits may wait for all of its time', async () => {
  const pipeline = new Pipeline(1, 0);
  const sender = { flow: 'blocked', throttleMs: 1 };
  pipeline.time.timers.after(6000, () => (sender.throttleMs = 0));
  const written = Promise.all([6200, Infinity].map((deadlineMs) => pipeline.submit(sender, new LogCommand(PUT), deadlineMs)));
  await pipeline.time.advance(6100);
  await written;
});

test('queued writes keep their order and their bytes, although the requests were borrowed', async () => {
  const pipeline = new Pipeline(2, 0.01);
  const keys: string[] = [];
  pipeline.onPropose = (logged) => {
    const bytes = new Uint8Array(logged.byteLength);
    logged.writeTo(bytes, 0);
    keys.push(fromUtf8(pb.PutRequest.decode(bytes.subarray(1)).key));
  };
  const sent = Array.from({ length: 2000 }, (_, i) => `key-${i}`);
  const writes = sent.map((key, i) => {
    const wire = pb.PutRequest.encode(pb.PutRequest.create({ key: utf8(key), value: i % 3 === 0 ? EMPTY : new Uint8Array(i) }));
    const written = pipeline.submit({ flow: 'flow' }, new LogCommand({ kind: 'put', request: readPut(wire) }));
    wire.fill(0);
    return written;
  });
  assert.ok(pipeline.queues.queued > 1000);
  await pipeline.time.advance(1000);
  await Promise.all(writes);
  assert.deepEqual(keys, sent);
});

test('throttled writes are refused before their deadline, and otherwise proposed in order', async () => {
  const pipeline = new Pipeline(1, 0);
  const proposed: LogCommand[] = [];
  pipeline.onPropose = (logged) => proposed.push(logged);
  const sender = { flow: 'shop', throttleMs: 2000, limit: quotapb.RateLimit.create() };
  pipeline.time.timers.after(2000, () => (sender.throttleMs = 0));
  const commands = [1000, 1500, 4000, Infinity].map((deadlineMs) => ({ deadlineMs, logged: new LogCommand(PUT) }));
  const outcomes = commands.map(({ logged, deadlineMs }) =>
    pipeline.submit(sender, logged, deadlineMs).then(
      () => 'applied',
      ({ message }: Error) => `${message} at ${pipeline.time.monotonicMs()} ms`,
    ),
  );
  await pipeline.time.advance(3000);
  assert.deepEqual(await Promise.all(outcomes), [`${TOO_MANY.message} at 750 ms`, `${TOO_MANY.message} at 1150 ms`, 'applied', 'applied']);
  assert.ok(proposed.length === 2 && proposed.every((logged, i) => logged === commands[i + 2]?.logged));
  assert.equal(pipeline.queues.queuedBytes, 0);
});

test('a batch of many small keys takes the window of as many keys, not of its bytes', () => {
  const pipeline = new Pipeline(1, 1);
  const changes = Array.from({ length: 4096 }, (_, i) => keyspb.KeyChange.create({ key: utf8(String(i)) }));
  const request = keyspb.WriteCommand.create({ request: keyspb.WriteRequest.create({ changes }) });
  for (let i = 0; i < 10; i++) void pipeline.submit({ flow: 'batches' }, new LogCommand({ kind: 'write', request }));
  assert.equal(pipeline.queues.queued, 9);
});
