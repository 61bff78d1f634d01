// Tests what the Lease service adds to the log commands: the minimum TTL, generated IDs, and the lease list.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterId, memberId } from '@distrokv/base';
import { silentLogger } from '@distrokv/env';
import { Encoded, ChunkedResponse, type Handlers, type ServerCall } from '@distrokv/grpc';
import { etcdserverpb as pb } from '@distrokv/proto';
import type { ServerConfig } from '../../../common/config/config.ts';
import { Replicas } from '../../../test-support/replicas.ts';
import { chainOf, serviceContext } from '../../../test-support/service-context.ts';
import { ExpiryTask } from '../../tasks/expiry.ts';
import { LeaseForwarding } from './lease-forwarding.ts';
import { LeaseService } from './lease.ts';
import { anonymousCall } from '../../../test-support/anonymous-call.ts';

const CALL = { metadata: { get: () => undefined }, signal: new AbortController().signal } as unknown as ServerCall;

class LeaseFixture {
  readonly replicas = new Replicas(1, 1);
  handlers!: Required<Handlers<typeof pb.Lease>>;

  static async start(config: Partial<ServerConfig> = {}): Promise<LeaseFixture> {
    const fixture = new LeaseFixture();
    const { replicas } = fixture;
    await replicas.start(1);
    await replicas.time.settle();
    const all = { electionMs: 1000, quotaBytes: Infinity, ...config } as ServerConfig;
    const ids = { clusterId: clusterId(1n), memberId: memberId(1n) };
    const context = serviceContext({ ...replicas.member(1), config: all, logger: silentLogger, ...ids });
    fixture.handlers = chainOf(context).serve(
      pb.Lease,
      new LeaseService(context, new ExpiryTask(context), new LeaseForwarding(context)).handlers,
    );
    return fixture;
  }

  async finish<T>(work: T | Promise<T> | undefined): Promise<T> {
    await this.replicas.time.settle();
    assert.ok(work !== undefined);
    return await work;
  }

  grant(id: bigint, ttl: number): Promise<pb.LeaseGrantResponse> {
    return this.finish(this.handlers.leaseGrant({ id, ttl }, anonymousCall) as Promise<pb.LeaseGrantResponse>);
  }

  async grantedTtl(id: bigint): Promise<number> {
    const { leaseTimeToLive } = this.handlers;
    const response = await this.finish(leaseTimeToLive?.({ id, keys: false }, CALL));
    assert.ok(!(response instanceof Encoded || response instanceof ChunkedResponse));
    return response.grantedTTL;
  }

  async list(): Promise<bigint[]> {
    const response = await this.finish(this.handlers.leaseLeases?.({}, CALL));
    assert.ok(!(response instanceof Encoded || response instanceof ChunkedResponse));
    return response.leases.map(({ id }) => id);
  }
}

for (const [electionMs, minTtl] of [
  [1000, 2],
  [100, 1],
  [10_000, 15],
] as const)
  test(`the minimum TTL is 1.5 election timeouts of ${electionMs} ms, rounded up to seconds, so that a lease survives a leader change`, async () => {
    const fixture = await LeaseFixture.start({ electionMs });
    const requested = [1, 0, -5, minTtl, minTtl + 1];
    for (const [i, ttl] of requested.entries()) {
      const id = BigInt(i + 1);
      assert.deepEqual([(await fixture.grant(id, ttl)).ttl, await fixture.grantedTtl(id)], [Math.max(ttl, minTtl), Math.max(ttl, minTtl)]);
    }
  });

test('a lease without an ID gets an unused one, and the list is ordered by expiry', async () => {
  const fixture = await LeaseFixture.start();
  const assigned: bigint[] = [];
  for (const ttl of [30, 20, 10]) assigned.unshift((await fixture.grant(0n, ttl)).id);
  assert.ok(assigned.every((id) => id > 0n) && new Set(assigned).size === 3);
  assert.deepEqual(await fixture.list(), assigned);
});
