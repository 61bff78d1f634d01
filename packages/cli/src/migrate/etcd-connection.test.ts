// Tests the connection of `migrate` against a real member, which stands in for etcd.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { startRealServer } from 'distrokv/internal/test-support/real-server';
import { EtcdConnection } from './etcd-connection.ts';

test('changes that have not been read yet do not block the other calls', async (t) => {
  const [server, stop] = [await startRealServer(), new AbortController()];
  t.after(() => server.close());
  await using etcd = new EtcdConnection({ endpoints: [server.endpoint], requestTimeoutMs: 30_000 }, stop.signal);
  etcd.clusterId = (await etcd.client.get('key')).header?.clusterId ?? 0n;
  for (let i = 0; i < 12; i++) await etcd.client.put('key', new Uint8Array(1_040_000));
  const changes = etcd.changesAfter(1, stop.signal);
  for (let read = 0; read < 4; read++) {
    await changes.next();
    // The rest arrives meanwhile, as far as flow control allows.
    await sleep(100);
    assert.equal((await etcd.status()).revision, 13);
  }
  stop.abort();
});
