// Tests that a member with authentication enabled and no TLS on its peer port warns in its log and in `status`, but
// stays healthy.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createAuthClient } from '@distrokv/client';
import { Distrokv, LONG_TIMEOUTS, TestCluster } from '../support/cluster.ts';

const WARNING = 'authentication is enabled, but the peer port';

test('a member warns about a plaintext peer port when authentication is enabled, after a restart, and in status', async () => {
  await using cluster = await TestCluster.start(1, ['--bcrypt-cost=4']);
  const endpoint = cluster.endpoint(0);
  const run = async (...args: readonly string[]): Promise<Distrokv> => {
    const command = new Distrokv(['--endpoints', endpoint, ...args], { env: LONG_TIMEOUTS });
    assert.equal((await command.exited).code, 0, command.output);
    return command;
  };
  assert.equal((await run('status')).stderr, '');
  assert.ok(!cluster.process(0).output.includes(WARNING));

  const auth = createAuthClient({ endpoints: [endpoint] });
  await auth.addUser('root', 'secret');
  await auth.grantRole('root', 'root');
  await auth.enable();
  await auth.close();
  await cluster.process(0).waitForOutput(WARNING);

  const status = await run('--user=root:secret', 'status', '-w', 'json');
  assert.ok(status.stderr.startsWith(`Warning: ${endpoint}: ${WARNING} (${cluster.peerUrl(0)}) has no TLS`), status.stderr);
  // Operators' scripts treat any entry in `errors` as a failure.
  assert.doesNotMatch(status.output, /"errors"/);
  await run('--user=root:secret', 'endpoint', 'health');
  for (const probe of ['health', 'readyz']) assert.equal((await fetch(`http://${endpoint}/${probe}`)).status, 200);

  await cluster.kill(0, 'SIGTERM');
  await cluster.launch(0).waitForOutput(WARNING);
});
