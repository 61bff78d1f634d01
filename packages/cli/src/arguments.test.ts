import assert from 'node:assert/strict';
import { test } from 'node:test';
import { normalizeArguments } from './arguments.ts';
import { createProgram } from './program.ts';
import { FakeHost } from './test-support/fake-host.ts';

const normalize = (...argv: string[]): string[] => normalizeArguments(argv, createProgram(new FakeHost()));

test('a long flag may have a single dash, with or without "="', () => {
  assert.deepEqual(normalize('server', '-name', 'n1', '-data-dir=/x'), ['server', '--name', 'n1', '--data-dir', '/x']);
  assert.deepEqual(normalize('-endpoints=a:1', 'get', '-prefix', 'k'), ['get', '--endpoints', 'a:1', '--prefix', 'k']);
  assert.deepEqual(normalize('get', '-w=json', 'k', '-w', 'table'), ['get', '-w', 'json', 'k', '-w', 'table']);
});

test('a boolean flag accepts an explicit true or false', () => {
  assert.deepEqual(normalize('get', 'k', '--prefix=true', '--keys-only=F'), ['get', 'k', '--prefix']);
  assert.throws(() => normalize('get', 'k', '--prefix=maybe'), /--prefix: invalid value "maybe": expected true or false/);
});

test('an etcd boolean flag does not consume the next argument', () => {
  assert.deepEqual(normalize('server', '--pre-vote', 'node1', '50051'), ['server', '--pre-vote=true', 'node1', '50051']);
  assert.deepEqual(normalize('server', '--pre-vote=false'), ['server', '--pre-vote=false']);
});

test('flag values and arguments after "--" are never rewritten', () => {
  assert.deepEqual(normalize('client', '-key', '-val', '-val', '--op'), ['client', '--key', '-val', '--val', '--op']);
  assert.deepEqual(normalize('server', '--quota-backend-bytes', '-1'), ['server', '--quota-backend-bytes', '-1']);
  assert.deepEqual(normalize('put', '--', '-prefix', '-w=json'), ['put', '--', '-prefix', '-w=json']);
  // Commander consumes one "--", and the command receives the other.
  assert.deepEqual(normalize('watch', 'k', '--', 'sh', '-c'), ['watch', 'k', '--', '--', 'sh', '-c']);
});

test('a flag of another command is left for commander to reject', () => {
  assert.deepEqual(normalize('put', '-prefix', 'k'), ['put', '-prefix', 'k']);
});

test('the flags of an etcdctl or etcdutl command may come before its name', () => {
  const restore = ['snapshot', 'restore', '--data-dir', 'snapshot', '--skip-hash-check', 'f'];
  assert.deepEqual(normalize('--data-dir', 'snapshot', 'snapshot', '--skip-hash-check=true', 'restore', 'f'), restore);
  assert.deepEqual(normalize('snapshot', '--data-dir=snapshot', '--skip-hash-check', 'restore', 'f'), restore);
  assert.deepEqual(normalize('--debug', '-d', 'x', '--limit', '1', 'get', 'k'), ['get', '--debug', '-d', 'x', '--limit', '1', 'k']);
  assert.deepEqual(normalize('--timeout', '1s', 'snapshot', 'status', 'f'), ['snapshot', 'status', '--timeout', '1s', 'f']);
  assert.deepEqual(normalize('--name=a', 'server'), ['--name=a']);
});

test('an etcdctl command may be abbreviated to a unique prefix', () => {
  assert.deepEqual(normalize('mem', 'l'), ['member', 'list']);
  assert.deepEqual(normalize('-w', 'json', 'snap', 'st', 'f'), ['snapshot', 'status', '-w', 'json', 'f']);
  for (const word of ['de', 'ls', 'serv']) assert.deepEqual(normalize(word), [word]);
});

test('the last occurrence of a boolean flag wins', () => {
  assert.deepEqual(normalize('del', '--prefix', 'k', '--prefix=false'), ['del', 'k']);
  assert.deepEqual(normalize('del', '--prefix=0', 'k', '--prefix'), ['del', 'k', '--prefix']);
});
