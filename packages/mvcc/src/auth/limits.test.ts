// Tests the size limits for users and roles.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { authpb, etcdserverpb as pb } from '@distrokv/proto';
import { ApiError } from '../api-errors.ts';
import { StoreFixture } from '../test-support/fixture.ts';
import type { AuthChange } from './commands.ts';
import { checkAuthChange } from './limits.ts';
import { slowTest } from '../test-support/tier.ts';

const addRole = (name: string): AuthChange => ({ method: 'roleAdd', request: { name } });
const addUser = (name: string, hashBytes = 60): AuthChange => ({
  method: 'userAdd',
  request: pb.AuthUserAddRequest.create({ name, hashedPassword: Buffer.alloc(hashBytes).toString('base64') }),
});
const grant = (name: string, key: string): AuthChange => ({
  method: 'roleGrantPermission',
  request: { name, perm: authpb.Permission.create({ key: utf8(key) }) },
});

/** Checks and applies a change, as a member does. */
async function submit(f: StoreFixture, request: AuthChange): Promise<void> {
  checkAuthChange(f.store.auth, request, 0);
  const [result] = await f.apply({ kind: 'auth', request });
  if (result instanceof Error) throw result;
}

test('a logged name that the engine cannot store is rejected without a change, also on replay', async () => {
  const f = await StoreFixture.open();
  // Version 0.1.0 stores names of up to this length, so every version must.
  const longest = 'x'.repeat((1 << 20) - 'auth-role/'.length);
  for (const add of [addRole, addUser]) {
    const [refused, stored] = await f.apply({ kind: 'auth', request: add(`${longest}x`) }, { kind: 'auth', request: add(longest) });
    assert.equal(refused instanceof ApiError && refused.code, 'request-too-large');
    assert.ok(!(stored instanceof Error));
  }
  const counts = (): number[] => [f.store.auth.revision, f.store.auth.records().users.length, f.store.auth.records().roles.length];
  assert.deepEqual(counts(), [3, 1, 1]);
  await f.crashAndRecover();
  assert.deepEqual(counts(), [3, 1, 1]);
});

test('names and hashes are limited in bytes, and the error names the limit', async () => {
  const f = await StoreFixture.open();
  await submit(f, addRole('é'.repeat(16_384)));
  await submit(f, addUser('u'.repeat(32_768), 1024));
  await assert.rejects(submit(f, addRole('é'.repeat(16_385))), /a role name has at most 32768 bytes, not 32770/);
  await assert.rejects(submit(f, addUser('u'.repeat(32_769))), /a user name has at most 32768 bytes/);
  const hashedPassword = Buffer.alloc(1025).toString('base64');
  const change: AuthChange = { method: 'userChangePassword', request: { name: 'u', password: '', hashedPassword } };
  await assert.rejects(submit(f, change), /a password hash has at most 1024 bytes/);
});

slowTest('small changes cannot grow one role, or all roles, past the limits, and deleting a role frees capacity', async () => {
  const f = await StoreFixture.open();
  const key = (i: number): string => String(i).padEnd(1_040_000);
  for (const role of ['a', 'b', 'c', 'd', 'e']) await submit(f, addRole(role));
  for (let i = 0; i < 4; i++) await submit(f, grant('a', key(i)));
  await assert.rejects(submit(f, grant('a', key(4))), /one user or role takes at most 4194304 bytes/);
  assert.throws(() => checkAuthChange(f.store.auth, grant('b', key(0)), 4 << 20), /at most 4194304/, 'pending changes count');
  for (const role of ['b', 'c', 'd']) for (let i = 0; i < 4; i++) await submit(f, grant(role, key(i)));
  await assert.rejects(submit(f, grant('e', key(0))), /all users and roles together take at most 16777216 bytes/);
  await submit(f, { method: 'roleDelete', request: { role: 'a' } });
  await submit(f, grant('e', key(0)));
  const { byteLength } = f.store.auth;
  await f.flush();
  await f.crashAndRecover();
  assert.equal(f.store.auth.byteLength, byteLength);
});
