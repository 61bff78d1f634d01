import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { createMemoryEnv } from '@distrokv/env';
import { TlsFiles } from './tls-files.ts';

test('the configured TLS versions and cipher suites apply to listeners and to peer connections', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const file = await env.fs.open('pem', 'create');
  await file.write(utf8('pem'), 0);
  const limits = { minVersion: 'TLS1.3' } as const;
  const files = await TlsFiles.open(env, { certFile: 'pem', keyFile: 'pem', clientCertAuth: false, limits });
  assert.deepEqual([files.server.limits, files.client.limits], [limits, limits]);
});
