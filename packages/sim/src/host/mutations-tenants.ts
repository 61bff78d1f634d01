// Mutations of the isolation between tenants, and of revocation.
import type { Mutation } from './mutation-types.ts';

export const tenantMutations: readonly Mutation[] = [
  {
    name: 'tenants: a watch is not checked again when its user loses a permission',
    file: 'server/dist/auth/revocations.js',
    find: 'entry.check(principal);',
    replace: ';',
    features: ['auth', 'tenants'],
  },
  {
    name: 'tenants: a revoked watch ends with status OK',
    file: 'server/dist/services/watch.js',
    find: 'onRevoked: (error) => this.end(error)',
    replace: 'onRevoked: () => this.end()',
    features: ['auth', 'tenants'],
  },
  {
    name: 'tenants: a user gets one lease more than its limit',
    file: 'mvcc/dist/commands/leases.js',
    find: 'leases.ownedBy(user) >= maxLeases',
    replace: 'leases.ownedBy(user) > maxLeases',
    features: ['auth', 'tenants'],
  },
  {
    name: 'tenants: a user gets one watch more than its limit',
    file: 'server/dist/services/watch-limiter.js',
    find: 'this.countOf(user) >= max',
    replace: 'this.countOf(user) > max',
    features: ['auth', 'tenants'],
  },
  {
    name: 'tenants: a write counts as one byte toward the write rate',
    file: 'server/dist/replica/write-rates.js',
    find: 'bucket.take(bytes, nowMs)',
    replace: 'bucket.take(1, nowMs)',
    features: ['auth', 'tenants'],
  },
  {
    name: "tenants: a list waits for the whole of a neighbor's mass expiry",
    file: 'server/dist/services/tasks/expiry.js',
    find: 'if (count >= MAX_KEYS_PER_REQUEST)',
    replace: 'if (true)',
    scenario: 'tenants',
  },
];
