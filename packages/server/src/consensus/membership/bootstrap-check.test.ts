// Tests how a leader responds to the bootstrap query of a member with an empty data directory.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterId, memberId } from '@distrokv/base';
import { silentLogger } from '@distrokv/env';
import { BootstrapCheck, type BootstrapCheckOptions } from './bootstrap-check.ts';

test('a new leader does not report a member as new if its name is in unapplied entries', async () => {
  const [cluster, self, requester] = [clusterId(1n), memberId(1n), memberId(2n)];
  const store = { members: [{ id: requester, name: '' }] };
  const linearize = async (): Promise<void> => void (store.members = [{ id: requester, name: 'n2' }]);
  const replica = { leader: self, status: { lastIndex: 9, match: new Map() }, linearize };
  const options = {
    logger: silentLogger,
    clusterId: cluster,
    memberId: self,
    store,
    incarnations: { knows: () => false },
    replica: () => replica,
  };
  assert.equal(await new BootstrapCheck(options as unknown as BootstrapCheckOptions).standingOf(cluster, requester), 'known');
});
