// Tests that changes to some users and roles do not disturb the others, with complete members in simulated time.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { messageOf, utf8 } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import { PASSWORD, Tenants, type TenantsOptions } from '../../../test-support/tenants.ts';
import { slowTest } from '../../../test-support/tier.ts';

const auth = pb.Auth.methods;
const JWT: TenantsOptions = {
  settings: { jwt: { signMethod: 'HS256', privateKeyFile: '/secret', ttlMs: 3_600_000 } },
  async prepare(members, name) {
    const file = await members.diskOf(name).open('/secret', 'write');
    file.writeSync(utf8('a shared secret'), 0);
    await file.close();
  },
};

for (const [tokens, options] of [['simple tokens', {}] as const, ['JWT', JWT] as const])
  slowTest(`with ${tokens}, a tenant logs in and writes on every member during a stream of changes to others`, async (t) => {
    const names = ['n1', 'n2', 'n3'];
    const tenants = await Tenants.start(t, { ...options, names });
    const { time } = tenants.members;
    const root = await tenants.enable();
    let [roles, isRunning] = [0, true];
    const admins = Array.from({ length: 4 }, async (_, i) => {
      await time.timers.sleep(3 * i);
      while (isRunning) await root.send(auth.roleAdd, { name: `team ${roles++}` });
    });
    try {
      for (const name of names) {
        const startedMs = time.monotonicMs();
        const shop = await tenants.logIn('shop', name);
        for (let i = 0; i < 3; i++) await shop.put('shop/key');
        assert.ok(time.monotonicMs() - startedMs < 1500, `${name} took ${time.monotonicMs() - startedMs} ms`);
      }
    } finally {
      isRunning = false;
      await tenants.members.waitFor(Promise.all(admins));
    }
    assert.ok(roles > 40);
    for (const name of names) assert.equal((await tenants.auditLines(name)).filter(({ outcome = 'ok' }) => outcome !== 'ok').length, 0);
  });

test('a JWT follows the permissions of its user, and ends with the password', async (t) => {
  const tenants = await Tenants.start(t, JWT);
  const [root, shop, billing] = [await tenants.enable(), await tenants.logIn('shop'), await tenants.logIn('billing')];
  await root.call(auth.userRevokeRole, { name: 'shop', role: 'shop' });
  await assert.rejects(shop.put('shop/key'), /permission denied/);
  await root.call(auth.userGrantRole, { user: 'shop', role: 'shop' });
  await shop.put('shop/key');
  await root.call(auth.userChangePassword, { name: 'shop', password: PASSWORD });
  await root.call(auth.userDelete, { name: 'billing' });
  await root.call(auth.userAdd, { name: 'billing', password: PASSWORD });
  for (const caller of [shop, billing]) await assert.rejects(caller.call(pb.Lease.methods.leaseGrant, { ttl: 5 }), /invalid auth token/);
});

test('failed logins are answered late, and take a few lines of the log however many there are', async (t) => {
  const tenants = await Tenants.start(t);
  const { time, warnings } = tenants.members;
  await tenants.enable();
  const anonymous = tenants.connect();
  const logIn = (name: string): Promise<unknown> => anonymous.send(auth.authenticate, { name, password: 'outdated' }).catch(messageOf);
  warnings.length = 0;
  const logins = Promise.all([logIn('shop'), logIn('shop'), ...Array.from({ length: 100 }, (_, i) => logIn(`nobody ${i}`))]);
  let isAnswered = false;
  void logIn('nobody').then(() => (isAnswered = true));
  await time.advance(200);
  assert.equal(isAnswered, false);
  assert.deepEqual(
    new Set(await tenants.members.waitFor(logins)),
    new Set(['etcdserver: authentication failed, invalid user ID or password']),
  );
  await time.advance(200_000);
  assert.equal(warnings.length, 4, 'the first failure and a summary, for shop and for all unknown names');
});
