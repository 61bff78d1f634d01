// Tests that no error message repeats a secret from a URL or an option. Every input here is rejected before any
// connection is made.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { inspect } from 'node:util';
import { connect } from '@distrokv/kv';
import { parseEndpointUrl, parseEndpointUrls, parseInitialCluster } from '@distrokv/server';
import { runCommandLine } from './program.ts';
import { parseConfig } from './server/config-file.ts';
import { FakeHost } from './test-support/fake-host.ts';

const SECRET = /s3c|r3t/;
/** Port 0 makes each URL invalid even without its credentials. */
const URLS = ['s3cr3t', 's3c/r3t', 's3c,r3t', 's3c#r3t', 's3c@r3t', 's3c=r3t']
  .flatMap((password) => [`https://user:${password}@127.0.0.1:0`, `user:${password}@127.0.0.1:0`])
  .concat('https://s3cr3t@127.0.0.1:0', 'https://127.0.0.1:0/?password=s3cr3t');

/** `inspect` includes the stack and the causes, as a logger would. */
function hasNoSecret(error: unknown): true {
  assert.doesNotMatch(inspect(error, { depth: 5 }), SECRET);
  return true;
}

async function assertRejectedQuietly(argv: readonly string[]): Promise<void> {
  const host = new FakeHost({ stdin: '' });
  assert.equal(await runCommandLine(argv, host), 2, `${argv.join(' ')}: ${host.err}`);
  assert.doesNotMatch(host.out + host.err, SECRET);
}

test('connect does not repeat credentials in an endpoint, and says where they belong', async () => {
  for (const url of URLS) for (const to of [url, url.split(',')]) await assert.rejects(connect(to), hasNoSecret);
  await assert.rejects(connect('https://user:s3cr3t@127.0.0.1:0'), { code: 'invalid-endpoint', message: /user and password options/ });
});

test('client commands do not repeat credentials in an endpoint', async () => {
  for (const url of URLS)
    for (const command of [['get', 'k'], ['status'], ['top'], ['endpoint', 'health'], ['endpoint', 'status']])
      await assertRejectedQuietly([...command, '--endpoints', url]);
});

test('the URL settings of a server keep credentials out of both their errors and their results', () => {
  const parsers = [
    (url: string) => parseEndpointUrls(url, 'listen-client-urls'),
    parseInitialCluster,
    (url: string) => parseInitialCluster(`n1=${url}`),
  ];
  for (const url of URLS)
    for (const parse of parsers) {
      let outcome: unknown;
      try {
        outcome = parse(url);
      } catch (error) {
        outcome = error;
      }
      hasNoSecret(outcome);
    }
  assert.throws(() => parseEndpointUrl('https://user:s3cr3t@127.0.0.1:0', 'listen'), hasNoSecret);
});

test('a misspelled or malformed option does not repeat its value', async () => {
  const options = [['--pasword=s3cr3t'], ['-pasword=s3cr3t'], ['-uroot:s3cr3t'], ['--user', 'root:s3cr3t\udcff']];
  for (const option of options) await assertRejectedQuietly(['get', 'k', '--endpoints', '127.0.0.1:0', ...option]);
  await assertRejectedQuietly(['user', 'add', 'root:s3cr3t\udcff', '--endpoints', '127.0.0.1:0']);
  await assertRejectedQuietly([
    'server',
    '--enable-distributed-tracing',
    '--distributed-tracing-address',
    'https://user:s3cr3t@127.0.0.1:0',
  ]);
  for (const value of ['s3cr3t', 'jwt,sign-method=HS256,secret=s3cr3t']) await assertRejectedQuietly(['server', '--auth-token', value]);
});

test('a syntax error in a config file does not repeat an unquoted password', () => {
  for (const password of ['*s3cr3t', '|s3cr3t', '"\\Us3cr3t00"'])
    assert.throws(() => parseConfig(`discovery-password: ${password}\n`, 'etcd.yml'), hasNoSecret);
});
