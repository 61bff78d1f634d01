// The memory of the pool of shared leases. `failures.test.ts` covers which keys share a lease.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Client } from '@distrokv/client';
import { createMemoryEnv } from '@distrokv/env';
import { etcdserverpb as pb } from '@distrokv/proto';
import { LeasePool } from './lease-pool.ts';

test('the pool forgets the leases that have ended, and keeps the others', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const client = { leaseGrant: async (ttl) => pb.LeaseGrantResponse.create({ id: 1n, ttl }) } as Client;
  const pool = new LeasePool({ client, env, read: (_, request) => request(), timeoutUntil: () => 1000, awaitShared: (shared) => shared });
  const write = (ttlMs: number): Promise<void> => pool.withLeases([{ ttlMs, expiresAtMs: 0, wallClock: false }], {}, async () => {});
  await write(3_600_000);
  for (let i = 0; i < 100; i++) {
    await env.time.advance(10_000);
    await write(5000);
  }
  assert.equal(pool.size, 2);
});
