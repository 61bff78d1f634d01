// Tests `register` against a DistroKV member and a real etcd, with authentication, and in processes that pause and end.
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { type TestContext, after, before, describe, test } from 'node:test';
import { type Client, createAuthClient, createClient } from '@distrokv/client';
import { type Store, connect, register } from '@distrokv/kv';
import { TestCluster, repository } from '../support/cluster.ts';
import { RealEtcd } from '../support/etcd.ts';
import { unless } from '../support/programs.ts';
import { HANG_MS, waitUntil } from '../support/wait.ts';

const LOGIN = { user: 'service', password: 'secret' };
const ROOT = { username: 'root', password: LOGIN.password };

for (const kind of ['distrokv', 'etcd'] as const)
  describe(`against ${kind}`, { skip: kind === 'etcd' && unless('etcd'), timeout: HANG_MS }, () => {
    let server: TestCluster | RealEtcd;
    let kv: Store;
    let root: Client;

    before(async () => {
      server = (await (kind === 'etcd' ? RealEtcd.start() : TestCluster.start(1, ['--bcrypt-cost=4']))) ?? assert.fail();
      await using auth = createAuthClient({ endpoints: server.endpoints });
      for (const username of [ROOT.username, LOGIN.user]) {
        await Promise.all([auth.addUser(username, LOGIN.password), auth.addRole(username)]);
        await auth.grantRole(username, username);
      }
      await auth.grant(LOGIN.user, 'readwrite', 'up/', { prefix: true });
      await auth.enable();
      root = createClient({ endpoints: server.endpoints, ...ROOT });
      kv = await connect(server.endpoints, { ...LOGIN, requestTimeout: '1m' });
    });
    after(async () => {
      await Promise.all([kv?.close(), root?.close()]);
      await server[Symbol.asyncDispose]();
    });

    const until = (key: string, value: string | undefined): Promise<unknown> =>
      waitUntil(`${key} is ${value}`, async () => (await kv.get(key)) === value);

    /** Resolves when `code` has run. The process then lives until its standard input ends. */
    async function startService(t: TestContext, code: string): Promise<ChildProcess & { warnings: string }> {
      const program = `import { connect, register } from '@distrokv/kv';
        const kv = await connect(${JSON.stringify(server.endpoints)}, ${JSON.stringify({ ...LOGIN, requestTimeout: '1h' })});
        ${code}; console.log('started'); process.stdin.resume();`;
      const child = Object.assign(spawn(process.execPath, ['--expose-gc', '--input-type=module', '-e', program], { cwd: repository }), {
        warnings: '',
      });
      t.after(() => child.kill('SIGKILL'));
      child.stderr.on('data', (chunk) => (child.warnings += String(chunk)));
      await once(child.stdout, 'data');
      return child;
    }

    test('a refused registration leaves no lease', async () => {
      await assert.rejects(register(kv, 'elsewhere', ''), { reason: 'permission-denied' });
      await assert.rejects(register(kv, 'up/large', 'x'.repeat(1_800_000)), { code: 'too-large' });
      await waitUntil('no lease is left', async () => (await root.leases()).leases.length === 0);
    });

    test('an update writes a large value although the lease was revoked', async () => {
      await using registration = await register(kv, 'up/large', '', { ttl: '1h' });
      await root.leaseRevoke((await root.get('up/large')).kvs[0]?.lease ?? 0n);
      await registration.update('x'.repeat(1_500_000));
      await assert.rejects(registration.update('x'.repeat(1_800_000)), { code: 'too-large' });
      assert.equal((await kv.get('up/large'))?.length, 1_500_000);
    });

    test("a registration neither replaces nor deletes its successor's value", async () => {
      const [old, next] = [await register(kv, 'up/a', 'old', { ttl: '1h' }), await register(kv, 'up/a', 'next', { ttl: '1h' })];
      await assert.rejects(old.update('again'), { code: 'conflict' });
      await old.release();
      assert.equal(await kv.get('up/a'), 'next');
      await next.release();
      assert.equal(await kv.get('up/a'), undefined);
    });

    test('a key without a handle returns after another writer and after a pause, and goes with its process', async (t) => {
      const service = await startService(
        t,
        "await (await register(kv, 'up/b', 'starting', { ttl: '2s' })).update('ready'); setTimeout(gc)",
      );
      await kv.set('up/b', 'other');
      await waitUntil('the service warns', () => /cannot keep .*up\/b.* another writer has taken/.test(service.warnings));
      await kv.delete('up/b');
      await until('up/b', 'ready');
      // Windows cannot pause a process.
      if (process.platform !== 'win32') {
        service.kill('SIGSTOP');
        await until('up/b', undefined);
        service.kill('SIGCONT');
        await until('up/b', 'ready');
      }
      service.kill('SIGKILL');
      await until('up/b', undefined);
    });

    test('a registration does not keep its process alive, even while it waits for the server', async (t) => {
      // The timer outlasts the start of the next check.
      const service = await startService(
        t,
        "await register(kv, 'up/c', '', { ttl: '2s' }); process.stdin.on('end', () => setTimeout(() => {}, 1000))",
      );
      await server.kill(0);
      service.stdin?.end();
      assert.deepEqual(await once(service, 'exit'), [0, null]);
    });
  });
