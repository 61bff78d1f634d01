// An embedded member whose disk fails, hangs or loses power.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom } from '@distrokv/base';
import { MemoryFileSystem } from '@distrokv/env';
import { storeOn } from '@distrokv/kv';
import { createInProcessClient } from '../embedded/in-process-client.ts';
import { clientEnv, createTestEnvironment, startMember } from './memory-member.ts';
import { slowTest } from '../test-support/tier.ts';

test('a disk failure gives unknown-outcome for the write, and later calls report why the store stopped', async () => {
  const testEnv = createTestEnvironment();
  const fs = new MemoryFileSystem();
  const server = await startMember(testEnv, { fs });
  await testEnv.time.until(server.ready);
  const client = createInProcessClient(server, { name: 'store', env: clientEnv(testEnv) });
  await client.put('a', '1');
  fs.onOperation = ({ kind }) => (kind === 'sync' ? 'io' : undefined);
  await assert.rejects(client.put('a', '2'), { code: 'unknown-outcome' });
  await assert.rejects(client.get('a'), {
    code: 'unreachable',
    message: /^store: member stopped after a fatal error:.*input\/output error/,
  });
  assert.equal(server.peek(Buffer.from('a')), undefined);
  await client.close();
  testEnv.time.close();
});

test('a write waits indefinitely for a hung disk, unless its signal aborts', async () => {
  const testEnv = createTestEnvironment();
  const fs = new MemoryFileSystem();
  const server = await startMember(testEnv, { fs });
  await testEnv.time.until(server.ready);
  const env = clientEnv(testEnv);
  const client = createInProcessClient(server, { name: 'store', env });
  const kv = storeOn(client, { env, close: () => client.close() });
  let resume = (): void => {};
  const hanging = new Promise<void>((resolve) => (resume = resolve));
  fs.delayBy((kind) => (kind === 'sync' ? hanging : undefined));
  const stop = new AbortController();
  const [slowWrite, cancelledWrite] = [kv.set('a', '1'), kv.set('b', '1', { signal: stop.signal })];
  await testEnv.time.advance('20s');
  stop.abort();
  await assert.rejects(cancelledWrite, { code: 'cancelled', maybeApplied: true });
  resume();
  await slowWrite;
  assert.equal(await kv.get('a'), '1');
  await kv.close();
  await testEnv.time.until(server.stop({ graceMs: 0 }));
  testEnv.time.close();
});

slowTest('a new store keeps every acknowledged write after a power loss at any point', async () => {
  /** Returns whether the member shut down cleanly. */
  const use = async (fs: MemoryFileSystem, onAcknowledged: (n: number) => void): Promise<boolean> => {
    const testEnv = createTestEnvironment();
    const server = await startMember(testEnv, { fs }).catch(() => undefined);
    if (server === undefined) return false;
    await testEnv.time.until(Promise.race([server.ready, server.stopped]));
    const client = createInProcessClient(server, { name: 'store', env: clientEnv(testEnv) });
    try {
      const { kvs } = await client.get('n');
      const before = Number(Buffer.from(kvs[0]?.value ?? []).toString());
      onAcknowledged(before);
      for (let n = before + 1; n <= before + 3; n++) {
        await client.put('n', `${n}`);
        onAcknowledged(n);
        await testEnv.time.advance('600ms');
      }
      await testEnv.time.until(server.stop({ graceMs: 0 }));
      return true;
    } catch {
      return false;
    } finally {
      await client.close();
      testEnv.time.close();
    }
  };
  for (let change = 0, finishedCleanly = false; !finishedCleanly; change++) {
    const fs = new MemoryFileSystem();
    fs.onOperation = ({ mutation }) => (mutation === change ? 'crash' : undefined);
    let acknowledged = 0;
    finishedCleanly = await use(fs, (n) => (acknowledged = n));
    let found: number | undefined;
    const afterCrash = fs.crash(change % 2 === 0 ? 'lost' : 'reordered', seededRandom(change));
    assert.ok(await use(afterCrash, (n) => (found ??= n)), `restart after disk operation ${change}`);
    assert.ok(
      found === acknowledged || found === acknowledged + 1,
      `found ${found}, acknowledged ${acknowledged}, after disk operation ${change}`,
    );
  }
});

test('a transaction reads from memory, except for a key that was written after its first read', async () => {
  const testEnv = createTestEnvironment();
  const server = await startMember(testEnv, { fs: new MemoryFileSystem() });
  await testEnv.time.until(server.ready);
  const env = clientEnv(testEnv);
  const client = createInProcessClient(server, { name: 'store', env });
  let requests = 0;
  const get: typeof client.get = (key, options) => {
    requests++;
    return client.get(key, options);
  };
  const kv = storeOn({ ...client, get }, { env, close: () => client.close(), peek: (key, end) => server.peek(key, end) });
  for (const key of ['old', 'first', 'later', 'changed']) await kv.set(key, '1');
  const seen: unknown[] = [];
  await kv.transaction(async (tx) => {
    const first = await tx.get('first');
    if (seen.length === 0) await kv.set('changed', '2');
    seen.push([first, await tx.get('old'), await tx.get('later'), await tx.get('changed')]);
    tx.set('first', '2');
  });
  assert.deepEqual(seen, [
    ['1', '1', '1', '1'],
    ['1', '1', '1', '2'],
  ]);
  assert.equal(requests, 1);
  await kv.close();
  testEnv.time.close();
});

test('getMany reads from memory, and reads every key again if one of them needs a request', async () => {
  const testEnv = createTestEnvironment();
  const server = await startMember(testEnv, { fs: new MemoryFileSystem() });
  await testEnv.time.until(server.ready);
  const env = clientEnv(testEnv);
  const client = createInProcessClient(server, { name: 'store', env });
  const readKeys: number[] = [];
  const txn: typeof client.txn = (request, options) => {
    if (options?.isReadOnly === true) readKeys.push(request.success?.length ?? 0);
    return client.txn(request, options);
  };
  const peek: typeof server.peek = (key, end) => (end === 'on disk'.length ? undefined : server.peek(key, end));
  const kv = storeOn({ ...client, txn }, { env, close: () => client.close(), peek });
  const at = await kv.set('a', 'old');
  await kv.setMany(Object.entries({ a: '1', b: '2', 'on disk': '3' }));
  assert.deepEqual([await kv.getMany(['b', 'absent', 'a', 'b']), readKeys], [['2', undefined, '1', '2'], []]);
  assert.deepEqual([await kv.getMany(new Set(['a', 'on disk', 'b']).values()), readKeys], [['1', '3', '2'], [3]]);
  assert.deepEqual(await kv.getMany(['a', 'b'], { at }), ['old', undefined]);
  await kv.close();
  testEnv.time.close();
});
