// Tests that the audit log tells who removed a key, and that no tenant can use it against the others.
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { etcdserverpb as pb, keyspb, quotapb } from '@distrokv/proto';
import type { AuditLine } from '../../test-support/audit-lines.ts';
import { Tenants } from '../../test-support/tenants.ts';

const [kv, lease] = [pb.KV.methods, pb.Lease.methods];
const about = (lines: readonly AuditLine[], key: string): AuditLine[] =>
  lines.filter(({ keys }) => JSON.stringify(keys ?? []).includes(key));

test('every member logs the keys that a revoked lease, an expired lease and a TTL remove', async (t) => {
  const tenants = await Tenants.start(t, { names: ['n1', 'n2', 'n3'] });
  const [root, shop] = [await tenants.enable(), await tenants.logIn('shop')];
  for (const [key, id, ttl] of [['shop/revoked', 10n, 60] as const, ['shop/expired', 11n, 2] as const]) {
    await shop.call(lease.leaseGrant, { id, ttl });
    await shop.call(kv.txn, { success: [{ request: { case: 'requestPut', value: pb.PutRequest.create({ key: utf8(key), lease: id }) } }] });
  }
  const revision = (await root.call(lease.leaseRevoke, { id: 10n })).header?.revision;
  await shop.put('shop/touched');
  const touch = keyspb.KeyChange.create({ kind: keyspb.KeyChangeKind.TOUCH, key: utf8('shop/touched'), ttlMs: 1 });
  await root.call(keyspb.Keys.methods.write, { changes: [touch] });
  await tenants.members.time.advance(5000);

  const lines = await tenants.auditLines();
  const story = (key: string): unknown[] => about(lines, key).map(({ kind, user, cause, keys }) => [kind, user, cause, keys]);
  assert.deepEqual(story('shop/revoked'), [
    ['write', 'shop', undefined, [{ op: 'put', key: 'shop/revoked', lease: 'a' }]],
    ['removal', 'root', 'lease', [{ op: 'delete', key: 'shop/revoked' }]],
  ]);
  assert.equal(about(lines, 'shop/revoked')[1]?.['revision'], revision);
  assert.deepEqual(story('shop/expired').at(-1), ['removal', null, 'lease', [{ op: 'delete', key: 'shop/expired' }]]);
  assert.deepEqual(story('shop/touched').slice(1), [
    ['write', 'root', undefined, [{ op: 'touch', key: 'shop/touched', ttlMs: 1 }]],
    ['removal', null, 'ttl', [{ op: 'delete', key: 'shop/touched' }]],
  ]);
  assert.equal((await tenants.auditLines('n3')).filter(({ kind }) => kind === 'removal').length, 3);
});

test('a key is cut before a session ID or a token, and can be found by its digest', async (t) => {
  const tenants = await Tenants.start(t);
  const [root, shop] = [await tenants.enable(), await tenants.logIn('shop')];
  const cases = [
    ['sessions/', '0b9e2f6c-5c1d-4a7e-9b53-7f1c2d3e4a5b'],
    ['shop/sessions/', 'custom-id'],
    ['sess:', 'k3Jx_9QmZ-2vB7nLp0RtYw4HsD8fGa1c'],
  ] as const;
  for (const [prefix, id] of cases) {
    await root.put(prefix + id);
    await shop.call(kv.range, { key: utf8(`x/${prefix}${id}`) }).catch(() => {});
  }
  await root.put(`pods/${cases[0][1]}`);
  const lines = await tenants.auditLines();
  for (const [prefix, id] of cases) {
    const keySha256 = createHash('sha256').update(`${prefix}${id}`).digest('hex');
    assert.deepEqual(about(lines, keySha256)[0]?.['keys'], [{ op: 'put', key: prefix, keyLength: prefix.length + id.length, keySha256 }]);
    assert.equal(about(lines, id).length, id === cases[0][1] ? 1 : 0);
  }
});

test('the rejected calls of one user are counted beyond a burst, and those of another are still logged', async (t) => {
  const tenants = await Tenants.start(t);
  const [root, shop, billing] = [await tenants.enable(), await tenants.logIn('shop'), await tenants.logIn('billing')];
  await root.call(quotapb.Quotas.methods.setRateLimit, { user: 'shop', requestsPerSecond: 1 });
  const puts = Array.from({ length: 600 }, (_, i) => shop.send(kv.put, { key: utf8(i % 2 === 0 ? 'shop/key' : 'billing/key') }));
  await tenants.members.waitFor(Promise.allSettled(puts));
  await assert.rejects(billing.put('shop/other'));
  await tenants.members.time.advance(10_000);
  const lines = await tenants.auditLines();
  const ofShop = lines.filter(({ user }) => user === 'shop');
  assert.equal(ofShop.length, 1 + 100 + 2, 'the accepted put, the burst, and a count for each error');
  assert.equal(
    ofShop.reduce((sum, { count = 1 }) => sum + Number(count), 0),
    600,
  );
  assert.equal(about(lines, 'shop/other').length, 1);
});
