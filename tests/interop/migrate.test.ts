// Tests `distrokv migrate` against a real etcd, with the commands of the migration guide.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { test } from 'node:test';
import { EMPTY, type Random, fromUtf8, seededRandom, utf8 } from '@distrokv/base';
import { type Client, createAuthClient, createClient, etcdserverpb as pb, type mvccpb } from '@distrokv/client';
import { createAuthority } from '../support/certificates.ts';
import { Distrokv, freePorts, outputOf, temporaryDirectory } from '../support/cluster.ts';
import { RealEtcd } from '../support/etcd.ts';
import { GuidedMigration } from '../support/migration.ts';
import { unlessEtcd } from '../support/programs.ts';
import { HANG_MS, waitUntil } from '../support/wait.ts';

const SEED = Number(process.env['DISTROKV_TEST_SEED'] ?? 1);
const OPERATIONS = 120 * Number(process.env['DISTROKV_TEST_SCALE'] ?? 1);
const options = { skip: unlessEtcd('3.5'), timeout: HANG_MS };
const requestTimeoutMs = 60_000;

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');
const plain = (kv: mvccpb.KeyValue | undefined): unknown => kv && { ...kv, key: hex(kv.key), value: hex(kv.value) };
const revisionOf = async (client: Client): Promise<number> => (await client.get('any')).header?.revision ?? 0;

class Workload {
  compacted = 1;
  readonly #client: Client;
  readonly #random: Random = seededRandom(SEED);
  readonly #leases = new Set<bigint>();

  constructor(client: Client) {
    this.#client = client;
  }

  async run(): Promise<void> {
    const [client, random] = [this.#client, this.#random];
    for (let i = 0; i < OPERATIONS; i++) {
      const [roll, id] = [random.float(), BigInt(random.between(1, 6))];
      if (roll < 0.02) await this.compact(random.between(20, 60));
      else if (roll >= 0.15) {
        const success = ['c', 'a', 'b'].filter(() => random.chance(0.6)).map((prefix) => this.#operation(prefix, id));
        const key = utf8(`a${random.below(30)}`);
        const compare = [pb.Compare.create({ key, target: pb.CompareTarget.VERSION, targetUnion: { case: 'version', value: 0 } })];
        await client.txn({ compare, success, failure: success.slice(1) });
      } else if (this.#leases.delete(id)) await client.leaseRevoke(id);
      else this.#leases.add((await client.leaseGrant(random.between(1000, 2000), { id })).id);
    }
  }

  async compact(keptRevisions: number): Promise<void> {
    const revision = (await revisionOf(this.#client)) - keptRevisions;
    if (revision <= this.compacted) return;
    await this.#client.compact(revision, { physical: true });
    this.compacted = revision;
  }

  #operation(prefix: string, id: bigint): pb.RequestOp {
    const random = this.#random;
    const [key, rangeEnd] = [utf8(`${prefix}${random.below(30)}`), utf8(random.chance(0.5) ? '' : `${prefix}3`)];
    if (random.chance(0.15)) return { request: { case: 'requestDeleteRange', value: pb.DeleteRangeRequest.create({ key, rangeEnd }) } };
    const value = random.bytes(random.below(random.chance(0.1) ? 5000 : 20));
    return { request: { case: 'requestPut', value: pb.PutRequest.create({ key, value, lease: this.#leases.has(id) ? id : 0n }) } };
  }
}

/** Everything that a client can read. */
async function stateOf(client: Client, compacted: number): Promise<unknown> {
  const revision = await revisionOf(client);
  await assert.rejects(client.get('any', { revision: compacted - 1 }), /compacted/);
  const keysAt = async (at: number): Promise<unknown> => (await client.get('', { prefix: true, revision: at })).kvs.map(plain);
  const history: unknown[] = [];
  for await (const { events } of client.watch('', { prefix: true, afterRevision: compacted, prevKv: true })) {
    for (const { type, kv, prevKv } of events) history.push([type, plain(kv), plain(prevKv)]);
    if (events.at(-1)?.kv?.modRevision === revision) break;
  }
  const leases = new Map<bigint, unknown>();
  for (const { id } of (await client.leases()).leases) {
    const { grantedTTL, keys } = await client.leaseTimeToLive(id, { keys: true });
    leases.set(id, [grantedTTL, keys.map(hex).sort()]);
  }
  return { revision, oldest: await keysAt(compacted), newest: await keysAt(revision), history, leases };
}

test(`three copies that start at different times, crash and fall behind all equal etcd (seed ${SEED})`, options, async () => {
  await using etcd = (await RealEtcd.start()) ?? assert.fail();
  await using source = createClient({ endpoints: etcd.endpoints, requestTimeoutMs });
  await using migration = await GuidedMigration.create(etcd.endpoints, 3);
  const workload = new Workload(source);
  const [first, killed] = [migration.start('copy', 0), migration.start('copy', 1)];
  await Promise.all([first.waitForOutput('ready:'), killed.waitForOutput('ready:')]);
  await workload.run();
  await killed.kill();
  await workload.run();
  await workload.compact(0);
  const copies = [first, migration.start('copy', 1), migration.start('copy', 2)];
  await Promise.all([workload.run(), ...copies.map((copy) => copy.waitForOutput('ready:'))]);
  assert.match(copies[1]?.output ?? '', /etcd compacted revision \d+ before it was copied/);
  await workload.run();
  // One revision that has more changes than a transaction may have operations.
  await Promise.all(Array.from({ length: 130 }, (_, i) => source.put(`wide/${i}`, '')));
  await source.delete('wide/', { prefix: true });

  await migration.cutOver(copies);
  await assert.rejects(source.put('late', ''), /corrupt cluster/);
  const expected = await stateOf(source, workload.compacted);
  const hashes = new Set<number>();
  for (const endpoint of migration.endpoints) {
    await using member = createClient({ endpoints: [endpoint], requestTimeoutMs });
    assert.deepEqual(await stateOf(member, workload.compacted), expected);
    hashes.add((await member.hashKv(endpoint)).hash);
  }
  assert.equal(hashes.size, 1);
  await outputOf(migration.start('unfence'));
  await source.put('back', '');
});

test('a migration over TLS keeps users and roles, including later changes, and can end without a fence', options, async (t) => {
  const [authority, directory, [port]] = [await createAuthority('authority'), temporaryDirectory(), await freePorts(1)];
  t.after(() => fs.rmSync(directory, { recursive: true }));
  const { cert, key } = await authority.issue('etcd');
  for (const [name, pem] of Object.entries({ ca: authority.cert, cert, key })) fs.writeFileSync(`${directory}/${name}`, pem);
  const url = `https://127.0.0.1:${port}`;
  await using etcd =
    (await RealEtcd.start(1, [`--cert-file=${directory}/cert`, `--key-file=${directory}/key`, '--bcrypt-cost=4'], [url])) ?? assert.fail();
  const root = { endpoints: etcd.endpoints, requestTimeoutMs, username: 'root', password: 'secret' };
  await using anonymous = createAuthClient({ endpoints: etcd.endpoints, requestTimeoutMs });
  for (const name of ['root', 'app']) {
    await anonymous.addUser(name, 'secret');
    await anonymous.addRole(name);
    await anonymous.grantRole(name, name);
  }
  await anonymous.grant('app', 'readwrite', 'app/', { prefix: true });
  await anonymous.enable();
  await using auth = createAuthClient(root);
  await using source = createClient(root);
  await using migration = await GuidedMigration.create([url], 1);
  const flags = [`--cacert=${directory}/ca`, '--user=root:secret'];

  assert.match(await outputOf(migration.start('dryRun', 0, ...flags)), /0 keys, 0 leases, 2 users and 2 roles\nneeds up to/);
  assert.deepEqual(fs.readdirSync(migration.directory), []);
  const copy = migration.start('copy', 0, ...flags);
  await copy.waitForOutput('ready:');
  await auth.changePassword('app', 'changed');
  await waitUntil(
    'the copy has reloaded the users',
    () => /users or roles have changed[^]*ready:/.test(copy.output) || copy.child.exitCode !== null,
  );
  await copy.kill('SIGTERM');
  assert.match(await outputOf(copy, 1), /stopped before the cutover/);

  const { header } = await source.put('app/last', '');
  assert.doesNotMatch(await outputOf(migration.start('copy', 0, ...flags, '--cutover')), /loading/);
  assert.deepEqual((await source.alarms()).alarms, []);
  await migration.start('server').waitForOutput('ready to serve');
  await using app = createClient({ endpoints: migration.endpoints, requestTimeoutMs, username: 'app', password: 'changed' });
  assert.equal((await app.get('app/last')).kvs[0]?.modRevision, header?.revision);
  await assert.rejects(app.get('other'), /permission denied/);
});

test('a key that etcd changed twice in one revision keeps its last change, in the snapshot and in the watch', options, async () => {
  await using etcd = (await RealEtcd.start()) ?? assert.fail();
  await using source = createClient({ endpoints: etcd.endpoints, requestTimeoutMs });
  await using migration = await GuidedMigration.create(etcd.endpoints, 1);
  const put = (key: string): pb.RequestOp => ({ request: { case: 'requestPut', value: pb.PutRequest.create({ key: utf8(key) }) } });
  const deleteFromZ: pb.RequestOp = {
    request: { case: 'requestDeleteRange', value: pb.DeleteRangeRequest.create({ key: utf8('z'), rangeEnd: Uint8Array.of(0) }) },
  };
  const changeTwice = async (): Promise<void> => {
    await source.put('zone', '');
    await source.txn({ success: [put('zone'), put('zoo'), deleteFromZ] });
    await source.put('zone', '');
    await source.txn({ success: [deleteFromZ, put('zone'), put('after')] });
  };
  await changeTwice();
  const copy = migration.start('copy');
  await copy.waitForOutput('ready:');
  await changeTwice();
  await migration.cutOver([copy]);

  await using member = createClient({ endpoints: migration.endpoints, requestTimeoutMs });
  for (let revision = 2; revision <= 9; revision++) {
    const keysOf = async (client: Client): Promise<unknown> => (await client.get('', { prefix: true, revision })).kvs.map(plain);
    assert.deepEqual(await keysOf(member), await keysOf(source));
  }
  const history: string[] = [];
  for await (const { events } of member.watch('', { prefix: true, afterRevision: 1 })) {
    for (const { kv } of events) history.push(`${kv?.version === 0 ? '-' : '+'}${fromUtf8(kv?.key ?? EMPTY)}`);
    if (events.at(-1)?.kv?.modRevision === 9) break;
  }
  assert.equal(history.join(' '), '+zone -zone +zone +zone +after +zone -zone +zone +zone +after');
});

test('a copy of a diverged member cannot join the others, and is replaced like one that missed the cutover', options, async () => {
  await using etcd = (await RealEtcd.start()) ?? assert.fail();
  await using migration = await GuidedMigration.create(etcd.endpoints, 3);
  const checksumsOf = async (value: string, members: readonly number[]): Promise<unknown[]> => {
    await using source = createClient({ endpoints: etcd.endpoints, requestTimeoutMs });
    await source.put('setting', value);
    await outputOf(migration.start('fence'));
    return await Promise.all(members.map(async (i) => /checksum (\d+)/.exec(await outputOf(migration.start('copy', i)))?.[1]));
  };
  const [wrong] = await checksumsOf('wrong', [0]);
  // It keeps its cluster ID, and reaches the same revision with another value.
  await etcd.restart(0, { keepsData: false });
  const [right, same] = await checksumsOf('right', [1, 2]);
  assert.deepEqual([right === same, right === wrong], [true, false]);

  const refused = migration.start('server', 0);
  await Promise.all([1, 2].map((i) => migration.start('server', i).waitForOutput('ready to serve')));
  assert.match(await outputOf(refused, 1), /belongs to cluster UUID/);
  fs.rmSync(`${migration.directory}/n0`, { recursive: true });
  await migration.start('join', 0).waitForOutput('ready to serve');
  await using member = createClient({ endpoints: migration.endpoints.slice(0, 1), requestTimeoutMs });
  assert.equal(fromUtf8((await member.get('setting')).kvs[0]?.value ?? EMPTY), 'right');
});

test('mirror --switch warns that the revision falls if the target is etcd', options, async () => {
  await using from = (await RealEtcd.start()) ?? assert.fail();
  await using to = (await RealEtcd.start()) ?? assert.fail();
  await using source = createClient({ endpoints: from.endpoints, requestTimeoutMs });
  for (let i = 0; i < 20; i++) await source.put('key', '');
  const mirror = new Distrokv(['mirror', `--from=${from.endpoints.join()}`, `--endpoints=${to.endpoints.join()}`, '--switch']);
  assert.match(await outputOf(mirror), /Warning: the revision falls from 21 to \d, because the target cannot raise it/);
});
