// Tests every source of S3 credentials. S3, STS, SSO and both metadata services are mocks on the loopback interface.
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import type { ServerResponse } from 'node:http';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { inspect } from 'node:util';
import { createSelfSignedCertificate } from '@distrokv/env';
import type { BackupPlace } from '@distrokv/server';
import { type Handler, KEYS, type Mock, serve, serveProxy } from '../test-support/mock-s3.ts';
import { openTarget } from './open-target.ts';
import { temporaryDirectory } from 'distrokv/internal/test-support/temporary-directory';

const home = temporaryDirectory();

function file(name: string, ...lines: readonly string[]): string {
  const path = join(home, name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, lines.join('\n'));
  return path;
}

const keysOf = (id: string): string => `aws_access_key_id = ${id}\naws_secret_access_key = test-secret`;
const inAnHour = (): string => new Date(Date.now() + 3_600_000).toISOString();
const ROLE = 'arn:aws:iam::123456789012:role/backup';

interface Fixture {
  readonly target: BackupPlace;
  /** A mock of every AWS service except S3. */
  readonly issuer: Mock;
  /** Sends a request to S3 and returns the access key that signed it. */
  readonly signer: () => Promise<string | undefined>;
}

/**
 * Replaces `process.env`, which is all that the SDK's chain reads, with an environment in which every endpoint is a
 * mock.
 */
async function setUp(t: TestContext, issue: Handler, variablesOf: (issuer: Mock) => Readonly<Record<string, string>>): Promise<Fixture> {
  const [store, issuer] = [await serve(t), await serve(t, issue)];
  const original = process.env;
  process.env = {
    HOME: home,
    AWS_ENDPOINT_URL: issuer.url,
    AWS_ENDPOINT_URL_S3: store.url,
    AWS_EC2_METADATA_SERVICE_ENDPOINT: issuer.url,
    AWS_EC2_METADATA_DISABLED: 'true',
    ...variablesOf(issuer),
  };
  t.after(() => (process.env = original));
  const target = openTarget('s3://bucket', process.env);
  return { target, issuer, signer: () => target.remove('n').then(() => store.received.at(-1)?.accessKey) };
}

const refuse: Handler = (_, response) => response.writeHead(404).end();

const sts: Handler = ({ body }, response) => {
  const action = new URLSearchParams(body.toString()).get('Action');
  const keys = '<AccessKeyId>of-sts</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken>';
  const credentials = `<Credentials>${keys}<Expiration>${inAnHour()}</Expiration></Credentials>`;
  response.end(`<${action}Response><${action}Result>${credentials}</${action}Result></${action}Response>`);
};

function issueRole(response: ServerResponse): void {
  response.end(JSON.stringify({ AccessKeyId: 'of-role', SecretAccessKey: 's', Token: 't', Expiration: inAnHour() }));
}

const instanceMetadata: Handler = ({ path }, response) => (path.endsWith('/backup') ? issueRole(response) : response.end('backup'));

test('keys in the environment take precedence over a profile', async (t) => {
  const AWS_SHARED_CREDENTIALS_FILE = file('both', '[p]', keysOf('of-file'));
  const { signer } = await setUp(t, refuse, () => ({ ...KEYS, AWS_PROFILE: 'p', AWS_SHARED_CREDENTIALS_FILE }));
  assert.equal(await signer(), KEYS.AWS_ACCESS_KEY_ID);
});

test('keys rotated in the credentials file sign the next request', async (t) => {
  const write = (id: string): string => file('rotated', '[default]', keysOf('other'), '[p]', keysOf(id));
  const { signer } = await setUp(t, refuse, () => ({ AWS_PROFILE: 'p', AWS_SHARED_CREDENTIALS_FILE: write('first') }));
  assert.equal(await signer(), 'first');
  write('second');
  assert.equal(await signer(), 'second');
});

test('the credentials file in the home directory is the default', async (t) => {
  const path = file('.aws/credentials', '[default]', keysOf('of-home'));
  t.after(() => rmSync(path));
  assert.equal(await (await setUp(t, refuse, () => ({}))).signer(), 'of-home');
});

test('a web identity is exchanged once, through the proxy and with the CA bundle', async (t) => {
  const pem = createSelfSignedCertificate(['127.0.0.1'], 1, Date.now());
  const [secureSts, proxy] = [await serve(t, sts, pem), await serveProxy(t, 'me:pw')];
  const { signer } = await setUp(t, refuse, () => ({
    AWS_ROLE_ARN: ROLE,
    AWS_WEB_IDENTITY_TOKEN_FILE: file('token', 'the-token'),
    AWS_ENDPOINT_URL_STS: secureSts.url,
    AWS_CA_BUNDLE: file('ca.pem', pem.cert),
    HTTPS_PROXY: `http://me:pw@${proxy.address}`,
  }));
  assert.deepEqual([await signer(), await signer()], ['of-sts', 'of-sts']);
  assert.equal(secureSts.received.length, 1);
  assert.match(String(secureSts.received[0]?.body), /WebIdentityToken=the-token/);
  assert.deepEqual(proxy.tunnels, [new URL(secureSts.url).host]);
});

test('a profile assumes a role with the keys of its source profile', async (t) => {
  const AWS_CONFIG_FILE = file('assume', '[profile p]', `role_arn = ${ROLE}`, 'source_profile = base', '[profile base]', keysOf('base'));
  const { signer, issuer } = await setUp(t, sts, () => ({ AWS_PROFILE: 'p', AWS_CONFIG_FILE }));
  assert.equal(await signer(), 'of-sts');
  assert.equal(issuer.received[0]?.accessKey, 'base');
});

test('an SSO profile uses the cached login', async (t) => {
  const start = 'https://localhost/start';
  file(
    `.aws/sso/cache/${createHash('sha1').update(start).digest('hex')}.json`,
    JSON.stringify({ accessToken: 'a', expiresAt: inAnHour() }),
  );
  const profile = [`sso_start_url = ${start}`, 'sso_region = us-east-1', 'sso_account_id = 123456789012', 'sso_role_name = backup'];
  const roleCredentials = { accessKeyId: 'of-sso', secretAccessKey: 's', sessionToken: 't', expiration: Date.now() + 3_600_000 };
  const portal: Handler = (_, response) => response.end(JSON.stringify({ roleCredentials }));
  const { signer } = await setUp(t, portal, () => ({ AWS_CONFIG_FILE: file('sso', '[default]', ...profile) }));
  assert.equal(await signer(), 'of-sso');
});

test('a container role is fetched from the endpoint that the environment names', async (t) => {
  const endpoint: Handler = (_, response) => issueRole(response);
  const { signer } = await setUp(t, endpoint, ({ url }) => ({ AWS_CONTAINER_CREDENTIALS_FULL_URI: `${url}/v1/credentials` }));
  assert.equal(await signer(), 'of-role');
});

test('an instance role is the last resort, and the metadata service is not queried for a region', async (t) => {
  const { signer, issuer } = await setUp(t, instanceMetadata, () => ({ AWS_EC2_METADATA_DISABLED: '' }));
  assert.equal(await signer(), 'of-role');
  assert.ok(issuer.received.every(({ path }) => !path.includes('region')));
});

test('neither a mistyped profile nor the variables of a fake Host fall back to the instance role', async (t) => {
  const { target, issuer } = await setUp(t, instanceMetadata, () => ({ AWS_EC2_METADATA_DISABLED: '', AWS_PROFILE: 'typo' }));
  await assert.rejects(target.remove('n'), /no credentials: AWS_PROFILE names the profile typo, which is in neither/);
  delete process.env['AWS_PROFILE'];
  await assert.rejects(openTarget('s3://bucket', { AWS_ENDPOINT_URL: issuer.url }).remove('n'), /no credentials: set AWS_ACCESS_KEY_ID/);
  assert.deepEqual(issuer.received, []);
});

test('an unreadable credentials file is named in the error, and is used once it exists', async (t) => {
  const { signer } = await setUp(t, refuse, () => ({ AWS_SHARED_CREDENTIALS_FILE: join(home, 'late') }));
  await assert.rejects(signer(), /no credentials: cannot read AWS_SHARED_CREDENTIALS_FILE \(ENOENT.*late/);
  file('late', '[default]', keysOf('late'));
  assert.equal(await signer(), 'late');
});

test('a role that STS denies is reported as a credentials error', async (t) => {
  const error = '<ErrorResponse><Error><Code>AccessDenied</Code><Message>Not authorized to assume it</Message></Error></ErrorResponse>';
  const deny: Handler = (_, response) => response.writeHead(403).end(error);
  const { signer } = await setUp(t, deny, () => ({ AWS_ROLE_ARN: ROLE, AWS_WEB_IDENTITY_TOKEN_FILE: file('token', 'the-token') }));
  await assert.rejects(signer(), /no credentials: Not authorized to assume it; check the role/);
});

test('a credential process supplies keys, and its failure does not reveal its command line', async (t) => {
  const output = JSON.stringify({ Version: 1, AccessKeyId: 'of-process', SecretAccessKey: 's' });
  const script = file('process.js', `process.argv[2] === 'hunter2' ? process.exit(1) : console.log('${output}')`);
  const profile = (name: string): string => `[profile ${name}]\ncredential_process = "${process.execPath}" "${script}" ${name}`;
  const AWS_CONFIG_FILE = file('process', profile('good'), profile('hunter2').replace('hunter2]', 'bad]'));
  const { signer } = await setUp(t, refuse, () => ({ AWS_CONFIG_FILE, AWS_PROFILE: 'bad' }));
  await assert.rejects(signer(), (error: Error) => /credential_process/.test(error.message) && !inspect(error).includes('hunter2'));
  process.env['AWS_PROFILE'] = 'good';
  assert.equal(await signer(), 'of-process');
});
