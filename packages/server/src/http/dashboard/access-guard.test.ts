import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { HttpRequest } from '../../common/network/http-types.ts';
import { parseEndpointUrls } from '../../common/config/config.ts';
import { AccessGuard } from './access-guard.ts';

function requestFrom(peer: string, host: string, headers: Record<string, string> = {}): HttpRequest {
  return { method: 'GET', path: '/', headers: { host, ...headers }, peer } as unknown as HttpRequest;
}

const urls = parseEndpointUrls('http://db1.example.com:2379,unix:///run/kv.sock', 'test');
const config = { listenClientUrls: urls, advertiseClientUrls: [], hostWhitelist: ['kv.internal'] };
const guard = new AccessGuard('local', config);

test('unknown host names are rejected to prevent DNS rebinding', () => {
  for (const host of ['127.0.0.1:2379', 'localhost', '[::1]:2379', '10.0.0.11', 'db1.example.com:2379', 'DB1.example.com', 'kv.internal'])
    assert.equal(guard.check(requestFrom('127.0.0.1:5', host)), undefined, host);
  for (const host of ['evil.example.com:2379', 'localhost.evil.com', '', 'db1.example.com.evil.com', '127.0.0.1.evil.com'])
    assert.equal(guard.check(requestFrom('127.0.0.1:5', host))?.status, 421, host);
});

test('cross-origin requests are rejected', () => {
  const statusFor = (origin: string): number | undefined => guard.check(requestFrom('127.0.0.1:5', '127.0.0.1:2379', { origin }))?.status;
  assert.deepEqual(['http://127.0.0.1:2379', 'http://127.0.0.1:8080', 'https://evil.com', 'null'].map(statusFor), [
    undefined,
    403,
    403,
    403,
  ]);
});

test('only localhost may make changes, unless --dashboard says otherwise', () => {
  const reason = 'opened from another machine';
  assert.equal(guard.readOnlyReason(requestFrom('127.0.0.1:5', 'localhost:2379')), undefined);
  assert.equal(guard.readOnlyReason(requestFrom('[::1]:5', '[::1]:2379')), undefined);
  assert.equal(guard.readOnlyReason(requestFrom('10.0.0.9:5', '10.0.0.11:2379')), reason);
  // These requests arrive through a proxy on this machine.
  assert.equal(guard.readOnlyReason(requestFrom('127.0.0.1:5', 'localhost:2379', { 'x-forwarded-for': '10.0.0.9' })), reason);
  assert.equal(guard.readOnlyReason(requestFrom('127.0.0.1:5', 'db1.example.com')), reason);
  assert.equal(new AccessGuard('write', config).readOnlyReason(requestFrom('10.0.0.9:5', '10.0.0.11')), undefined);
  assert.equal(new AccessGuard('read', config).readOnlyReason(requestFrom('127.0.0.1:5', 'localhost')), 'started with --dashboard=read');
});
