// What becomes of a registered key after a failure. The sweep itself judges only the calls that meet one.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { defined, fromUtf8 } from '@distrokv/base';
import { type Registration, register } from '@distrokv/kv';
import { USER } from '../features/auth.ts';
import { preloadServer } from '../host/preload.ts';
import { World } from '../world/world.ts';
import { FAILURES, type Failure } from './failures.ts';
import { APP } from './row.ts';
import { Site } from './site.ts';

await preloadServer();

const KEY = `${APP}service`;
const TTL_MS = 6000;

function testWith(
  name: string,
  title: string,
  script: (site: Site, failure: Failure, registration: Registration<string>) => Promise<void>,
): void {
  test(`${name}: ${title}`, async () => {
    const failure = defined(FAILURES[name], name);
    const world = new World({ seed: 1, usesGrpc: true });
    const site = new Site(world, failure.members ?? 1);
    await world.run(async () => {
      failure.configure?.(site);
      await site.start();
      // Without write sessions, a lost response leaves its outcome unknown.
      site.link.isEtcd = true;
      await script(site, failure, await register(site.kv, KEY, 'first', { ttl: `${TTL_MS}ms` }));
      await site.kv.close();
      await site.close();
    });
    assert.ifError(world.violation);
  });
}

async function settledValue({ world, root }: Site): Promise<string | undefined> {
  await world.sleep(2 * TTL_MS);
  const [pair] = (await root.get(KEY)).kvs;
  return pair && fromUtf8(pair.value);
}

async function revokeLease({ root }: Site): Promise<void> {
  await root.leaseRevoke(defined((await root.get(KEY)).kvs[0], KEY).lease);
}

for (const name of ['full store', 'quota of keys', 'quota of bytes', 'limit on the TTL of leases'])
  testWith(name, 'a key stays, and a lost one returns when there is room, without piling up leases', async (site, failure) => {
    site.link.arm(0, await failure.arrange(site));
    assert.equal(await settledValue(site), 'first');
    await revokeLease(site);
    assert.equal(await settledValue(site), undefined);
    await failure.heal?.(site);
    assert.equal(await settledValue(site), 'first');
    assert.equal((await site.root.leases()).leases.length, 1);
  });

testWith('limit on leases', 'one lease is enough for a key to return', async (site) => {
  await site.root.setRateLimit(USER, { requestsPerSecond: 1000, limits: { maxLeases: 1 } });
  for (let loss = 0; loss < 2; loss++) {
    await revokeLease(site);
    assert.equal(await settledValue(site), 'first');
  }
  await assert.rejects(register(site.kv, `${KEY}2`, ''), { reason: 'quota-exceeded' });
});

for (const name of ['crash of the only member', 'no leader'])
  testWith(name, 'an outage that outlasts the TTL deletes nothing', async (site, failure) => {
    site.link.arm(0, await failure.arrange(site));
    await site.world.sleep(3 * TTL_MS);
    await failure.heal?.(site);
    await settledValue(site);
    assert.deepEqual(new Set((await site.changesAfter(0, site.world)).map(({ value }) => value)), new Set(['first']));
  });

testWith('restore', 'the key gets back the value that the backup lacks', async (site, failure, registration) => {
  const strike = await failure.arrange(site);
  await registration.update('second');
  site.link.arm(0, strike);
  assert.equal(await settledValue(site), 'second');
  assert.notEqual(site.bypass.cluster, site.world);
});

testWith('lost response', 'the key returns with the value of an update that may have been applied', async (site, failure, registration) => {
  site.link.arm(1, await failure.arrange(site));
  await assert.rejects(registration.update('second'), { maybeApplied: true });
  await revokeLease(site);
  assert.equal(await settledValue(site), 'second');
});

testWith('lost response', 'a value that turns out to be refused does not keep the key away', async (site, failure, registration) => {
  await site.root.setQuota(APP, { maxBytes: 1000 });
  site.link.arm(1, await failure.arrange(site));
  await assert.rejects(registration.update('x'.repeat(2000)), { maybeApplied: true });
  await revokeLease(site);
  assert.equal(await settledValue(site), 'first');
});

testWith('lost response', 'a rejected register leaves no key', async (site, failure, registration) => {
  await registration.release();
  site.link.arm(1, await failure.arrange(site));
  await assert.rejects(register(site.kv, KEY, 'second'), { maybeApplied: true });
  assert.equal(await settledValue(site), undefined);
});

testWith('lost request', 'an update spares a successor that writes just before it', async (site, failure, registration) => {
  site.link.arm(0, async (request) => {
    site.link.arm(1, async () => void (await site.root.put(KEY, 'successor')));
    return (await failure.arrange(site))(request);
  });
  await assert.rejects(registration.update('second'), { code: 'conflict' });
  assert.equal(await settledValue(site), 'successor');
});
