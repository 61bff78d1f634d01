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
    name: "tenants: a list waits for the whole of a neighbor's mass expiry",
    file: 'server/dist/services/tasks/expiry.js',
    find: 'if (count >= MAX_KEYS_PER_REQUEST)',
    replace: 'if (true)',
    scenario: 'tenants',
  },
];
