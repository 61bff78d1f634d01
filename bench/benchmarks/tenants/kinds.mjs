// The kinds of careless tenant: the loads of the simulator's sweep over the method table, and one of an operator.
import { createAuthClient } from '@distrokv/client';
import { LOADS } from '@distrokv/sim/loads';
import { ROOT, addTenant } from './accounts.mjs';

const onboarding = {
  name: 'onboarding',
  label: 'Root adds tenants and roles',
  start({ host }) {
    const endpoints = [host.endpoint];
    const auth = createAuthClient({ endpoints, ...ROOT });
    host.repeat(1, 100, (i) => (host.lastCommand = addTenant(endpoints, `team-${i}`)));
    host.repeat(1, 100, (i) => host.sleep(40).then(() => auth.addRole(`role-${i}`)));
  },
};

export const kinds = Object.fromEntries([...LOADS, onboarding].map((load) => [load.name, load]));
