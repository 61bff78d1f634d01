// Failover and hedging: the first of three endpoints fails in every possible way, and the others serve the calls. Time
// is simulated.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { GrpcError, type StatusName } from '@distrokv/grpc';
import { etcdserverpb as pb } from '@distrokv/proto';
import type { ClientError } from './errors.ts';
import type { FakeServices } from './test-support/fake-server.ts';
import { Simulation } from './test-support/simulation.ts';

const CALLS = 10;

/** Responds to puts and ranges, and counts them. */
class HealthyServer {
  puts = 0;
  ranges = 0;
  readonly services: FakeServices = {
    kv: {
      put: () => {
        this.puts++;
        return pb.PutResponse.create();
      },
      range: () => {
        this.ranges++;
        return pb.RangeResponse.create({ count: 7 });
      },
    },
  };
}

const failingWith = (code: StatusName, message: string): FakeServices => {
  const fail = (): never => {
    throw new GrpcError(code, message);
  };
  return { kv: { put: fail, range: fail } };
};
const hanging: FakeServices = { kv: { put: () => new Promise(() => undefined), range: () => new Promise(() => undefined) } };

/** Failures in which the endpoint certainly has not applied the call. */
const failureModes: Readonly<Record<string, (sim: Simulation) => Promise<string>>> = {
  'that refuses connections': async () => 'first:1',
  'whose host is down': async (sim) => {
    sim.freeze('first');
    return 'first:1';
  },
  'that accepts connections and never responds': (sim) => sim.listen('first', () => undefined),
  'that closes every connection': (sim) => sim.listen('first', (socket) => socket.destroy()),
  'that refuses every stream': (sim) => sim.refuseStreams('first'),
  'that has no leader': (sim) => sim.serve('first', failingWith('unavailable', 'etcdserver: no leader')),
  'whose disk is full': (sim) => sim.serve('first', failingWith('resource-exhausted', 'etcdserver: mvcc: database space exceeded')),
  'that is a learner': (sim) => sim.serve('first', failingWith('failed-precondition', 'etcdserver: rpc not supported for learner')),
  'that is not an etcd server': (sim) => sim.serve('first', {}),
};

for (const [name, start] of Object.entries(failureModes))
  test(`with an endpoint ${name}, no call fails and only the first is delayed`, async () => {
    for (const kind of ['put', 'get'] as const) {
      const sim = new Simulation();
      const healthy = new HealthyServer();
      const endpoints = [await start(sim), await sim.serve('second', healthy.services), await sim.serve('third', healthy.services)];
      const client = sim.connect(endpoints);
      for (let i = 0; i < CALLS; i++) {
        const { error, elapsedMs } = await sim.run<unknown>(kind === 'put' ? client.put('k', 'v') : client.get('k'));
        assert.equal(error, undefined, `${kind} ${i}`);
        assert.ok(elapsedMs <= (i === 0 ? 300 : 20), `${kind} ${i} took ${elapsedMs} ms`);
      }
      assert.equal(healthy.puts + healthy.ranges, CALLS);
      await client.close();
    }
  });

test('a call outlasts a time without a leader that is shorter than its timeout', async () => {
  const sim = new Simulation();
  let attempts = 0;
  const put = (): pb.PutResponse => {
    if (++attempts < 5) throw new GrpcError('unavailable', 'etcdserver: no leader');
    return pb.PutResponse.create();
  };
  const client = sim.connect(['down:1', await sim.serve('first', { kv: { put } }), 'gone:1']);
  assert.equal((await sim.run(client.put('k', 'v'))).error, undefined);
  attempts = -Infinity;
  assert.match(((await sim.run(client.put('k', 'v'))).error as ClientError).message, /etcdserver: no leader/);
  await client.close();
});

test('a client that reaches only a learner gets a retryable unreachable error', async () => {
  const sim = new Simulation();
  const learner = await sim.serve('second', failingWith('failed-precondition', 'etcdserver: rpc not supported for learner'));
  for (const endpoints of [
    ['first:1', learner],
    [learner, 'first:1'],
  ]) {
    const client = sim.connect(endpoints);
    const { error } = await sim.run(client.put('k', 'v'));
    assert.equal((error as ClientError).code, 'unreachable');
    assert.match((error as ClientError).message, /first:1.*learner|learner.*first:1/);
    await client.close();
  }
});

test('a put that hangs gives unknown-outcome, and later puts go to another endpoint', async () => {
  const sim = new Simulation();
  const healthy = new HealthyServer();
  const client = sim.connect([await sim.serve('first', hanging), await sim.serve('second', healthy.services)]);
  const { error, elapsedMs } = await sim.run(client.put('k', 'v'));
  assert.match((error as ClientError).message, /^first:\d+: no response within 5000 ms; the write may have been applied/);
  assert.ok(elapsedMs <= 5020, `${elapsedMs} ms`);
  for (let i = 0; i < CALLS; i++) assert.ok((await sim.run(client.put('k', 'v'))).elapsedMs <= 20);
  assert.equal(healthy.puts, CALLS);
  await client.close();
});

test('new puts go to another endpoint once earlier ones have waited for a second', async () => {
  const sim = new Simulation();
  const healthy = new HealthyServer();
  const client = sim.connect([await sim.serve('first', hanging), await sim.serve('second', healthy.services)]);
  const first = client.put('k', 'v');
  await sim.time.advance(500);
  const second = client.put('k', 'v');
  await sim.time.advance(600);
  assert.ok((await sim.run(client.put('k', 'v'))).elapsedMs <= 20);
  assert.equal(healthy.puts, 1);
  for (const put of [first, second]) assert.equal(((await sim.run(put)).error as ClientError).code, 'unknown-outcome');
  await client.close();
});

test('a read is hedged to another member when its member freezes', async () => {
  const sim = new Simulation();
  const healthy = new HealthyServer();
  const client = sim.connect([await sim.serve('first', hanging), await sim.serve('second', healthy.services)]);
  const frozen = client.get('k');
  await sim.time.advance(100);
  sim.freeze('first');
  const { value, elapsedMs } = await sim.run(frozen);
  assert.equal(value?.count, 7);
  assert.ok(elapsedMs < 2500, `${elapsedMs} ms`);
  await client.close();
});

test('a read on a slow but live member is hedged only after its share of the timeout', async () => {
  const sim = new Simulation();
  const healthy = new HealthyServer();
  const slow: FakeServices = {
    kv: {
      range: async () => {
        await sim.time.timers.sleep(2300);
        return pb.RangeResponse.create({ count: 1 });
      },
    },
  };
  const client = sim.connect([await sim.serve('first', slow), await sim.serve('second', healthy.services)]);
  assert.equal((await sim.run(client.get('k'))).value?.count, 1);
  assert.equal(healthy.ranges, 0);
  const { value, elapsedMs } = await sim.run(client.get('k', { timeoutMs: 2000 }));
  assert.deepEqual([value?.count, elapsedMs < 1500], [7, true]);
  await client.close();
});

test('an idle connection must acknowledge a PING before it carries a put', async () => {
  const sim = new Simulation();
  const [one, two] = [new HealthyServer(), new HealthyServer()];
  const client = sim.connect([await sim.serve('first', one.services), await sim.serve('second', two.services)]);
  const put = () => sim.run(client.put('k', 'v'));
  await put();
  sim.freeze('first');
  await sim.time.advance(60_000);
  const { error, elapsedMs } = await put();
  assert.equal(error, undefined);
  assert.ok(elapsedMs < 300, `${elapsedMs} ms`);
  sim.freeze('second');
  await sim.time.advance(60_000);
  for (let i = 0; i < 3; i++) assert.equal(((await put()).error as ClientError).code, 'unreachable');
  assert.deepEqual([one.puts, two.puts], [1, 1]);
  sim.thaw('first');
  await sim.time.advance(2000);
  assert.equal((await put()).error, undefined);
  assert.deepEqual([one.puts, two.puts], [2, 1]);
  await client.close();
});

test('an unsent write is never reported as possibly applied, and one timeout covers all endpoints', async () => {
  const sim = new Simulation();
  const silent = await Promise.all(['first', 'second', 'third'].map((host) => sim.listen(host, () => undefined)));
  for (const endpoints of [silent, silent.slice(0, 1)]) {
    const client = sim.connect(endpoints, { requestTimeoutMs: 2000 });
    for (const [timeoutMs, reason] of [
      [undefined, 'no connection within 1800 ms: the server accepted the connection but did not complete the HTTP/2 handshake'],
      [700, 'no connection within 700 ms'],
    ] as const) {
      const { error, elapsedMs } = await sim.run(client.put('k', 'v', timeoutMs === undefined ? {} : { timeoutMs }));
      assert.equal((error as ClientError).code, 'unreachable');
      assert.ok((error as ClientError).message.startsWith(`${endpoints[0]}: ${reason}`), (error as ClientError).message);
      assert.equal((error as ClientError).message.split('; ').length, endpoints.length);
      assert.ok(elapsedMs <= (timeoutMs ?? 2000) + 20, `${elapsedMs} ms`);
      await sim.time.advance(2000);
    }
    await client.close();
  }
  const hung = await Promise.all(['a', 'b', 'c'].map((host) => sim.serve(host, hanging)));
  const client = sim.connect(hung);
  const { error, elapsedMs } = await sim.run(client.get('k', { timeoutMs: 3000 }));
  assert.equal((error as ClientError).code, 'no-answer');
  assert.ok(elapsedMs <= 3020, `${elapsedMs} ms`);
  await client.close();
});

test('while all endpoints are down, calls open few connections', async () => {
  const sim = new Simulation();
  let connections = 0;
  const hangUp = await Promise.all(
    ['a', 'b', 'c'].map((host) =>
      sim.listen(host, (socket) => {
        connections++;
        return socket.destroy();
      }),
    ),
  );
  const down = sim.connect(hangUp);
  for (let i = 0; i < 200; i++) {
    const calls = Array.from({ length: 5 }, () => assert.rejects(down.get('k'), { code: 'unreachable' }));
    await sim.time.advance(50);
    await Promise.all(calls);
  }
  await down.close();
  assert.ok(connections <= 60, `${connections} connections in 10 s`);
});

test('concurrent calls share one connection race', async () => {
  const sim = new Simulation();
  const healthy = new HealthyServer();
  const client = sim.connect([await sim.listen('first', () => undefined), await sim.serve('second', healthy.services)]);
  const { error, elapsedMs } = await sim.run(Promise.all(Array.from({ length: 5000 }, () => client.put('k', 'v'))));
  assert.deepEqual([error, healthy.puts, sim.dialed], [undefined, 5000, ['first', 'second']]);
  assert.ok(elapsedMs < 500, `${elapsedMs} ms`);
  await client.close();
});

test('a client preconnects to other endpoints only after its first second', async () => {
  const sim = new Simulation();
  const healthy = new HealthyServer();
  const endpoints = await Promise.all(['a', 'b', 'c', 'd'].map((host) => sim.serve(host, healthy.services)));
  const client = sim.connect(endpoints);
  await sim.run(client.get('k'));
  assert.deepEqual(sim.dialed, ['a']);
  await sim.time.advance(1000);
  await sim.run(client.get('k'));
  assert.deepEqual(sim.dialed, ['a', 'b', 'c']);
  await client.close();
});
