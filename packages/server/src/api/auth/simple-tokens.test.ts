// Tests the replication, expiry and invalidation of simple tokens in a cluster.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { AuthChange } from '@distrokv/mvcc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { Replicas } from '../../test-support/replicas.ts';
import { SimpleTokens } from './simple-tokens.ts';

const TTL_MS = 20_000;

const root: readonly AuthChange[] = [
  { method: 'userAdd', request: pb.AuthUserAddRequest.create({ name: 'root', hashedPassword: 'aA==' }) },
  { method: 'userGrantRole', request: { user: 'root', role: 'root' } },
  { method: 'authEnable', request: {} },
];

test('a token is valid on every member until its TTL after the last use, and a password change invalidates it', async () => {
  const replicas = new Replicas(3, 1);
  for (const id of replicas.ids) await replicas.start(id);
  await replicas.time.advance(10_000);
  const tokens = replicas.ids.map((id) => {
    const { env, store, replica } = replicas.member(id);
    return new SimpleTokens({ env, store, replica, ttlMs: TTL_MS });
  });
  const [first, second] = tokens as [SimpleTokens, SimpleTokens, SimpleTokens];
  const settled = async <T>(work: Promise<T>): Promise<T> => {
    await replicas.time.advance(1000);
    return work;
  };
  const { replica, store } = replicas.member(1);
  for (const request of root) await settled(replica.propose({ kind: 'auth', request }));
  const token = await settled(first.give('root'));
  assert.match(token, /^[a-zA-Z]{16}\.\d+$/);
  assert.equal(first.isAhead(`letters.${store.state.appliedIndex + 1}`), true);
  const owners = (): (string | undefined)[] => tokens.map((each) => each.ownerOf(token)?.name);
  assert.deepEqual(owners(), ['root', 'root', 'root']);
  await replicas.time.advance(TTL_MS - 1000);
  assert.equal(second.ownerOf(token)?.name, 'root');
  await replicas.time.advance(2000);
  assert.deepEqual(owners(), [undefined, 'root', undefined], 'each member measures the TTL from the last use that it saw');

  const other = await settled(second.give('root'));
  const caller = { name: 'root', revision: store.auth.revision };
  const request = { method: 'userChangePassword', request: { name: 'root', password: '', hashedPassword: 'bA==' } } as const;
  await settled(replica.propose({ kind: 'auth', request }, caller));
  assert.deepEqual(
    tokens.map((each) => each.ownerOf(other)),
    [undefined, undefined, undefined],
  );
});
