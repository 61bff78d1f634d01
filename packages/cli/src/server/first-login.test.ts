// Tests that a member with authentication is prepared for logins when it has started.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Worker } from 'node:worker_threads';
import { createAuthClient } from '@distrokv/client';
import { startRealServer } from 'distrokv/internal/test-support/real-server';
import { temporaryDirectory } from 'distrokv/internal/test-support/temporary-directory';

test('a start computes one bcrypt hash on a thread, and only if authentication is on', async (t) => {
  const dataDirectory = temporaryDirectory(t);
  let hashes = 0;
  const onWorker = (worker: Worker): void =>
    void worker.on('message', ({ result }: { result?: unknown }) => {
      if (typeof result === 'string' && result.startsWith('$2a$')) hashes++;
    });
  process.on('worker', onWorker);
  t.after(() => process.off('worker', onWorker));

  const first = await startRealServer({ dataDirectory });
  const auth = createAuthClient({ endpoints: [first.endpoint] });
  try {
    await auth.addUser('root', 'secret');
    await auth.addRole('root');
    await auth.grantRole('root', 'root');
    await auth.enable();
  } finally {
    await auth.close();
    await first.close();
  }
  assert.equal(hashes, 1, "only root's password was hashed");

  const second = await startRealServer({ dataDirectory });
  const hashesAtStart = hashes - 1;
  await second.close();
  assert.equal(hashesAtStart, 1);
});
