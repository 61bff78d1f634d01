// The commands beside indexed spaces, on real servers. tests/sdk/indexes.test.ts has etcd.
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { type Store, connect, createClient, indexed, json, open } from 'distrokv';
import { FakeHost } from '../test-support/fake-host.ts';
import { CLEAN, INDEXES, type User, storeDefinition, user } from 'distrokv/internal/test-support/indexed-users';
import { type RealServer, startRealServer } from 'distrokv/internal/test-support/real-server';
import { temporaryDirectory } from 'distrokv/internal/test-support/temporary-directory';
import { waitUntil } from 'distrokv/internal/test-support/wait-until';
import { runCommandLine } from '../program.ts';

const directory = temporaryDirectory();
const FLAG = '--invalidate-indexes';
const RANKED = { email: INDEXES.email, rank: { key: ({ rank }: User): number => rank } };
let [server, remote]: RealServer[] = [];
let kv: Store;

function start(argv: readonly string[], stdin = ''): { host: FakeHost; code: Promise<number> } {
  const host = new FakeHost({ stdin, env: { DISTROKV_ENDPOINTS: server?.endpoint ?? '', DISTROKV_COMMAND_TIMEOUT: '50s' } });
  return { host, code: runCommandLine(argv, host) };
}

async function run(argv: readonly string[], stdin = ''): Promise<string> {
  const { host, code } = start(argv, stdin);
  assert.equal(await code, 0, host.err);
  return host.out;
}

async function fails(argv: readonly string[], message: RegExp, stdin = ''): Promise<void> {
  const { host, code } = start(argv, stdin);
  assert.equal(await code, 1, argv.join(' '));
  assert.match(host.err, message);
}

const usersIn = (store: Store, prefix: `${string}/`) => indexed(store.space(prefix, json<User>()), { version: 1, indexes: INDEXES });

/** Returns a migrated space with more records than one batch of a command. */
async function filled(store: Store, prefix: `${string}/`): Promise<ReturnType<typeof usersIn>> {
  const users = usersIn(store, prefix);
  await users.migrate();
  for (let first = 0; first < 150; first += 50)
    await users.setMany(Array.from({ length: 50 }, (_, i) => [`${first + i}`, user(`${first + i}@`, { tags: ['x'] })]));
  return users;
}

describe('commands and indexes', { timeout: 300_000 }, () => {
  before(async () => {
    [server, remote] = await Promise.all([startRealServer(), startRealServer()]);
    kv = await connect(server.endpoint, { requestTimeout: '50s' });
  });
  after(async () => {
    await kv.close();
    await Promise.all([server?.close(), remote?.close()]);
  });

  test('each command refuses to write past an index, or else invalidates it in the same revision', async () => {
    const users = await filled(kv, 'edit/');
    const value = JSON.stringify(user('new@'));
    const commands: readonly (readonly [argv: string[], output: RegExp, stdin?: string])[] = [
      [['put', 'edit/1', value, '--prev-kv'], /^OK\nedit\/1\n/],
      [['put', 'edit/1', value, '--ttl', '1h'], /^OK\n$/],
      [['del', 'edit/1'], /^1\n$/],
      [['txn'], /^FAILURE\n\nOK\n$/, `version("edit/2") = "0"\n\n\nput edit/2 ${JSON.stringify(value)}\n\n`],
      [['del', 'edit/2', '--prefix'], /^11\n$/],
      [['import', '-'], /^Imported 1 key\n$/, JSON.stringify({ key: 'edit/new', value })],
    ];
    for (const [argv, output, stdin] of commands) {
      await fails(argv, /"edit\/" is an indexed space; .* --invalidate-indexes/, stdin);
      await users.by.email.find('0@');
      const before = await kv.set('marker', '');
      assert.match(await run([...argv, FLAG], stdin), output);
      assert.match((await kv.get('edit.index/state', { at: before + 1 })) ?? '', /"invalid":true/);
      assert.equal(await kv.set('marker', ''), before + 3, 'one more revision deletes the entries');
      assert.equal(await kv.count({ prefix: 'edit.index/by/' }), 0, 'an entry would outlast a purge');
      await assert.rejects(users.by.email.find('new@'), { kind: 'incomplete', message: /call migrate/ });
      await assert.rejects(users.set('other', user('new@')), { kind: 'incomplete' });
      assert.match(await run(['index', 'list', 'edit/']), /email \(unique, invalid\).*\tneeds migrate: 0 of 1\d\d records\n$/);
      await users.migrate();
      assert.deepEqual({ ...(await users.verify()), records: 0 }, { ...CLEAN, records: 0 });
    }
    assert.equal((await users.by.email.find('new@'))?.[0], 'new');
  });

  test('no command edits or deletes a definition by itself, or puts a deleted one back', async () => {
    await filled(kv, 'defined/');
    const key = 'defined.index/state';
    const definition = (await kv.get(key)) ?? '';
    const refusal = /only the application's migrate may write the definition of the indexes of "defined\/"/;
    for (const argv of [
      ['del', key],
      ['del', key, FLAG],
      ['put', key, '{}'],
      ['put', key, '{}', FLAG],
    ])
      await fails(argv, refusal);
    await run(['del', 'defined.index/', '--prefix']);
    await fails(['put', key, definition], refusal);
  });

  test('a duplicate that an operator has written stops migrate until it is corrected', async () => {
    const users = await filled(kv, 'twice/');
    await run(['put', 'twice/new', JSON.stringify(user('0@')), FLAG]);
    await assert.rejects(users.migrate(), { kind: 'duplicate' });
    await run(['del', 'twice/new', FLAG]);
    await users.migrate();
    assert.deepEqual(await users.verify(), { ...CLEAN, records: 150 });
  });

  test('an export of the records, or of the whole space, gives a working space', async () => {
    await filled(kv, 'moved/');
    for (const prefix of ['moved/', 'moved']) {
      const [rows, dataDir] = [await run(['export', prefix]), join(directory, `import${prefix.length}`)];
      await using copy = await open(dataDir, { shared: true });
      const users = usersIn(copy, 'moved/');
      for (const flags of [[], [FLAG]]) {
        // The edit makes the exported entries wrong.
        await run(['import', '-', '--data-dir', dataDir, ...flags], rows.replace('\\"77@', '\\"edited@'));
        await assert.rejects(users.by.email.find('edited@'), { kind: 'incomplete' });
        await users.migrate();
        assert.deepEqual([await users.verify(), (await users.by.email.find('edited@'))?.[0]], [{ ...CLEAN, records: 150 }, '77']);
        await fails(['import', '-', '--data-dir', dataDir], /is an indexed space/, rows);
      }
    }
  });

  test('backup put brings back records, or a whole space, for migrate to index', async () => {
    const [dataDir, to] = [join(directory, 'backed-up'), join(directory, 'backup')];
    let revision: number;
    {
      await using first = await open(dataDir, { backup: { to } });
      revision = await (await filled(first, 'users/')).set('last', user('last@'));
    }
    await using store = await open(dataDir, { shared: true });
    const users = usersIn(store, 'users/');
    const put = (prefix: string): string[] => ['backup', 'put', to, prefix, '--prefix', `--revision=${revision}`, '--data-dir', dataDir];
    await users.clear({});
    await fails(put('users/'), /is an indexed space/);
    await run([...put('users/'), FLAG]);
    await users.migrate();
    assert.deepEqual(await users.verify(), { ...CLEAN, records: 151 });
    await store.clear({ prefix: 'users' });
    await run(put('users'));
    await users.migrate();
    assert.deepEqual(await users.verify(), { ...CLEAN, records: 151 });
  });

  test('a mirror keeps the indexes of a space that it copies whole, and refuses to copy only its records', async () => {
    const endpoint = remote?.endpoint ?? '';
    await using target = await connect(endpoint, { requestTimeout: '50s' });
    const [users, copy] = [await filled(kv, 'mirrored/users/'), usersIn(target, 'mirrored/users/')];
    await users.set('expiring', user('expiring@'), { ttl: '1h' });
    const mirror = async (flags: readonly string[], id: string): Promise<void> => {
      const { host, code } = start(['make-mirror', endpoint, ...flags]);
      await users.set(id, user(`${id}@`));
      await waitUntil(async () => host.err.includes('Error') || (await copy.get(id)) !== undefined);
      host.requestStop('enough');
      assert.equal(await code, 0, host.err);
    };
    const refused = /the destination has records under "mirrored\/users\/"/;
    await target.set('mirrored/users/own', JSON.stringify(user('0@')));
    await fails(['make-mirror', endpoint, '--prefix', 'mirrored/'], refused);
    await target.delete('mirrored/users/own');
    await mirror(['--prefix', 'mirrored/'], 'x');
    await fails(['make-mirror', endpoint, '--prefix', 'mirrored/'], refused);
    await mirror(['--prefix', 'mirrored/', `--rev=${await kv.set('marker', '')}`], 'y');
    assert.deepEqual(await copy.verify(), { ...CLEAN, records: 153 });
    await fails(['make-mirror', endpoint, '--prefix', 'mirrored/users/'], /is an indexed space/);
    await mirror(['--prefix', 'mirrored/users/', FLAG], 'z');
    await assert.rejects(copy.by.email.find('z@'), { kind: 'incomplete' });

    await using client = createClient({ endpoints: [endpoint] });
    await client.delete('', { prefix: true });
    await run(['mirror', '--from', server?.endpoint ?? '', '--switch', '--endpoints', endpoint]);
    assert.deepEqual(await copy.verify(), { ...CLEAN, records: 154 });
    assert.ok((await copy.entry('expiring')).expires !== undefined);
  });

  test('a mirror copies the removal of indexes, although that takes several transactions', async () => {
    const endpoint = remote?.endpoint ?? '';
    await using target = await connect(endpoint, { requestTimeout: '50s' });
    await filled(kv, 'removed/users/');
    const { host, code } = start(['make-mirror', endpoint, '--prefix', 'removed/']);
    await waitUntil(async () => (await target.count({ prefix: 'removed/users/' })) === 150);
    await kv.clear({ prefix: 'removed/users.index/' });
    await waitUntil(async () => (await target.count({ prefix: 'removed/users.index/' })) === 0);
    host.requestStop('enough');
    assert.equal(await code, 0, host.err);
  });

  test('a mirror that begins at a revision refuses a destination with records or indexes of its own', async () => {
    const endpoint = remote?.endpoint ?? '';
    await using target = await connect(endpoint, { requestTimeout: '50s' });
    const [users, copy] = [usersIn(kv, 'begun/users/'), usersIn(target, 'begun/users/')];
    await Promise.all([users.migrate(), copy.migrate()]);
    await copy.set('own', user('same@'));
    const resume = ['make-mirror', endpoint, '--prefix', 'begun/', `--rev=${await users.set('a', user('same@'))}`];
    await fails(resume, /--rev continues a copy of the indexed space "begun\/users\/", but .* at "begun\/users\/own"/);
    await copy.delete('own');
    await indexed(target.space('begun/users/', json<User>()), { version: 2, indexes: RANKED }).migrate();
    await fails(resume, /is an indexed space/);
    assert.equal(await target.get('begun/users/a'), undefined);
  });

  test('a mirror resumes at a revision that the destination has passed', async () => {
    const endpoint = remote?.endpoint ?? '';
    await using target = await connect(endpoint, { requestTimeout: '50s' });
    const [users, copy] = [usersIn(kv, 'ahead/users/'), usersIn(target, 'ahead/users/')];
    const mirrorUntil = async (email: string, ...flags: string[]): Promise<void> => {
      const { host, code } = start(['make-mirror', endpoint, '--prefix', 'ahead/', ...flags]);
      await waitUntil(async () => host.err.includes('Error') || (await copy.get('a'))?.email === email);
      host.requestStop('enough');
      assert.equal(await code, 0, host.err);
    };
    await users.migrate();
    const revision = await users.set('a', user('first@'));
    await users.set('a', user('second@'));
    await mirrorUntil('second@');
    await users.set('a', user('third@'));
    await mirrorUntil('third@', `--rev=${revision}`);
    assert.deepEqual(await copy.verify(), { ...CLEAN, records: 1 });
  });

  test('a mirror stops at a migration unless the destination has the same records', async () => {
    const endpoint = remote?.endpoint ?? '';
    await using target = await connect(endpoint, { requestTimeout: '50s' });
    const [users, copy] = [usersIn(kv, 'later/users/'), usersIn(target, 'later/users/')];
    const [plain, plainCopy] = [kv.space('later/users/', json<User>()), target.space('later/users/', json<User>())];
    await plain.setMany(['a', 'c', 'e', 'gone'].map((id) => [id, user(`${id}@`)]));
    await plainCopy.set('d', user('a@'));
    const first = start(['make-mirror', endpoint, '--prefix', 'later/']);
    await waitUntil(async () => (await plainCopy.count()) === 5);
    await users.migrate();
    assert.equal(await first.code, 1);
    const [, revision] =
      /resume with --rev (\d+)[^]* differs from it at "later\/users\/d"/.exec(first.host.err) ?? assert.fail(first.host.err);
    assert.equal(await target.get('later/users.index/state'), undefined);

    // The source moves on meanwhile, which explains some differences.
    await users.set('c', user('changed@'));
    await users.delete('gone');
    await users.set('new', user('new@'));
    const resume = ['make-mirror', endpoint, '--prefix', 'later/', `--rev=${revision}`];
    await plainCopy.delete('d');
    await plainCopy.set('e', user('edited@'));
    await fails(resume, /differs from it at "later\/users\/e"/);
    await plainCopy.delete('e');
    await fails(resume, /differs from it at "later\/users\/e"/);
    await plainCopy.set('e', user('e@'));
    const { host, code } = start(resume);
    await waitUntil(async () => host.err.includes('Error') || (await plainCopy.get('new')) !== undefined);
    assert.deepEqual(await copy.verify(), { ...CLEAN, records: 4 });

    await copy.set('own', user('own@'));
    await indexed(plain, { version: 2, indexes: RANKED }).migrate();
    assert.equal(await code, 1);
    const [, next] = /resume with --rev (\d+)[^]* differs from it at "later\/users\/own"/.exec(host.err) ?? assert.fail(host.err);

    // The flag deletes the destination's entries, so equal records are not enough.
    const resumeAgain = ['make-mirror', endpoint, '--prefix', 'later/', `--rev=${next}`];
    await run(['del', 'later/users/own', FLAG, '--endpoints', endpoint]);
    await fails(resumeAgain, /differs from it at "later\/users\.index\/by\//);
    await copy.migrate();
    await run(['del', 'later/users/new', FLAG]);
    const last = start(resumeAgain);
    await waitUntil(async () => last.host.err.includes('Error') || (await plainCopy.get('new')) === undefined);
    last.host.requestStop('enough');
    assert.equal(await last.code, 0, last.host.err);
  });

  test('after a rollback the previous build works unchanged, and the newer one can be deployed again', async () => {
    const users = await filled(kv, 'shop/users/');
    const next = indexed(kv.space('shop/users/', json<User>()), { version: 2, indexes: RANKED });
    for (const id of ['a', 'b']) {
      await next.migrate();
      assert.equal(await run(['index', 'list', 'shop/']), 'shop/users/\t2\temail (unique), rank\tfinished\n');
      await next.set(id, user(id, { tags: [id] }));
      await assert.rejects(users.migrate(), { kind: 'outdated', message: /distrokv index rollback "shop\/users\/"/ });
      assert.match(await run(['index', 'rollback', 'shop/users/']), /^Undid version 2 of "shop\/users\/"\./);
      await fails(['index', 'rollback', 'shop/users/'], /has been undone already/);
      assert.equal(await kv.count({ prefix: 'shop/users.index/by/rank/' }), 0);
      await users.migrate();
      await users.set(`${id}2`, user(`${id}2`));
      assert.equal((await users.by.tag.find(id))?.[0], id);
    }
    assert.deepEqual(await users.verify(), { ...CLEAN, records: 154 });
    const { spaces } = JSON.parse(await run(['index', 'list', '-w', 'json'])) as { spaces: { prefix: string; version: number }[] };
    assert.equal(spaces.find(({ prefix }) => prefix === 'shop/users/')?.version, 1);
  });

  test('list shows an interrupted migration, and rollback refuses after a rewrite', async () => {
    await filled(kv, 'rewritten/');
    const next = indexed(kv.space('rewritten/', json<User>()), { version: 2, indexes: RANKED, rewrite: (old) => ({ ...old, rank: 1 }) });
    const stop = new AbortController();
    await assert.rejects(
      next.migrate({ signal: stop.signal, onProgress: ({ step, done }) => void (step === 'backfill' && done > 0 && stop.abort()) }),
    );
    assert.match(await run(['index', 'list', 'rewritten/']), /rank \(building\)\t(running|interrupted): 100 of 150 records\n$/);
    await fails(['index', 'rollback', 'rewritten/'], /version 2 has a rewrite/);
    await next.migrate();
    await fails(['index', 'rollback', 'rewritten/'], /version 2 has a rewrite.* raised to 3/);
    await fails(['index', 'rollback', 'rewritten'], /it is not an indexed space/);
  });

  test('rollback does not guess what a migration of an earlier release has replaced', async () => {
    const indexes = [{ name: 'email', unique: true, since: 2, complete: true }];
    await storeDefinition(kv, 'earlier', JSON.stringify({ format: 1, version: 2, minVersion: 1, rewriting: false, indexes, dropping: [] }));
    await fails(['index', 'rollback', 'earlier/'], /has not recorded what it replaced.* without its rewrite.* raised to 3/);
  });
});
