import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Channel, GrpcError } from '@distrokv/grpc';
import { ClientError } from './errors.ts';
import { orWithPassword } from './password-fallback.ts';

test('a server without the services of DistroKV does not receive the password', async () => {
  const etcd = { unary: () => Promise.reject(new GrpcError('unimplemented', 'unknown service')) } as unknown as Channel;
  const result = orWithPassword(
    Promise.reject(new ClientError('refused', 'etcdserver: no leader')),
    { username: 'root', password: 'secret' },
    () => assert.fail('the password was sent'),
    (send) => send(etcd, {} as never),
  );
  await assert.rejects(result, /unknown service/);
});
