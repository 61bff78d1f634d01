// Tests `make-mirror` and `mirror --from` between two real members. tests/cluster/cli.test.ts covers outages.
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { createClient, etcdserverpb as pb, raiseRevision } from '@distrokv/client';
import { runCommandLine } from '../program.ts';
import { FakeHost } from '../test-support/fake-host.ts';
import { type RealServer, startRealServer } from 'distrokv/internal/test-support/real-server';
import { MirrorFence, guardedTxn } from './mirror-fence.ts';
import { MirrorWriter } from './mirror-writer.ts';
import { waitUntil } from 'distrokv/internal/test-support/wait-until';

let [source, target]: RealServer[] = [];

async function runOn(server: RealServer | undefined, ...argv: string[]): Promise<string> {
  const host = new FakeHost({ env: { DISTROKV_ENDPOINTS: server?.endpoint ?? '' } });
  assert.equal(await runCommandLine(argv, host), 0, host.err);
  return host.out;
}

/** Runs `make-mirror` until the target has `expected` under `prefix`, and returns its standard error. */
async function mirrorUntil(expected: string, prefix: string, flags: readonly string[], change: () => Promise<unknown>): Promise<string> {
  const host = new FakeHost({ env: { DISTROKV_ENDPOINTS: source?.endpoint ?? '' } });
  const code = runCommandLine(['make-mirror', target?.endpoint ?? '', ...flags], host);
  await change();
  await waitUntil(async () => (await runOn(target, 'get', '--prefix', prefix)) === expected);
  host.requestStop('enough');
  assert.equal(await code, 0, host.err);
  return host.err;
}

describe('mirrors', () => {
  before(async () => {
    [source, target] = await Promise.all([startRealServer(), startRealServer()]);
  });
  after(() => Promise.all([source?.close(), target?.close()]));

  test('make-mirror replicates puts and deletes, keeps, replaces or strips the prefix, and resumes from a revision', async () => {
    await runOn(source, 'put', 'app/a', '1');
    await runOn(source, 'put', 'app/b', '2');
    await runOn(source, 'put', 'other', '3');
    const change = async (): Promise<void> => {
      await runOn(source, 'put', 'app/c', '3');
      await runOn(source, 'del', 'app/a');
    };
    const end = await mirrorUntil('app/b\n2\napp/c\n3\n', 'app/', ['--prefix=app/', '--max-txn-ops=1'], change);
    const [, next = ''] = /^Mirrored up to revision \d+: resume with --rev (\d+)\.\n$/.exec(end) ?? assert.fail(end);
    assert.equal(await runOn(target, 'get', 'other'), '');
    await mirrorUntil('new/b\n2\nnew/c\n3\n', 'new/', ['--prefix', 'app/', '--dest-prefix', 'new/'], async () => {});
    await mirrorUntil('b\n2\n', 'b', ['--prefix', 'app/', '--no-dest-prefix'], async () => {});
    await runOn(source, 'put', 'app/later', '4');
    await runOn(target, 'del', '--prefix', '');
    await mirrorUntil('app/later\n4\n', 'app/', ['--prefix', 'app/', '--rev', next], async () => {});
  });

  test('mirror --from copies a cluster, follows it, and cuts over with its leases', async () => {
    const from = ['mirror', '--from', source?.endpoint ?? ''];
    const host = new FakeHost({ env: { DISTROKV_ENDPOINTS: target?.endpoint ?? '' } });
    await runOn(target, 'put', 'precious', 'mine');
    assert.equal(await runCommandLine(from, host), 1);
    assert.match(host.err, /already has keys, which the mirror would delete/);
    await runOn(target, 'del', '--prefix', '');
    const [, lease = ''] = /^lease (\w+) granted/.exec(await runOn(source, 'lease', 'grant', '600')) ?? assert.fail();
    await runOn(source, 'put', 'leased', 'for a while', '--lease', lease);
    const following = new FakeHost({ env: { DISTROKV_ENDPOINTS: target?.endpoint ?? '' } });
    const ended = runCommandLine(from, following);
    await waitUntil(async () => (await runOn(target, 'get', 'leased')) !== '');
    await runOn(source, 'put', 'live', '1');
    await waitUntil(async () => (await runOn(target, 'get', 'live')) !== '');
    following.requestStop('enough');
    assert.equal(await ended, 0, following.err);
    assert.match(following.err, /To cut over: stop the applications that write to the source/);
    await runOn(source, 'del', 'live');
    await runOn(source, 'put', 'while it was away', '2');
    await raiseRevision(2 ** 40, { endpoints: [source?.endpoint ?? ''] });
    assert.match(await runOn(target, ...from, '--switch'), /copied all keys and 1 leases\. Start your applications/);
    assert.equal(await runOn(target, 'get', '--prefix', ''), await runOn(source, 'get', '--prefix', ''));
    assert.match(await runOn(target, 'lease', 'timetolive', lease, '--keys'), /granted with TTL\(600s\).*attached keys\(\[leased\]\)/);
    await using client = createClient({ endpoints: [target?.endpoint ?? ''] });
    assert.ok(((await client.put('next', '')).header?.revision ?? 0) > 2 ** 40, "the revision does not fall below the source's");
    await assert.rejects(client.watch('next', { afterRevision: 2 ** 40 }).next(), { code: 'compacted' });
    await runOn(target, 'del', '--prefix', '');
  });

  test('a cutover that may not raise the revision fails, and root can repeat it', async (t) => {
    const guarded = await startRealServer();
    t.after(() => guarded.close());
    for (const command of [
      'user add root:pw',
      'user grant-role root root',
      'user add mover:pw',
      'role add mover',
      'user grant-role mover mover',
    ])
      await runOn(guarded, ...command.split(' '));
    await runOn(guarded, 'role', 'grant-permission', 'mover', 'readwrite', '', '--prefix');
    await runOn(guarded, 'auth', 'enable');
    await raiseRevision(2 ** 41, { endpoints: [source?.endpoint ?? ''] });
    const cutover = ['mirror', '--from', source?.endpoint ?? '', '--switch'];
    const host = new FakeHost({ env: { DISTROKV_ENDPOINTS: guarded.endpoint } });
    assert.equal(await runCommandLine([...cutover, '--user', 'mover:pw'], host), 1);
    assert.match(host.err, /the revision would fall .* as a user with the root role/);
    assert.match(await runOn(guarded, ...cutover, '--user', 'root:pw'), /^Cutover complete/);
  });

  test('a cluster cannot mirror itself', async () => {
    const endpoint = source?.endpoint ?? '';
    await runOn(source, 'del', '--prefix', '');
    for (const [words, expected] of [
      [['mirror', '--from', endpoint], /--from and --endpoints refer to the same cluster/],
      [['make-mirror', endpoint], /the source and the destination are the same cluster/],
    ] as const) {
      const host = new FakeHost({ env: { DISTROKV_ENDPOINTS: endpoint } });
      assert.equal(await runCommandLine([...words], host), 2);
      assert.match(host.err, expected);
      assert.equal(await runOn(source, 'get', '--prefix', ''), '', 'no bookkeeping keys remain');
    }
  });

  test('a delayed write cannot overwrite a newer value or restore a deleted key', async () => {
    await using client = createClient({ endpoints: [target?.endpoint ?? ''] });
    const signal = new AbortController();
    const put = (value: string): pb.RequestOp[] => [
      { request: { case: 'requestPut', value: pb.PutRequest.create({ key: utf8('late'), value: utf8(value) }) } },
    ];
    let lateWrite: Partial<pb.TxnRequest> = {};
    {
      await using fence = new MirrorFence(client, signal.signal);
      const { lease, guard } = await fence.currentToken();
      lateWrite = guardedTxn(put('old'), guard);
      // Simulate a timeout, after which the next attempt uses a new lease.
      await lease.revoke();
      await fence.write(put('old'));
      await fence.write(put('new'));
      assert.equal((await client.txn(lateWrite)).succeeded, false);
      assert.equal(await runOn(target, 'get', 'late', '--print-value-only'), 'new\n');
    }
    await client.delete('late');
    assert.equal((await client.txn(lateWrite)).succeeded, false);
    assert.equal(await runOn(target, 'get', '--prefix', 'make-mirror/'), '', 'no guard key remains');
  });

  test('a transaction writes each key once, keeps revisions together, and respects the operation limit', async () => {
    const sent: number[] = [];
    const writer = new MirrorWriter(async (operations) => sent.push(operations.length), 3);
    const put = (...keys: string[]): Promise<void> => writer.add(keys.map((key) => ({ key: utf8(key), value: utf8('v') })));
    await put('a');
    await put('b');
    await put('a');
    await put('c', 'd', 'e');
    await put('f', 'g', 'h', 'i');
    await writer.flush();
    await writer.flush();
    assert.deepEqual(sent, [2, 1, 3, 3, 1]);
    assert.equal(writer.written, 10);
  });
});
