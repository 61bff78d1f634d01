// Tests the `auth`, `user` and `role` commands against a real member.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { GrpcError, createServer } from '@distrokv/grpc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { runCommandLine } from './program.ts';
import { FakeHost, type FakeHostOptions } from './test-support/fake-host.ts';
import { type RealServer, startRealServer } from 'distrokv/internal/test-support/real-server';
import { temporaryDirectory } from 'distrokv/internal/test-support/temporary-directory';

let server: RealServer;

async function run(words: string, options: FakeHostOptions = {}): Promise<string> {
  const host = new FakeHost({ ...options, env: { ETCDCTL_ENDPOINTS: server.endpoint, ...options.env } });
  const code = await runCommandLine(words === '' ? [] : words.split(' '), host);
  return `${host.out}${host.err}= ${code}`;
}

describe('the auth, user and role commands', () => {
  before(async () => {
    server = await startRealServer();
  });
  after(() => server.close());

  test('users can be created, and log in by flag, environment variable, file, standard input or prompt', async (t) => {
    const directory = temporaryDirectory(t);
    const file = join(directory, 'password');
    writeFileSync(file, 'a:b\r\n');
    const marked = join(directory, 'marked');
    writeFileSync(marked, '\uFEFFnew\r');
    const steps: readonly (readonly [string, FakeHostOptions, string | RegExp])[] = [
      [
        'user add root',
        { typed: ['secret', 'secret'] },
        'User root created\nPassword of root: \nType password of root again for confirmation: \n= 0',
      ],
      ['user add app', { typed: ['a', 'b'] }, /given passwords are different\n= 2$/],
      ['user add app', { stdin: 'a:b\n' }, 'User app created\n= 0'],
      ['user add cert --no-password --command-timeout 60s', {}, 'User cert created\n= 0'],
      ['role add app', {}, 'Role app created\n= 0'],
      ['role grant-permission app readwrite app/ --prefix', {}, 'Role app updated\n= 0'],
      ['role grant-permission app all app/', {}, /^Error: invalid permission type "all": expected read, write or readwrite\n= 2$/],
      ['role get app -w json', {}, /"perm":\[\{"permType":2,"key":"YXBwLw==","range_end":"YXBwMA=="\}\]/],
      ['role get app -w fields', {}, /"PermType" :  READWRITE\n"Key" : "app\/"\n"RangeEnd" : "app0"\n/],
      ['user grant-role app app', {}, 'Role app is granted to user app\n= 0'],
      ['user get app', {}, 'User: app\nRoles: app\n= 0'],
      ['auth enable', {}, 'Authentication Enabled\n= 0'],
      ['get app/x', {}, 'Error: etcdserver: user name is empty: authentication is enabled: log in with --user NAME\n= 1'],
      [
        'status',
        {},
        /^Error: failed to get the status of \S+: etcdserver: user name is empty: authentication is enabled: log in with --user NAME\n= 1$/,
      ],
      [`mirror --from ${server.endpoint}`, {}, /^Error: remote cluster: etcdserver: user name is empty: check --from-user/],
      [`mirror --from ${server.endpoint} --from-user root:wrong`, {}, /^Error: remote cluster: .*authentication failed/],
      ['--user app put app/x 1', { stdin: 'a:b' }, 'OK\n= 0'],
      [
        '--user app endpoint health',
        { typed: ['a:b'] },
        /is healthy: successfully committed proposal: took = \S+\nPassword of app: \n= 0$/,
      ],
      ['--user app get app/x', { typed: ['a:b'] }, 'app/x\n1\nPassword of app: \n= 0'],
      ['--user app:a:b get other', {}, /^Error: etcdserver: permission denied: user "app" lacks .*\n= 1$/],
      ['get app/x', { env: { ETCDCTL_USER: 'app', ETCDCTL_PASSWORD: 'a:b' } }, 'app/x\n1\n= 0'],
      ['--user app get app/x', { env: { DISTROKV_PASSWORD_FILE: file } }, 'app/x\n1\n= 0'],
      ['--user app --password-file missing get app/x', {}, /^Error: --password-file: ENOENT.*\n= 2$/],
      ['--user root --password secret auth status', {}, 'Authentication Status: true\nAuthRevision: 9\n= 0'],
      ['--user root --password secret user passwd app', { stdin: 'new' }, 'Password updated\n= 0'],
      ['--user app:a:b get app/x', {}, 'Error: etcdserver: authentication failed, invalid user ID or password\n= 1'],
      // A file from Windows gives the password that it shows. A flag is taken as it is.
      [`--user app --password-file ${marked} get app/x`, {}, 'app/x\n1\n= 0'],
      ['get app/x', { env: { ETCDCTL_USER: 'app\r', ETCDCTL_PASSWORD: 'new\r', ETCDCTL_WRITE_OUT: 'simple\r' } }, 'app/x\n1\n= 0'],
      ['--user root:secret user passwd app', { stdin: Buffer.from('\uFEFFwide\n', 'utf16le') }, 'Password updated\n= 0'],
      ['--user app:wide get app/x', {}, 'app/x\n1\n= 0'],
      ['--user root:secret user add old:\uFEFFnew\r', {}, 'User old created\n= 0'],
      [`--user old --password-file ${marked} user get old`, {}, /authentication failed.*\n= 1$/],
      ['--user old:\uFEFFnew\r user get old', {}, /^User: old\n.*\n= 0$/],
      ['--user root:secret auth disable', {}, 'Authentication Disabled\n= 0'],
    ];
    for (const [words, options, expected] of steps) {
      const printed = await run(words, options);
      if (typeof expected === 'string') assert.equal(printed, expected, words);
      else assert.match(printed, expected, words);
    }
  });

  test('a logged-in user can add users, and --interactive=false reads the password from the first line even on a terminal', async () => {
    const steps: readonly (readonly [string, FakeHostOptions, string | RegExp])[] = [
      ['user add typed --interactive=false', { stdin: 'c\n', isTyped: true }, 'User typed created\n= 0'],
      ['user passwd typed --interactive=false', { stdin: 'd\n', isTyped: true }, 'Password updated\n= 0'],
      ['user add certain --interactive=false', { stdin: '\n' }, 'User certain created\n= 0'],
      ['user add nobody', { stdin: '\n' }, /^Error: no password for nobody/],
      ['user add nobody --interactive=maybe', {}, 'Error: --interactive: invalid value "maybe": expected true or false\n= 2'],
      ['auth enable', {}, 'Authentication Enabled\n= 0'],
      ['--user root:secret user add more:x', {}, 'User more created\n= 0'],
      ['--user root:secret user add most --no-password', {}, 'User most created\n= 0'],
      ['user add last --new-user-password x', { env: { ETCDCTL_USER: 'root', ETCDCTL_PASSWORD: 'secret' } }, 'User last created\n= 0'],
      ['--user typed:d get x', {}, /^Error: etcdserver: permission denied: user "typed" lacks .*\n= 1$/],
      ['--user certain:x get x', {}, /password was given for no password user\n= 1$/],
      ['--user root:secret auth disable', {}, 'Authentication Disabled\n= 0'],
    ];
    for (const [words, options, expected] of steps) {
      const printed = await run(words, options);
      if (typeof expected === 'string') assert.equal(printed, expected, words);
      else assert.match(printed, expected, words);
    }
  });

  test('--auth-jwt-token authenticates without a user name', async () => {
    for (const words of ['user add root:secret', 'user add app:a', 'auth enable']) assert.match(await run(words), /= (0|1)$/, words);
    const login = { method: 'POST', body: JSON.stringify({ name: 'root', password: 'secret' }) };
    const { token } = (await (await fetch(`http://${server.endpoint}/v3/auth/authenticate`, login)).json()) as { token: string };
    assert.equal(await run(`--auth-jwt-token ${token} put t 1`), 'OK\n= 0');
    assert.equal(await run('get t', { env: { ETCDCTL_AUTH_JWT_TOKEN: token } }), 't\n1\n= 0');
    assert.match(await run('get t --auth-jwt-token x'), /^Error: etcdserver: invalid auth token\n= 1$/);
    assert.match(await run(`get t --user root:secret --auth-jwt-token x`), /are mutually exclusive\n= 2$/);
    assert.equal(await run('--user root:secret auth disable'), 'Authentication Disabled\n= 0');
  });

  test('auth enable reports why it could not create the root role', async () => {
    const refuse = (message: string) => (): never => {
      throw new GrpcError('failed-precondition', `etcdserver: ${message}`);
    };
    const full = createServer();
    full.addService(pb.Auth, { authEnable: refuse('root user does not have root role'), roleAdd: refuse('mvcc: database space exceeded') });
    const { port } = await full.listen({ host: '127.0.0.1', port: 0 });
    try {
      assert.match(
        await run('auth enable', { env: { ETCDCTL_ENDPOINTS: `127.0.0.1:${port}` } }),
        /^Error: etcdserver: mvcc: database space exceeded/,
      );
    } finally {
      await full.close({ graceMs: 0 });
    }
  });
});
