// Tests backup encryption: the object envelope, key rotation, token erasure and key files.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom, utf8 } from '@distrokv/base';
import { createMemoryEnv } from '@distrokv/env';
import { etcdserverpb as pb } from '@distrokv/proto';
import { BackupFixture } from '../../../test-support/backup-fixture.ts';
import { Archive } from './archive.ts';
import { DirectoryBackupTarget } from './directory-target.ts';
import { parseBackupKeys } from './encryption-keys.ts';
import { keyIdOf } from './key-id.ts';

const [OLD, NEW] = [Buffer.alloc(32, 1), Buffer.alloc(32, 2)];

test('an object round-trips, and a flipped bit, a truncation or a different name is detected', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const random = seededRandom(1);
  for (const keys of [undefined, [OLD]]) {
    const archive = new Archive(new DirectoryBackupTarget(env, '/backup'), { env, keys });
    for (const plain of [new Uint8Array(0), random.bytes(40), utf8('text '.repeat(300_000)), random.bytes(600_000)]) {
      const sealed = await archive.seal('name', plain);
      assert.equal(Buffer.compare(await archive.unseal('name', sealed), plain), 0);
      assert.ok(sealed.length < (plain[0] === 116 && plain.length > 1e6 ? 20_000 : plain.length + 64), 'compressible data is compressed');
    }
    const sealed = await archive.seal('name', random.bytes(40));
    for (let at = 0; at < sealed.length; at++) {
      const changed = Uint8Array.from(sealed, (byte, i) => (i === at ? byte ^ (1 << random.below(8)) : byte));
      for (const bad of [changed, sealed.subarray(0, at)])
        await assert.rejects(archive.unseal('name', bad), { name: /Error|Mismatch/, message: /^\/backup\/name / });
    }
    if (keys) await assert.rejects(archive.unseal('other', sealed), /fails authentication: it was modified, renamed or corrupted/);
  }
});

test('enabling encryption and rotating the key each trigger a base backup that needs only the new key', async () => {
  const t = new BackupFixture();
  for (const [key, keys] of [['plain', undefined] as const, ['old', [OLD]] as const, ['new', [NEW, OLD]] as const]) {
    await t.start({ keys });
    await t.put(key, 'top secret');
    await t.stop();
    assert.match((await t.rebuild({}, { keys: keys?.slice(0, 1) })).keys, new RegExp(key));
  }
  assert.deepEqual(t.members.errors, []);
  await assert.rejects(t.rebuild(), new RegExp(`is encrypted with key ${keyIdOf(NEW)}, but no key was given`));
  await assert.rejects(
    t.rebuild({ revision: 3 }, { keys: [NEW] }),
    new RegExp(`key ${keyIdOf(OLD)}, but the key file has only ${keyIdOf(NEW)}`),
  );
  assert.equal((await t.rebuild({ revision: 3 }, { keys: [NEW, OLD] })).keys, 'old,plain');
  await assert.rejects(
    t.rebuild({ revision: 2 }, { keys: [NEW] }),
    /is not encrypted, so it cannot be authenticated: pass --allow-unencrypted/,
  );
  assert.equal((await t.rebuild({ revision: 2 }, { keys: [NEW], allowsUnencrypted: true })).keys, 'plain');
});

test('an encrypted backup reveals no key or value, and the error names a tampered segment', async () => {
  const t = new BackupFixture();
  await t.start({ keys: [OLD], everyMs: 1000 });
  // The secret is random, so that compression alone does not hide it.
  const secret = Buffer.from(seededRandom(1).bytes(300));
  await t.waitFor(t.send(pb.KV.methods.put, { key: secret, value: secret }));
  await t.advance(12_000);
  await t.put('last');
  await t.stop();
  for (const name of await t.names()) assert.ok(!Buffer.from(await t.target.get(name)).includes(secret.subarray(0, 16)), name);
  const segment = (await t.names(/segments/)).at(-1) ?? '';
  t.env.fs.damage(`/backup/${segment}`, (bytes) => void (bytes[50] = (bytes[50] ?? 0) ^ 1));
  await assert.rejects(t.rebuild({}, { keys: [OLD] }), new RegExp(`${segment} fails authentication`));
});

test('no backup object contains a session token, even after decompression', async () => {
  const t = new BackupFixture();
  await t.start({ everyMs: 1000 });
  const auth = pb.Auth.methods;
  await t.waitFor(t.send(auth.userAdd, { name: 'root', password: 'pw' }));
  await t.waitFor(t.send(auth.userGrantRole, { user: 'root', role: 'root' }));
  await t.waitFor(t.send(auth.authEnable, {}));
  const { token } = await t.waitFor(t.send(auth.authenticate, { name: 'root', password: 'pw' }));
  await t.advance(12_000);
  await t.stop();
  // The next leader must recognize its own log in the backup, although the token was erased from the login entry there.
  await t.start();
  await t.stop();
  assert.equal((await t.names(/head$/)).length, 1);
  const archive = new Archive(t.target);
  for (const name of await t.names(/segments|\.\d{6}$/))
    assert.ok(!Buffer.from(await archive.read(name)).includes(token.slice(0, 16)), name);
  await t.rebuild({ position: { index: Number(token.split('.')[1]) } });
});

test('key files parse in any common encoding, and errors never echo their contents', () => {
  const text = `# rotated in March\n${NEW.toString('hex').toUpperCase()}\n\n  ${OLD.toString('base64')}  `;
  const forms = [utf8(text), utf8(`\ufeff${text.replaceAll('\n', '\r\n')}\r\n`), Buffer.from(`\ufeff${text}`, 'utf16le')];
  for (const form of forms) assert.deepEqual(parseBackupKeys(form, 'keys'), [NEW, OLD]);
  assert.throws(() => parseBackupKeys(utf8('# none\n'), 'keys'), /^ServerError: keys: contains no key/);
  assert.throws(
    () => parseBackupKeys(utf8('\nhunter2\n'), 'keys'),
    (error: Error) => /line 2 is not a key/.test(error.message) && !error.message.includes('hunter2'),
  );
});
