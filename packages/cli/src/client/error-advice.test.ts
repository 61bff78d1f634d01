import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ClientError } from '@distrokv/client';
import { formatErrorWithRemedy } from './error-advice.ts';

test('an "unhealthy cluster" error explains the precondition for membership changes', () => {
  const remedy = 'the members must have been connected for 5 s: check "distrokv status --cluster" and retry';
  assert.equal(
    formatErrorWithRemedy(new ClientError('refused', 'etcdserver: unhealthy cluster')),
    `etcdserver: unhealthy cluster: ${remedy}`,
  );
});

test('a timeout suggests increasing --command-timeout', () => {
  const message = 'n1:2379: no response within 5000 ms; the write may have been applied: read it back before you repeat it';
  const expected = `${message} (increase --command-timeout if the server is busy)`;
  assert.equal(formatErrorWithRemedy(new ClientError('unknown-outcome', message, { reasons: ['response-timeout'] })), expected);
});

test('a TLS connection to a plaintext endpoint suggests the http:// scheme', () => {
  const error = new ClientError('unreachable', '127.0.0.1:7000: TLS: wrong version number', { reasons: ['not-tls'] });
  assert.match(
    formatErrorWithRemedy(error),
    /^cannot reach 127\.0\.0\.1:7000: TLS: wrong version number: the endpoint does not use TLS: specify it as http:\/\/HOST:PORT$/,
  );
});

test('with --data-dir, the remedy names no server', () => {
  const advise = (error: ClientError): string => formatErrorWithRemedy(error, 'put', true);
  const refused = (text: string): string => advise(new ClientError('refused', `etcdserver: ${text}`));
  assert.match(refused('request is too large'), /write less at once, or run the command .* a higher maxRequestBytes$/);
  assert.match(refused('too many operations in txn request'), /split it, or run the command .* a higher maxTxnOps$/);
  assert.match(refused('too many operations in txn request: at most 9 keys'), /9 keys$/);
  assert.match(refused('mvcc: database space exceeded'), /"distrokv alarm disarm", each with --data-dir$/);
  assert.equal(advise(new ClientError('unreachable', 'store: closed')), 'cannot reach store: closed');
});
