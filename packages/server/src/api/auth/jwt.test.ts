// Tests issuing and verifying JWTs with every signing method, and the errors for unsuitable keys.
import assert from 'node:assert/strict';
import { type KeyObject, createHmac, generateKeyPairSync } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { type MemoryEnv, createMemoryEnv } from '@distrokv/env';
import type { Auth } from '@distrokv/mvcc';
import { type JwtConfig, signMethods } from '../../common/config/config.ts';
import { loadJwtTokens } from './jwt.ts';
import type { Tokens } from './tokens.ts';

const TTL_MS = 60_000;
type KeyPair = Readonly<Record<'publicKey' | 'privateKey', string>>;
const pem = ({ publicKey, privateKey }: Record<'publicKey' | 'privateKey', KeyObject>): KeyPair => ({
  publicKey: publicKey.export({ type: 'spki', format: 'pem' }).toString(),
  privateKey: privateKey.export({ type: 'pkcs8', format: 'pem' }).toString(),
});
const newRsa = (): KeyPair => pem(generateKeyPairSync('rsa', { modulusLength: 2048 }));
const curve = (namedCurve: string): KeyPair => pem(generateKeyPairSync('ec', { namedCurve }));
const rsa = newRsa();
const pairs: Readonly<Record<string, KeyPair>> = {
  RS: rsa,
  PS: rsa,
  ES256: curve('P-256'),
  ES384: curve('P-384'),
  ES512: curve('P-521'),
  EdDSA: pem(generateKeyPairSync('ed25519')),
  HS: { publicKey: '', privateKey: 'a secret' },
};

async function write(env: MemoryEnv, name: string, text: string): Promise<string> {
  const file = await env.fs.open(name, 'write');
  file.writeSync(utf8(text), 0);
  await file.close();
  return name;
}

interface Fixture {
  readonly env: MemoryEnv;
  readonly auth: { revision: number };
  readonly open: (signMethod: JwtConfig['signMethod'], keys?: 'both' | 'private' | 'public') => Promise<Tokens>;
}

function setUp(): Fixture {
  const env = createMemoryEnv({ seed: 1 });
  const auth = { revision: 7, user: () => undefined };
  return {
    env,
    auth,
    async open(signMethod, keys = 'both') {
      const { publicKey, privateKey } = pairs[signMethod] ?? pairs[signMethod.slice(0, 2)] ?? rsa;
      const config: JwtConfig = {
        signMethod,
        ttlMs: TTL_MS,
        privateKeyFile: keys === 'public' ? undefined : await write(env, '/private', privateKey),
        publicKeyFile: keys === 'private' || publicKey === '' ? undefined : await write(env, '/public', publicKey),
      };
      return (await loadJwtTokens(env, config))(auth as unknown as Auth);
    },
  };
}

for (const method of signMethods) {
  test(`${method}: a token identifies its user until it expires, and a modified token is rejected`, async () => {
    const { open, env } = setUp();
    const tokens = await open(method);
    const token = await tokens.give('alice');
    const { name, revision } = tokens.ownerOf(token) ?? {};
    assert.deepEqual([name, revision], ['alice', 7]);
    const [header, , signature] = token.split('.');
    const forged = Buffer.from('{"username":"root","revision":7}').toString('base64url');
    for (const bad of [`${header}.${forged}.${signature}`, `${header}.${forged}.`, token.slice(0, -8), `${token}.x`, 'x', ''])
      assert.equal(tokens.ownerOf(bad), undefined);
    const verifier = await open(method, method.startsWith('HS') ? 'private' : 'public');
    assert.equal(verifier.ownerOf(token)?.name, 'alice');
    if (!method.startsWith('HS'))
      await assert.rejects(verifier.give('alice'), { code: 'unknown', message: 'auth: token signing attempted with verify-only key' });
    await env.time.advance(TTL_MS + 1000);
    assert.equal(tokens.ownerOf(token), undefined);
  });
}

test('the tokens that a released version issued stay valid, also if the secret is a PEM file', async () => {
  const { env, auth } = setUp();
  const samples = readFileSync(new URL('../../../testdata/released-tokens.json', import.meta.url), 'utf8');
  for (const { signMethod, key, token } of JSON.parse(samples) as (JwtConfig & Record<'key' | 'token', string>)[]) {
    const file = await write(env, `/${signMethod}`, key);
    const keyFile = signMethod.startsWith('HS') ? { privateKeyFile: file } : { publicKeyFile: file };
    const tokens = (await loadJwtTokens(env, { signMethod, ttlMs: TTL_MS, ...keyFile }))(auth as Auth);
    assert.equal(tokens.ownerOf(token)?.name, 'alice', signMethod);
  }
});

test('a token with a different algorithm is rejected, even if it is signed with the public key as an HMAC secret', async () => {
  const tokens = await setUp().open('RS256');
  const body = [{ alg: 'HS256' }, { username: 'root', revision: 7 }].map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'));
  const text = body.join('.');
  const signature = createHmac('sha256', rsa.publicKey).update(text).digest('base64url');
  assert.equal(tokens.ownerOf(`${text}.${signature}`), undefined);
  const none = Buffer.from('{"alg":"none"}').toString('base64url');
  assert.equal(tokens.ownerOf(`${none}.${body[1]}.`), undefined);
});

test('a correctly signed token is rejected if a claim has the wrong type', async () => {
  const tokens = await setUp().open('HS256');
  const isAccepted = (claims: string): boolean => {
    const parts = ['{"alg":"HS256"}', `{"username":"alice","revision":7,${claims}}`];
    const text = parts.map((part) => Buffer.from(part).toString('base64url')).join('.');
    return tokens.ownerOf(`${text}.${createHmac('sha256', 'a secret').update(text).digest('base64url')}`) !== undefined;
  };
  for (const claims of ['"sub":"no expiry"', '"exp":99999999999.5', '"nbf":0']) assert.equal(isAccepted(claims), true, claims);
  const times = ['"1"', '"99999999999"', 'null', 'true', '[1]', '{}', '1e999', '-1e999'];
  const rejected = [
    ...times.flatMap((time) => [`"exp":${time}`, `"nbf":${time}`]),
    ...['"7"', 'null', '7.5', '-1', '1e999', '1e30'].map((revision) => `"revision":${revision}`),
    '"username":["root"]',
    '"exp":0',
    '"nbf":99999999999',
  ];
  assert.deepEqual(rejected.filter(isAccepted), []);
});

test('a key file may be indented and have a byte order mark and CRLF line endings', async () => {
  const { env, auth } = setUp();
  const privateKeyFile = await write(env, '/saved', `\ufeff  ${rsa.privateKey.replaceAll('\n', '\r\n  ')}`);
  const tokens = (await loadJwtTokens(env, { signMethod: 'RS256', ttlMs: TTL_MS, privateKeyFile }))(auth as Auth);
  assert.equal(tokens.ownerOf(await tokens.give('alice'))?.name, 'alice');
});

test('a token with a newer auth revision is reported as ahead of the member', async () => {
  const { open, auth } = setUp();
  const tokens = await open('HS256');
  const token = await tokens.give('alice');
  assert.equal(tokens.isAhead(token), false);
  auth.revision = 6;
  assert.equal(tokens.isAhead(token), true);
});

test('a missing or unsuitable key is reported in a one-line error', async () => {
  const { env } = setUp();
  const other = await write(env, '/other', curve('P-384').privateKey);
  const publicKeyFile = await write(env, '/public', rsa.publicKey);
  const assertRejected = async (config: Partial<JwtConfig>, message: RegExp): Promise<void> => {
    await assert.rejects(loadJwtTokens(env, { signMethod: 'ES256', ttlMs: TTL_MS, ...config }), { code: 'invalid-config', message });
  };
  await assertRejected(
    { privateKeyFile: other },
    /^auth-token: ES256 requires a key of type prime256v1, but the key file has type secp384r1$/,
  );
  await assertRejected({ publicKeyFile }, /^auth-token: ES256 requires a key of type prime256v1, but the key file has type rsa$/);
  await assertRejected({ signMethod: 'RS256' }, /^auth-token: RS256 requires a key: set priv-key=/);
  await assertRejected({ signMethod: 'HS256', publicKeyFile }, /^auth-token: HS256 requires a secret/);
  await assertRejected({ privateKeyFile: '/none' }, /^auth-token: .*\/none/);
  const second = await write(env, '/second', newRsa().privateKey);
  await assertRejected({ signMethod: 'PS256', privateKeyFile: second, publicKeyFile }, /are not a key pair$/);
});
